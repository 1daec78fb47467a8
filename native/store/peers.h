// What the replicas of other nodes (*peers*) lack of the slots that this node leads. Each peer has five bits for each
// slot (docs/internals/replication.md, rules 9 and 11):
//
//   missed   the replica lacks writes; none of them is older than the peer's `since`
//   whole    the whole slot must be sent
//   sending  a worker is sending what was missed; if that worker dies, the slot becomes missed again
//   synced   the replica was declared in sync, and no link to it has failed since. On a slot that this node has handed
//            over: it was in sync then
//   told     the replica may believe that it is in sync
//
// The bits are read and changed under their segment's lock. `since` is one word for each peer, shared by all segments.
// It is lowered without a lock, after the bit was set, and reset when no missed bit is left in any segment. Its low 16
// bits count the changes, so that a reset fails if another worker lowers the word at the same time.
#pragma once

#include "lock.h"

namespace henge {

constexpr uint32_t ALL_SLOTS = 0xffff;  // the mask of all slots of a segment

// Change the bits of a PeerSlots, which other processes may read meanwhile.
inline void setBits(uint16_t* bits, uint32_t set) {
  __atomic_store_n(bits, static_cast<uint16_t>(*bits | set), __ATOMIC_RELEASE);
}
inline void clearBits(uint16_t* bits, uint32_t cleared) {
  __atomic_store_n(bits, static_cast<uint16_t>(*bits & ~cleared), __ATOMIC_RELEASE);
}

// Calls visit(peer, replica) for the other nodes of a replica set, but not for those that the table of peers has no
// room for.
template <typename Visit>
void eachPeer(const ReplicaSet& replicaSet, Visit visit) {
  for (uint32_t i = 0; i < replicaSet.length && i < REPLICAS_MAX; i++) {
    if (replicaSet.replicas[i].peer < PEERS_MAX) visit(uint32_t{replicaSet.replicas[i].peer}, replicaSet.replicas[i]);
  }
}

class Peers {
 public:
  explicit Peers(View& view) : view_(view) {}

  // The node's position in the table; NO_PEER if it has none.
  uint32_t find(uint16_t node) const;
  // The same, after adding the node if need be; NO_PEER: the table or the memory is full. The caller, whose worker
  // index this is, holds the InstallLock.
  uint32_t add(uint16_t node, uint32_t workerIndex);

  uint32_t bitOf(uint16_t slot) const { return 1u << (slot & (view_.geometry.slotsPerSegment - 1)); }
  PeerSlots& slotsOf(uint16_t slot, uint32_t peer) const { return *view_.peerSlotsOf(view_.segmentOf(slot), peer); }
  bool isLedHere(uint16_t slot) const { return isLed(static_cast<SlotState>(view_.slots[slot].state)); }
  // The peer's rank in the slot's replica set, -1 if it is not in the replica set.
  int rankOf(uint16_t slot, uint32_t peer) const { return view_.replicaSet(slot).rankOf(peer); }

  // The caller of the next five holds the lock of the slot's segment.
  // The replica lacks a write of this moment. Does nothing for slots that another node leads.
  void miss(uint16_t slot, uint32_t peer, uint64_t ms);
  void missWhole(uint16_t slot, uint32_t peer);
  // The same for a slot that this node is about to lead: its state does not say so yet.
  void beginWhole(uint16_t slot, uint32_t peer);
  void forget(uint16_t slot, uint32_t peer);
  // Turns the segment's `sending` bits back into `missed`.
  void unsend(uint32_t segment, uint32_t peer);

  void unsendAll(uint32_t peer, Locker& locker);
  // Moment of the oldest missed write, SINCE_NOTHING if none is missed.
  uint64_t sinceMs(uint32_t peer) const { return view_.peers[peer].since.load(std::memory_order_acquire) >> 16; }
  // The same for a peer that misses a write. 0: the bit is set, and `since` not lowered yet.
  uint64_t missedSinceMs(uint32_t peer) const {
    const uint64_t ms = sinceMs(peer);
    return ms == SINCE_NOTHING ? 0 : ms;
  }
  void lower(uint32_t peer, uint64_t ms);
  // Resets `since` if nothing is missed any more.
  void settle(uint32_t peer);
  bool hasAny(uint32_t peer, uint16_t PeerSlots::* bits) const;

  // After the death of this segment's lock holder: it may have set a missed bit without lowering `since`.
  void doubt(uint32_t segment);
  // Turns the `sending` bits of a worker back into `missed`.
  void abandonSending(uint32_t ownerWord, Locker& locker);

 private:
  View& view_;
};

}  // namespace henge
