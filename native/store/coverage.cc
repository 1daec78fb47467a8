#include "coverage.h"

#include <algorithm>

#include "forgotten_keys.h"
#include "pool.h"
#include "reserved.h"

namespace henge {

namespace {

// Pages of 1 KiB fill a region without waste.
template <typename Entry>
constexpr uint32_t PAGE_SLOTS = 1'024 / sizeof(Entry);

// `table` is the offset of the pages' offsets.
std::atomic<uint32_t>* pagesOf(const View& view, const std::atomic<uint32_t>& table) {
  const uint32_t offset = table.load(std::memory_order_acquire);
  return offset == 0 ? nullptr : reinterpret_cast<std::atomic<uint32_t>*>(view.at(offset));
}

template <typename Entry>
bool prepareTable(View& view, std::atomic<uint32_t>& table, uint32_t workerIndex) {
  const auto allocate = [&](std::atomic<uint32_t>& offset, size_t bytes) {
    if (offset.load() == 0) offset.store(Pool(view).newPage(static_cast<uint32_t>(bytes), workerIndex));
    return offset.load() != 0;
  };
  const uint32_t pages = (view.slotCount() + PAGE_SLOTS<Entry> - 1) / PAGE_SLOTS<Entry>;
  if (!allocate(table, pages * sizeof(uint32_t))) return false;
  for (uint32_t i = 0; i < pages; i++) {
    if (!allocate(pagesOf(view, table)[i], std::min(PAGE_SLOTS<Entry>, view.slotCount()) * sizeof(Entry))) return false;
  }
  return true;
}

template <typename Entry>
Entry* findInTable(const View& view, const std::atomic<uint32_t>& table, uint16_t slot) {
  const std::atomic<uint32_t>* pages = pagesOf(view, table);
  const uint32_t page = pages == nullptr ? 0 : pages[slot / PAGE_SLOTS<Entry>].load(std::memory_order_acquire);
  return page == 0 ? nullptr : reinterpret_cast<Entry*>(view.at(page)) + slot % PAGE_SLOTS<Entry>;
}

}  // namespace

bool Coverage::prepare(View& view, uint32_t workerIndex) {
  return prepareTable<SlotCoverage>(view, view.header->coveragePages, workerIndex) &&
         prepareTable<SlotDoubt>(view, view.header->doubtPages, workerIndex);
}

SlotCoverage* Coverage::find(uint16_t slot) const {
  return findInTable<SlotCoverage>(view_, view_.header->coveragePages, slot);
}

SlotDoubt* Coverage::findDoubt(uint16_t slot) const {
  return findInTable<SlotDoubt>(view_, view_.header->doubtPages, slot);
}

// The epoch that has no witness is itself in doubt, although its items are shown.
uint32_t Coverage::readUnsureBefore(uint16_t slot) const {
  const SlotDoubt* doubt = findDoubt(slot);
  const uint32_t stale = staleBefore(slot);
  return std::max(doubt == nullptr ? 0 : doubt->awaitedBefore, stale == 0 ? 0 : stale + 1);
}

// A hidden lock would get a second holder, and a hidden note would keep an invalidation from other regions. A stale one
// costs only a wait or a load. For the keys of tags the opposite holds: a stale one would bring invalidated values
// back, and a miss costs only a load.
bool Coverage::hides(uint16_t slot, std::string_view key, const Version& version) const {
  const uint32_t unsure = unsureBefore(slot);
  const uint32_t epoch = view_.asWritten(version).epoch;
  if (epoch >= unsure || reserved::isOfLock(key) || reserved::isNote(key)) return false;
  return epoch < (reserved::isOfTags(key) ? view_.slots[slot].epoch : staleBefore(slot));
}

bool Coverage::hides(uint16_t slot, const Record& record) const {
  if (record.kind() != RecordKind::ITEM) return false;
  char head[reserved::HEAD_BYTES];
  const auto bytes = static_cast<uint32_t>(std::min<size_t>(record.keyBytes(), sizeof head));
  record.copy(0, bytes, head);
  return hides(slot, {head, bytes}, record.version());
}

// The floor keeps its time, because catch-up compares that alone with the time of a missed write. Time 0 is no floor.
// The time of a baseless floor is recent, and would refuse the items of `epoch` itself.
void Coverage::raiseFloor(uint16_t slot, uint32_t epoch) const {
  Slot& word = view_.slots[slot];
  ForgottenKeys(view_).end(slot);
  word.raiseFloor(Version{epoch, word.floorEpoch == 0 ? 1 : std::max<uint64_t>(word.floorTime, 1), 0});
}

}  // namespace henge
