// The keys that each segment has written last. A new leader asks for the last second's writes while calls wait, and
// this finds them without a walk through all items.
//
//   side memory:  | Head | a Cover for each segment | a ring of Notes for each segment |
//
// A ring *covers* a moment if it names every record and ghost of the segment that is not older. Otherwise the caller
// walks. Rings grow with the arena, so that takes about a hundred records for each write that has filled the ring.
//
// Callers hold the segment's lock. A write is noted before it is published, so a death leaves at most a spare note.
#pragma once

#include <vector>

#include "record.h"

namespace henge {

class RecentWrites {
 public:
  static size_t bytesFor(const Constants& constants);

  explicit RecentWrites(const View& view);

  // The rings cover nothing until a tick has found that all workers write to them.
  void tick() const;
  // A record or a ghost of this version is about to be stored.
  void note(const KeyPlace& place, const Version& version) const;

  bool coversRecords(uint32_t segment, uint64_t sinceMs) const;
  bool coversGhosts(uint32_t segment, uint64_t sinceMs) const;
  // The keys of the slots in `mask` (bit i: the segment's i-th slot). A key may come several times.
  void list(uint32_t segment, uint32_t mask, uint64_t sinceMs, std::vector<KeyPlace>* places) const;

 private:
  struct Head;
  struct Cover;
  struct Note;

  const View& view_;
  const uint32_t notesPerRing_;
  Head* const head_;
  Cover* const covers_;
  Note* const notes_;
};

}  // namespace henge
