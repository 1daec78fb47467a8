// Work on everything that a slot has: digests, drops and floors. Keys with the same hash tag share a slot, so one slot
// may hold the whole store. Each call therefore does about a millisecond of work and returns a cursor.
#pragma once

#include <optional>

#include "../store/store.h"
#include "copies.h"

namespace henge {

// Sums of one hash for each key and version, so the order does not matter. A floor divides them.
struct Digest {
  uint64_t sum = 0;      // items, tombstones and version ghosts above the floor,
  uint32_t items = 0;    // and their number
  uint64_t liveSum = 0;  // live items that are not above it
  uint64_t next = 0;     // the cursor of the next step; 0: the slot is done
};

struct Forgotten {
  Version floor;
  bool hasEvicted = false;  // in the slot's segment
};

class WholeSlots {
 public:
  WholeSlots(Store& store, Copies& copies) : store_(store), view_(store.view()), copies_(copies) {}

  // One step of summing a slot, from `cursor` on (0 to begin). The steps' sums add up.
  Digest digestStep(uint16_t slot, uint64_t cursor, uint32_t floorEpoch, uint64_t floorMs);
  // All steps at once, without a floor. For tests: requests would wait as long as the slot is large.
  Digest digest(uint16_t slot);
  Forgotten forgotten(uint16_t slot);
  // One step of removing all items of slots of which this node has no copy. Leaves no tombstones, since other nodes
  // keep the items. `cursor` is 0 to begin. Returns the next cursor, 0 at the end.
  uint64_t drop(std::string_view slots, uint64_t cursor);
  // The slots that a node in no replica set has yet to drop (standing.h).
  std::string leftOvers();
  // As drop(), for the hidden items of slots that this node leads (store/coverage.h).
  uint64_t dropHidden(std::string_view slots, uint64_t cursor);
  // One step of taking a floor from another node, from *cursor on (0 to begin). No result: not done yet.
  std::optional<Applied> mergeFloor(const Item& floor, const Arrival& arrival, uint64_t* cursor);

 private:
  template <typename Visit>
  uint64_t visitSome(uint32_t segment, uint32_t mask, uint64_t from, int64_t* leftNs, Visit visit);
  using SegmentStep = uint64_t (WholeSlots::*)(std::string_view, uint32_t, uint64_t, int64_t*);
  uint64_t stepThroughSegments(SegmentStep step, std::string_view slots, uint64_t cursor);
  uint64_t dropInSegment(std::string_view slots, uint32_t segment, uint64_t from, int64_t* leftNs);
  uint64_t dropHiddenInSegment(std::string_view slots, uint32_t segment, uint64_t from, int64_t* leftNs);

  Store& store_;
  View& view_;
  Copies& copies_;
};

}  // namespace henge
