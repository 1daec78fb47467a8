// How much room a store has, for callers that ask with every write. A store of up to REGIONS_PER_LOOKUP regions reads
// them all, and its results are exact. A larger one reads no more than that, so its results are estimates.
#pragma once

#include "pool.h"

namespace henge {

inline bool hasManyRegions(const View& view) { return view.regionCount > REGIONS_PER_LOOKUP; }

// The header counts claims and releases. A death or a race with a recount can leave that count a little off until the
// next tick, or make it wrap below zero.
inline uint32_t estimateFree(View& view) {
  const Pool pool(view);
  const uint32_t hint = pool.freeHint();
  return hasManyRegions(view) && hint <= view.regionCount ? hint : pool.countFree();
}

// Whether a sealed region has so many dead bytes. True is certain. The sample is evenly spaced from a random start, so
// it cannot miss 64 such regions in a row, and seldom misses scattered ones that are 1 % of the store.
template <typename Random>
bool findsDead(View& view, uint32_t bytesMin, Random random) {
  const Pool pool(view);
  if (!hasManyRegions(view)) return pool.hasDead(bytesMin);
  const uint32_t stride = (view.regionCount - 1) / REGIONS_PER_LOOKUP + 1;
  for (uint32_t region = random() % stride; region < view.regionCount; region += stride) {
    if (__atomic_load_n(&view.regionDead[region], __ATOMIC_RELAXED) >= bytesMin && pool.isSealed(region)) return true;
  }
  return false;
}

}  // namespace henge
