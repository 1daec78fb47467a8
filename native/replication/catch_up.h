// Records which slots a replica lacks, which are being sent to it, and which are in sync
// (docs/internals/replication.md, rules 9 and 11). src/cluster/worker/catch-up.ts decides what is sent.
#pragma once

#include "hand_over.h"

namespace henge {

class CatchUp {
 public:
  CatchUp(View& view, Locker& locker, HandOver& handOver) : view_(view), locker_(locker), handOver_(handOver) {}
  CatchUp(const CatchUp&) = delete;
  CatchUp& operator=(const CatchUp&) = delete;

  // The slots in which the node has missed writes, needs a full resync, or is in sync.
  PeerBits peerBits(uint16_t node);
  // Marks the missed ones of these slots as being sent by this worker.
  // Returns a moment that no version so far is younger than.
  uint64_t begin(uint16_t node, std::string_view slots);
  // Marks the slots as missed again, from `sinceMs` on. 0: they need a full resync.
  void fail(uint16_t node, std::string_view slots, uint64_t sinceMs);
  // The slots that have forgotten a version of this time or later.
  std::string forgottenSince(uint64_t ms);
  // On the leader: marks the slots in which the node has missed nothing as in sync, and returns them.
  std::string declareSynced(uint16_t node, std::string_view slots);
  // On the replica: takes the leader's declaration, and returns the slots that are in sync by it.
  std::string acceptSynced(uint16_t leader, uint32_t epoch, std::string_view slots);

 private:
  View& view_;
  Locker& locker_;
  Peers peers_{view_};
  HandOver& handOver_;
};

}  // namespace henge
