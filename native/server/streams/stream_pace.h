// Sets the speed at which a worker moves items for a rebalance. All its streams share one pace, in both directions.
//
// Streams go at full speed unless clients' requests are late (request_wait.h). While they are, each batch is followed
// by a rest, which leaves the streams a sixteenth of the I/O thread's time. That guarantees that a rebalance ends. A
// receiver cannot hold batches back, because replicated writes follow them on the link. So it tells each sender in its
// response how long to rest. An operator's pause and rate limit apply to sending.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "request_wait.h"

namespace henge {

// A pause that grows with each piece of work.
class Rest {
 public:
  // Timers fire up to a millisecond late. A stream may make up for so much.
  static constexpr uint64_t CREDIT_NS = 1'000'000;
  // Longest rest for work. Work that took very long shows that a node was stopped for a moment, not that it is busy.
  static constexpr uint64_t WORK_NS_MAX = 500'000'000;

  uint64_t untilNs() const { return untilNs_; }
  // For work that began at `nowNs`.
  void add(uint64_t ns, uint64_t nowNs) { untilNs_ = std::max(untilNs_, nowNs - std::min(nowNs, CREDIT_NS)) + ns; }
  void extend(uint64_t untilNs) { untilNs_ = std::max(untilNs_, untilNs); }
  void limit(uint64_t untilNs) { untilNs_ = std::min(untilNs_, untilNs); }

 private:
  uint64_t untilNs_ = 0;
};

class StreamPace {
 public:
  // While requests are late, work and rest together take this many times as long as the work.
  static constexpr uint64_t SLOWDOWN = 16;

  // `bytesPerSecond`: 0 is no limit.
  void set(bool isPaused, uint64_t bytesPerSecond) {
    if (bytesPerSecond != bytesPerSecond_) limit_ = {};
    isPaused_ = isPaused;
    bytesPerSecond_ = bytesPerSecond;
  }
  RequestWait& wait() { return wait_; }

  // When the next batch may go; UINT64_MAX during a pause.
  uint64_t openAtNs() const { return isPaused_ ? UINT64_MAX : std::max(limit_.untilNs(), work_.untilNs()); }
  // Counts a step that began at `nowNs`.
  void sent(size_t bytes, uint64_t workNs, uint64_t nowNs) {
    if (bytesPerSecond_ != 0) limit_.add(bytes * 1'000'000'000 / bytesPerSecond_, nowNs);
    spend(workNs, nowNs);
  }
  // Counts a batch that was applied until `nowNs`. Returns the time from its arrival until the sender's next one.
  uint64_t received(uint64_t workNs, uint64_t nowNs) {
    const uint64_t beganNs = nowNs - std::min(nowNs, workNs);
    spend(workNs, beganNs);
    return work_.untilNs() - std::min(work_.untilNs(), beganNs);
  }

 private:
  void spend(uint64_t workNs, uint64_t beganNs) {
    if (!wait_.isLate()) return;
    work_.add(workNs * SLOWDOWN, beganNs);
    work_.limit(beganNs + Rest::WORK_NS_MAX);
  }

  bool isPaused_ = false;
  uint64_t bytesPerSecond_ = 0;
  RequestWait wait_;
  Rest limit_;
  Rest work_;
};

}  // namespace henge
