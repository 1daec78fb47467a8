// Decides which items may be protected from eviction (retention.h keeps and counts them).
//
// Apps' items have the *share* (--max-protected). Henge's own keys have four *reserves* beside it: for locks, markers
// of tags, notes for other regions, and the log for them. A key takes its reserve first and the share after that, so
// neither an app's items nor a flood of one kind can keep out another kind. Chunks of large values are an app's data.
//
// The reserves' counters only decide admission, and need not be exact: a worker that dies may leave one wrong by a
// record. They begin at 0 with every start, since an older release may have used the arena. Keys from before the start
// count against the share.
#pragma once

#include "record.h"

namespace henge {

class Protection {
 public:
  Protection(View& view, uint32_t workerIndex) : view_(view), workerIndex_(workerIndex) {}

  // Whether a write on the leader may add so many protected bytes. Without a key, they are an app's.
  bool admitsWrite(uint64_t bytes, std::string_view key = {}) const;
  // The same for an item whose client was granted protection before: a copy from another node, or a lock's renewal.
  bool admitsGranted(uint64_t bytes, std::string_view key) const;
  // The bytes that the share still has room for.
  uint64_t roomBytes() const;
  uint64_t shareBytes() const;

  // A protected record of this size has entered the index, or has left it (negative).
  void count(const Record& record, int64_t bytes) const;
  // The protected bytes that do not count against the share.
  uint64_t bytesInReserves() const;

 private:
  bool admits(uint64_t bytes, OwnKeys reserve, uint64_t shareBytesMax) const;
  uint64_t copiesBytes() const;
  uint64_t reserveBytes() const;

  View& view_;
  uint32_t workerIndex_;
};

}  // namespace henge
