// Functions that the parts of Copies share: the walk over a set of slots, and questions about a slot's replica set.
#pragma once

#include "../store/lock.h"
#include "../store/peers.h"
#include "../store/slot_bits.h"
#include "slot_state.h"

namespace henge {

// Whether this worker holds the lock of the slot's segment. For assertions.
inline bool holdsLock(const View& view, const Locker& locker, uint16_t slot) {
  return view.segments[view.segmentOf(slot)].lock.load(std::memory_order_relaxed) == locker.word();
}

// Calls change(slot) for every slot of the set, under its segment's lock.
template <typename Change>
void changeSlots(View& view, Locker& locker, std::string_view slots, Change change) {
  const uint32_t perSegment = view.geometry.slotsPerSegment;
  for (uint32_t i = 0; i < view.geometry.segments; i++) {
    uint32_t named = slotsFrom(slots, i * perSegment, perSegment);
    if (named == 0) continue;
    const Hold hold(locker, &view.segments[i]);
    for (; named != 0; named &= named - 1)
      change(static_cast<uint16_t>(i * perSegment + static_cast<uint32_t>(__builtin_ctz(named))));
  }
}

// Whether an acknowledgement of the replica with this role counts towards a level. While the list of members
// changes, the old replica set counts until the slot is handed over or settled, and the new replica set from then on
// (docs/internals/replication.md, rule 32).
inline bool isVoterOf(const ReplicaSet& replicaSet, uint8_t role, bool isSettled) {
  const uint8_t leaders = replicaSet.replicas[0].role;
  if ((leaders & ReplicaMark::HOME) != 0 && !isSettled) return roleOf(role) != ReplicaRole::RECEIVER;
  const bool isChanging = (leaders & (ReplicaMark::HOME | ReplicaMark::FORMER | ReplicaMark::GOAL)) != 0;
  return !isChanging || (role & ReplicaMark::NEXT) != 0;
}

inline bool isVoter(const View& view, uint16_t slot, uint8_t role) {
  return isVoterOf(view.replicaSet(slot), role, (view.slots[slot].flags & SlotFlag::SETTLED) != 0);
}

inline bool isGoal(const ReplicaSet& replicaSet, int rank) {
  return rank > 0 && (replicaSet.replicas[rank].role & ReplicaMark::GOAL) != 0;
}

// Returns the peer's position in the table, and adds the peer if it has none. NO_PEER: there is no room for it.
uint32_t addPeer(View& view, uint32_t workerIndex, uint16_t node);

}  // namespace henge
