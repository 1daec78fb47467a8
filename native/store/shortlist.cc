#include "shortlist.h"

#include <algorithm>

namespace henge {

bool Shortlist::refresh() {
  if (usesLeft_ > 0) {
    usesLeft_--;
    return false;
  }
  usesLeft_ = (view_.regionCount - 1) / REGIONS_PER_LOOKUP;
  // Between two victims of this worker, each of the others may take one.
  const size_t length = 1 + size_t{usesLeft_} * WORKER_INDEXES_MAX;
  // During the pass a ranking is a heap with the highest rank on top.
  const auto offer = [length](Ranking& ranking, uint64_t rank, uint32_t region) {
    if (ranking.size() == length) {
      if (rank >= ranking.front().first) return;
      std::pop_heap(ranking.begin(), ranking.end());
      ranking.pop_back();
    }
    ranking.emplace_back(rank, region);
    std::push_heap(ranking.begin(), ranking.end());
  };
  Ranking* const rankings[] = {&oldest_[LOG_NEW], &oldest_[LOG_KEPT], &deadest_};
  for (Ranking* ranking : rankings) ranking->clear();
  for (uint32_t region = 0; region < view_.regionCount; region++) {
    const uint64_t word = view_.regionStates[region].load(std::memory_order_relaxed);
    if (RegionState::kind(word) != RegionKind::SEALED) continue;
    offer(oldest_[RegionState::log(word)], word, region);
    const uint32_t deadBytes = __atomic_load_n(&view_.regionDead[region], __ATOMIC_RELAXED);
    if (deadBytes > 0) offer(deadest_, UINT32_MAX - deadBytes, region);
  }
  for (Ranking* ranking : rankings) std::sort_heap(ranking->begin(), ranking->end());
  return true;
}

uint32_t Shortlist::oldestSealed(uint32_t log) const {
  for (const auto& [word, region] : oldest_[log]) {
    if (view_.regionStates[region].load(std::memory_order_relaxed) == word) return region;
  }
  return NO_REGION;
}

uint32_t Shortlist::mostDead(uint32_t bytesMin) const {
  uint32_t found = NO_REGION;
  for (const auto& entry : deadest_) {
    const uint32_t region = entry.second;
    const uint32_t bytes = __atomic_load_n(&view_.regionDead[region], __ATOMIC_RELAXED);
    if (bytes < bytesMin || !Pool(view_).isSealed(region)) continue;
    found = region;
    bytesMin = bytes + 1;
  }
  return found;
}

}  // namespace henge
