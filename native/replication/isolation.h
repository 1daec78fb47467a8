// Notices that another quorum may have taken this node's place (docs/internals/replication.md, rule 5).
//
// Replicas refuse a leader of an old epoch, but only if they know the new one. A whole replica set that is cut off or
// paused would go on confirming its own reads, while stand-ins take writes to the same keys. That needs two things: the
// registry has not heard from this node, and enough other members for a quorum have not responded to it in its epoch.
#pragma once

#include <algorithm>
#include <unordered_map>
#include <vector>

#include "clearing.h"

namespace henge {

class Isolation {
 public:
  // Three heartbeats. Stand-ins take no write before a probe and a failover have waited at least so long for this node.
  static constexpr uint64_t SILENT_MS = 1'500;

  Isolation(const View& view, Clearing& clearing) : view_(view), clearing_(clearing) {}

  // A peer that knows no later epoch has responded to a heartbeat, which was sent so long ago.
  void heard(uint16_t node, uint64_t ageMs) { silentAtMs_[node] = steadyMs(view_) + SILENT_MS - ageMs; }

  // The caller holds no lock. HOT: once for each request above level `one`; reads the clock.
  bool mayBeReplaced() {
    const uint64_t overdueAtMs = view_.header->leaseOverdueAtMs.load(std::memory_order_relaxed);
    const uint64_t nowMs = steadyMs(view_);
    if (overdueAtMs == 0 || nowMs < overdueAtMs || nowMs < quorumSilentAtMs_) return false;
    quorumSilentAtMs_ = std::min(findQuorumSilentAtMs(), nowMs + SILENT_MS);
    return nowMs >= quorumSilentAtMs_;
  }

 private:
  // Members that are away count too: they may have returned on the other side of a partition.
  uint64_t findQuorumSilentAtMs() {
    const Holders* holders = clearing_.holders();
    if (holders == nullptr) return 0;
    std::vector<uint64_t> moments(holders->away.size(), 0);
    for (const uint16_t node : holders->others) moments.push_back(silentAtMs_[node]);
    std::sort(moments.begin(), moments.end());
    const size_t quorum = view_.header->rf.load() / 2 + 1;
    return moments.size() < quorum ? UINT64_MAX : moments[quorum - 1];
  }

  const View& view_;
  Clearing& clearing_;
  std::unordered_map<uint16_t, uint64_t> silentAtMs_;  // by node number
  uint64_t quorumSilentAtMs_ = 0;
};

}  // namespace henge
