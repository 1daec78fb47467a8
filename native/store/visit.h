// The walk through a segment's items, on which scans, clears, sweeps and catch-up are built. It goes by rank, and locks
// the segment for a few homes at a time (index.h). A cursor is a rank and the low byte of the index's order. It stays
// valid when the index grows or shrinks; under another order the segment's walk begins again. So an item that is
// present throughout the walk is met at least once.
#pragma once

#include <algorithm>

#include "homes.h"
#include "peers.h"
#include "store.h"

namespace henge {

constexpr uint32_t CURSOR_BITS = 40;
constexpr uint64_t SEGMENT_END = 1ULL << CURSOR_BITS;  // the cursor after the last one
constexpr uint64_t CURSORS_PER_RANK = 256;
constexpr uint32_t HOMES_PER_LOCK = 8;   // some 70 items: a few microseconds

// The entries of some slots whose ranks lie in a run of homes, by rank.
//
// HOT: every walk is made of these. Its time is that of the cache misses, so all records that may belong to the run are
// prefetched before the first is read, and no others. Each of them is hashed once.
class HomeRun {
 public:
  static constexpr uint64_t RANKS = SEGMENT_END / CURSORS_PER_RANK;

  struct Met {
    uint64_t hash;
    Bucket* bucket;
    uint32_t rank;
    uint16_t at;
    uint16_t slot;
  };

  // Takes at least one home and at most `homesMax`, from rank `from` on.
  HomeRun(const View& view, const Index& index, uint64_t from, uint32_t homesMax, uint32_t mask) : rankEnd_(from) {
    HomeBuckets buckets;
    for (; homes_ < homesMax && rankEnd_ < RANKS && buckets.hasRoom(); homes_++) {
      const Home home = index.homeOfRank(rankEnd_);
      buckets.add(index, home);
      rankEnd_ = std::max(rankEnd_ + 1, ((uint64_t{home.number} + 1) * RANKS + home.size - 1) / home.size);
    }
    gather(view, index, buckets, mask);
    prefetch([&](uint32_t offset) { return view.at(offset); });
    prefetch([&](uint32_t offset) { return view.at(offset) + CACHE_LINE; });
    keepRanks(view, index, from);
    // Most visits read the value, or the version, whose stamp is at the end of the region.
    prefetch([&](uint32_t offset) { return view.at(offset) + 2 * CACHE_LINE; });
    prefetch([&](uint32_t offset) { return view.region(view.regionOf(offset) + 1) - 1; });
    std::sort(met_, met_ + count_, [](const Met& a, const Met& b) { return a.rank < b.rank; });
  }

  uint32_t homes() const { return homes_; }
  // The first rank after the run.
  uint64_t rankEnd() const { return rankEnd_; }
  const Met* begin() const { return met_; }
  const Met* end() const { return met_ + count_; }

 private:
  // Picks entries by arithmetic, since no processor could predict a branch for each.
  void gather(const View& view, const Index& index, const HomeBuckets& buckets, uint32_t mask) {
    const uint32_t lastSlot = view.geometry.slotsPerSegment - 1;
    uint32_t count = 0;
    for (const HomeBuckets::Reached& reached : buckets) {
      uint32_t wanted = 0;
      for (uint32_t at = 0; at < ENTRIES; at++) {
        const uint32_t tag = reached.bucket->tag[at];
        wanted |= (mask >> (tag >> 12 & lastSlot) & static_cast<uint32_t>(tag != 0)) << at;
      }
      for (; wanted != 0; wanted &= wanted - 1) {
        const auto at = static_cast<uint16_t>(__builtin_ctz(wanted));
        met_[count] = Met{0, reached.bucket, 0, at, index.slotOfTag(reached.bucket->tag[at])};
        count += static_cast<uint32_t>(reached.mayHave(at));
      }
    }
    count_ = count;
  }

  // Each record is on a page of its own. The processor looks several pages up at once only in a loop this short.
  // GCC drops the call of a function that only prefetches, so it must be inlined first.
  template <typename AddressOf>
  [[gnu::always_inline]] void prefetch(AddressOf addressOf) const {
    for (const Met& one : *this) __builtin_prefetch(addressOf(one.bucket->offset[one.at]));
  }

  void keepRanks(const View& view, const Index& index, uint64_t from) {
    const uint32_t gathered = count_;
    count_ = 0;
    for (uint32_t i = 0; i < gathered; i++) {
      Met one = met_[i];
      one.hash = hashOfRecord(view, one.bucket->offset[one.at]);
      one.rank = index.rankOf(one.hash);
      if (one.rank >= from && one.rank < rankEnd_) met_[count_++] = one;
    }
  }

  Met met_[HomeBuckets::BUCKETS_MAX * ENTRIES];
  uint32_t count_ = 0;
  uint32_t homes_ = 0;
  uint64_t rankEnd_;
};

// Calls visit(index, entry, place) for the entries of up to `homes` homes, from cursor `from` on and by
// rank, under one lock. Entries of slots that are not in `mask` (bit i: the segment's i-th slot) are skipped by their
// tags, which saves a cache miss each. `visit` may remove its entry, and must move no other. If it returns false, the
// walk stops, to come back to that rank later. Returns the cursor to go on at, SEGMENT_END at the end.
template <typename Visit>
uint64_t Store::visitHomes(uint32_t number, uint64_t from, uint32_t homes, uint32_t mask, Visit visit) {
  const Guard guard(locker_, &view_.segments[number]);
  if (!guard.holds()) return from;
  Index index(view_, number, workerIndex_);
  if (index.segment().entries == 0) return SEGMENT_END;
  const uint64_t order = index.segment().order % CURSORS_PER_RANK;
  uint64_t at = from % CURSORS_PER_RANK == order ? from / CURSORS_PER_RANK : 0;
  for (uint32_t left = homes; left > 0 && at < HomeRun::RANKS;) {
    const HomeRun run(view_, index, at, std::min(left, HOMES_PER_LOCK), mask);
    for (const HomeRun::Met& one : run) {
      if (!visit(index, Entry{one.bucket, one.at}, KeyPlace{one.hash, one.slot}))
        return one.rank * CURSORS_PER_RANK + order;
    }
    left -= run.homes();
    at = run.rankEnd();
  }
  return at < HomeRun::RANKS ? at * CURSORS_PER_RANK + order : SEGMENT_END;
}

}  // namespace henge
