// Installs an epoch in a node's store. Each slot's state, its replica set and the bits of its replicas (peers.h) change
// together, under the segment's lock (docs/internals/replication.md, rules 8 and 11). The primary process installs, or
// any worker that learns of an epoch first.
//
// One process installs at a time, under a lock that names it. If that process dies half way, some slots are in the new
// epoch and the header is in the old one; the next process to install does the rest. Until then, the slot that was
// being changed is not served.
//
// A node that an epoch admits is emptied before its first slot changes (standing.h).
#pragma once

#include <bitset>
#include <vector>

#include "../store/memory.h"
#include "../store/rings.h"
#include "slot_state.h"
#include "standing.h"

namespace henge {

// The lock for installing epochs, and for adding and removing peers in their table.
class InstallLock : WordLock {
 public:
  InstallLock(View& view, uint32_t workerIndex)
      : WordLock(view, &view.header->installLock, Locker(view, workerIndex).word()) {}
};

// The items that a node loses in one installation because it was given up, and those that it keeps (standing.h).
struct Forfeit {
  uint64_t droppedItems = 0;
  uint64_t keptItems = 0;
};

class Installer {
 public:
  Installer(View& view, uint32_t workerIndex) : view_(view), locker_(view, workerIndex), workerIndex_(workerIndex) {}

  // False: this epoch or a newer one is installed already.
  bool install(const Installation& installation);
  const Forfeit& forfeit() const { return forfeit_; }
  // Adjusts all slots after this process adopted the arena of an earlier one. `isWhole`: no write can have been lost.
  void resume(bool isWhole);

 private:
  // A slot's state before and after an epoch. Slots that are alike, and get the same replica set, share one.
  struct Transition {
    ReplicaSet old = {};
    SlotMoment before;
    ReplicaSet replicaSet = {};
    SlotMoment after;  // epoch 0: not computed yet
  };

  void admit(const Installation& installation, Standing before, Standing after);
  void noteLeaving(uint16_t slot, const SlotMoment& before) const;
  void retire(uint32_t epoch);
  void enter(const Installation& installation, std::string_view held);
  void forgetPeers();
  void reviewReceived(const Installation& installation);
  void noteForfeit(std::string_view held, std::string_view kept);
  void enlist(const Installation& installation);
  uint32_t addPeer(uint16_t node);
  template <typename Allocate>
  void evictUntil(Allocate allocate);
  bool freeUnused();
  ReplicaSet replicaSetOf(const Installation& installation, uint16_t slot) const;
  SlotArrival arrivalOf(const Installation& installation, const ReplicaSet& old, const ReplicaSet& replicaSet) const;
  void reviewPeers();
  void installSlot(const Installation& installation, uint16_t slot);
  const Transition& transitionOf(const Installation& installation, uint16_t slot, const ReplicaSet& old,
                                 const SlotMoment& before);
  void noteReign(ReplicaSet* replicaSet, const SlotMoment& before, const SlotMoment& after,
                 const ReplicaSet& old) const;
  void noteCoverage(uint16_t slot, const SlotMoment& before, const SlotMoment& after,
                    const ReplicaSet& replicaSet) const;
  void goOnAbove(uint16_t slot, uint64_t heldUntilMs) const;
  void noteCopies(uint16_t slot, const SlotMoment& before, const SlotMoment& after, const ReplicaSet& old,
                  const ReplicaSet& replicaSet);
  void resumeSlot(uint16_t slot, bool isWhole);

  View& view_;
  Locker locker_;
  uint32_t workerIndex_;
  Forfeit forfeit_;
  bool isLeaving_ = false;         // this is the first epoch that names the node in no replica set
  bool mayKeep_ = false;           // the exception for one copy applies
  bool isMigrated_ = false;
  bool isReplacement_ = false;     // the arena is empty, and an earlier one may have taken writes
  std::vector<uint8_t> peerOf_;    // by node number
  std::vector<Transition> transitions_;  // the last one of each new replica set
  std::bitset<PEERS_MAX> leaving_;  // peers that no replica set names any more
  std::bitset<PEERS_MAX> leading_;  // peers that lead a slot
};

// The same for the primary process, which has worker index 0.
inline bool install(Memory& memory, const Installation& installation) {
  return Installer(memory.view(), 0).install(installation);
}
inline void resume(Memory& memory, bool isWhole) { Installer(memory.view(), 0).resume(isWhole); }

// Moves the replica of this rank to the leader's position; the others keep their order.
void putFirst(ReplicaSet* replicaSet, uint32_t rank);
// Read and change a slot's state as one. The caller holds the segment's lock.
SlotMoment momentOf(const View& view, uint16_t slot);
void setMoment(const View& view, uint16_t slot, const SlotMoment& moment);
void changeFlags(const View& view, uint16_t slot, uint8_t cleared, uint8_t set);
// Changes a slot's replica set; the caller then sets its state. If the process dies in between, a new replica set must
// not stand beside an old state. So the slot has state NONE and epoch 0 meanwhile: the next process to install finds an
// epoch missing, and trusts nothing of it.
void beginReplicaSet(const View& view, uint16_t slot, const ReplicaSet& replicaSet);

}  // namespace henge
