// The state of every slot on this node, and which writes the replicas on other nodes lack. Both are in shared memory.
// They change when an epoch is installed, when frames on a link are acknowledged or lost, and when other nodes send
// heartbeats, declarations or hand-overs. Items are not changed here.
//
//   copies.cc           slot states; catch-up, take-over, declaring replicas in sync
//   copies_links.cc     links; noting each write for the replicas; heartbeats
//   copies_handover.cc  slots that get another leader within an epoch
//
// A set of slots is a string of bits (slot_bits.h). Functions that take one lock the segments one after the other.
#pragma once

#include <vector>

#include "../store/lock.h"
#include "../store/rings.h"
#include "../store/slot_bits.h"
#include "slot_state.h"

namespace henge {

// Where an item from another node comes from. The slot's state and this decide whether it is taken.
struct Arrival {
  uint16_t sender = 0;  // 0: trusted without a check
  uint32_t epoch = 0;
  bool isMerge = false;            // sent by a walk, or found by a quorum read; otherwise a write of the leader
  const Version* base = nullptr;   // set: the write changes only the expiry, of exactly this version
};

class Copies {
 public:
  Copies(View& view, Locker& locker)
      : view_(view), locker_(locker), place_(locker.place()), peers_(view), rings_(view),
        sealedAtMicroseconds_(view.slotCount()) {}
  Copies(const Copies&) = delete;
  Copies& operator=(const Copies&) = delete;

  // --- links: one to every other node, by a handle below PEERS_MAX ---
  // Returns the new link's handle; -1 if the node has a link already, or no ring is free.
  int openLink(uint16_t node);
  // Marks every frame in flight as missed, and none of the node's replicas as in sync.
  void closeLink(int link);
  // The replica has the writes of the link's oldest `count` frames.
  void acknowledge(int link, uint32_t count);
  // The replica refused the link's oldest frame. `isDeposed`: as STALE, because another node leads in `epoch`.
  void refuseOldest(int link, bool isDeposed, uint32_t epoch);
  // Writes for a full link are marked as missed instead of sent.
  void setLinkFull(int link, bool isFull) { links_[link].isFull = isFull; }
  bool isLinkFull(int link) const { return links_[link].isFull; }
  bool canSend(uint32_t link) const;
  // How many acknowledgements of other nodes a write level needs.
  uint32_t acksFor(uint8_t level) const;
  // Lists the links that can take a frame for this slot now, and whose acknowledgement counts towards a level. `links`
  // has ROW_MAX - 1 places.
  uint32_t linksUp(uint16_t slot, uint8_t* links) const;
  // Whether the node's acknowledgement counts for this slot now.
  bool hasVote(uint16_t slot, uint32_t peer) const;

  // --- writes and arriving items: under the lock of the slot's segment ---
  // Notes a write of this node for every replica, as in flight or missed, and names the links to send it on.
  void noteWrite(uint16_t slot, uint64_t ms, Written* written);
  // Notes a frame as in flight on one link.
  void noteSent(int link, uint16_t slot, uint64_t ms) {
    rings_.push(static_cast<uint32_t>(links_[link].ring), slot, ms);
  }
  // The leader took an item from `sender`: marks it as missed by the other replicas.
  void notePassedOn(uint16_t slot, uint16_t sender, uint64_t ms);
  // Whether the sender may change the slot's items here (docs/replication.md, rule 4).
  bool hasSay(uint16_t slot, const Arrival& arrival);
  bool isFromLeader(uint16_t slot, const Arrival& arrival) const;
  // Converts a moment of another node's clock to this node's clock.
  uint64_t inOwnTime(uint64_t theirMs, uint16_t node) const;

  // --- slots ---
  bool install(const Installation& installation);
  uint32_t installedEpoch() const { return view_.header->epoch.load(std::memory_order_acquire); }
  // Another node may have installed some epochs earlier than this one, but not a thousand. One that names a later epoch
  // is broken.
  bool isPossible(uint32_t epoch) const { return epoch <= uint64_t{installedEpoch()} + 1'000; }
  // If a broken node's version were newer than all that will ever be stamped, its key would never change again.
  bool isStorable(const Version& version) const {
    return isPossible(version.epoch) && version.time >> 16 < SINCE_NOTHING;
  }
  // The epoch since which the slot's leader has led it without a gap.
  uint32_t leaderEpochOf(uint16_t slot) const { return view_.slots[slot].leaderEpoch; }
  bool leads(uint16_t slot) const { return view_.slots[slot].state == static_cast<uint8_t>(SlotState::PRIMARY); }
  // A replica is in a newer epoch, in which another node may lead.
  bool isDeposed(uint16_t slot) const { return (view_.slots[slot].flags & SlotFlag::DEPOSED) != 0; }
  // One set of slots for each SlotState, followed by one for each bit of SlotFlag. Valid until the next call.
  const std::string& slotSets();
  Reigns reigns() const;
  void clearFlags(std::string_view slots, uint8_t flags);

  // --- other nodes ---
  PeerBits peerBits(uint16_t node);
  PeerNews peerNews(uint16_t node) const;
  void heard(uint16_t node, uint64_t incarnation, uint64_t watermarkMs);
  // How far another node's clock is ahead of this one's; inOwnTime() subtracts it.
  void setClockAhead(uint16_t node, int64_t ms);
  // Notes the incarnation of a node's memory. True: the memory is new since the last time, so the node was marked as
  // lacking everything.
  bool meet(uint16_t node, uint64_t incarnation);
  // The moment up to which `node` has every write of the slots that this node leads (docs/replication.md, rule 38).
  // Slots that the node cannot believe to be in sync do not count. Node 0: every node.
  uint64_t watermarkMs(uint16_t node = 0) const;
  // Whether a node has every write that was made here in earlier epochs, again where it may believe that it is in sync.
  // The node is told so, and remembers it with noteProven() (docs/replication.md, rule 36).
  bool hasAllBefore(uint16_t node) const;
  void noteProven(uint16_t leader, uint32_t epoch);
  // The node is silent: marks this node's replicas of the slots that it leads as DETACHED.
  void detach(uint16_t node);

  // --- catch-up and take-over ---
  void beginCatchUp(uint16_t node, std::string_view slots);
  void failCatchUp(uint16_t node, std::string_view slots, uint64_t sinceMs);
  std::string declareSynced(uint16_t node, std::string_view slots);
  std::string acceptSynced(uint16_t leader, uint32_t epoch, std::string_view slots);
  void finishTakeOver(uint32_t epoch, std::string_view slots, uint8_t flags);

  // --- hand-over (copies_handover.cc); a returned set has the slots that were changed ---
  std::string seal(uint16_t goal, std::string_view slots, uint32_t slotsMax = protocol::SLOTS);
  void unseal(std::string_view slots, bool isGivenToo);
  // Opens seals that their worker has left behind.
  void openForgotten();
  std::string give(std::string_view slots) { return endSeal(slots, 0, SlotFlag::GIVEN); }
  std::string settle(std::string_view slots) { return endSeal(slots, SlotFlag::SEALED, SlotFlag::SETTLED); }
  std::string acceptLead(uint16_t former, uint32_t epoch, std::string_view slots);
  // `leader` has accepted these slots, or turned out to lead them.
  void yield(uint16_t leader, uint32_t epoch, std::string_view slots);
  // `leader` had every write of this node before it served these slots (docs/replication.md, rule 35).
  void noteHeir(uint16_t leader, uint32_t epoch, std::string_view slots);
  // Lists the links to nodes that had every write of this node before another node led the slot. Returns their number.
  uint32_t heirsOf(uint16_t slot, uint8_t* links);

  // --- the other workers of this node ---
  // Whether this worker does the node's background work: the live worker with the lowest place does.
  bool isSteward() const;
  // The live worker that serves the fewest connections; this one if none serves fewer.
  uint32_t idlest() const;
  // Publishes how many connections this worker serves. NOT_SERVING: other workers pass it none.
  void showConnections(uint32_t count) { view_.places[place_].connections.store(count); }

 private:
  struct LinkState {
    int ring = -1;
    bool isFull = false;
  };

  // Calls change(slot) for every slot of the set, under its segment's lock.
  template <typename Change>
  void changeSlots(std::string_view slots, Change change) {
    const uint32_t perSegment = view_.geometry.slotsPerSegment;
    for (uint32_t i = 0; i < view_.geometry.segments; i++) {
      uint32_t named = 0;
      for (uint32_t j = 0; j < perSegment; j++) named |= hasSlot(slots, i * perSegment + j) ? 1U << j : 0;
      if (named == 0) continue;
      const Hold hold(locker_, &view_.segments[i]);
      for (; named != 0; named &= named - 1)
        change(static_cast<uint16_t>(i * perSegment + static_cast<uint32_t>(__builtin_ctz(named))));
    }
  }
  std::string readSlotSets() const;
  uint32_t addPeer(uint16_t node);
  uint64_t owedSinceMs(uint16_t node) const;
  bool isVoter(uint16_t slot, uint8_t role) const;
  uint8_t heirsAfterGiving(uint16_t slot) const;
  bool isEverybodySynced(uint16_t slot) const;
  std::string endSeal(std::string_view slots, uint8_t cleared, uint8_t set);
  void noteOpen(uint16_t slot);
  void lead(uint16_t slot, const SlotMoment& before, uint32_t rank);
  void yieldTo(uint16_t slot, const SlotMoment& before, uint32_t rank);
  void follow(uint16_t slot, const Arrival& arrival);
  void abandonIfGiven(uint16_t slot, uint32_t peer);

  View& view_;
  Locker& locker_;
  uint32_t place_;
  Peers peers_;
  Rings rings_;
  LinkState links_[PEERS_MAX];
  std::vector<uint64_t> sealedAtMicroseconds_;  // by slot; 0: not sealed by this worker
  std::string slotSets_;     // empty before the first slotSets()
  uint64_t slotSetsAt_ = 0;  // the header's slotChanges when they were read
};

}  // namespace henge
