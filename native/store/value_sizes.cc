#include "value_sizes.h"

#include "visit.h"

namespace henge {

namespace {

constexpr uint32_t STEPS_PER_TICK = 128;  // of a few microseconds each
constexpr uint64_t NEXT_MEASUREMENT = SEGMENT_END << 16;

uint32_t segmentsBegun(uint64_t position) { return static_cast<uint32_t>(position % NEXT_MEASUREMENT / SEGMENT_END); }

}  // namespace

uint32_t ValueSizes::largest() const {
  const uint32_t before = segmentsBegun(position_.load()) == 0 ? 0 : markBefore_.load();
  return std::max(before, mark_.load());
}

void ValueSizes::measure(uint32_t floorBytes) {
  if (segmentsBegun(position_.load()) != 0) return;
  floorBytes_.store(floorBytes);
  markBefore_.store(mark_.exchange(0));
  position_.fetch_add(NEXT_MEASUREMENT + SEGMENT_END);
}

void ValueSizes::tick(Store& store) {
  for (uint32_t step = 0; step < STEPS_PER_TICK; step++) {
    uint64_t position = position_.load();
    if (segmentsBegun(position) == 0) return;
    const uint64_t cursor = position % SEGMENT_END;
    // The end of a segment carries into the next one.
    uint64_t next = position - cursor + walk(store, segmentsBegun(position) - 1, cursor);
    if (segmentsBegun(next) > store.view().geometry.segments) next -= next % NEXT_MEASUREMENT;
    if (next == position || !position_.compare_exchange_strong(position, next)) return;
  }
}

// Returns the cursor to go on at. No value is larger than its whole segment, which spares small stores most records.
uint64_t ValueSizes::walk(Store& store, uint32_t segment, uint64_t cursor) {
  bool isSmall = false;
  const auto visit = [&](Index& index, const Entry& entry, const KeyPlace&) {
    const Record record(store.view(), entry.offset());
    isSmall = index.segment().bytes <= std::max(floorBytes_.load(), mark_.load());
    if (isSmall) noteStored(static_cast<uint32_t>(index.segment().bytes));
    else if (!record.isExpired(store.cachedNowMs())) noteStored(record.valueBytes());
    return !isSmall;
  };
  const uint64_t next = store.visitHomes(segment, cursor, HOMES_PER_LOCK, ALL_SLOTS, visit);
  return isSmall ? SEGMENT_END : next;
}

}  // namespace henge
