// The states of a slot on one node, and every change from one to the next (docs/internals/replication.md, rules 11 and
// 18). Pure functions; the callers hold the segment's lock. The table shows the next state when an epoch is installed,
// and when a process resumes an arena that may have lost writes:
//
//   state         epoch: this node leads       epoch: it has a replica         epoch: no copy  resumed, in doubt
//   NONE          FAILING_OVER, first PRIMARY  JOINING                         NONE            NONE
//   PRIMARY       PRIMARY, skip FAILING_OVER   JOINING                         NONE            FAILING_OVER
//   REPLICA       FAILING_OVER                 REPLICA, skip or other JOINING  NONE            JOINING
//   JOINING       FAILING_OVER                 JOINING                         NONE            JOINING
//   FAILING_OVER  FAILING_OVER                 JOINING                         NONE            FAILING_OVER
//
// "skip": the epoch before this one was never installed here, so another node may have led
// meanwhile. "other": the leader has changed. hand_over.h has the hand-overs within an epoch. In a cluster with one
// copy (rf 1) the slot's node is PRIMARY at once, unless it knows that another node led: there is nobody to take over
// from.
#pragma once

#include "../store/replication.h"

namespace henge {

struct SlotMoment {
  SlotState state = SlotState::NONE;
  uint8_t flags = 0;
  uint32_t epoch = 0;
  uint16_t leader = 0;       // 0: nobody
  uint32_t leaderEpoch = 0;  // since which epoch it leads without interruption, as far as this node knows
};

// This node led the slot and offered it to the next leader, and does not know whether that one took it.
inline bool isGiven(const SlotMoment& moment) {
  return moment.state == SlotState::PRIMARY && (moment.flags & SlotFlag::GIVEN) != 0;
}

// A slot's part of a new epoch, seen from this node.
struct SlotArrival {
  uint32_t epoch = 0;
  uint16_t leader = 0;
  bool isLeader = false;
  bool isCopy = false;
  bool isFounding = false;
  bool isAlone = false;  // the cluster keeps one copy, and no other node has one
  bool hasLostCopy = false;  // a node that may have acknowledged writes has left the replica set
  bool wasBypassed = false;  // the leader is lost, and a stand-in acknowledged its writes beside this node
};

// Whether this epoch follows the slot's present one. Otherwise another node may have led in between.
bool isContiguous(const SlotMoment& before, uint32_t epoch);
SlotMoment afterInstall(const SlotMoment& before, const SlotArrival& arrival);
// A process has adopted the arena of an earlier one. `isWhole`: no write can have been lost.
SlotMoment afterResume(const SlotMoment& before, bool isWhole, bool isAlone);
// Items may be missing: the arena was not closed properly, or the leader's floor made this replica drop them.
SlotMoment afterLoss(const SlotMoment& before, bool isAlone);
// The slot's leader has declared this replica in sync.
SlotMoment afterSynced(const SlotMoment& before);
SlotMoment afterFailover(const SlotMoment& before, uint8_t flags);
// This node, a replica in sync, was given the slot in the middle of an epoch.
SlotMoment afterAccepted(const SlotMoment& before, uint16_t self);
// Another node was given the slot, or turned out to lead it. This node is then in sync if it gave the slot away or was
// in sync before, since a slot is handed over only when all partners are in sync.
// `heirs`: HANDED or INHERITED, if this node gave the slot away and writes that still wait here are safe without it.
SlotMoment afterYield(const SlotMoment& before, uint16_t leader, uint8_t heirs);

}  // namespace henge
