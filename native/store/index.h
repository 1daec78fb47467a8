// A segment's index, from a key's hash to its record. Callers hold the segment's lock.
//
// A key's *rank* is the high half of its hash times the segment's `order`, a random multiplier (multiply-shift hashing,
// Dietzfelbinger and others, 1997). Buckets have ten entries each. An entry's *home* is bucket rank * buckets >> 32, so
// a walk in bucket order is a walk by rank at any size, and a rank serves as a cursor. If the home is full, the entry
// goes to bucket home + stride, for one of six strides that its tag allows. The home's mask says which strides are in
// use. So the index can be filled to 0.94, at 6.8 bytes an item.
//
// Keys that arrive by rank would crowd a few homes of an index that is mostly empty. Every arena therefore has its own
// order, and a walk of one node reaches another one shuffled. If keys crowd all the same, the index picks a new order
// and is *rebuilt*: all entries move at once. It evicts only if it is full and gets no memory to grow.
//
// The index grows in place, a few homes at a time: `buckets` becomes the new size, and homes move from the top down to
// `frontier`. Homes below the frontier still follow the old size, `bucketsOld`. A larger size never lowers a home, so
// entries only move up, into buckets that were thinned out before.
//
// It shrinks through the same states in reverse: `bucketsOld` becomes half the size, and the frontier rises. Only the
// load tells the direction, so an index may turn round at any step, and an older release just lets it grow back.
//
// One store of its offset publishes an entry, and one removes it. The index also counts items and bytes.
#pragma once

#include "pool.h"
#include "record.h"

namespace henge {

constexpr uint32_t STRIDES[12] = {1, 2, 3, 5, 8, 13, 21, 34, 55, 89, 144, 233};
constexpr uint32_t STRIDE_COUNT = 12;
constexpr uint32_t STRIDES_ALLOWED = 6;

// The store that publishes or removes an entry. The compiler moves no other store across it: if the process dies, no
// entry may point to a record that is already marked dead.
inline void publish(uint32_t* word, uint32_t value) {
  __atomic_store_n(word, value, __ATOMIC_RELEASE);
  std::atomic_signal_fence(std::memory_order_seq_cst);
}

struct Entry {
  Bucket* bucket = nullptr;
  uint32_t at = 0;
  bool exists() const { return bucket != nullptr; }
  uint32_t offset() const { return bucket->offset[at]; }
  uint16_t tag() const { return bucket->tag[at]; }
};

struct Home {
  uint32_t number;
  uint32_t size;  // of the index it follows
};

class HomeBuckets;

class Index {
 public:
  Index(View& view, uint32_t segment, uint32_t workerIndex)
      : view_(view), number_(segment), segment_(view.segments[segment]), workerIndex_(workerIndex) {}

  static uint16_t tagOf(uint16_t slot, uint64_t hash) {
    const uint32_t bits = static_cast<uint32_t>(hash) & 0xfff;
    return static_cast<uint16_t>((slot & 15u) << 12 | (bits == 0 ? 1 : bits));
  }
  uint16_t slotOfTag(uint16_t tag) const {
    const uint32_t inSegment = static_cast<uint32_t>(tag >> 12) & (view_.geometry.slotsPerSegment - 1);
    return static_cast<uint16_t>(number_ * view_.geometry.slotsPerSegment + inSegment);
  }

  Entry find(uint64_t hash, uint16_t slot, std::string_view key) const;
  // The entry of the record at this offset.
  Entry findOffset(uint64_t hash, uint16_t slot, uint32_t offset) const;
  // The item that a fragment belongs to, by the fragment's hash.
  Entry findLarge(uint64_t hash, uint16_t slot) const;
  // The item with this hash, for a tombstone or ghost from another node: those have no key.
  Entry findLiveHash(uint64_t hash, uint16_t slot) const;
  Entry findTombstone(uint64_t hash, uint16_t slot) const;

  // The bucket where a search begins, to be prefetched before the lock is taken. nullptr: the index is being changed.
  const Bucket* homeBucket(uint64_t hash) const { return peekBucket(homeOf(hash).number); }

  // Prefetches the buckets that a search reads after that one.
  void prefetchOverflow(uint64_t hash, uint16_t tag) const;

  // Adds an entry. It takes the place of another one only if the index is full and cannot grow.
  void insert(uint64_t hash, uint16_t slot, uint32_t offset);
  // Points an entry to another record of the same key, and marks the old one dead. `dropFragments`: its fragments too;
  // otherwise the new record has taken them over.
  void replace(const Entry& entry, uint32_t offset, bool dropFragments);
  // Points an entry to a copy of its record.
  void move(const Entry& entry, uint32_t offset) { publish(&entry.bucket->offset[entry.at], offset); }
  // The same for a copy that is cut in another way.
  void relocate(const Entry& entry, uint32_t offset);
  // Removes an entry, and marks its record and fragments dead.
  void remove(const Entry& entry);

  // Moves a few homes if the index is growing, or begins to grow it if it is too full. Called after insertions.
  void growStep();
  // Gives a small index room for so many entries in one step. Growth by quarters moves each entry several times.
  void reserve(uint64_t entries);
  // Whether shrinkStep() has work. Without the lock this is a hint.
  bool isOversized() const;
  // Moves a few homes to the smaller size, or gives up a few pages beyond it.
  void shrinkStep();

  Bucket* bucket(uint32_t number) const;
  void prefetchRecords(const Bucket* bucket) const {
    for (const uint32_t offset : bucket->offset) {
      if (offset != 0) __builtin_prefetch(view_.at(offset));
    }
  }
  // Calls visit(bucket, its number, place in it) for every entry, from the last bucket to the first.
  template <typename Visit>
  void eachEntry(Visit visit) const {
    for (uint32_t number = segment_.pages << view_.pageShift; number-- > 0;) {
      Bucket* here = bucket(number);
      if (number > 0) prefetchRecords(bucket(number - 1));
      for (uint32_t at = 0; at < ENTRIES; at++) {
        if (here->offset[at] != 0) visit(here, number, at);
      }
    }
  }
  // Order 0 is that of the hashes themselves, which arenas of layout 17 have.
  uint32_t rankOf(uint64_t hash) const {
    return static_cast<uint32_t>(hash * (uint64_t{segment_.order} << 1 | 1) >> 32);
  }
  Home homeOf(uint64_t hash) const { return homeOfRank(rankOf(hash)); }
  Home homeOfRank(uint64_t rank) const {
    if (segment_.bucketsOld != 0) {
      const auto old = static_cast<uint32_t>(rank * segment_.bucketsOld >> 32);
      if (old < segment_.frontier) return {old, segment_.bucketsOld};
    }
    return {static_cast<uint32_t>(rank * segment_.buckets >> 32), segment_.buckets};
  }
  static uint32_t strideIndex(uint16_t tag, uint32_t i) { return (tag + i) % STRIDE_COUNT; }
  // A stride beyond the end is reflected, not wrapped to the start: while the index grows, the upper end has room.
  static uint32_t displaced(const Home& home, uint32_t stride) {
    const uint32_t by = STRIDES[stride];
    if (home.number + by < home.size) return home.number + by;
    return home.number >= by ? home.number - by : by % home.size;
  }

  uint32_t bytesOf(const Record& record) const;
  Segment& segment() const { return segment_; }
  uint32_t pageAt(uint32_t pageNumber) const;
  // Counts the items and tombstones of the slots in `mask` (bit i: the segment's i-th slot). Reads no record.
  uint32_t entriesIn(uint32_t mask) const;
  // Gives a new index its first buckets, and an order that follows from the seed.
  void begin(uint64_t seed);
  // Repairs the index after a process died while changing it: all entries can be found, and are counted.
  void repair();

 private:
  template <typename Matches>
  Entry findWhere(uint64_t hash, uint16_t slot, Matches matches) const;
  bool reaches(uint64_t hash, uint16_t tag, const Bucket* there);
  bool putNear(const Home& home, uint16_t tag, uint32_t offset);
  bool insertEntry(uint64_t hash, uint16_t tag, uint32_t offset);
  static void clear(Bucket* bucket, uint32_t at) {
    publish(&bucket->offset[at], 0);
    bucket->tag[at] = 0;
  }
  void count(uint32_t offset, int32_t by);
  void countInSegment(const Record& record, int32_t by);
  void bury(uint32_t offset, bool withFragments);
  void noteEnd(uint32_t root);
  Entry cheapestIn(Bucket* full) const;
  void giveUp(const Entry& entry);
  bool reshape();
  void clearStrides();
  void rebuild();
  bool placeEntries(bool mayGiveUp);
  uint32_t* offsetsAt(uint32_t offset) const { return reinterpret_cast<uint32_t*>(view_.at(offset)); }
  uint32_t* pageWord(uint32_t pageNumber);
  bool addPage();
  bool addPages();
  bool isLoadedTo(uint32_t percent) const;
  bool isFull() const;
  void beginGrowth();
  bool moveHome(uint32_t home);
  bool moveEntries(const HomeBuckets& buckets, uint32_t oldHome);
  bool isShrinking() const;
  bool moveHomeBack(uint32_t home);
  void dropLastPage();
  void dropPage(uint32_t* word, uint32_t bytes);
  const Bucket* peekBucket(uint32_t number) const;

  View& view_;
  uint32_t number_;
  Segment& segment_;
  uint32_t workerIndex_;
};

}  // namespace henge
