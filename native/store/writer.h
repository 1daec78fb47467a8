// A worker's writer: how a draft becomes a record, and where the room for it comes from. What is too large for one
// record is cut into fragments. Room is secured before a segment's lock is taken, since that may mean evicting.
#pragma once

#include <string_view>

#include "evictor.h"
#include "recent_writes.h"
#include "reclaimer.h"

namespace henge {

// The fragments of a value that is cut, and how much of key and value stands in the record itself.
struct Chain {
  uint32_t first = 0;
  uint32_t inlineBytes = 0;
};

void fill(Draft* draft, std::string_view key, std::string_view value, const Chain& chain);
void fillTombstone(Draft* draft, const KeyPlace& place, uint64_t expiresAt);

class Writer {
 public:
  // `nowMs` is the worker's reading of the clock, and must outlive the writer.
  Writer(View& view, Locker& locker, Reclaimer& reclaimer, const uint64_t& nowMs);
  // Gives up the open regions.
  void close();

  // --- without a segment's lock: these may evict ---
  bool makeRoom(uint32_t bytes, bool mayEvict = true);
  bool makeRoomForMany(size_t bytes);
  bool makeFree(uint32_t regions, bool mayEvict = true);
  bool stage(const KeyPlace& place, std::string_view key, std::string_view value, bool mayEvict, Chain* chain);
  void pace();
  // Evicts ahead of need, for about a millisecond.
  void tick();

  // --- with or without it ---
  bool isBelowMin(std::string_view key) const { return evictor_.isBelowMin(key); }
  uint32_t regionsFor(size_t payloadBytes) const;
  bool isLarge(size_t keyBytes, size_t valueBytes) const { return keyBytes + valueBytes > view_.payloadBytesMax(); }
  // Whether a record of this payload can be stored whole, with no call above before or after it.
  bool hasRoomAtHand(size_t payloadBytes) const;
  bool stageSecured(const KeyPlace& place, std::string_view key, std::string_view value, Chain* chain);
  void endStaging(const Chain& chain, bool isPublished);
  void unstage(const Chain& chain);

  // --- under it ---
  Log* logFor(const Draft& draft);
  void store(Log* log, Index* index, const Entry& entry, const KeyPlace& place, const Draft& draft,
             bool sharesFragments);
  // store() in two steps, for records that must all find room before any is published. append() returns the record's
  // offset, or 0 if there is no room. Regions that it fills stay open until endStaging().
  uint32_t append(const Draft& draft);
  void publish(Index* index, const Entry& entry, const KeyPlace& place, uint32_t offset, const Draft& draft,
               bool sharesFragments);
  const RecentWrites& recent() const { return recent_; }

 private:
  void link(Index* index, const Entry& entry, const KeyPlace& place, uint32_t offset, const Draft& draft,
            bool sharesFragments);
  void countWritten(const Record& record, uint32_t bytes);
  bool overwrite(const Entry& entry, uint32_t staged, bool sharesFragments);
  uint32_t inlineBytesOf(std::string_view key, std::string_view value) const;

  View& view_;
  RecentWrites recent_{view_};
  const uint32_t workerIndex_;
  const uint64_t& nowMs_;
  Reclaimer& reclaimer_;
  Log new_;
  Log kept_;
  Evictor evictor_;
  uint64_t bytesAdded_ = 0;
  uint64_t bytesProtected_ = 0;  // since the last makeRoom()
};

}  // namespace henge
