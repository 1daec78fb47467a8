// Hands slots over within an epoch, during a membership change (docs/internals/replication.md, rules 32 to 34):
//
//   source   PRIMARY ─seal▶ SEALED: no writes; in-flight frames drain ─give▶ GIVEN: serves nothing ─yield▶ REPLICA
//   target   REPLICA ─────────────────────────────────────────────────── accept▶ PRIMARY
//   others   REPLICA; the target's first frame tells them that it leads
//
// A slot that keeps its leader but changes replicas is settled in the same way: it is sealed and drained, and from then
// on the new replica set acknowledges its writes (docs/internals/replication.md, rule 32).
//
// The source (ReplicaMark::FORMER) leads the slot until the hand-over, the target (ReplicaMark::GOAL) from then on. A
// seal can be opened again at any time. A slot that was given belongs to the target, unless the target refuses it or
// the next epoch decides otherwise (docs/internals/replication.md, rule 34). A slot changes hands at most once in an
// epoch: after the target's first frame, a replica refuses late frames of the source.
#pragma once

#include <bitset>
#include <vector>

#include "../store/rings.h"
#include "replica_sets.h"

namespace henge {

// The origin of an item from another node. This and the slot's state decide whether the item is applied.
struct Arrival {
  uint16_t sender = 0;  // 0: trusted without a check
  uint32_t epoch = 0;
  bool isMerge = false;            // sent by a walk, or found by a quorum read; otherwise a write of the leader
  const Version* base = nullptr;   // set: the write changes only the expiry, of exactly this version
};

// The nodes that count for writes which still wait at a slot's former leader. The sets are indexed by link.
struct Heirs {
  std::bitset<PEERS_MAX> complete;  // they had every write of this node before another node led
  bool isFinal = false;             // no node will be added to them
  // If this node has handed the slot over in the slot's current epoch: that epoch, and the nodes that vote since.
  uint32_t handedInEpoch = 0;
  std::bitset<PEERS_MAX> voters;
};

class HandOver {
 public:
  HandOver(View& view, Locker& locker) : view_(view), locker_(locker), workerIndex_(locker.workerIndex()) {}
  HandOver(const HandOver&) = delete;
  HandOver& operator=(const HandOver&) = delete;

  // Stops writes to at most `slotsMax` slots whose replicas are all in sync, and returns them. `goal` is the target's
  // node number, or this node's for slots that are to be settled.
  std::string seal(uint16_t goal, std::string_view slots, uint32_t slotsMax = protocol::SLOTS);
  // Lets the slots take writes again. `isGivenToo`: also given ones, because the target has refused them.
  void unseal(std::string_view slots, bool isGivenToo);
  // Unseals slots whose worker hangs or has died.
  void openForgotten();
  // The next two end the seal of slots that have no frame in flight, and return these slots.
  std::string give(std::string_view slots) { return endSeal(slots, 0, SlotFlag::GIVEN); }
  std::string settle(std::string_view slots) { return endSeal(slots, SlotFlag::SEALED, SlotFlag::SETTLED); }
  // On the target: begins to lead the slots that the source has given, and returns them.
  std::string acceptLead(uint16_t former, uint32_t epoch, std::string_view slots);
  // Makes this node a replica of slots that `leader` has accepted, or turned out to lead.
  void yield(uint16_t leader, uint32_t epoch, std::string_view slots);
  // Notes that `leader` had every write of this node before it served these slots (docs/internals/replication.md, rule
  // 25).
  void noteHeir(uint16_t leader, uint32_t epoch, std::string_view slots);
  // Empty while this node leads the slot.
  Heirs heirsOf(uint16_t slot);

  // The next three need the lock of the slot's segment.

  // Whether the sender may change the slot's items here (docs/internals/replication.md, rule 4).
  bool hasSay(uint16_t slot, const Arrival& arrival);
  // Whether this node is a replica of the slot, and the sender its current leader.
  bool isFromLeader(uint16_t slot, const Arrival& arrival) const;
  // Learns from a frame's sender whether the source or the target leads the slot.
  void follow(uint16_t slot, const Arrival& arrival);

 private:
  uint8_t heirsAfterGiving(uint16_t slot) const;
  bool isEverybodySynced(uint16_t slot) const;
  std::string endSeal(std::string_view slots, uint8_t cleared, uint8_t set);
  void noteOpen(uint16_t slot);
  void lead(uint16_t slot, const SlotMoment& before, uint32_t rank);
  void yieldTo(uint16_t slot, const SlotMoment& before, uint32_t rank);

  View& view_;
  Locker& locker_;
  uint32_t workerIndex_;
  Peers peers_{view_};
  Rings rings_{view_};
  // By slot; 0: not sealed by this worker.
  std::vector<uint64_t> sealedAtMicroseconds_ = std::vector<uint64_t>(view_.slotCount());
};

}  // namespace henge
