// Version ghosts: the versions of a segment's evicted and expired items, so that an older copy of such an item cannot
// come back from a replica (docs/internals/replication.md, rule 14). They take 0.4 % of the memory.
//
// The table has (hash, version) in sets of four, the latest ghost first. A ghost that is displaced raises the floor of
// its slot. From then on an item of an absent key that is not above the floor is taken only from the slot's leader.
//
// The ghost with the lowest version is displaced, which keeps the floors low. A floor above a lagging copy's watermark
// costs that copy all its items in a failover, and a whole slot in a catch-up.
//
//   set, 96 B:   [hash 8 | time 8 | epoch 4 | node 2 | slot 2] [..] [..] [..]     hash 0 = no entry
#pragma once

#include <cstring>

#include "types.h"

namespace henge {

class VersionGhosts {
 public:
  struct Ghost {
    uint64_t hash;
    uint64_t time;
    uint32_t epoch;
    uint16_t node;
    uint16_t slot;
    Version version() const { return Version{epoch, time, node}; }
  };
  static constexpr uint32_t WAYS = 4;

  static uint32_t setsFor(uint64_t bytes) {
    const uint64_t sets = bytes / (WAYS * sizeof(Ghost));
    return sets == 0 ? 1 : static_cast<uint32_t>(sets);
  }
  static size_t bytesFor(uint32_t sets) { return static_cast<size_t>(sets) * WAYS * sizeof(Ghost); }

  VersionGhosts(char* memory, uint32_t sets) : entries_(reinterpret_cast<Ghost*>(memory)), sets_(sets) {}

  // The key's last version, or a zero one if it is not remembered.
  Version find(uint64_t hash) const {
    if (sets_ == 0) return {};
    const Ghost* set = setOf(hash);
    for (uint32_t i = 0; i < WAYS; i++) {
      if (set[i].hash == nonZero(hash)) return set[i].version();
    }
    return {};
  }

  // Remembers a key's version. True: the ghost in *displaced had to be forgotten.
  bool put(uint64_t hash, const Version& version, uint16_t slot, Ghost* displaced) {
    if (sets_ == 0) return false;
    Ghost* set = setOf(hash);
    uint32_t last = 0;
    for (uint32_t i = 1; i < WAYS && set[last].hash != nonZero(hash); i++) {
      if (set[i].hash == nonZero(hash) || set[i].version() < set[last].version()) last = i;
    }
    *displaced = set[last];
    memmove(set + 1, set, last * sizeof(Ghost));
    set[0] = Ghost{nonZero(hash), version.time, version.epoch, version.node, slot};
    return displaced->hash != 0 && displaced->hash != nonZero(hash);
  }

  uint32_t size() const { return sets_ * WAYS; }
  // The number of the first of the ghosts among which the key's may be.
  uint32_t firstOf(uint64_t hash) const { return static_cast<uint32_t>(setOf(hash) - entries_); }
  const Ghost& at(uint32_t number) const { return entries_[number]; }

  // Forgets the slot's ghosts up to this version.
  void forgetSlot(uint16_t slot, const Version& version) {
    for (uint32_t i = 0; i < sets_; i++) {
      Ghost* set = entries_ + i * WAYS;
      uint32_t kept = 0;
      for (uint32_t j = 0; j < WAYS; j++) {
        const bool goes = set[j].hash != 0 && set[j].slot == slot && !(version < set[j].version());
        if (!goes) set[kept++] = set[j];
      }
      while (kept < WAYS) set[kept++] = Ghost{};
    }
  }

  // Forgets a key's ghost, since the key was written again.
  void forget(uint64_t hash) {
    if (sets_ == 0) return;
    Ghost* set = setOf(hash);
    for (uint32_t i = 0; i < WAYS; i++) {
      if (set[i].hash != nonZero(hash)) continue;
      memmove(set + i, set + i + 1, (WAYS - 1 - i) * sizeof(Ghost));
      set[WAYS - 1] = Ghost{};
      return;
    }
  }

 private:
  static uint64_t nonZero(uint64_t hash) { return hash == 0 ? 1 : hash; }
  Ghost* setOf(uint64_t hash) const {
    const uint64_t mixed = (hash * 0x9e3779b97f4a7c15ULL) >> 32;
    return entries_ + (mixed * sets_ >> 32) * WAYS;
  }

  Ghost* entries_;
  uint32_t sets_;
};

}  // namespace henge
