// The slot map that clients of Redis Cluster get, and the decision to redirect them.
//
// The map gives each slot an *owner*: the node that led it when the epoch began. So it is the same on all nodes, and is
// built once an epoch. If that node has no cluster port, the slot joins the range before it, and is *foreign*. The map
// lists no replicas, because these clients take a node to be either a master or a replica.
//
// A command is redirected before it is planned, or never. Any node can run it by forwarding, so MOVED is only advice,
// and is given only where it leads to the end:
//
//   a node does not redirect if ...             because ...
//   it owns or leads the slot                   node-redis ignores the address in MOVED, and follows the map
//   the slot is foreign                         nodes may disagree on who has the port
//   the owner has failed                        replicas serve its reads, and its writes wait for the failover
//   the owner is not known to be in this epoch  it could send the client back
//
// A client that visits all masters may have their list from an older map, and slots also move between two of its
// visits. So SCAN and the flushes cover the slots that a node has lost since then too (Visits).
#pragma once

#include <string>
#include <vector>

#include "../routes.h"

namespace henge::redis {

class SlotMap {
 public:
  // A present member that has a cluster port.
  struct Member {
    uint16_t number = 0;
    std::string id;
    std::string host;
    uint16_t port = 0;
  };
  struct Range {
    uint16_t first;
    uint16_t last;
    const Member* owner;
  };

  // The numbers of the maps from which on one connection's walks cover this node's slots.
  struct Visits {
    uint32_t opened = 0;
    uint32_t previousScan = 0;
    uint32_t scan = 0;
  };
  static constexpr uint32_t NOW = UINT32_MAX;

  explicit SlotMap(Routes& routes) : routes_(routes) {}

  void setMembers(std::vector<Member> members);
  const std::vector<Member>& members() const { return members_; }
  // They cover all slots, unless there is no member.
  const std::vector<Range>& ranges() { return built().ranges; }
  // Builds the map of a new epoch, and returns its number.
  uint32_t number() {
    built();
    return number_;
  }
  // The slots that this node has owned in any map from that number on, as in store/slot_bits.h.
  std::string slotsOwnedSince(uint32_t first);
  // The result of CLUSTER SLOTS.
  const std::string& slotsResult();

  // nullptr: this node runs the slot's commands. HOT: once for each planned command.
  const Member* redirectionOf(uint16_t slot);
  // Whether redirectionOf() may have changed since the last call.
  bool takeChange();

 private:
  struct Built {
    std::vector<Range> ranges;
    std::vector<const Member*> leaders;  // by slot; nullptr: it is foreign. Empty: the map is not built
    std::string slotsResult;  // empty: nobody has asked yet
  };

  Built& built() {
    if (built_.leaders.empty() || epoch_ != routes_.epoch()) build();
    return built_;
  }
  void build();
  const Member* find(uint16_t number) const;
  bool isReady(const Member& member) const;

  Routes& routes_;
  std::vector<Member> members_;
  uint32_t epoch_ = 0;
  Built built_;
  uint32_t number_ = 0;
  std::vector<uint32_t> ownedIn_;  // by slot: the last map in which this node owned it; 0: none
  std::vector<bool> wereReady_;  // by member, at the last takeChange(); empty: the map has changed since
};

}  // namespace henge::redis
