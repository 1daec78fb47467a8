// The walk through a segment's items, on which scans, clears, sweeps and catch-up are built. It goes by rank, and locks
// the segment for a few homes at a time (index.h). A cursor is a rank and the low byte of the index's order. It stays
// valid when the index grows; under another order the segment's walk begins again. So an item that is present
// throughout the walk is met at least once.
#pragma once

#include <algorithm>

#include "peers.h"
#include "store.h"

namespace henge {

constexpr uint32_t CURSOR_BITS = 40;
constexpr uint64_t SEGMENT_END = 1ULL << CURSOR_BITS;  // the cursor after the last one
constexpr uint64_t CURSORS_PER_RANK = 256;
constexpr uint32_t HOMES_PER_LOCK = 8;   // some 70 items: a few microseconds

// Calls visit(index, entry, place) for the entries of up to `homes` homes, from cursor `from` on and by
// rank, under one lock. Entries of slots that are not in `mask` (bit i: the segment's i-th slot) are skipped by their
// tags, which saves a cache miss each. If `visit` returns false, the walk stops, to come back to that rank later.
// Returns the cursor to go on at, SEGMENT_END at the end.
template <typename Visit>
uint64_t Store::visitHomes(uint32_t number, uint64_t from, uint32_t homes, uint32_t mask, Visit visit) {
  struct Met {
    uint64_t hash;
    uint32_t rank;
    Bucket* bucket;
    uint32_t at;
    uint16_t slot;
  };
  const Guard guard(locker_, &view_.segments[number]);
  if (!guard.holds()) return from;
  Index index(view_, number, place_);
  const uint32_t lastSlot = view_.geometry.slotsPerSegment - 1;
  constexpr uint64_t RANKS = SEGMENT_END / CURSORS_PER_RANK;
  const uint64_t order = index.segment().order % CURSORS_PER_RANK;
  uint64_t at = from % CURSORS_PER_RANK == order ? from / CURSORS_PER_RANK : 0;
  for (uint32_t i = 0; i < homes && at < RANKS; i++) {
    const Home home = index.homeOfRank(at);
    Bucket* buckets[STRIDE_COUNT + 1];
    const uint32_t bucketCount = index.bucketsOf(home, buckets);
    for (uint32_t b = 0; b < bucketCount; b++) index.prefetchRecords(buckets[b]);
    Met met[ENTRIES * (STRIDE_COUNT + 1)];
    Met* end = met;
    for (uint32_t b = 0; b < bucketCount; b++) {
      for (uint32_t e = 0; e < ENTRIES; e++) {
        if (buckets[b]->offset[e] == 0) continue;
        if ((mask >> (index.slotOfTag(buckets[b]->tag[e]) & lastSlot) & 1) == 0) continue;
        const KeyPlace place = Record(view_, buckets[b]->offset[e]).place();
        const uint32_t rank = index.rankOf(place.hash);
        const Home its = index.homeOfRank(rank);
        if (its.number == home.number && its.size == home.size && rank >= at)
          *end++ = Met{place.hash, rank, buckets[b], e, place.slot};
      }
    }
    std::sort(met, end, [](const Met& a, const Met& b) { return a.rank < b.rank; });
    for (const Met* one = met; one != end; one++) {
      if (!visit(index, Entry{one->bucket, one->at}, KeyPlace{one->hash, one->slot}))
        return one->rank * CURSORS_PER_RANK + order;
    }
    const uint64_t next = ((static_cast<uint64_t>(home.number) + 1) * RANKS + home.size - 1) / home.size;
    at = next > at ? next : at + 1;
  }
  return at < RANKS ? at * CURSORS_PER_RANK + order : SEGMENT_END;
}

}  // namespace henge
