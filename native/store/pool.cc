#include "pool.h"

#include "estimates.h"

namespace henge {

namespace {

// Linux maps so much around a page of shared memory that is read for the first time, but only one page for a write.
constexpr uint32_t FAULT_AROUND_BYTES = 64 * 1024;

// Each worker has page tables of its own. Reading a region before filling it saves 15 of 16 page faults.
void mapRegion(const View& view, uint32_t region) {
  const volatile char* bytes = view.region(region);
  for (uint32_t at = 0; at < view.geometry.regionBytes; at += FAULT_AROUND_BYTES) static_cast<void>(bytes[at]);
  static_cast<void>(bytes[view.geometry.regionBytes - 1]);
}

}  // namespace

void Pool::format() {
  for (uint32_t i = 0; i < view_.regionCount; i++) set(i, RegionKind::FREE, 0, NO_OWNER, 0);
  view_.header->regionsFree.store(view_.regionCount);
  view_.header->regionSequence.store(1);
  view_.header->pageCursor.store(0);
}

// The regions behind the last one claimed are free while a store fills. In a full one, the few free ones lie anywhere.
uint32_t Pool::findFree() const {
  const uint32_t count = view_.regionCount;
  const uint32_t start = view_.header->freeHint.load(std::memory_order_relaxed) % count;
  for (uint32_t i = 0; i < count; i++) {
    const uint32_t region = start + i < count ? start + i : start + i - count;
    if (kindOf(region) == RegionKind::FREE) return region;
    if (i != REGIONS_PER_LOOKUP) continue;
    for (const auto& hint : view_.header->released) {
      const uint32_t released = hint.load(std::memory_order_relaxed) % count;
      if (kindOf(released) == RegionKind::FREE) return released;
    }
  }
  return NO_REGION;
}

uint32_t Pool::claim(uint32_t log, uint32_t workerIndex, uint32_t reserve) {
  Header* header = view_.header;
  // A caller without a reserve cannot evict to get a region, so no estimate may refuse it.
  if (freeHint() <= reserve && (reserve == 0 ? countFree() : estimateFree(view_)) <= reserve) return NO_REGION;
  for (uint32_t region = findFree(); region != NO_REGION; region = findFree()) {
    uint64_t word = view_.regionStates[region].load(std::memory_order_relaxed);
    if (RegionState::kind(word) != RegionKind::FREE) continue;
    if (!view_.regionStates[region].compare_exchange_strong(word,
                                                            RegionState::make(RegionKind::OPEN, log, workerIndex, 0)))
      continue;
    header->freeHint.store(region + 1, std::memory_order_relaxed);
    header->regionsFree.fetch_sub(1, std::memory_order_relaxed);
    reopen(region, log, workerIndex);
    mapRegion(view_, region);
    return region;
  }
  header->regionsFree.store(0, std::memory_order_relaxed);
  return NO_REGION;
}

void Pool::reopen(uint32_t region, uint32_t log, uint32_t workerIndex) {
  RegionMeta& meta = view_.regionMetas[region];
  meta = RegionMeta{};
  __atomic_store_n(&view_.regionDead[region], 0, __ATOMIC_RELAXED);
  meta.head = REGION_HEAD_BYTES;
  set(region, RegionKind::OPEN, log, workerIndex, 0);
}

void Pool::seal(uint32_t region) {
  const uint64_t word = view_.regionStates[region].load(std::memory_order_relaxed);
  set(region, RegionKind::SEALED, RegionState::log(word), NO_OWNER, view_.header->regionSequence.fetch_add(1));
}

void Pool::sealAll(uint32_t workerIndex) {
  for (uint32_t i = 0; i < view_.regionCount; i++) {
    const uint64_t word = view_.regionStates[i].load(std::memory_order_acquire);
    if (RegionState::owner(word) != workerIndex) continue;
    const RegionKind kind = RegionState::kind(word);
    if (kind == RegionKind::OPEN || kind == RegionKind::EVICTING) seal(i);
  }
}

bool Pool::beginEviction(uint32_t region, uint32_t workerIndex) {
  uint64_t word = view_.regionStates[region].load(std::memory_order_acquire);
  if (RegionState::kind(word) != RegionKind::SEALED) return false;
  const uint64_t evicting =
      RegionState::make(RegionKind::EVICTING, RegionState::log(word), workerIndex, RegionState::sequence(word));
  return view_.regionStates[region].compare_exchange_strong(word, evicting);
}

void Pool::release(uint32_t region) {
  // Replaces one outdated hint, unless another one names the region already.
  std::atomic<uint32_t>* outdated = nullptr;
  for (auto& hint : view_.header->released) {
    const uint32_t released = hint.load(std::memory_order_relaxed) % view_.regionCount;
    if (kindOf(released) != RegionKind::FREE) outdated = &hint;
    if (released == region) break;
  }
  if (outdated != nullptr) outdated->store(region, std::memory_order_relaxed);
  set(region, RegionKind::FREE, 0, NO_OWNER, 0);
  view_.header->regionsFree.fetch_add(1, std::memory_order_relaxed);
  view_.header->freeHint.store(region, std::memory_order_relaxed);
}

uint32_t Pool::countFree() const {
  uint32_t before = view_.header->regionsFree.load(std::memory_order_acquire);
  uint32_t count = 0;
  for (uint32_t i = 0; i < view_.regionCount; i++) {
    if (RegionState::kind(view_.regionStates[i].load(std::memory_order_relaxed)) == RegionKind::FREE) count++;
  }
  // The pass may have missed a claim or release that has changed the hint meanwhile.
  if (count != before) view_.header->regionsFree.compare_exchange_strong(before, count);
  return count;
}

bool Pool::hasDead(uint32_t bytesMin) const {
  for (uint32_t i = 0; i < view_.regionCount; i++) {
    if (__atomic_load_n(&view_.regionDead[i], __ATOMIC_RELAXED) >= bytesMin && isSealed(i)) return true;
  }
  return false;
}

// A process that dies before the cursor leads to its new region costs the store that region.
bool Pool::openIndexRegion(uint64_t cursor, uint32_t workerIndex, bool isMovable) {
  const uint32_t region = claim(LOG_NEW, workerIndex, 0);
  if (region == NO_REGION) return false;
  if (isMovable) set(region, RegionKind::INDEX, LOG_KEPT, NO_OWNER, view_.header->regionSequence.fetch_add(1));
  else set(region, RegionKind::INDEX, 0, NO_OWNER, 0);
  const uint64_t first = static_cast<uint64_t>(region) << 32 | CACHE_LINE;
  if (!cursorOf(isMovable).compare_exchange_strong(cursor, first)) release(region);
  return true;
}

// In between it is an empty log of the caller's, which is sealed and evicted after a death.
void Pool::releaseMovable(uint32_t region, uint64_t state, uint32_t workerIndex) {
  const uint64_t owned = RegionState::make(RegionKind::OPEN, LOG_NEW, workerIndex, 0);
  if (view_.regionStates[region].compare_exchange_strong(state, owned)) release(region);
}

uint32_t Pool::cutPage(uint32_t wanted, uint32_t workerIndex, bool isMovable) {
  const uint32_t bytes = (wanted + CACHE_LINE - 1) & ~(CACHE_LINE - 1);
  if (bytes > view_.geometry.regionBytes - CACHE_LINE) return 0;
  uint64_t cursor = cursorOf(isMovable).load(std::memory_order_acquire);
  for (;;) {
    const auto at = static_cast<uint32_t>(cursor);
    if (cursor == 0 || bytes > view_.geometry.regionBytes - at) {
      if (!openIndexRegion(cursor, workerIndex, isMovable)) return 0;
      cursor = cursorOf(isMovable).load(std::memory_order_acquire);
    } else if (cursorOf(isMovable).compare_exchange_weak(cursor, cursor + bytes)) {
      char* page = view_.region(static_cast<uint32_t>(cursor >> 32)) + at;
      memset(page, 0, bytes);
      return view_.offsetOf(page);
    }
  }
}

}  // namespace henge
