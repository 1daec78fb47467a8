// The state that heartbeats exchange between nodes: incarnations, clock skew, and watermarks.
#pragma once

#include "../store/rings.h"
#include "replica_sets.h"

namespace henge {

// A replica that may lack older writes than this serves no `nearest` reads (docs/internals/replication.md, rule 12).
constexpr uint64_t NEAREST_LAG_MS_MAX = 2'000;

// Whether that holds for the slots that the peer at this position of the table leads. HOT: for each `nearest` read.
inline bool lagsBehind(const View& view, uint32_t peer, uint64_t storeMs) {
  if (peer >= PEERS_MAX || view.peers[peer].incarnation.load(std::memory_order_relaxed) == 0) return false;
  const auto aheadMs = static_cast<uint64_t>(view.peers[peer].clockAheadMs.load(std::memory_order_relaxed));
  const uint64_t watermarkMs = view.peers[peer].watermark.load(std::memory_order_relaxed) & SINCE_NOTHING;
  return watermarkMs + NEAREST_LAG_MS_MAX < storeMs + aheadMs;
}

class PeerStatus {
 public:
  PeerStatus(View& view, Locker& locker) : view_(view), locker_(locker), workerIndex_(locker.workerIndex()) {}
  PeerStatus(const PeerStatus&) = delete;
  PeerStatus& operator=(const PeerStatus&) = delete;

  // When the node's links last brought bytes, and the watermark of its last heartbeat; zeros if there was none.
  PeerNews news(uint16_t node) const;
  // Records a heartbeat. Ignores a watermark from another incarnation than the known one.
  void heard(uint16_t node, uint64_t incarnation, uint64_t watermarkMs);
  void noteBytes(uint16_t node);
  // How far another node's clock is ahead of this one's; inOwnTime() subtracts it.
  void setClockAhead(uint16_t node, int64_t ms);
  // For a heartbeat that may have waited on its way: changes the offset only as far as these bounds demand.
  void boundClockAhead(uint16_t node, int64_t msMin, int64_t msMax);
  bool knows(uint16_t node, uint64_t incarnation) const;
  // Converts a moment of another node's clock to this node's clock.
  uint64_t inOwnTime(uint64_t theirMs, uint16_t node) const;
  // Records the incarnation of a node's arena. True: it has changed, so the node was marked for a full resync.
  bool meet(uint16_t node, uint64_t incarnation);
  // The time up to which `node` has every write of the slots that this node leads (docs/internals/replication.md, rule
  // 12). Only slots in which the node may consider itself in sync count. Node 0: every node.
  uint64_t watermarkMs(uint16_t node = 0) const;
  // No worker will stamp a write before this moment.
  uint64_t stampedBeforeMs() const;
  // Whether a node has every write that this node made in earlier epochs, in the same slots
  // (docs/internals/replication.md, rule 12). Heartbeats carry the result.
  bool hasAllBefore(uint16_t node) const;
  // On the replica: records that hasAllBefore() was true on `leader` in this epoch.
  void noteProven(uint16_t leader, uint32_t epoch);
  // The oldest write that `node` has not acknowledged (node 0: any node), and the oldest that is on its way there.
  uint64_t owedSinceMs(uint16_t node) const;
  uint64_t inFlightSinceMs(uint16_t node) const { return rings_.lowestMs(peers_.find(node)); }

 private:
  void abandonIfGiven(uint16_t slot, uint32_t peer);

  View& view_;
  Locker& locker_;
  uint32_t workerIndex_;
  Peers peers_{view_};
  Rings rings_{view_};
};

}  // namespace henge
