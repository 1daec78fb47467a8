// Slot states, and the part of catch-up and take-over that changes them. JavaScript decides and sends the messages
// (src/cluster/worker/); this file records the results, segment by segment, under their locks.
#include "copies.h"

#include "installer.h"

namespace henge {

bool Copies::install(const Installation& installation) { return Installer(view_, place_).install(installation); }

const std::string& Copies::slotSets() {
  // Read before the slots: a change that is made meanwhile is found by the next call.
  const uint64_t changes = view_.header->slotChanges.load(std::memory_order_acquire);
  if (slotSets_.empty() || changes != slotSetsAt_) slotSets_ = readSlotSets();
  slotSetsAt_ = changes;
  return slotSets_;
}

std::string Copies::readSlotSets() const {
  constexpr uint32_t STATES = static_cast<uint32_t>(SlotState::TAKING_OVER) + 1;
  constexpr uint32_t FLAGS = 8;
  const auto setBits = static_cast<uint32_t>(noSlots(view_).size() * 8);
  std::string sets((STATES + FLAGS) * setBits / 8, 0);
  const auto add = [&](uint32_t set, uint32_t slot) { addSlot(&sets, set * setBits + slot); };
  for (uint32_t slot = 0; slot < view_.slotCount(); slot++) {
    const Slot& word = view_.slots[slot];
    if (word.state < STATES) add(word.state, slot);
    for (uint32_t bits = word.flags; bits != 0; bits &= bits - 1)
      add(STATES + static_cast<uint32_t>(__builtin_ctz(bits)), slot);
  }
  return sets;
}

Reigns Copies::reigns() const {
  Reigns reigns;
  for (uint32_t i = 0; i < view_.slotCount(); i++) {
    const uint16_t leader = view_.row(i).leaderBefore;
    const auto heldUntilMs = static_cast<double>(view_.row(i).heldUntilMs);
    reigns.leaders.append(reinterpret_cast<const char*>(&leader), sizeof leader);
    reigns.heldUntilMs.append(reinterpret_cast<const char*>(&heldUntilMs), sizeof heldUntilMs);
  }
  return reigns;
}

// A slot that another worker is sending counts as missed until that worker declares it in sync. If this node has
// forgotten a version younger than the oldest missed write, the whole slot must be sent (docs/replication.md, rules 8
// and 11).
PeerBits Copies::peerBits(uint16_t node) {
  PeerBits bits{noSlots(view_), noSlots(view_), noSlots(view_)};
  const uint32_t peer = peers_.find(node);
  if (peer == NO_PEER) return bits;
  const uint64_t sendingSinceMs = view_.peers[peer].sendingSinceMs.load(std::memory_order_acquire);
  const bool isOthers = view_.peers[peer].sendingOwner.load(std::memory_order_acquire) != locker_.word();
  for (uint32_t segment = 0; segment < view_.geometry.segments; segment++) {
    const PeerSlots& slots = *view_.peerSlotsOf(segment, peer);
    const uint32_t first = segment * view_.geometry.slotsPerSegment;
    const uint32_t sent = isOthers ? slots.sending : 0U;
    addSlots(&bits.synced, first, slots.synced);
    for (uint32_t left = slots.missed | sent; left != 0; left &= left - 1) {
      const uint32_t bit = left & -left;
      const uint32_t slot = first + static_cast<uint32_t>(__builtin_ctz(left));
      const bool isSent = (sent & bit) != 0;
      uint64_t sinceMs = isSent ? sendingSinceMs : SINCE_NOTHING;
      if ((slots.missed & bit) != 0) sinceMs = std::min(sinceMs, peers_.missedSinceMs(peer));
      bits.sinceMs = std::min(bits.sinceMs, sinceMs);
      addSlot(&bits.missed, slot);
      const bool isWhole = (slots.whole & bit) != 0 || (isSent && sendingSinceMs == 0);
      const uint64_t floorTime = view_.slots[slot].floorTime;
      const bool hasForgotten = floorTime != 0 && floorTime >> 16 >= sinceMs;
      if (isWhole || hasForgotten) addSlot(&bits.whole, slot);
    }
  }
  return bits;
}

void Copies::detach(uint16_t node) {
  changeSlots(allSlots(view_), [&](uint16_t slot) {
    const SlotMoment moment = momentOf(view_, slot);
    if (moment.leader == node && moment.state == SlotState::REPLICA) changeFlags(view_, slot, 0, SlotFlag::DETACHED);
  });
}

// The slots are `sending` until declareSynced() or failCatchUp(). One worker at a time sends to a peer; slots that
// another worker had begun to send become missed again.
void Copies::beginCatchUp(uint16_t node, std::string_view slots) {
  const uint32_t index = peers_.find(node);
  if (index == NO_PEER) return;
  Peer& peer = view_.peers[index];
  if (peer.sendingOwner.load(std::memory_order_acquire) != locker_.word()) {
    peers_.unsendAll(index, locker_);
    peer.sendingSinceMs.store(SINCE_NOTHING);
    peer.sendingOwner.store(locker_.word(), std::memory_order_release);
  }
  uint64_t sinceMs = peers_.missedSinceMs(index);
  if (peers_.hasAny(index, &PeerSlots::whole)) sinceMs = 0;
  const uint64_t before = peers_.hasAny(index, &PeerSlots::sending) ? peer.sendingSinceMs.load() : SINCE_NOTHING;
  peer.sendingSinceMs.store(std::min(sinceMs, before), std::memory_order_release);
  changeSlots(slots, [&](uint16_t slot) {
    PeerSlots& its = peers_.slotsOf(slot, index);
    const uint32_t bit = peers_.bitOf(slot);
    if ((its.missed & bit) == 0) return;
    setBits(&its.sending, bit);
    clearBits(&its.whole, bit);
    clearBits(&its.missed, bit);
  });
  peers_.settle(index);
}

void Copies::failCatchUp(uint16_t node, std::string_view slots, uint64_t sinceMs) {
  const uint32_t peer = peers_.find(node);
  if (peer == NO_PEER) return;
  changeSlots(slots, [&](uint16_t slot) {
    if (!peers_.isLedHere(slot)) return;
    if (sinceMs == 0) peers_.missWhole(slot, peer);
    peers_.miss(slot, peer, sinceMs);
    clearBits(&peers_.slotsOf(slot, peer).sending, peers_.bitOf(slot));
  });
}

std::string Copies::declareSynced(uint16_t node, std::string_view slots) {
  std::string declared = noSlots(view_);
  const uint32_t peer = peers_.find(node);
  if (peer == NO_PEER) return declared;
  const bool isOthers = view_.peers[peer].sendingOwner.load(std::memory_order_acquire) != locker_.word();
  changeSlots(slots, [&](uint16_t slot) {
    const SlotMoment moment = momentOf(view_, slot);
    const int rank = peers_.rankOf(slot, peer);
    const bool mayDeclare = moment.state == SlotState::PRIMARY && (moment.flags & SlotFlag::DEPOSED) == 0 &&
                            rank >= 0 && roleOf(view_.row(slot).entries[rank].role) != RowRole::AWAY;
    PeerSlots& its = peers_.slotsOf(slot, peer);
    const uint32_t bit = peers_.bitOf(slot);
    if (!mayDeclare || (its.missed & bit) != 0 || ((its.sending & bit) != 0 && isOthers)) return;
    setBits(&its.told, bit);
    setBits(&its.synced, bit);
    clearBits(&its.sending, bit);
    addSlot(&declared, slot);
  });
  return declared;
}

std::string Copies::acceptSynced(uint16_t leader, uint32_t epoch, std::string_view slots) {
  std::string accepted = noSlots(view_);
  changeSlots(slots, [&](uint16_t slot) {
    follow(slot, Arrival{leader, epoch, true, nullptr});
    const SlotMoment before = momentOf(view_, slot);
    if (before.leader != leader || before.epoch != epoch || leader == 0) return;
    const SlotMoment after = afterSynced(before);
    if (after.state != SlotState::REPLICA) return;
    setMoment(view_, slot, after);
    addSlot(&accepted, slot);
  });
  return accepted;
}

void Copies::finishTakeOver(uint32_t epoch, std::string_view slots, uint8_t flags) {
  changeSlots(slots, [&](uint16_t slot) {
    const SlotMoment before = momentOf(view_, slot);
    if (before.epoch == epoch) setMoment(view_, slot, afterTakeOver(before, flags));
  });
}

void Copies::clearFlags(std::string_view slots, uint8_t flags) {
  constexpr uint8_t CLEARABLE = SlotFlag::MERGING | SlotFlag::POSSIBLE_LOSS | SlotFlag::DEPOSED;
  changeSlots(slots, [&](uint16_t slot) { changeFlags(view_, slot, flags & CLEARABLE, 0); });
}

}  // namespace henge
