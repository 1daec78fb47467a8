// The epochs whose writes this arena has, for each slot (docs/internals/replication.md, rules 18 to 21). A slot's state
// says only whether the copy is in sync now. These numbers outlast restarts and missed epochs, so that a leader without
// a copy in sync can tell which items may be stale. src/cluster/worker/failover.ts does that.
//
// The tables are cut from a region when the node first has a peer. Until then every entry reads as zeros.
#pragma once

#include <string_view>

#include "record.h"

namespace henge {

// Under the lock of the slot's segment.
struct SlotCoverage {
  uint32_t completeIn;   // the last epoch in which this copy was in sync, or led without hidden items; 0: none
  uint32_t keptSince;    // all that this node received from this epoch on went into this copy
  uint32_t firstHeldIn;  // the epoch in which the node got the copy; 0: it has no items of the slot
  uint32_t staleBefore;  // led here: items of earlier epochs are hidden from clients; 0: none are
};
static_assert(sizeof(SlotCoverage) == 16, "256 KiB for all slots");

// The same for writes that a quorum acknowledged without this copy. Arenas of older releases lack this table.
struct SlotDoubt {
  uint32_t sureIn;         // the last epoch in which this copy was complete, with all such writes of earlier epochs
  uint32_t awaitedBefore;  // led here: absent members may have such writes of earlier epochs; 0: they have none
};
static_assert(sizeof(SlotDoubt) == 8, "128 KiB for all slots");

class Coverage {
 public:
  explicit Coverage(const View& view) : view_(view) {}

  // Allocates the tables, under the lock of installing. False: there is no free memory for all of them.
  static bool prepare(View& view, uint32_t workerIndex);
  // Null while there is no table.
  SlotCoverage* find(uint16_t slot) const;
  SlotDoubt* findDoubt(uint16_t slot) const;

  // HOT: every lookup asks, and the flag is in a word that it has just read.
  bool isInDoubt(uint16_t slot) const { return (view_.slots[slot].flags & SlotFlag::POSSIBLE_LOSS) != 0; }
  uint32_t staleBefore(uint16_t slot) const {
    const SlotCoverage* coverage = isInDoubt(slot) ? find(slot) : nullptr;
    return coverage == nullptr ? 0 : coverage->staleBefore;
  }
  // Another node may have a newer version of any key that was last written before this epoch; 0: of none. Such a slot
  // keeps its leader, and has no replica in sync.
  uint32_t unsureBefore(uint16_t slot) const { return isInDoubt(slot) ? readUnsureBefore(slot) : 0; }
  bool hides(uint16_t slot, std::string_view key, const Version& version) const;
  bool hides(uint16_t slot, const Record& record) const;
  // Refuses items of earlier epochs from now on, unless the slot's leader sends them (rule 14).
  void raiseFloor(uint16_t slot, uint32_t epoch) const;

 private:
  uint32_t readUnsureBefore(uint16_t slot) const;

  const View& view_;
};

}  // namespace henge
