// A leaky bucket of one script's runs that ended at a limit. An app that calls a broken script some hundred times a
// second would otherwise take all of a worker's time. When the bucket is full the script gets a shorter time limit.
// It is not refused, since it may be slow for one key only.
#pragma once

#include <algorithm>
#include <cstdint>

namespace henge::redis {

class Overruns {
 public:
  static constexpr uint64_t LIMIT_DIVISOR = 20;

  bool isFull(uint64_t nowMs, uint64_t limitMs) const {
    const uint64_t leakMs = limitMs * LEAK_LIMITS;
    // More than the bucket can hold means that the clock was set back.
    return emptyAtMs_ > nowMs + RUNS_MAX * leakMs && emptyAtMs_ <= nowMs + (RUNS_MAX + 1) * leakMs;
  }

  // For runs that had the whole limit.
  void add(uint64_t nowMs, uint64_t limitMs) {
    const uint64_t leakMs = limitMs * LEAK_LIMITS;
    emptyAtMs_ = std::clamp(emptyAtMs_, nowMs, nowMs + RUNS_MAX * leakMs) + leakMs;
  }

 private:
  static constexpr uint64_t RUNS_MAX = 10;
  // One run leaks out in so many time limits, so such runs take a tenth of the time.
  static constexpr uint64_t LEAK_LIMITS = 10;

  uint64_t emptyAtMs_ = 0;
};

}  // namespace henge::redis
