// Gives back the memory of indexes that have lost most of their entries, in the background.
//
// Sparse indexes shrink (index.h), which leaves dead pages in regions that all segments share. A *pass* chooses some
// such regions, visits every segment, copies its pages out of them, and then frees them. No new page is cut from a
// chosen region, so nothing points into it after the pass.
//
// One store switches to a page's copy, and a pass has no state in the arena. So a worker may die anywhere, and several
// may choose the same region.
#pragma once

#include <map>

#include "writer.h"

namespace henge {

class IndexShrinker {
 public:
  IndexShrinker(View& view, Locker& locker, Writer& writer) : view_(view), locker_(locker), writer_(writer) {}

  // Works for up to about a millisecond. The caller holds no lock.
  void tick();

 private:
  void shrink();
  void choose();
  void evacuate();
  bool evacuatePart(Segment* segment);
  bool movePages(uint32_t* words, uint32_t count, uint32_t bytes);

  View& view_;
  Locker& locker_;
  Writer& writer_;
  int64_t leftNs_ = 0;
  uint32_t shrinking_ = 0;               // the segment to look at next
  std::map<uint32_t, uint64_t> chosen_;  // the regions of the pass, with their states
  uint32_t segment_ = 0;                 // the position of the pass
  uint32_t directory_ = 0;
};

}  // namespace henge
