#include "rings.h"

#include <algorithm>

#include "pool.h"
#include "slot_bits.h"

namespace henge {

int Rings::claim(uint32_t workerIndex, uint32_t ownerWord, uint32_t peer) {
  for (uint32_t i = 0; i < view_.ringCount; i++) {
    Ring& ring = view_.rings[i];
    uint32_t nobody = 0;
    if (!ring.owner.compare_exchange_strong(nobody, ownerWord)) continue;
    ring.peer.store(peer);
    if (ring.frames == 0) ring.frames = Pool(view_).newPage(view_.ringEntries * sizeof(uint64_t), workerIndex);
    if (ring.frames != 0) return static_cast<int>(i);
    ring.owner.store(0);
    return -1;
  }
  return -1;
}

uint32_t Rings::used(uint32_t ring) const {
  const uint32_t head = view_.rings[ring].head.load(std::memory_order_acquire);
  return view_.rings[ring].tail.load(std::memory_order_acquire) - head;
}

void Rings::push(uint32_t ring, uint16_t slot, uint64_t ms) {
  std::atomic<uint32_t>& tail = view_.rings[ring].tail;
  const uint32_t number = tail.load(std::memory_order_relaxed);
  __atomic_store_n(entry(ring, number), ms << 16 | slot, __ATOMIC_RELAXED);
  tail.store(number + 1, std::memory_order_release);
}

void Rings::pop(uint32_t ring, uint32_t count) {
  std::atomic<uint32_t>& head = view_.rings[ring].head;
  head.store(head.load(std::memory_order_relaxed) + std::min(count, used(ring)), std::memory_order_release);
}

void Rings::lose(uint32_t ring, Locker& locker) {
  Peers peers(view_);
  const uint32_t peer = view_.rings[ring].peer.load();
  while (used(ring) > 0) {
    const InFlight frame = oldest(ring);
    {
      const Hold hold(locker, &view_.segments[view_.segmentOf(frame.slot)]);
      peers.miss(frame.slot, peer, frame.ms);
    }
    pop(ring, 1);
  }
  for (uint32_t i = 0; i < view_.geometry.segments; i++) {
    const Hold hold(locker, &view_.segments[i]);
    view_.peerSlotsOf(i, peer)->synced = 0;
  }
  view_.rings[ring].owner.store(0, std::memory_order_release);
}

void Rings::loseAll(uint32_t ownerWord, Locker& locker) {
  for (uint32_t i = 0; i < view_.ringCount; i++) {
    if (view_.rings[i].owner.load(std::memory_order_acquire) == ownerWord) lose(i, locker);
  }
}

bool Rings::hasRing(uint32_t peer) const {
  for (uint32_t i = 0; i < view_.ringCount; i++) {
    if (view_.rings[i].owner.load(std::memory_order_acquire) != 0 && view_.rings[i].peer.load() == peer) return true;
  }
  return false;
}

std::string Rings::slotsInFlight() const {
  std::string slots = noSlots(view_);
  for (uint32_t i = 0; i < view_.ringCount; i++) {
    const Ring& ring = view_.rings[i];
    if (ring.owner.load(std::memory_order_acquire) == 0) continue;
    const uint32_t head = ring.head.load(std::memory_order_acquire);
    for (uint32_t left = used(i), number = head; left > 0; left--, number++) addSlot(&slots, at(i, number).slot);
  }
  return slots;
}

// Looks at all entries: they need not be in the order of their versions, since each segment has its own clock.
uint64_t Rings::lowestMs(uint32_t peer) const {
  uint64_t lowest = SINCE_NOTHING;
  for (uint32_t i = 0; i < view_.ringCount; i++) {
    const Ring& ring = view_.rings[i];
    if (ring.owner.load(std::memory_order_acquire) == 0 || ring.peer.load(std::memory_order_relaxed) != peer) continue;
    const uint32_t head = ring.head.load(std::memory_order_acquire);
    for (uint32_t left = used(i), number = head; left > 0; left--, number++) {
      const uint64_t ms = at(i, number).ms;
      if (ms < lowest) lowest = ms;
    }
  }
  return lowest;
}

}  // namespace henge
