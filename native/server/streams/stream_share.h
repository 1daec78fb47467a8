// The rate that streams keep on a full link: a tenth of the node's traffic, whichever workers and clients cause it.
// With a quarter, calls failed that the link could have carried. Writes that a replica has missed get most of the
// link, since a failover would lose them.
#pragma once

#include <algorithm>
#include <cstdint>

#include "../../store/view.h"

namespace henge {

class StreamShare {
 public:
  double bytesPerNs(bool isOverdue) const { return (isOverdue ? OVERDUE_SHARE : SHARE) * bytesPerNs_; }

  void measure(const View& view, uint64_t nowNs) {
    if (nowNs < last_.atNs + PERIOD_NS_MIN) return;
    Totals now{nowNs, 0, 0};
    for (uint32_t worker = 0; worker < WORKER_INDEXES_MAX; worker++) {
      now.bytesIn += __atomic_load_n(&view.counters[worker].bytesIn, __ATOMIC_RELAXED);
      now.bytesOut += __atomic_load_n(&view.counters[worker].bytesOut, __ATOMIC_RELAXED);
    }
    const uint64_t periodNs = nowNs - last_.atNs;
    const uint64_t bytes = std::max(now.bytesIn - last_.bytesIn, now.bytesOut - last_.bytesOut);
    bytesPerNs_ = periodNs > PERIOD_NS_MAX ? 0 : static_cast<double>(bytes) / static_cast<double>(periodNs);
    last_ = now;
  }

 private:
  static constexpr double SHARE = 0.1;
  static constexpr double OVERDUE_SHARE = 0.7;
  static constexpr uint64_t PERIOD_NS_MIN = 200'000'000;
  // Longer than a run. An older reading is of an earlier stream.
  static constexpr uint64_t PERIOD_NS_MAX = 8'000'000'000;

  struct Totals {
    uint64_t atNs;
    uint64_t bytesIn;
    uint64_t bytesOut;
  };

  Totals last_ = {};
  double bytesPerNs_ = 0;
};

}  // namespace henge
