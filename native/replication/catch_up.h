// Records which slots a replica lacks, which are being sent to it, and which are in sync (docs/replication.md, rules 7
// and 8). src/cluster/worker/catch-up.ts decides what is sent.
#pragma once

#include "hand_over.h"

namespace henge {

class CatchUp {
 public:
  CatchUp(View& view, Locker& locker, HandOver& handOver) : view_(view), locker_(locker), handOver_(handOver) {}
  CatchUp(const CatchUp&) = delete;
  CatchUp& operator=(const CatchUp&) = delete;

  PeerBits peerBits(uint16_t node);
  void beginCatchUp(uint16_t node, std::string_view slots);
  void failCatchUp(uint16_t node, std::string_view slots, uint64_t sinceMs);
  std::string declareSynced(uint16_t node, std::string_view slots);
  std::string acceptSynced(uint16_t leader, uint32_t epoch, std::string_view slots);

 private:
  View& view_;
  Locker& locker_;
  Peers peers_{view_};
  HandOver& handOver_;
};

}  // namespace henge
