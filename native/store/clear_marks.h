// Clear marks: range tombstones. A mark says that all items with a prefix are deleted, up to a version
// (docs/internals/replication.md, rules 15 and 16). A covered item is invisible at once, and a sweep removes it later.
//
// The marks are a table in shared memory, under a lock of their own that may be taken under a segment's. Each worker
// looks keys up in a sorted copy. A mark has the hash and length of its prefix, so all marks have one size, and one
// pass over a key finds every mark that covers it.
//
// One sweep serves all marks. It goes round the segments and counts them; a mark is swept when the sweep has gone round
// once after the mark came. A full table forgets its oldest swept mark.
#pragma once

#include <string>
#include <vector>

#include "lock.h"
#include "record.h"

namespace henge {

// The keys that a clear is meant for.
struct ClearScope {
  std::string_view prefix;
  uint8_t spares = 0;    // bits of Spares
  bool isLocal = false;  // other regions do not hear of it
};

// Says which keys a clear from another region spares.
class LocalKeys {
 public:
  virtual bool mayBeLocal(std::string_view key) const = 0;

 protected:
  ~LocalKeys() = default;
};

struct SweepPosition {
  uint64_t segments = 0;  // swept so far, in all rounds
  uint64_t cursor = 0;    // within the next one (visit.h)
};

class ClearMarks {
 public:
  static constexpr uint32_t MARKS_MAX = 1'024;

  ClearMarks(View& view, const Locker& locker);

  // Until this is called, as in a migration, marks from other regions cover nothing.
  void setLocalKeys(const LocalKeys* keys) { localKeys_ = keys; }
  ClearMark markOf(const ClearScope& scope, uint32_t epoch, uint64_t time) const;

  // --- lookups; a returned mark is valid until the next call ---
  // Whether the store may have covered items. HOT: once for each operation; one load while no mark changes.
  bool hasUnswept() { return copy().hasUnswept; }
  // No mark, remembered or forgotten, has a higher version or a later time.
  Version newest() { return copy().newest; }
  uint64_t latestTime() const { return copy_.latestTime; }
  // The newest mark of this key, if it covers the version. Of the marks' Spares only those in `heeded` count.
  const ClearMark* find(std::string_view key, const Version& version, uint8_t heeded = Spares::ALL);
  const ClearMark* find(const Record& record);
  uint32_t prefixBytesMax() { return copy().marks.empty() ? 0 : copy_.marks.back().prefixBytes; }
  bool isForgotten(const ClearMark& mark);
  const ClearMark& forgotten() { return copy().forgotten; }
  // Marks that came after the one with this sequence number, oldest version first. Moves *sequence on.
  std::vector<ClearMark> since(uint64_t* sequence);

  // --- changes ---
  // Makes the table. False: the pool has no room for it.
  bool prepare();
  bool hasRoom();
  // Needs the table. False: it is full of marks that are not swept yet.
  bool add(const ClearMark& mark);
  // Takes all marks of another arena, for a migration. False: the pool has no room for them.
  bool copyFrom(const View& source);

  // --- the sweep ---
  SweepPosition position();
  // Publishes how far a worker got in the segment of `from`. Returns where the sweep stands.
  SweepPosition advance(const SweepPosition& from, uint64_t cursor, bool isSegmentDone);
  // The count of segments at which this scope's mark is swept; 0: it has none.
  uint64_t sweptAt(const ClearMark& scope);
  // Items that were deleted for this scope on their leader, and that no client has been told of.
  void countDeleted(const ClearMark& scope);
  uint32_t takeDeleted(const ClearMark& scope);

 private:
  struct Copy {
    uint64_t changes = 0;
    std::vector<ClearMark> marks;  // by length and hash
    ClearMark forgotten;
    Version newest;
    uint64_t latestTime = 0;
    uint64_t sequence = 0;
    bool hasUnswept = false;
  };

  const Copy& copy() {
    if (__builtin_expect(state_.changes.load(std::memory_order_acquire) != copy_.changes, 0)) refresh();
    return copy_;
  }
  void refresh();
  uint32_t capacity() const;
  ClearEntry* begin() const;
  ClearEntry* end() const { return begin() == nullptr ? nullptr : begin() + capacity() + 1; }
  ClearEntry* entryOf(const ClearMark& scope);
  ClearEntry* oldestSwept() const;
  uint32_t used() const;
  void forget(ClearEntry* entry);
  uint64_t extend(uint64_t hash, std::string_view bytes) const;

  View& view_;
  ClearState& state_;
  const uint32_t workerIndex_;
  const uint32_t lockWord_;
  const LocalKeys* localKeys_ = nullptr;
  Copy copy_;
  uint32_t lastFound_ = 0;  // where entryOf() looks first
  std::string key_;
};

}  // namespace henge
