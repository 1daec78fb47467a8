// A worker's private list of the regions that are the oldest of their log, or have the most dead bytes.
//
// Finding them takes a pass over all regions, and a store has up to 65,536. So one pass serves several victims, as many
// as keep the cost at REGIONS_PER_LOOKUP regions each. The oldest regions stay the oldest, since a region that is
// sealed later is newer. Dead bytes that arise after the pass are seen by the next one, a thousandth of the memory
// later. Entries are checked against the pool when they are used, so other workers may take regions or die at any time.
#pragma once

#include <utility>
#include <vector>

#include "pool.h"

namespace henge {

class Shortlist {
 public:
  explicit Shortlist(View& view) : view_(view) {}

  // Call before each choice of a victim. True: it made a pass over all regions.
  bool refresh();
  // Makes the next refresh() do a pass.
  void expire() { usesLeft_ = 0; }

  // Both return NO_REGION if the list has none.
  uint32_t oldestSealed(uint32_t log) const;
  uint32_t mostDead(uint32_t bytesMin) const;

 private:
  // Pairs of a rank and a region, lowest rank first.
  using Ranking = std::vector<std::pair<uint64_t, uint32_t>>;

  View& view_;
  uint32_t usesLeft_ = 0;
  Ranking oldest_[2];  // by log; the rank is the state word, whose high bits are the sequence
  Ranking deadest_;
};

}  // namespace henge
