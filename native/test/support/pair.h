// A leader and its only replica, for tests of replication: two stores in one process with a link that delivers on
// demand.
#pragma once

#include "cluster.h"

namespace cluster {

// Node 1 leads everything, and node 2 has copies in sync.
struct Pair {
  Pair() : leader(1), copy(2), link(leader, leader.worker(), copy) {
    CHECK(leader.install(1, 2, "1 2", true));
    CHECK(copy.install(1, 2, "1 2", true));
    catchUp(leader, leader.worker(), copy);
  }
  OperationResult set(std::string_view key, std::string_view value, uint8_t acks = 0) {
    return wrote(leader.set(key, value, acks));
  }
  OperationResult act(Opcode opcode, std::string_view key) { return wrote(leader.act(opcode, key)); }
  OperationResult touch(std::string_view key, uint64_t ttlMs) {
    return wrote(leader.run(operation(Opcode::TOUCH, key, {}, 0, ttlMs)));
  }
  OperationResult wrote(const OperationResult& result) {
    pump(leader.worker().written(), {&link});
    return result;
  }
  void advance(uint64_t by) {
    leader.setClock(leader.ms + by);
    copy.setClock(copy.ms + by);
  }
  bool isMissed(std::string_view key) {
    return hasSlot(leader.copies().catchUp.peerBits(2).missed, leader.slotOf(key));
  }
  bool isSynced(std::string_view key) {
    return hasSlot(leader.copies().catchUp.peerBits(2).synced, leader.slotOf(key));
  }

  Node leader;
  Node copy;
  Link link;
};

}  // namespace cluster
