#include "index_shrinker.h"

#include <algorithm>

namespace henge {

namespace {

// The time of a tick for shrinking, and again for a pass, and the time that their parts are taken to need. Counting
// instead of measuring makes the simulator's runs repeatable.
constexpr int64_t SHRINKER_TICK_NS = 500'000;
constexpr int64_t SHRINK_STEP_NS = 1'500;
constexpr int64_t PAGE_WORD_NS = 10;
constexpr int64_t COPIED_BYTES_PER_NS = 2;
// An idle worker looks at this part of the segments in a tick.
constexpr uint32_t LOOKED_PART = 8;
// A region is worth a pass if this part of it is dead.
constexpr uint32_t DEAD_PAGES_PART = 4;
// A pass chooses up to this part of the regions. In a full store, its copies displace items until it ends.
constexpr uint32_t CHOSEN_PART = 64;
// Free regions that a pass leaves to eviction.
constexpr uint32_t PASS_SPARES_REGIONS = 2;

// An index that awaits a copy is sparse for good reason (Index::reserve).
bool awaitsCopy(const View& view, uint32_t segment) {
  const Slot* first = view.slots + size_t{segment} * view.geometry.slotsPerSegment;
  const auto isJoining = [](const Slot& slot) { return slot.state == static_cast<uint8_t>(SlotState::JOINING); };
  return std::any_of(first, first + view.geometry.slotsPerSegment, isJoining);
}

}  // namespace

void IndexShrinker::tick() {
  shrink();
  if (chosen_.empty()) choose();
  if (!chosen_.empty()) evacuate();
}

void IndexShrinker::shrink() {
  leftNs_ = SHRINKER_TICK_NS;
  for (uint32_t looked = 0; looked <= view_.geometry.segments / LOOKED_PART; looked++) {
    for (Index index(view_, shrinking_, locker_.workerIndex()); index.isOversized(); leftNs_ -= SHRINK_STEP_NS) {
      if (leftNs_ <= 0) return;
      const Guard guard(locker_, &index.segment());
      if (!guard.holds()) return;
      if (awaitsCopy(view_, shrinking_)) break;
      index.shrinkStep();
    }
    shrinking_ = (shrinking_ + 1) % view_.geometry.segments;
  }
}

// A region with dead pages has had the cursor. If the cursor is elsewhere after that, it has left for good.
void IndexShrinker::choose() {
  segment_ = directory_ = 0;
  for (uint32_t region = 0; region < view_.regionCount && chosen_.size() <= view_.regionCount / CHOSEN_PART; region++) {
    const uint64_t state = view_.regionStates[region].load();
    if (!Pool::isMovable(state)) continue;
    const uint32_t deadBytes = __atomic_load_n(&view_.regionDead[region], __ATOMIC_ACQUIRE);
    if (deadBytes < view_.geometry.regionBytes / DEAD_PAGES_PART) continue;
    if (view_.header->movableCursor.load() >> 32 != region) chosen_.emplace(region, state);
  }
}

void IndexShrinker::evacuate() {
  if (Pool(view_).freeHint() <= PASS_SPARES_REGIONS) writer_.makeFree(1);
  for (leftNs_ = SHRINKER_TICK_NS; segment_ < view_.geometry.segments;) {
    Segment* segment = &view_.segments[segment_];
    const Guard guard(locker_, segment);
    if (leftNs_ <= 0 || !guard.holds() || !evacuatePart(segment)) return;
  }
  for (const auto& [region, state] : chosen_) Pool(view_).releaseMovable(region, state, locker_.workerIndex());
  chosen_.clear();
}

// Moves the pages of one directory, or after the last one those that the segment names itself. That includes pages
// beyond Segment::pages, which a death may leave. False: there is no room, and the position stays.
bool IndexShrinker::evacuatePart(Segment* segment) {
  constexpr uint32_t WORD_BYTES = sizeof(uint32_t);
  const auto wordsAt = [this](uint32_t offset) { return reinterpret_cast<uint32_t*>(view_.at(offset)); };
  const bool mayHaveMore = segment->directories != 0 && directory_ < view_.directoriesMax;
  if (mayHaveMore && wordsAt(segment->directories)[directory_] != 0) {
    uint32_t* directory = wordsAt(segment->directories) + directory_;
    if (!movePages(wordsAt(*directory), DIRECTORY_PAGES, view_.geometry.pageBytes)) return false;
    if (!movePages(directory, 1, DIRECTORY_PAGES * WORD_BYTES)) return false;
    directory_++;
    return true;
  }
  if (!movePages(segment->direct, DIRECT_PAGES, view_.geometry.pageBytes)) return false;
  if (!movePages(&segment->directories, 1, view_.directoriesMax * WORD_BYTES)) return false;
  segment_++;
  directory_ = 0;
  return true;
}

bool IndexShrinker::movePages(uint32_t* words, uint32_t count, uint32_t bytes) {
  Pool pool(view_);
  leftNs_ -= PAGE_WORD_NS * count;
  for (uint32_t* word = words; word < words + count; word++) {
    const uint32_t page = *word;
    const auto found = page == 0 ? chosen_.end() : chosen_.find(view_.regionOf(page));
    if (found == chosen_.end() || view_.regionStates[found->first].load() != found->second) continue;
    const uint32_t copy = pool.freeHint() > PASS_SPARES_REGIONS ? pool.newMovablePage(bytes, locker_.workerIndex()) : 0;
    if (copy == 0) return false;
    memcpy(view_.at(copy), view_.at(page), bytes);
    publish(word, copy);
    pool.dropMovablePage(page, bytes);
    leftNs_ -= bytes / COPIED_BYTES_PER_NS;
  }
  return true;
}

}  // namespace henge
