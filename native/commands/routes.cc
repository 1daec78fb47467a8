#include "routes.h"

#include <algorithm>

namespace henge {

void Routes::follow() {
  if (epoch_ == epoch()) return;
  epoch_ = epoch();
  rerouted_.clear();
  nodes_.clear();
}

uint16_t Routes::leaderOf(uint16_t slot) {
  const Slot& word = view_.slots[slot];
  if (isLed(static_cast<SlotState>(word.state)) && (word.flags & SlotFlag::GIVEN) == 0) return self();
  follow();
  if (!rerouted_.empty() && rerouted_[slot] != 0) return rerouted_[slot];
  const ReplicaSet& replicaSet = view_.replicaSet(slot);
  return replicaSet.length == 0 || roleOf(replicaSet.replicas[0].role) == ReplicaRole::AWAY
             ? 0
             : view_.nodeOf(replicaSet.replicas[0]);
}

uint16_t Routes::firstLeaderOf(uint32_t slot) const {
  const ReplicaSet replicaSet = view_.replicaSetCopy(slot);
  const Replica* end = replicaSet.replicas + replicaSet.length;
  const auto isHome = [](const Replica& replica) { return (replica.role & ReplicaMark::HOME) != 0; };
  const Replica* first = std::find_if(replicaSet.replicas, end, isHome);
  if (first == end) first = replicaSet.replicas;
  return first == end || roleOf(first->role) == ReplicaRole::AWAY ? 0 : view_.nodeOf(*first);
}

uint32_t Routes::epochOf(uint16_t node) const {
  const auto found = epochs_.find(node);
  return found == epochs_.end() ? 0 : found->second;
}

void Routes::reroute(uint16_t slot, uint16_t node) {
  follow();
  const ReplicaSet replicaSet = view_.replicaSetCopy(slot);
  for (uint32_t i = 0; i < replicaSet.length; i++) {
    const Replica& replica = replicaSet.replicas[i];
    const bool isCandidate = (replica.role & (ReplicaMark::FORMER | ReplicaMark::GOAL)) != 0;
    if (!isCandidate || roleOf(replica.role) == ReplicaRole::AWAY || view_.nodeOf(replica) == node) continue;
    rerouted_.resize(slotCount());
    rerouted_[slot] = view_.nodeOf(replica);
  }
}

const std::vector<uint16_t>& Routes::nodes() {
  survey();
  return nodes_;
}

bool Routes::isPresent(uint16_t node) {
  survey();
  return std::find(nodes_.begin(), nodes_.end(), node) != nodes_.end();
}

bool Routes::isFailingOver(uint16_t slot) const {
  const ReplicaSet replicaSet = view_.replicaSetCopy(slot);
  bool isAnyAway = false;
  for (uint32_t i = 0; i < replicaSet.length; i++) {
    if (roleOf(replicaSet.replicas[i].role) != ReplicaRole::AWAY) continue;
    if (!hasFailed(view_.nodeOf(replicaSet.replicas[i]))) return false;
    isAnyAway = true;
  }
  return isAnyAway;
}

bool Routes::isChanging() {
  survey();
  return isChanging_;
}

void Routes::survey() {
  follow();
  if (!nodes_.empty()) return;
  nodes_.push_back(self());
  isChanging_ = false;
  for (uint32_t slot = 0; slot < slotCount(); slot++) {
    const ReplicaSet replicaSet = view_.replicaSetCopy(slot);
    for (uint32_t i = 0; i < replicaSet.length; i++) {
      const Replica& replica = replicaSet.replicas[i];
      const uint16_t node = roleOf(replica.role) == ReplicaRole::AWAY ? uint16_t{0} : view_.nodeOf(replica);
      isChanging_ = isChanging_ || replica.role != static_cast<uint8_t>(ReplicaRole::MEMBER);
      if (node != 0 && std::find(nodes_.begin(), nodes_.end(), node) == nodes_.end()) nodes_.push_back(node);
    }
  }
}

}  // namespace henge
