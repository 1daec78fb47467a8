#include "recent_writes.h"

#include "usage/side_memory.h"

namespace henge {

namespace {

// At most a 256th of the arena, and 64 MiB.
constexpr uint64_t ARENA_BYTES_PER_NOTE = 4'096;
constexpr uint32_t RING_NOTES_MIN = 4;
constexpr uint32_t RING_NOTES_MAX = 4'096;
// Up to 128 entries in each of 1,024 segments are walked in a few milliseconds, and are not worth the rings' pages.
// Simulated nodes have few segments, and so use their rings.
constexpr uint32_t SEGMENTS_PER_WALKED_ENTRY = 8;
// A hot key renews its note if that is among the last few, and so leaves the ring to others.
constexpr uint32_t RENEWED_NOTES = 4;
// Older items come from streams, which would flush the ring.
constexpr uint64_t NOTED_AGE_MS_MAX = 10'000;
// Far more than the clock skew at which a node still leads (docs/internals/replication.md, rule 1).
constexpr uint64_t SKEW_MARGIN_MS = 60'000;

uint32_t ringNotesFor(uint64_t bytes, uint32_t segments) {
  uint32_t notes = RING_NOTES_MIN;
  while (notes < RING_NOTES_MAX && 2 * ARENA_BYTES_PER_NOTE * notes * segments <= bytes) notes *= 2;
  return notes;
}

}  // namespace

struct alignas(CACHE_LINE) RecentWrites::Head {
  std::atomic<uint64_t> beganMs;  // 0: not yet
};

struct alignas(32) RecentWrites::Cover {
  uint64_t count;                    // of all notes so far
  uint64_t droppedMs;                // the youngest write whose note was overwritten or left out
  std::atomic<uint64_t> earlierMs;   // the youngest write from before the rings began
};

struct RecentWrites::Note {
  uint64_t hash;
  uint64_t msAndSlot;  // the slot is in the low 16 bits
};

size_t RecentWrites::bytesFor(const Constants& constants) {
  const uint32_t segments = constants.geometry.segments;
  return sizeof(Head) + segments * (sizeof(Cover) + ringNotesFor(constants.bytes, segments) * sizeof(Note));
}

RecentWrites::RecentWrites(const View& view)
    : view_(view),
      notesPerRing_(ringNotesFor(view.header->constants.bytes, view.geometry.segments)),
      head_(reinterpret_cast<Head*>(view.side->recentWrites())),
      covers_(reinterpret_cast<Cover*>(head_ + 1)),
      notes_(reinterpret_cast<Note*>(covers_ + view.geometry.segments)) {}

// No record of a segment is younger than its clock.
void RecentWrites::tick() const {
  if (head_->beganMs.load() != 0 || !isSideSharedByAll(view_)) return;
  for (uint32_t i = 0; i < view_.geometry.segments; i++)
    covers_[i].earlierMs.store(__atomic_load_n(&view_.segments[i].clock, __ATOMIC_RELAXED) >> 16);
  head_->beganMs.store(nowMs(view_));
}

// HOT: once for each write. Touches the cover's cache line, and on a large node one or two of the ring.
void RecentWrites::note(const KeyPlace& place, const Version& version) const {
  const uint32_t number = view_.segmentOf(place.slot);
  const Segment& segment = view_.segments[number];
  Cover& cover = covers_[number];
  const uint64_t ms = writtenAtMs(version, (segment.clock >> 16) + SKEW_MARGIN_MS);
  // Nobody asks for the writes of an only copy.
  const bool isNeeded =
      segment.entries >= view_.geometry.segments / SEGMENTS_PER_WALKED_ENTRY && view_.replicaSet(place.slot).length > 1;
  if (!isNeeded || ms + NOTED_AGE_MS_MAX < segment.clock >> 16) {
    cover.droppedMs = std::max(cover.droppedMs, ms);
    return;
  }
  Note* ring = notes_ + size_t{number} * notesPerRing_;
  const uint64_t word = ms << 16 | place.slot;
  for (uint64_t back = 1; back <= RENEWED_NOTES && back <= cover.count; back++) {
    Note& last = ring[(cover.count - back) & (notesPerRing_ - 1)];
    if (last.hash != place.hash || static_cast<uint16_t>(last.msAndSlot) != place.slot) continue;
    last.msAndSlot = std::max(last.msAndSlot, word);
    return;
  }
  Note& oldest = ring[cover.count & (notesPerRing_ - 1)];
  cover.droppedMs = std::max(cover.droppedMs, oldest.msAndSlot >> 16);
  std::atomic_signal_fence(std::memory_order_seq_cst);
  oldest = Note{place.hash, word};
  cover.count++;
  __builtin_prefetch(&ring[cover.count & (notesPerRing_ - 1)]);
}

bool RecentWrites::coversRecords(uint32_t segment, uint64_t sinceMs) const {
  const Cover& cover = covers_[segment];
  return head_->beganMs.load() != 0 && sinceMs > std::max(cover.droppedMs, cover.earlierMs.load()) &&
         isSideSharedByAll(view_);
}

// A ghost from another node does not raise the segment's clock.
bool RecentWrites::coversGhosts(uint32_t segment, uint64_t sinceMs) const {
  return coversRecords(segment, sinceMs) && sinceMs > head_->beganMs.load() + SKEW_MARGIN_MS;
}

void RecentWrites::list(uint32_t segment, uint32_t mask, uint64_t sinceMs, std::vector<KeyPlace>* places) const {
  places->clear();
  const Note* ring = notes_ + size_t{segment} * notesPerRing_;
  const uint64_t count = std::min<uint64_t>(covers_[segment].count, notesPerRing_);
  for (uint64_t i = 0; i < count; i++) {
    const auto slot = static_cast<uint16_t>(ring[i].msAndSlot);
    if (ring[i].msAndSlot >> 16 >= sinceMs && (mask >> (slot & (view_.geometry.slotsPerSegment - 1)) & 1) != 0)
      places->push_back(KeyPlace{ring[i].hash, slot});
  }
}

}  // namespace henge
