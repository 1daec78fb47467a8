// The age of the data of keys that are being loaded (commands/fill_leases.h). A version only says when its record was
// written. A touch has the data of the record before it, and a loaded value that of the moment before its load.
//
// The notes lie in the side memory, so all workers see them. One that is torn or replaced fails its check. The record's
// data then counts as new as its version, so loads yield to it, and are told that this may be wrong.
#pragma once

#include "side_memory.h"

namespace henge {

class alignas(RemovalSet) LoadNotes {
 public:
  static LoadNotes& in(const SideMemory& side) { return *reinterpret_cast<LoadNotes*>(side.loadNotes()); }

  // HOT: every touch and every loaded value looks at one set.
  bool has(uint64_t hash) const { return find(hash) != nullptr; }

  // The moment of the data of the key's record with this version.
  Version dataOf(uint64_t hash, const Version& version) const {
    const Note* note = find(hash);
    if (note == nullptr) return version;
    const Version data{note->epoch, note->time, note->node};
    return note->check == checkOf(hash, version, data) ? data : version;
  }

  // `nowTime`: the clock of the key's segment.
  void note(uint64_t hash, const Version& version, const Version& data, uint64_t nowTime) {
    Set& set = sets_[hash % SETS];
    Note* note = const_cast<Note*>(find(hash));
    if (note == nullptr) {
      note = std::min_element(set.notes, set.notes + WAYS, [](auto& a, auto& b) { return a.usedTime < b.usedTime; });
      lose(hash, note->usedTime);
    }
    note->hash = hash;
    note->usedTime = nowTime;
    note->time = data.time;
    note->epoch = data.epoch;
    note->node = data.node;
    note->check = checkOf(hash, version, data);
  }

  // Loads that began up to this time can no longer be told from older ones.
  void lose(uint64_t hash, uint64_t time) {
    std::atomic<uint64_t>& lostTime = sets_[hash % SETS].lostTime;
    if (lostTime < time) lostTime = time;
  }
  bool mayHaveLost(uint64_t hash, uint64_t sinceTime) const { return sets_[hash % SETS].lostTime >= sinceTime; }

 private:
  // Room for some thousand loads of existing values at once, in 0.7 MiB.
  static constexpr size_t SETS = 4'093;
  static constexpr size_t WAYS = 4;

  struct Note {
    std::atomic<uint64_t> hash;
    std::atomic<uint64_t> check;
    std::atomic<uint64_t> usedTime;
    std::atomic<uint64_t> time;
    std::atomic<uint32_t> epoch;
    std::atomic<uint16_t> node;
  };
  struct Set {
    std::atomic<uint64_t> lostTime;
    Note notes[WAYS];
  };

  const Note* find(uint64_t hash) const {
    for (const Note& note : sets_[hash % SETS].notes) {
      if (note.hash.load(std::memory_order_relaxed) == hash) return &note;
    }
    return nullptr;
  }

  static uint64_t checkOf(uint64_t hash, const Version& version, const Version& data) {
    return mixVersion(mixVersion(hash, version), data);
  }

  Set sets_[SETS];
};

}  // namespace henge
