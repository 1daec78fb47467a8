#include "catch_up.h"

#include <algorithm>

#include "installer.h"

namespace henge {

// A slot that another worker is sending counts as missed until that worker declares it in sync. If this node has
// forgotten a version younger than the oldest missed write, the whole slot must be sent (docs/internals/replication.md,
// rules 9 and 14).
PeerBits CatchUp::peerBits(uint16_t node) {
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

std::string CatchUp::forgottenSince(uint64_t ms) {
  std::string slots = noSlots(view_);
  for (uint32_t slot = 0; slot < view_.slotCount(); slot++) {
    const uint64_t floorTime = view_.slots[slot].floorTime;
    if (floorTime != 0 && floorTime >> 16 >= ms) addSlot(&slots, slot);
  }
  return slots;
}

// The slots are `sending` until declareSynced() or fail(). One worker at a time sends to a peer; slots that another
// worker had begun to send become missed again.
uint64_t CatchUp::begin(uint16_t node, std::string_view slots) {
  const uint32_t index = peers_.find(node);
  if (index == NO_PEER) return SINCE_NOTHING;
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
  changeSlots(view_, locker_, slots, [&](uint16_t slot) {
    PeerSlots& its = peers_.slotsOf(slot, index);
    const uint32_t bit = peers_.bitOf(slot);
    if ((its.missed & bit) == 0) return;
    setBits(&its.sending, bit);
    clearBits(&its.whole, bit);
    clearBits(&its.missed, bit);
  });
  peers_.settle(index);
  uint64_t newestMs = nowMs(view_);
  for (uint32_t i = 0; i < view_.geometry.segments; i++)
    newestMs = std::max(newestMs, __atomic_load_n(&view_.segments[i].clock, __ATOMIC_RELAXED) >> 16);
  return newestMs;
}

void CatchUp::fail(uint16_t node, std::string_view slots, uint64_t sinceMs) {
  const uint32_t peer = peers_.find(node);
  if (peer == NO_PEER) return;
  changeSlots(view_, locker_, slots, [&](uint16_t slot) {
    if (!peers_.isLedHere(slot)) return;
    if (sinceMs == 0) peers_.missWhole(slot, peer);
    peers_.miss(slot, peer, sinceMs);
    clearBits(&peers_.slotsOf(slot, peer).sending, peers_.bitOf(slot));
  });
}

std::string CatchUp::declareSynced(uint16_t node, std::string_view slots) {
  std::string declared = noSlots(view_);
  const uint32_t peer = peers_.find(node);
  if (peer == NO_PEER) return declared;
  const bool isOthers = view_.peers[peer].sendingOwner.load(std::memory_order_acquire) != locker_.word();
  changeSlots(view_, locker_, slots, [&](uint16_t slot) {
    const SlotMoment moment = momentOf(view_, slot);
    const int rank = peers_.rankOf(slot, peer);
    const bool mayDeclare = moment.state == SlotState::PRIMARY && (moment.flags & SlotFlag::DEPOSED) == 0 &&
                            rank >= 0 && roleOf(view_.replicaSet(slot).replicas[rank].role) != ReplicaRole::AWAY;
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

std::string CatchUp::acceptSynced(uint16_t leader, uint32_t epoch, std::string_view slots) {
  std::string accepted = noSlots(view_);
  changeSlots(view_, locker_, slots, [&](uint16_t slot) {
    handOver_.follow(slot, Arrival{leader, epoch, true, nullptr});
    const SlotMoment before = momentOf(view_, slot);
    if (before.leader != leader || before.epoch != epoch || leader == 0) return;
    const SlotMoment after = afterSynced(before);
    if (after.state != SlotState::REPLICA) return;
    setMoment(view_, slot, after);
    addSlot(&accepted, slot);
  });
  return accepted;
}

}  // namespace henge
