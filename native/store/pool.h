// The pool of regions that logs and indexes are made of. The truth about a region is one atomic word (RegionState),
// taken by compare-and-swap; there are no lists to repair after a death. Hints lead to free regions; if they fail, all
// words are read.
//
//   FREE --claim--> OPEN (a worker's log) --seal--> SEALED --evict--> EVICTING --release--> FREE
//     \--newPage--> INDEX (cut into tables, never given back)
//     \--newMovablePage--> INDEX (cut into pages of indexes) --releaseMovable--> FREE
//
// A region of movable pages has the bit of LOG_KEPT, which older releases ignore there (index_shrinker.h).
#pragma once

#include "view.h"

namespace henge {

constexpr uint32_t NO_REGION = UINT32_MAX;
constexpr uint32_t LOG_NEW = 0;
constexpr uint32_t LOG_KEPT = 1;
// Regions that one lookup reads, in a microsecond or two. A store with more regions relies on hints and shortlists.
constexpr uint32_t REGIONS_PER_LOOKUP = 1024;

class Pool {
 public:
  explicit Pool(View& view) : view_(view) {}

  void format();
  // A region to append to, or NO_REGION when no more than `reserve` are free.
  uint32_t claim(uint32_t log, uint32_t workerIndex, uint32_t reserve);
  void seal(uint32_t region);
  // After a death, or when a worker leaves: its open regions are sealed, those it was evicting too.
  void sealAll(uint32_t workerIndex);
  bool beginEviction(uint32_t region, uint32_t workerIndex);
  void release(uint32_t region);
  // Empties a region that the caller owns, and opens it for a log.
  void reopen(uint32_t region, uint32_t log, uint32_t workerIndex);
  // Makes a sealed region the newest of its log.
  void requeue(uint32_t region, uint32_t workerIndex) {
    if (beginEviction(region, workerIndex)) seal(region);
  }

  uint32_t freeHint() const { return view_.header->regionsFree.load(std::memory_order_relaxed); }
  uint32_t countFree() const;
  // Whether a sealed region has so many dead bytes.
  bool hasDead(uint32_t bytesMin) const;
  bool isSealed(uint32_t region) const { return kindOf(region) == RegionKind::SEALED; }
  bool isEvicting(uint32_t region) const { return kindOf(region) == RegionKind::EVICTING; }

  // Room for a table that the store begins to need, zeroed, as a record offset; 0: there is none. It is never given
  // back.
  uint32_t newPage(uint32_t bytes, uint32_t workerIndex) { return cutPage(bytes, workerIndex, false); }
  // The same for a part of an index, which must point to it before its segment is unlocked.
  uint32_t newMovablePage(uint32_t bytes, uint32_t workerIndex) { return cutPage(bytes, workerIndex, true); }
  static bool isMovable(uint64_t state) {
    return RegionState::kind(state) == RegionKind::INDEX && RegionState::log(state) == LOG_KEPT;
  }
  // Counts a movable page as dead bytes of its region.
  void dropMovablePage(uint32_t offset, uint32_t bytes) {
    __atomic_fetch_add(&view_.regionDead[view_.regionOf(offset)], bytes, __ATOMIC_RELEASE);
  }
  // Frees a region that no index points into, unless it has left this state: another worker may have been faster.
  void releaseMovable(uint32_t region, uint64_t state, uint32_t workerIndex);

 private:
  RegionKind kindOf(uint32_t region) const {
    return RegionState::kind(view_.regionStates[region].load(std::memory_order_acquire));
  }
  uint32_t findFree() const;
  std::atomic<uint64_t>& cursorOf(bool isMovable) const {
    return isMovable ? view_.header->movableCursor : view_.header->pageCursor;
  }
  bool openIndexRegion(uint64_t cursor, uint32_t workerIndex, bool isMovable);
  uint32_t cutPage(uint32_t bytes, uint32_t workerIndex, bool isMovable);
  void set(uint32_t region, RegionKind kind, uint32_t log, uint32_t workerIndex, uint64_t sequence) {
    view_.regionStates[region].store(RegionState::make(kind, log, workerIndex, sequence), std::memory_order_release);
  }

  View& view_;
};

}  // namespace henge
