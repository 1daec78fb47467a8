// Measures how long clients' requests wait at this worker, and tells whether that is too long. This one signal sets the
// pace of a rebalance (stream_pace.h), whatever the cause: batches, other requests, other processes or a CPU limit.
//
// The I/O thread works in rounds. It is *awake* while it runs, or waits for a processor or a lock. A request waits for
// the awake time of the round that responds to it. If the thread did not sleep before that round, the request came
// during the round before, and waited for half of that one too, on average.
//
// Waits are poured into a leaky bucket, which drains by an allowance. Requests are *late* until it is empty.
// So streams go at full speed for just as much of the time as keeps the mean wait within the allowance.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>

namespace henge {

class RequestWait {
 public:
  // Allowance for each request. The estimate errs on the long side: a request may come in the middle of a wait.
  static constexpr uint64_t WAIT_NS = 2'000'000;
  // Allowance for all of them, as the mean number that wait at a time (Little's law). On a saturated worker each wait
  // is short, but any time that a stream takes is lost throughput.
  static constexpr uint64_t WAITING_MAX = 4;
  // The allowance is granted for periods of this length, because requests come in bursts.
  static constexpr uint64_t PERIOD_NS = 5'000'000;
  // A stall, however long, slows streams for at most this time after the waits are short again.
  static constexpr uint64_t LATE_NS_MAX = 100'000'000;

  // Totals of the thread at the end of a round.
  struct Reading {
    uint64_t nowNs;
    uint64_t awakeNs;
    uint64_t requests;
  };

  bool isLate() const { return excessNs_ > 0; }

  // Starts anew with the next reading. The worker takes none while no items move.
  void forget() { *this = {}; }

  void endRound(const Reading& now) {
    if (!last_) period_ = now;
    const Reading before = last_.value_or(now);
    last_ = now;
    const uint64_t awakeNs = now.awakeNs - std::min(now.awakeNs, before.awakeNs);
    const bool hasSlept = now.nowNs - before.nowNs > awakeNs + SLEEP_NS_MIN;
    waitedNs_ += (now.requests - before.requests) * (awakeNs + (hasSlept ? 0 : roundNs_ / 2));
    roundNs_ = awakeNs;
    if (now.nowNs - period_.nowNs >= PERIOD_NS) endPeriod(now);
  }

 private:
  // The clocks are read one after the other, so they differ by a little.
  static constexpr uint64_t SLEEP_NS_MIN = 10'000;

  void endPeriod(const Reading& now) {
    const uint64_t periodNs = now.nowNs - period_.nowNs;
    const uint64_t allowedNs = std::min((now.requests - period_.requests) * WAIT_NS, periodNs * WAITING_MAX);
    if (waitedNs_ > allowedNs) lateUntilNs_ = now.nowNs + LATE_NS_MAX;
    excessNs_ = std::min(excessNs_ + waitedNs_, LATE_NS_MAX * WAITING_MAX);
    excessNs_ = now.nowNs < lateUntilNs_ ? excessNs_ - std::min(excessNs_, allowedNs) : 0;
    waitedNs_ = 0;
    period_ = now;
  }

  std::optional<Reading> last_;
  Reading period_ = {};    // its beginning
  uint64_t roundNs_ = 0;   // awake time of the last round
  uint64_t waitedNs_ = 0;  // by all requests of this period
  uint64_t excessNs_ = 0;
  uint64_t lateUntilNs_ = 0;
};

}  // namespace henge
