#include "coverage.h"

#include <algorithm>

#include "pool.h"
#include "reserved.h"

namespace henge {

namespace {

// Pages of 1 KiB fill a region without waste.
constexpr uint32_t PAGE_SLOTS = 64;

std::atomic<uint32_t>* pagesOf(const View& view) {
  const uint32_t offset = view.header->coveragePages.load(std::memory_order_acquire);
  return offset == 0 ? nullptr : reinterpret_cast<std::atomic<uint32_t>*>(view.at(offset));
}

}  // namespace

bool Coverage::prepare(View& view, uint32_t place) {
  const auto allocate = [&](std::atomic<uint32_t>& offset, size_t bytes) {
    if (offset.load() == 0) offset.store(Pool(view).newPage(static_cast<uint32_t>(bytes), place));
    return offset.load() != 0;
  };
  const uint32_t pages = (view.slotCount() + PAGE_SLOTS - 1) / PAGE_SLOTS;
  if (!allocate(view.header->coveragePages, pages * sizeof(uint32_t))) return false;
  for (uint32_t i = 0; i < pages; i++) {
    if (!allocate(pagesOf(view)[i], std::min(PAGE_SLOTS, view.slotCount()) * sizeof(SlotCoverage))) return false;
  }
  return true;
}

SlotCoverage* Coverage::find(uint16_t slot) const {
  const std::atomic<uint32_t>* pages = pagesOf(view_);
  const uint32_t page = pages == nullptr ? 0 : pages[slot / PAGE_SLOTS].load(std::memory_order_acquire);
  return page == 0 ? nullptr : reinterpret_cast<SlotCoverage*>(view_.at(page)) + slot % PAGE_SLOTS;
}

// A hidden lock would get a second holder, and a hidden note would keep an invalidation from other regions. A stale one
// costs only a wait or a load.
bool Coverage::hides(uint16_t slot, std::string_view key, const Version& version) const {
  return version.epoch < staleBefore(slot) && !reserved::isOfLock(key) && !reserved::isNote(key);
}

bool Coverage::hides(uint16_t slot, const Record& record) const {
  if (record.kind() != RecordKind::ITEM) return false;
  char head[reserved::HEAD_BYTES];
  const auto bytes = static_cast<uint32_t>(std::min<size_t>(record.keyBytes(), sizeof head));
  record.copy(0, bytes, head);
  return hides(slot, {head, bytes}, record.version());
}

// The floor keeps its time, because catch-up compares that alone with the time of a missed write. Time 0 is no floor.
void Coverage::raiseFloor(uint16_t slot, uint32_t epoch) const {
  Slot& word = view_.slots[slot];
  word.raiseFloor(Version{epoch, std::max<uint64_t>(word.floorTime, 1), 0});
}

}  // namespace henge
