// Forecasts the items for each slot that another node's walk will bring, so that an index is sized before they arrive.
//
// A walk goes segment by segment, and ordinary keys spread evenly. So the next segment is taken to be like the smaller
// of the last two: one large hash tag then changes no forecast.
#pragma once

#include <algorithm>
#include <cstdint>

namespace henge {

class WalkForecast {
 public:
  // Notes that items of a segment follow. Returns the items for each slot if the segment is new, and otherwise 0.
  double enter(uint32_t segment) {
    if (segment == segment_) return 0;
    const double last = slots_ == 0 ? 0 : static_cast<double>(items_) / __builtin_popcount(slots_);
    const double forecast = std::min(last, before_);
    segment_ = segment;
    before_ = last;
    slots_ = items_ = 0;
    return forecast;
  }
  // Counts items of the present segment. `slots` has bit i for its i-th slot.
  void count(uint32_t slots, uint32_t items) {
    slots_ |= slots;
    items_ += items;
  }

 private:
  uint32_t segment_ = 0;
  uint32_t slots_ = 0;
  uint32_t items_ = 0;
  double before_ = 0;  // items for each slot in the segment before
};

}  // namespace henge
