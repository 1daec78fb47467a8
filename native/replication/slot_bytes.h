// Estimates the bytes that a walk over some slots sends, for the progress of a rebalance.
//
// The store counts bytes only by segment. Ordinary keys spread evenly over a segment's slots. A large hash tag does
// not, but it makes its segment stand out, and such a segment is divided by a sample of its records.
#pragma once

#include <algorithm>
#include <optional>
#include <string_view>

#include "../store/slot_bits.h"
#include "../store/store.h"

namespace henge {

class SlotBytes {
 public:
  explicit SlotBytes(Store& store) : store_(store), view_(store.view()) {}

  double estimate(std::string_view slots) {
    uint64_t total = 0;
    for (uint32_t segment = 0; segment < view_.geometry.segments; segment++) total += bytesOf(segment);
    if (total == 0) return 0;
    double sum = 0;
    for (uint32_t segment = 0; segment < view_.geometry.segments; segment++) {
      const double even = evenShare(segment, slots);
      if (even == 0) continue;
      const uint64_t bytes = bytesOf(segment);
      const uint64_t buckets = SAMPLE_BUCKETS * std::min(bytes, total) / total;
      const double share = buckets < SAMPLE_BUCKETS_MIN ? even : sampledShare(segment, slots, buckets).value_or(even);
      sum += share * static_cast<double>(bytes);
    }
    return sum;
  }

 private:
  // The segments share this many buckets by their size, so an estimate reads at most 2,560 records.
  static constexpr uint64_t SAMPLE_BUCKETS = 256;
  // A segment that gets fewer has under 1 % of the store, and is not worth a sample.
  static constexpr uint64_t SAMPLE_BUCKETS_MIN = 2;
  // A record is about this much larger in a frame than in the store, where it has a head and some padding.
  static constexpr uint64_t FRAME_EXTRA_BYTES = protocol::ITEM_RECORD_BYTES - sizeof(RecordHead) - 4;

  uint64_t bytesOf(uint32_t number) const {
    const Segment& segment = view_.segments[number];
    return __atomic_load_n(&segment.bytes, __ATOMIC_RELAXED) +
           __atomic_load_n(&segment.entries, __ATOMIC_RELAXED) * FRAME_EXTRA_BYTES;
  }

  // The share of `slots` among the segment's slots of which this node has a copy.
  double evenShare(uint32_t segment, std::string_view slots) const {
    const uint32_t perSegment = view_.geometry.slotsPerSegment;
    uint32_t held = 0;
    uint32_t wanted = 0;
    for (uint32_t slot = segment * perSegment; slot < (segment + 1) * perSegment; slot++) {
      if (view_.slots[slot].state == static_cast<uint8_t>(SlotState::NONE)) continue;
      held++;
      if (hasSlot(slots, slot)) wanted++;
    }
    return held == 0 ? 0 : static_cast<double>(wanted) / held;
  }

  // Keys lie in an index by their hashes, so its first buckets are a fair sample. No result: they are empty.
  std::optional<double> sampledShare(uint32_t segment, std::string_view slots, uint64_t buckets) {
    const Hold hold(store_.locker(), &view_.segments[segment]);
    const Index index(view_, segment, store_.workerIndex());
    uint64_t seen = 0;
    uint64_t wanted = 0;
    for (uint32_t number = 0; number < buckets && number < index.segment().buckets; number++) {
      const Bucket* bucket = index.bucket(number);
      index.prefetchRecords(bucket);
      for (uint32_t at = 0; at < ENTRIES; at++) {
        if (bucket->offset[at] == 0) continue;
        const uint64_t bytes = index.bytesOf(Record(view_, bucket->offset[at])) + FRAME_EXTRA_BYTES;
        seen += bytes;
        if (hasSlot(slots, index.slotOfTag(bucket->tag[at]))) wanted += bytes;
      }
    }
    if (seen == 0) return std::nullopt;
    return static_cast<double>(wanted) / static_cast<double>(seen);
  }

  Store& store_;
  View& view_;
};

}  // namespace henge
