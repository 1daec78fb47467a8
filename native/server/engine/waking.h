// Notices that this worker has stood still for so long that its node may have been replaced
// (docs/internals/replication.md, rule 5).
//
// The sockets then hold the requests of the whole pause. If they ran at once, the node would acknowledge writes that
// lose against those of the next leader. So they wait for one round trip: until a peer has said which epoch it is in,
// and that epoch is installed here.
#pragma once

#include "../sessions/heartbeats.h"

namespace henge {

class Waking {
 public:
  explicit Waking(Heartbeats& heartbeats) : heartbeats_(heartbeats) {}

  bool isUnderWay() const { return wokeAtNs_.has_value(); }
  // The next round will begin within this time.
  void expectRound(uint64_t nowNs, uint64_t withinMs) { roundDueNs_ = nowNs + withinMs * NANOSECONDS_PER_MS; }

  // Whether clients must wait. HOT: once for each read of a client's socket.
  bool holdsClients(uint64_t nowNs) {
    if (nowNs > roundDueNs_ && nowNs - roundDueNs_ >= STALL_NS) {
      roundDueNs_ = nowNs;
      if (heartbeats_.sendToAll()) wokeAtNs_ = nowNs;
    }
    return wokeAtNs_.has_value();
  }

  // True: clients need wait no longer.
  bool ends(uint64_t nowNs, uint32_t installedEpoch) {
    if (!holdsClients(nowNs)) return false;
    const std::optional<uint32_t> epoch = heartbeats_.epochHeardSince(*wokeAtNs_);
    const bool isCurrent = epoch && *epoch <= installedEpoch;
    if (!isCurrent && nowNs - *wokeAtNs_ < (epoch ? INSTALL_NS_MAX : RESPONSE_NS_MAX)) return false;
    wokeAtNs_.reset();
    return true;
  }

 private:
  // Beyond a tick. A suspicion and its rebuttal take longer than both together.
  static constexpr uint64_t STALL_NS = 250 * NANOSECONDS_PER_MS;
  // A node that reaches no peer goes on, as in any partition.
  static constexpr uint64_t RESPONSE_NS_MAX = 100 * NANOSECONDS_PER_MS;
  static constexpr uint64_t INSTALL_NS_MAX = 1'000 * NANOSECONDS_PER_MS;

  Heartbeats& heartbeats_;
  uint64_t roundDueNs_ = UINT64_MAX;
  std::optional<uint64_t> wokeAtNs_;
};

}  // namespace henge
