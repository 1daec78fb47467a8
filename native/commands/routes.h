// Finds the node that leads a slot, from the replica sets in this node's memory. Replica sets are read without their
// locks: a wrong result costs a refusal, and the next one is right.
//
// While members change, a node without a copy does not learn when a slot is handed over. It asks the former leader, and
// after a MOVED the next one.
#pragma once

#include <bitset>
#include <map>
#include <vector>

#include "../store/view.h"

namespace henge {

class Routes {
 public:
  static constexpr uint32_t FAILOVER_MS_MIN = 5'000;

  explicit Routes(const View& view) : view_(view) {}

  uint16_t self() const { return view_.nodeNumber; }
  uint32_t slotCount() const { return view_.slotCount(); }
  uint16_t slotOfKey(std::string_view key) const { return view_.localSlot(slotOf(key)); }
  uint32_t epoch() const { return view_.header->epoch.load(std::memory_order_acquire); }

  // 0: no node does.
  uint16_t leaderOf(uint16_t slot);
  // The slot's leader before any hand-over of this epoch, on which all nodes agree. 0: it had none.
  uint16_t firstLeaderOf(uint32_t slot) const;
  // The node has responded with MOVED for this slot.
  void reroute(uint16_t slot, uint16_t node);
  // This node, and all others that have a copy of a slot or are to get one, and are not away.
  const std::vector<uint16_t>& nodes();
  bool isPresent(uint16_t node);
  // Whether a member joins, leaves, is away or returns.
  bool isChanging();
  // How long the slots of a silent node may be without a leader (src/protocol/failover.ts).
  uint64_t failoverMs() const { return failoverMs_; }
  void setFailoverMs(uint32_t ms) { failoverMs_ = ms; }
  // Whether this worker has lost the node, or finds it silent (server/forwarding/forwarder_health.cc).
  bool hasFailed(uint16_t node) const { return failed_[node]; }
  void setFailed(uint16_t node, bool hasFailed) { failed_[node] = hasFailed; }
  // The epoch in the node's last response to a heartbeat of this worker; 0: there was none.
  uint32_t epochOf(uint16_t node) const;
  void setEpoch(uint16_t node, uint32_t epoch) { epochs_[node] = epoch; }
  // Whether members of the slot's replica set are away, and none of them because it stops gracefully.
  bool isFailingOver(uint16_t slot) const;

 private:
  void follow();
  void survey();

  const View& view_;
  uint32_t epoch_ = 0;
  uint32_t failoverMs_ = FAILOVER_MS_MIN;
  std::vector<uint16_t> rerouted_;  // by slot: the node to ask in this epoch, or 0; empty: all are 0
  std::vector<uint16_t> nodes_;     // empty: not looked for in this epoch
  bool isChanging_ = false;
  std::bitset<UINT16_MAX + 1> failed_;
  std::map<uint16_t, uint32_t> epochs_;
};

}  // namespace henge
