#include "peers.h"

#include "pool.h"

namespace henge {

namespace {

constexpr uint64_t GENERATION_MASK = 0xffff;

uint64_t sinceWord(uint64_t ms, uint64_t before) { return ms << 16 | ((before + 1) & GENERATION_MASK); }

}  // namespace

uint32_t Peers::find(uint16_t node) const {
  for (uint32_t i = 0; i < PEERS_MAX && node != 0; i++) {
    if (view_.peers[i].node.load(std::memory_order_acquire) == node) return i;
  }
  return NO_PEER;
}

uint32_t Peers::add(uint16_t node, uint32_t workerIndex) {
  const uint32_t found = find(node);
  if (found != NO_PEER || node == 0) return found;
  for (uint32_t i = 0; i < PEERS_MAX; i++) {
    Peer& peer = view_.peers[i];
    if (peer.node.load(std::memory_order_relaxed) != 0) continue;
    const uint32_t bytes = view_.geometry.segments * static_cast<uint32_t>(sizeof(PeerSlots));
    if (peer.slots.load() == 0) peer.slots.store(Pool(view_).newPage(bytes, workerIndex));
    if (peer.slots.load() == 0) return NO_PEER;
    peer.sendingOwner.store(0);
    peer.heardAtMs.store(0);
    peer.watermark.store(0);
    peer.since.store(SINCE_NOTHING << 16);
    peer.sendingSinceMs.store(SINCE_NOTHING);
    peer.incarnation.store(0);
    peer.clockAheadMs.store(0);
    peer.provenEpoch.store(0);
    peer.node.store(node, std::memory_order_release);
    return i;
  }
  return NO_PEER;
}

void Peers::miss(uint16_t slot, uint32_t peer, uint64_t ms) {
  if (!isLedHere(slot) || rankOf(slot, peer) < 0) return;
  PeerSlots& slots = slotsOf(slot, peer);
  clearBits(&slots.synced, bitOf(slot));
  if ((slots.missed & bitOf(slot)) != 0 && sinceMs(peer) <= ms) return;
  setBits(&slots.missed, bitOf(slot));
  lower(peer, ms);
}

void Peers::missWhole(uint16_t slot, uint32_t peer) {
  PeerSlots& slots = slotsOf(slot, peer);
  setBits(&slots.whole, bitOf(slot));
  miss(slot, peer, 0);
}

void Peers::beginWhole(uint16_t slot, uint32_t peer) {
  setBits(&slotsOf(slot, peer).whole, bitOf(slot));
  setBits(&slotsOf(slot, peer).missed, bitOf(slot));
  lower(peer, 0);
}

void Peers::forget(uint16_t slot, uint32_t peer) {
  PeerSlots& slots = slotsOf(slot, peer);
  for (uint16_t PeerSlots::*bits :
       {&PeerSlots::synced, &PeerSlots::told, &PeerSlots::sending, &PeerSlots::whole, &PeerSlots::missed}) {
    clearBits(&(slots.*bits), bitOf(slot));
  }
}

void Peers::unsend(uint32_t segment, uint32_t peer) {
  PeerSlots& slots = *view_.peerSlotsOf(segment, peer);
  if (slots.sending == 0) return;
  const uint64_t sinceMs = view_.peers[peer].sendingSinceMs.load(std::memory_order_acquire);
  if (sinceMs == 0) setBits(&slots.whole, slots.sending);
  setBits(&slots.missed, slots.sending);
  lower(peer, sinceMs);
  clearBits(&slots.sending, ALL_SLOTS);
}

void Peers::unsendAll(uint32_t peer, Locker& locker) {
  for (uint32_t i = 0; i < view_.geometry.segments; i++) {
    const Hold hold(locker, &view_.segments[i]);
    unsend(i, peer);
  }
}

void Peers::lower(uint32_t peer, uint64_t ms) {
  std::atomic<uint64_t>& since = view_.peers[peer].since;
  uint64_t word = since.load(std::memory_order_relaxed);
  const auto lowered = [&] { return sinceWord(word >> 16 < ms ? word >> 16 : ms, word); };
  while (!since.compare_exchange_weak(word, lowered(), std::memory_order_acq_rel)) {
  }
}

void Peers::settle(uint32_t peer) {
  std::atomic<uint64_t>& since = view_.peers[peer].since;
  uint64_t word = since.load(std::memory_order_acquire);
  if (!hasAny(peer, &PeerSlots::missed)) since.compare_exchange_strong(word, sinceWord(SINCE_NOTHING, word));
}

bool Peers::hasAny(uint32_t peer, uint16_t PeerSlots::* bits) const {
  for (uint32_t i = 0; i < view_.geometry.segments; i++) {
    if (__atomic_load_n(&(view_.peerSlotsOf(i, peer)->*bits), __ATOMIC_ACQUIRE) != 0) return true;
  }
  return false;
}

void Peers::doubt(uint32_t segment) {
  for (uint32_t i = 0; i < PEERS_MAX; i++) {
    if (view_.peers[i].node.load() != 0 && view_.peerSlotsOf(segment, i)->missed != 0) lower(i, 0);
  }
}

void Peers::abandonSending(uint32_t ownerWord, Locker& locker) {
  for (uint32_t i = 0; i < PEERS_MAX; i++) {
    if (view_.peers[i].node.load() == 0 || view_.peers[i].sendingOwner.load() != ownerWord) continue;
    unsendAll(i, locker);
    view_.peers[i].sendingOwner.store(0);
  }
}

}  // namespace henge
