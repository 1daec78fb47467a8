// Commands and replies that only the cluster port has: CLUSTER, READONLY, READWRITE, ASKING, and MOVED (slot_map.h).
#pragma once

#include "call.h"

namespace henge::redis {

void planCluster(Call& call);
// READONLY, READWRITE and ASKING change nothing, since the map has no replicas and no node sends ASK.
void planClusterMode(Call& call);

// Where MOVED sends a client's command with this first key; nullptr: it runs here. A transaction stays where it has
// begun, since a client that followed a MOVED would leave its WATCH behind.
inline const SlotMap::Member* targetOf(const Client& client, Node& node, std::string_view key) {
  const bool mayMove = client.isOfCluster && client.watched.empty() && client.reach.isEmpty();
  return mayMove ? node.slotMap.redirectionOf(node.routes.slotOfKey(key)) : nullptr;
}
// The MOVED error of the command; empty: there is none.
std::string redirectionFor(const Client& client, Node& node, std::string_view key);

}  // namespace henge::redis
