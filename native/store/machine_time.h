// Converts between the store's clock and the machine's. Clients give and get absolute times by the machine's clock.
//
// The two agree, except after the machine's clock has jumped. The store's then runs a tenth slower or faster until they
// meet (Memory::slewClock), so the offset at any future moment is known:
//
//   offset |----.
//          |     `--.
//          |         `--.
//          +----+--------+----> the machine's time
//           last step    ten times the offset later
#pragma once

#include <algorithm>
#include <cstdlib>

#include "view.h"

namespace henge {

// The store's clock makes up one millisecond in so many. Locks have a margin for that.
constexpr int64_t SLEW_DIVISOR = 10;

class MachineTime {
 public:
  explicit MachineTime(const View& view) {
    const int64_t offsetMs = machineOffsetMs(view);
    const int64_t aheadMs = view.header->clockOffsetMs.load(std::memory_order_relaxed) - offsetMs;
    if (std::abs(aheadMs) <= NOISE_MS) return;
    aheadMs_ = aheadMs;
    fromMs_ = static_cast<int64_t>(view.header->slewedAtMs.load(std::memory_order_relaxed)) + offsetMs;
    meetMs_ = fromMs_ + std::abs(aheadMs) * SLEW_DIVISOR;
  }

  // Negative: the store's clock is behind.
  int64_t storeAheadMs() const { return aheadMs_; }

  int64_t toStore(int64_t machineMs) const {
    if (machineMs <= 0 || machineMs >= meetMs_) return machineMs;
    return machineMs + sign() * (meetMs_ - std::max(machineMs, fromMs_)) / SLEW_DIVISOR;
  }

  int64_t fromStore(int64_t storeMs) const {
    if (storeMs >= meetMs_) return storeMs;
    return storeMs - sign() * (meetMs_ - std::max(storeMs, fromMs_ + aheadMs_)) / (SLEW_DIVISOR - sign());
  }

 private:
  // A smaller offset is gone within a second. Ignoring it lets clients read back exactly the moment that they gave.
  static constexpr int64_t NOISE_MS = 100;
  // A thread is hardly ever preempted in several readings in a row.
  static constexpr int READINGS_MAX = 3;

  // The machine's clock minus the monotonic one. A pause between their readings would look like a jump.
  static int64_t machineOffsetMs(const View& view) {
    for (int readings = 1;; readings++) {
      const uint64_t beforeMs = steadyMs(view);
      const auto offsetMs = static_cast<int64_t>(wallMs(view) - beforeMs);
      if (steadyMs(view) == beforeMs || readings == READINGS_MAX) return offsetMs;
    }
  }

  int64_t sign() const { return aheadMs_ < 0 ? -1 : 1; }

  int64_t aheadMs_ = 0;
  int64_t fromMs_ = 0;  // the last step, by the machine's clock
  int64_t meetMs_ = 0;
};

// The time by which a value is judged stale: apps write the end of its freshness by their own clocks.
// HOT: reads no clock for a value that cannot be stale.
inline uint64_t freshnessClockMs(const View& view, uint8_t encoding) {
  return encoding == protocol::Encoding::FRESH_UNTIL || encoding == protocol::Encoding::CHUNKED ? wallMs(view) : 0;
}

}  // namespace henge
