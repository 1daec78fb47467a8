// What heartbeats tell of other nodes, and what this node tells them: incarnations, clock skew, and watermarks.
#pragma once

#include "../store/rings.h"
#include "rows.h"

namespace henge {

class PeerStatus {
 public:
  PeerStatus(View& view, Locker& locker) : view_(view), locker_(locker), place_(locker.place()) {}
  PeerStatus(const PeerStatus&) = delete;
  PeerStatus& operator=(const PeerStatus&) = delete;

  PeerNews peerNews(uint16_t node) const;
  void heard(uint16_t node, uint64_t incarnation, uint64_t watermarkMs);
  // How far another node's clock is ahead of this one's; inOwnTime() subtracts it.
  void setClockAhead(uint16_t node, int64_t ms);
  // Converts a moment of another node's clock to this node's clock.
  uint64_t inOwnTime(uint64_t theirMs, uint16_t node) const;
  // Notes the incarnation of a node's memory. True: the memory is new since the last time, so the node was marked as
  // lacking everything.
  bool meet(uint16_t node, uint64_t incarnation);
  // The moment up to which `node` has every write of the slots that this node leads (docs/replication.md, rule 38).
  // Slots that the node cannot believe to be in sync do not count. Node 0: every node.
  uint64_t watermarkMs(uint16_t node = 0) const;
  // Whether a node has every write that was made here in earlier epochs, again where it may believe that it is in sync.
  // The node is told so, and remembers it with noteProven() (docs/replication.md, rule 36).
  bool hasAllBefore(uint16_t node) const;
  void noteProven(uint16_t leader, uint32_t epoch);

 private:
  uint64_t owedSinceMs(uint16_t node) const;
  void abandonIfGiven(uint16_t slot, uint32_t peer);

  View& view_;
  Locker& locker_;
  uint32_t place_;
  Peers peers_{view_};
  Rings rings_{view_};
};

}  // namespace henge
