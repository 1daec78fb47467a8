// Epochs for tests. Replica sets are written as text: node numbers with a mark for their role, the same for all slots
// or different for each.
//
//   "1 2 3"      node 1 leads, 2 and 3 have copies         "2 4+ 1~ 3-"   4 stands in, 1 is returning, 3 is away
//   "1 2*"       2 is a receiver
#pragma once

#include <cctype>
#include <numeric>
#include <string>
#include <vector>

#include "../../store/view.h"

namespace replica_sets {

struct Epoch {
  uint32_t epoch = 1;
  uint32_t rf = 1;
  bool isFounding = true;
  std::vector<uint16_t> replicaSetOf;  // each slot has its own
  std::vector<uint16_t> replicaSets;
  std::vector<uint8_t> roles;

  henge::Installation installation() const {
    return {epoch, rf, 0, replicaSetOf.data(), replicaSets.data(), roles.data(), replicaSetOf.size(), isFounding};
  }
  void set(uint32_t slot, const std::string& replicaSet) {
    size_t at = slot * henge::REPLICAS_MAX;
    for (size_t i = 0; i < henge::REPLICAS_MAX; i++) replicaSets[at + i] = roles[at + i] = 0;
    for (size_t i = 0; i < replicaSet.size(); i++) {
      if (isdigit(static_cast<unsigned char>(replicaSet[i])) == 0) continue;
      size_t end = i;
      uint16_t node = 0;
      while (end < replicaSet.size() && isdigit(static_cast<unsigned char>(replicaSet[end])) != 0)
        node = static_cast<uint16_t>(node * 10 + replicaSet[end++] - '0');
      const size_t role = end < replicaSet.size() ? std::string("+~-*").find(replicaSet[end]) : std::string::npos;
      replicaSets[at] = node;
      roles[at++] = static_cast<uint8_t>(role == std::string::npos ? 0 : role + 1);
      i = end;
    }
  }
};

inline Epoch epochOf(uint32_t slots, uint32_t epoch, uint32_t rf, const std::string& replicaSet,
                     bool isFounding = true) {
  Epoch made;
  made.epoch = epoch;
  made.rf = rf;
  made.isFounding = isFounding;
  made.replicaSetOf.resize(slots);
  std::iota(made.replicaSetOf.begin(), made.replicaSetOf.end(), uint16_t{0});
  made.replicaSets.resize(slots * henge::REPLICAS_MAX);
  made.roles.resize(slots * henge::REPLICAS_MAX);
  for (uint32_t slot = 0; slot < slots; slot++) made.set(slot, replicaSet);
  return made;
}

}  // namespace replica_sets
