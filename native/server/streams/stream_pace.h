// Holds paced streams to the speed that JavaScript has chosen for this worker (src/cluster/worker/pace.ts). All of them
// share one limit of bytes and one share of the I/O thread's time.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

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

 private:
  uint64_t untilNs_ = 0;
};

class StreamPace {
 public:
  static constexpr uint32_t WHOLE = 1'000;
  // The share on a crowded machine (cpu_pressure.h): that of a saturated worker, which guarantees that a change ends.
  static constexpr uint32_t CROWDED_SHARE = WHOLE / 16;

  // `bytesPerSecond`: 0 is no limit. `share`: thousandths of the thread's time.
  void set(bool isPaused, uint64_t bytesPerSecond, uint32_t share) {
    if (bytesPerSecond != bytesPerSecond_) limit_ = {};
    isPaused_ = isPaused;
    bytesPerSecond_ = bytesPerSecond;
    share_ = std::clamp(share, 1U, WHOLE);
  }
  // When the next batch may go; UINT64_MAX during a pause.
  uint64_t openAtNs() const { return isPaused_ ? UINT64_MAX : std::max(limit_.untilNs(), work_.untilNs()); }
  // Whether clients are served here, so that the streams have only a part of the time.
  bool isShared() const { return share_ < WHOLE; }
  // Counts a step that began at `nowNs`.
  void spend(size_t bytes, uint64_t workNs, uint64_t nowNs, bool isCrowded) {
    if (bytesPerSecond_ != 0) limit_.add(bytes * 1'000'000'000 / bytesPerSecond_, nowNs);
    const uint32_t share = isCrowded ? std::min(share_, CROWDED_SHARE) : share_;
    if (isShared()) work_.add(std::min(workNs * WHOLE / share, Rest::WORK_NS_MAX), nowNs);
  }

 private:
  bool isPaused_ = false;
  uint64_t bytesPerSecond_ = 0;
  uint32_t share_ = WHOLE;
  Rest limit_;
  Rest work_;
};

}  // namespace henge
