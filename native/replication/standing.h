// A node enters the cluster only empty. While it was no member it cannot know what was deleted, so any item that it
// still has may be stale. The installer keeps this invariant with the functions here.
//
// A node's *standing* follows from the replica sets. It leaves when an epoch names it in no replica set, and then drops
// its items in the background (src/cluster/worker/drops.ts). It enters when an epoch names it again, and the installer
// first removes whatever is left. A member that finds itself a mere receiver has slept through its removal, and does
// both at once.
//
// The exception is a cluster with one copy (rf 1). There a node keeps its complete copies, if it gets those slots back
// as a receiver. The leader's floor, ghosts, tombstones and clear marks then remove what was deleted meanwhile, since a
// leader that may lack some of a slot's history raises the floor. SlotCoverage::completeIn marks the kept copies.
#pragma once

#include <string>

#include "replica_sets.h"

namespace henge {

// MEMBER: in some replica set by the present list of members, also if away.
enum class Standing { OUTSIDE, RECEIVER, MEMBER };

Standing standingIn(const Installation& installation, uint16_t node);
Standing installedStanding(const View& view);
// Whether the installed replica sets still count on this node. They do not once it has handed everything over in a
// drain.
bool isCountedOn(const View& view);
// Whether the installed replication factor is 1, and is not changing.
bool hasOneCopy(const View& view);
// Whether a joining node has kept this copy from before it was given up, and is not in sync yet.
bool isKeptCopy(const View& view, uint16_t slot);

// Sets of slots (slot_bits.h) of a node that is in no replica set.
class LeftOvers {
 public:
  LeftOvers(View& view, Locker& locker) : view_(view), locker_(locker) {}

  // The copies that it may keep.
  std::string kept() const;
  // The slots that it has yet to drop. None if the node is in a row.
  std::string due() const;

  // These two hold a lock for microseconds at a time, however large a slot is.
  uint64_t countItems(std::string_view slots);
  // Makes the slots like those of a new arena in `epoch`. If the process dies half way, another call does the rest.
  void remove(std::string_view slots, uint32_t epoch);

 private:
  uint32_t maskIn(std::string_view slots, uint32_t segment) const;
  template <typename Visit>
  void visitEntries(uint32_t segment, uint32_t mask, Visit visit);
  void reset(uint16_t slot, uint32_t epoch);

  View& view_;
  Locker& locker_;
};

}  // namespace henge
