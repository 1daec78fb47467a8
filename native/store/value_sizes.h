// What a node knows of values that are too large for some node: how large its own are, and which it had to drop.
//
// Writers keep a high-water mark, which no delete lowers. A *measurement* starts the mark anew, and workers raise it
// again in a walk through the store. The old mark counts until the walk ends, so largest() is never too low.
//
// This lives in the side memory (usage/side_memory.h). Only the primary process begins measurements.
#pragma once

#include <atomic>
#include <cstdint>
#include <vector>

#include "slot_notes.h"

namespace henge {

class Store;

class ValueSizes {
 public:
  // HOT: one load for each write. Writers hold their segment's lock, so a walk meets each value that the mark lacks.
  void noteStored(uint32_t bytes) {
    uint32_t mark = mark_.load(std::memory_order_relaxed);
    while (bytes > mark && !mark_.compare_exchange_weak(mark, bytes)) continue;
  }
  // No stored value is larger.
  uint32_t largest() const;
  // Begins a measurement, unless one is under way. Its result is exact if it is above `floorBytes`.
  void measure(uint32_t floorBytes);
  // Does a part of the measurement under way. Any worker may, so a worker's death does not end it.
  void tick(Store& store);

  void noteDropped(uint16_t slot) { dropped_.add(slot); }
  // The slots of the values that were too large for this node, since the last call.
  std::vector<uint32_t> takeDropped() { return dropped_.take(); }

 private:
  uint64_t walk(Store& store, uint32_t segment, uint64_t cursor);

  std::atomic<uint32_t> mark_;
  std::atomic<uint32_t> markBefore_;
  std::atomic<uint32_t> floorBytes_;
  // | number of the measurement, 8 bits | segment + 1, or 0 after the walk, 16 bits | cursor (visit.h) |
  std::atomic<uint64_t> position_;
  SlotNotes dropped_;
};

}  // namespace henge
