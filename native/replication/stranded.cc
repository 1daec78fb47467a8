#include "stranded.h"

#include "../store/provisional.h"
#include "../store/usage/side_memory.h"

namespace henge {

namespace {

uint32_t bitOf(const View& view, uint16_t slot) { return 1U << (slot & (view.geometry.slotsPerSegment - 1)); }

}  // namespace

void setStranded(const View& view, uint16_t slot, bool isStranded) {
  uint16_t* bits = &view.segments[view.segmentOf(slot)].strandedSlots;
  if (isStranded) setBits(bits, bitOf(view, slot));
  else clearBits(bits, bitOf(view, slot));
}

bool isStranded(const View& view, uint16_t slot) {
  return (view.segments[view.segmentOf(slot)].strandedSlots & bitOf(view, slot)) != 0;
}

void noteDrop(const View& view, uint16_t slot) {
  if (!isStranded(view, slot)) return;
  view.side->header().discardedSlots.add(slot);
  setStranded(view, slot, false);
}

void noteReplaced(const View& view, uint16_t slot, const Record& record, const Version& by, const PeerStatus& peers) {
  const Version own = record.version();
  if (own.epoch >= by.epoch || own.time <= by.time || own.node != view.nodeNumber) return;
  if (isProvisional(own) || isProvisional(by) || own.time >> 16 <= peers.inOwnTime(by.time >> 16, by.node)) return;
  const bool isLease = record.kind() == RecordKind::TOMBSTONE && !isOfDelete(own, record.expiresAt(), 0);
  if (!isLease) view.side->header().discardedSlots.add(slot);
}

// A slot without replicas is not marked: its next leader knows that it lacks writes, and reports that.
void UnsharedWrites::strand(uint16_t slot) {
  // Workers go on writing to the segments that the walk has not reached.
  if (readIn_ != view_.segmentOf(slot)) readRings();
  readIn_ = view_.segmentOf(slot);
  const Peers peers(view_);
  uint32_t replicas = 0;
  uint32_t lacking = 0;
  eachPeer(view_.replicaSet(slot), [&](uint32_t peer, const Replica&) {
    const PeerSlots& notes = peers.slotsOf(slot, peer);
    const bool isMissed = ((notes.missed | notes.sending) & peers.bitOf(slot)) != 0;
    replicas++;
    lacking += isMissed || (!inFlight_[peer].empty() && hasSlot(inFlight_[peer], slot));
  });
  if (replicas > 0 && lacking == replicas) setStranded(view_, slot, true);
}

void UnsharedWrites::readRings() {
  const Rings rings(view_);
  for (uint32_t i = 0; i < view_.ringCount; i++) {
    const Ring& ring = view_.rings[i];
    const uint32_t peer = ring.peer.load(std::memory_order_relaxed);
    if (ring.owner.load(std::memory_order_acquire) == 0 || peer >= PEERS_MAX) continue;
    const uint32_t head = ring.head.load(std::memory_order_acquire);
    const uint32_t tail = ring.tail.load(std::memory_order_acquire);
    const bool goesOn = isSeen_[i] && seen_[i] - head <= tail - head;
    if (inFlight_[peer].empty()) inFlight_[peer] = noSlots(view_);
    for (uint32_t number = goesOn ? seen_[i] : head; number != tail; number++)
      addSlot(&inFlight_[peer], rings.at(i, number).slot);
    seen_[i] = tail;
    isSeen_[i] = true;
  }
}

}  // namespace henge
