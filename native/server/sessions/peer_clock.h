// Measures by heartbeats how far the clocks of another node are ahead of this node's.
//
// A response carries the readings of its node's clocks. They were taken somewhere between the question and the
// response's arrival, most likely in the middle, so a short round trip leaves little room for error. Of the last few
// measurements the one with the shortest round trip counts.
//
// Two clocks are compared. The machine's clock is what NTP or an operator sets; it may be wrong, and may jump. The
// store's clock starts at it, never goes back, and follows it slowly; versions and expiry use this one. Items are sent
// with their expiry by the sender's store, so the receiver must know how far that store's clock is ahead.
#pragma once

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <vector>

#include "../../protocol/peer/heartbeat.h"

namespace henge {

class PeerClock {
 public:
  struct Measurement {
    uint64_t roundTripNs;
    int64_t storeAheadMs;
    int64_t machineAheadMs;
  };

  void measure(const Heartbeat& theirs, const Heartbeat& ours, uint64_t roundTripNs) {
    const uint64_t wayMs = (roundTripNs / 2 + 500'000) / 1'000'000;
    if (last_.size() == MEASUREMENTS_MAX) last_.erase(last_.begin());
    last_.push_back({roundTripNs, static_cast<int64_t>(theirs.storeMs + wayMs - ours.storeMs),
                     static_cast<int64_t>(theirs.machineMs + wayMs - ours.machineMs)});
    prove(best());
  }
  // How far the machine's clock is ahead at least; negative: behind. A queue delays one direction only, so a
  // measurement counts only beyond half of its round trip.
  int64_t provenAheadMs() const { return provenAheadMs_; }
  // Needs a measurement.
  const Measurement& best() const {
    const auto isShorter = [](const Measurement& a, const Measurement& b) { return a.roundTripNs < b.roundTripNs; };
    return *std::min_element(last_.begin(), last_.end(), isShorter);
  }

 private:
  // Four seconds of heartbeats: enough to have one that did not wait, few enough to notice soon that a clock jumped.
  static constexpr size_t MEASUREMENTS_MAX = 8;

  // Skew that was proven stays until a measurement contradicts it, so a queue does not hide it either. The true value
  // may be at the very edge of the error, so a contradiction needs a margin.
  void prove(const Measurement& measured) {
    const auto errorMs = static_cast<int64_t>(measured.roundTripNs / 2 / 1'000'000);
    const int64_t aheadMs = std::clamp(measured.machineAheadMs, INT64_MIN / 4, INT64_MAX / 4);  // no overflow below
    const int64_t leastMs = std::clamp<int64_t>(0, aheadMs - errorMs, aheadMs + errorMs);
    const bool isContradicted = std::abs(aheadMs - provenAheadMs_) > errorMs + errorMs / 8;
    if (isContradicted || std::abs(leastMs) > std::abs(provenAheadMs_)) provenAheadMs_ = leastMs;
  }

  std::vector<Measurement> last_;
  int64_t provenAheadMs_ = 0;
};

}  // namespace henge
