// The copies that a degraded read of one slot asks, and the sets of responses that meet every write quorum
// (docs/internals/replication.md, rule 24). A set of copies has one bit for each rank of the slot's replica set.
//
//   responses needed          among                                          because a write may be on
//   RF - Q + 1, in sync       the present members and stand-ins              the copies of an earlier replica set
//   all but Q - 1             the same, which may be more than RF            a stand-in or a returning member
//   all but Q - 1             the copies by the new list of members          those, after a hand-over
//
// In the last two lines a copy counts although it is not in sync, since it has every write that it has acknowledged.
#pragma once

#include <array>

#include "../store/view.h"

namespace henge {

class ReadQuorum {
 public:
  using Ranks = uint32_t;

  // `isFailover`: the former leader's replica set is not known, so every present copy must respond.
  ReadQuorum(const View& view, uint16_t slot, bool isFailover)
      : epoch_(view.header->epoch.load(std::memory_order_acquire)),
        rf_(static_cast<int>(view.header->rf.load(std::memory_order_relaxed))),
        isFailover_(isFailover) {
    const ReplicaSet replicaSet = view.replicaSetCopy(slot);
    for (uint32_t rank = 0; rank < replicaSet.length; rank++) {
      const Replica& replica = replicaSet.replicas[rank];
      if (roleOf(replica.role) == ReplicaRole::AWAY) continue;
      nodes_[rank] = view.nodeOf(replica);
      if (roleOf(replica.role) != ReplicaRole::RECEIVER) voters_ |= 1U << rank;
      if ((replica.role & ReplicaMark::NEXT) != 0) nextVoters_ |= 1U << rank;
    }
  }

  // A copy in another epoch may have another replica set, so its response does not count.
  uint32_t epoch() const { return epoch_; }
  // 0: there is no copy to ask.
  uint16_t nodeAt(uint32_t rank) const { return ((voters_ | nextVoters_) >> rank & 1) != 0 ? nodes_[rank] : 0; }

  bool isMet(Ranks responded, Ranks inSync) const {
    const int spared = rf_ / 2;
    return rf_ > 1 && __builtin_popcount(voters_ & inSync) >= rf_ - spared &&
           __builtin_popcount(voters_ & ~responded) <= (isFailover_ ? 0 : spared) &&
           __builtin_popcount(nextVoters_ & ~responded) <= spared;
  }

 private:
  uint32_t epoch_;
  int rf_;
  bool isFailover_;
  std::array<uint16_t, REPLICAS_MAX> nodes_ = {};
  Ranks voters_ = 0;
  Ranks nextVoters_ = 0;
};

}  // namespace henge
