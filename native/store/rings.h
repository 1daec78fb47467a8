// Writes in flight from a worker to a peer. They are noted in shared memory, so they are known after the worker's death
// (docs/internals/replication.md, rule 9).
//
// Each link, of one worker to one peer, has a ring. An entry is added under the lock of the slot's segment, before the
// write is published, and removed when the peer has acknowledged it. A peer responds to a link's frames in order, so
// the oldest entry is always the next to go. When the link or the worker is gone, every entry becomes a missed bit, and
// then the ring is free again.
#pragma once

#include "peers.h"

namespace henge {

struct InFlight {
  uint16_t slot = 0;
  uint64_t ms = 0;
};

class Rings {
 public:
  explicit Rings(View& view) : view_(view) {}

  // Takes a ring for a link of the worker at `workerIndex`; -1: all are taken, or there is no room for another one.
  int claim(uint32_t workerIndex, uint32_t ownerWord, uint32_t peer);
  uint32_t room(uint32_t ring) const { return view_.ringEntries - used(ring); }
  uint32_t used(uint32_t ring) const;
  // Hot path. There must be room.
  void push(uint32_t ring, uint16_t slot, uint64_t ms);
  InFlight oldest(uint32_t ring) const { return at(ring, view_.rings[ring].head.load(std::memory_order_relaxed)); }
  void pop(uint32_t ring, uint32_t count);
  InFlight at(uint32_t ring, uint32_t number) const {
    const uint64_t word = __atomic_load_n(entry(ring, number), __ATOMIC_RELAXED);
    return InFlight{view_.localSlot(static_cast<uint16_t>(word)), word >> 16};
  }

  // Marks all entries as missed by the ring's peer, and none of its replicas as in sync; then frees the ring.
  void lose(uint32_t ring, Locker& locker);
  void loseAll(uint32_t ownerWord, Locker& locker);
  bool hasRing(uint32_t peer) const;

  // Slots with a frame in flight from any worker to any peer.
  std::string slotsInFlight() const;
  // Moment of the oldest write in flight to a peer, SINCE_NOTHING if there is none.
  uint64_t lowestMs(uint32_t peer) const;

 private:
  uint64_t* entry(uint32_t ring, uint32_t number) const {
    return reinterpret_cast<uint64_t*>(view_.at(view_.rings[ring].frames)) + (number & (view_.ringEntries - 1));
  }

  View& view_;
};

}  // namespace henge
