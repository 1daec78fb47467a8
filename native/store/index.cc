#include "index.h"

#include <tuple>

#include "homes.h"
#include "lost_indexes.h"
#include "protection.h"
#include "retention.h"
#include "usage/side_memory.h"

#include <cassert>

#if defined(__SSE2__)
#include <emmintrin.h>
#endif

namespace henge {

namespace {

// Load factors that trigger growth: 7.3 bytes an item, and 6.8 in a full memory, where growing would take the place of
// items. Strides allow this; with overflow into neighbouring buckets the index would reach only 80 %.
constexpr uint32_t FULL_PERCENT = 88;
constexpr uint32_t FULL_PERCENT_TIGHT = 94;
constexpr uint32_t FREE_REGIONS_TIGHT = 8;
// One home for each insertion would do: an index that grows by a quarter takes 2.2 insertions for each old home.
// The homes that wait fill further meanwhile, by 1.25 % of their places with eight homes a step.
constexpr uint32_t HOMES_PER_STEP = 8;
// Free regions that a growing index leaves to eviction, which needs room for the items that it keeps.
constexpr uint32_t FREE_REGIONS_SPARED = 2;
// Load factor below which an index is halved, and the load of the smaller size at which it turns round.
constexpr uint32_t SPARSE_PERCENT = 30;
constexpr uint32_t SHRUNK_PERCENT_MAX = 75;
// Giving up so many pages takes about as long as moving HOMES_PER_STEP homes.
constexpr uint32_t PAGES_PER_STEP = 64;
// The load at which reserve() aims, which leaves a tenth for a wrong forecast, and the most entries that it moves.
constexpr uint32_t RESERVED_PERCENT = 80;
constexpr uint32_t RESERVED_ENTRIES_MAX = 512;
// One new shape makes room unless the index is tiny. Only keys with equal hashes can use up all tries.
constexpr uint32_t RESHAPES_MAX = 8;

// The entries with this tag: bit i for tag[i]. Two vector compares and two scalar ones, on one cache line.
inline uint32_t matchesOf(const Bucket* bucket, uint16_t tag) {
#if defined(__SSE2__)
  const __m128i wanted = _mm_set1_epi16(static_cast<short>(tag));
  const __m128i tags = _mm_loadu_si128(reinterpret_cast<const __m128i*>(bucket->tag));
  const __m128i equal = _mm_packs_epi16(_mm_cmpeq_epi16(tags, wanted), _mm_setzero_si128());
  uint32_t mask = static_cast<uint32_t>(_mm_movemask_epi8(equal));
  for (uint32_t i = 8; i < ENTRIES; i++) mask |= static_cast<uint32_t>(bucket->tag[i] == tag) << i;
#else
  uint32_t mask = 0;
  for (uint32_t i = 0; i < ENTRIES; i++) mask |= static_cast<uint32_t>(bucket->tag[i] == tag) << i;
#endif
  return mask;
}

// The low byte counts the changes, so that a cursor can tell its order from the next 255 (visit.h). The high bit
// makes the multiplier large enough to scatter neighbouring hashes.
uint32_t orderAfter(uint32_t order, uint64_t seed) {
  seed ^= order;
  return (static_cast<uint32_t>(splitmix(&seed)) & 0xffffff00) | 1u << 31 | ((order + 1) & 0xff);
}

void tally(View& view, const Record& record, int32_t by) {
  if (isSetOrPaged(record.encoding())) countCollection(view, record, by);
}

bool isRoot(const Record& record) { return record.encoding() == protocol::Encoding::ROOT; }

std::optional<uint64_t> idOfRoot(const Record& record) {
  if (!isRoot(record) || record.valueBytes() < ROOT_ID_BYTES) return std::nullopt;
  char id[ROOT_ID_BYTES];
  record.copy(record.keyBytes(), sizeof id, id);
  return load<uint64_t>(id);
}

}  // namespace

uint32_t Index::pageAt(uint32_t pageNumber) const {
  if (pageNumber < DIRECT_PAGES) return segment_.direct[pageNumber];
  const uint32_t beyond = pageNumber - DIRECT_PAGES;
  if (beyond / DIRECTORY_PAGES >= view_.directoriesMax || segment_.directories == 0) return 0;
  const uint32_t directory = offsetsAt(segment_.directories)[beyond / DIRECTORY_PAGES];
  return directory == 0 ? 0 : offsetsAt(directory)[beyond % DIRECTORY_PAGES];
}

Bucket* Index::bucket(uint32_t number) const {
  const uint32_t page = pageAt(number >> view_.pageShift);
  return reinterpret_cast<Bucket*>(view_.at(page)) + (number & (view_.bucketsPerPage - 1));
}

// bucket() without the lock. A directory may have been freed meanwhile and hold any bytes, so each offset is checked.
const Bucket* Index::peekBucket(uint32_t number) const {
  const auto follow = [this](const void* word, uint64_t at, uint64_t bytes) -> const void* {
    const uint32_t offset = word == nullptr ? 0 : __atomic_load_n(static_cast<const uint32_t*>(word), __ATOMIC_RELAXED);
    const uint64_t start = (uint64_t{offset} << view_.granuleShift) + at * bytes;
    return offset != 0 && start + bytes <= view_.regionArea() ? view_.regions + start : nullptr;
  };
  const uint32_t page = number >> view_.pageShift;
  const void* word = &segment_.direct[page % DIRECT_PAGES];
  if (page >= DIRECT_PAGES) {
    word = follow(&segment_.directories, (page - DIRECT_PAGES) / DIRECTORY_PAGES, sizeof(uint32_t));
    word = follow(word, (page - DIRECT_PAGES) % DIRECTORY_PAGES, sizeof(uint32_t));
  }
  return static_cast<const Bucket*>(follow(word, number & (view_.bucketsPerPage - 1), sizeof(Bucket)));
}

// Where the index notes the offset of a page, as pageAt() reads it. nullptr: there is no room for that.
uint32_t* Index::pageWord(uint32_t pageNumber) {
  if (pageNumber < DIRECT_PAGES) return &segment_.direct[pageNumber];
  const uint32_t beyond = pageNumber - DIRECT_PAGES;
  if (beyond / DIRECTORY_PAGES >= view_.directoriesMax) return nullptr;
  const auto makeOffsets = [&](uint32_t* offset, uint32_t count) {
    if (*offset == 0)
      *offset = Pool(view_).newMovablePage(count * static_cast<uint32_t>(sizeof(uint32_t)), workerIndex_);
    return *offset != 0;
  };
  if (!makeOffsets(&segment_.directories, view_.directoriesMax)) return nullptr;
  uint32_t* directory = offsetsAt(segment_.directories) + beyond / DIRECTORY_PAGES;
  return makeOffsets(directory, DIRECTORY_PAGES) ? offsetsAt(*directory) + beyond % DIRECTORY_PAGES : nullptr;
}

bool Index::addPage() {
  uint32_t* page = pageWord(segment_.pages);
  if (page == nullptr) return false;
  // A process that died before it counted a new page has left it there.
  if (*page == 0) *page = Pool(view_).newMovablePage(view_.geometry.pageBytes, workerIndex_);
  if (*page == 0) return false;
  segment_.pages++;
  return true;
}

void Index::begin(uint64_t seed) {
  segment_.direct[0] = Pool(view_).newPage(view_.geometry.pageBytes, workerIndex_);
  segment_.pages = 1;
  segment_.order = orderAfter(0, seed);
  segment_.buckets = view_.bucketsPerPage;
}

template <typename Matches>
Entry Index::findWhere(uint64_t hash, uint16_t slot, Matches matches) const {
  const uint16_t tag = tagOf(slot, hash);
  const Home home = homeOf(hash);
  Bucket* here = bucket(home.number);
  const uint32_t strides = here->strides;
  for (uint32_t i = 0;; i++) {
    for (uint32_t mask = matchesOf(here, tag); mask != 0; mask &= mask - 1) {
      const auto at = static_cast<uint32_t>(__builtin_ctz(mask));
      if (here->offset[at] != 0 && matches(Entry{here, at})) return Entry{here, at};
    }
    if (strides == 0) return {};
    while (i < STRIDES_ALLOWED && (strides >> strideIndex(tag, i) & 1) == 0) i++;
    if (i >= STRIDES_ALLOWED) return {};
    here = bucket(displaced(home, strideIndex(tag, i)));
  }
}

void Index::prefetchOverflow(uint64_t hash, uint16_t tag) const {
  const Home home = homeOf(hash);
  const Bucket* own = peekBucket(home.number);
  const uint32_t strides = own == nullptr ? 0 : own->strides;
  for (uint32_t i = 0; i < STRIDES_ALLOWED; i++) {
    const uint32_t stride = strideIndex(tag, i);
    if ((strides >> stride & 1) != 0) __builtin_prefetch(peekBucket(displaced(home, stride)));
  }
}

Entry Index::find(uint64_t hash, uint16_t slot, std::string_view key) const {
  return findWhere(hash, slot, [&](const Entry& entry) {
    const Record record(view_, entry.offset());
    return record.kind() == RecordKind::ITEM && record.keyEquals(key);
  });
}

Entry Index::findOffset(uint64_t hash, uint16_t slot, uint32_t wanted) const {
  return findWhere(hash, slot, [&](const Entry& entry) { return entry.offset() == wanted; });
}

Entry Index::findLarge(uint64_t hash, uint16_t slot) const {
  return findWhere(hash, slot, [&](const Entry& entry) {
    const Record record(view_, entry.offset());
    return record.kind() == RecordKind::ITEM && record.isBig() && record.big().firstFragment != 0 &&
           record.place().hash == hash;
  });
}

Entry Index::findLiveHash(uint64_t hash, uint16_t slot) const {
  return findWhere(hash, slot, [&](const Entry& entry) {
    const Record record(view_, entry.offset());
    return record.kind() == RecordKind::ITEM && record.place().hash == hash;
  });
}

Entry Index::findTombstone(uint64_t hash, uint16_t slot) const {
  if (segment_.tombstones == 0) return {};
  return findWhere(hash, slot, [&](const Entry& entry) {
    const Record record(view_, entry.offset());
    return record.kind() == RecordKind::TOMBSTONE && record.place().hash == hash;
  });
}

// Whether one of the strides leads from the entry's home to this bucket. If so, lookups take it from now on.
bool Index::reaches(uint64_t hash, uint16_t tag, const Bucket* there) {
  const Home home = homeOf(hash);
  for (uint32_t i = 0; i < STRIDES_ALLOWED; i++) {
    if (bucket(displaced(home, strideIndex(tag, i))) != there) continue;
    bucket(home.number)->strides |= 1u << strideIndex(tag, i);
    return true;
  }
  return false;
}

namespace {

bool putInto(Bucket* bucket, uint16_t tag, uint32_t offset) {
  const uint32_t empty = matchesOf(bucket, 0);
  if (empty == 0) return false;
  const auto at = static_cast<uint32_t>(__builtin_ctz(empty));
  bucket->tag[at] = tag;
  publish(&bucket->offset[at], offset);
  return true;
}

}  // namespace

bool Index::putNear(const Home& home, uint16_t tag, uint32_t offset) {
  Bucket* here = bucket(home.number);
  if (putInto(here, tag, offset)) return true;
  for (uint32_t i = 0; i < STRIDES_ALLOWED; i++) {
    const uint32_t stride = strideIndex(tag, i);
    Bucket* there = bucket(displaced(home, stride));
    if (matchesOf(there, 0) == 0) continue;
    here->strides |= 1u << stride;
    return putInto(there, tag, offset);
  }
  return false;
}

// If all seven buckets are full, one of their entries moves to another of its own buckets, as in cuckoo hashing (Pagh
// and Rodler, 2004), but one step deep. In a nearly full index that happens once in some thousand insertions.
bool Index::insertEntry(uint64_t hash, uint16_t tag, uint32_t offset) {
  const Home home = homeOf(hash);
  if (putNear(home, tag, offset)) return true;
  for (uint32_t i = 0; i <= STRIDES_ALLOWED; i++) {
    Bucket* full = bucket(i == 0 ? home.number : displaced(home, strideIndex(tag, i - 1)));
    for (uint32_t at = 0; at < ENTRIES; at++) {
      const uint64_t its = hashOfRecord(view_, full->offset[at]);
      if (!putNear(homeOf(its), full->tag[at], full->offset[at])) continue;
      clear(full, at);
      return putNear(home, tag, offset);
    }
  }
  return false;
}

uint32_t Index::bytesOf(const Record& record) const {
  uint32_t bytes = record.size();
  if (record.isBig()) bytes += record.keyBytes() + record.valueBytes() - record.inlineBytes();
  return bytes;
}

// Adds the record to all sums, or takes it out (`by` -1).
void Index::count(uint32_t offset, int32_t by) {
  const Record record(view_, offset);
  countInSegment(record, by);
  if (record.isProtected()) Protection(view_, workerIndex_).count(record, int64_t{bytesOf(record)} * by);
}

void Index::countInSegment(const Record& record, int32_t by) {
  const auto one = static_cast<uint32_t>(by);
  segment_.entries += one;
  const auto bytes = static_cast<uint64_t>(int64_t{bytesOf(record)} * by);
  segment_.bytes += bytes;
  if (record.isProtected()) Retention(view_).protectedBytesOf(number_) += bytes;
  (record.kind() == RecordKind::TOMBSTONE ? segment_.tombstones : segment_.items) += one;
}

uint32_t Index::entriesIn(uint32_t mask) const {
  const uint32_t lastSlot = view_.geometry.slotsPerSegment - 1;
  uint32_t entries = 0;
  for (uint32_t number = 0; number < segment_.buckets; number++) {
    for (const uint32_t tag : bucket(number)->tag) entries += (tag != 0 ? mask : 0) >> (tag >> 12 & lastSlot) & 1;
  }
  return entries;
}

Entry Index::cheapestIn(Bucket* full) const {
  const auto scoreAt = [&](uint32_t at) {
    const Record record(view_, full->offset[at]);
    const float score = view_.learner->score(record.head()->heat, record.size());
    return std::tuple(record.isProtected(), Retention(view_).isYoung(record), score);
  };
  uint32_t cheapest = 0;
  for (uint32_t at = 1; at < ENTRIES; at++) {
    if (scoreAt(at) < scoreAt(cheapest)) cheapest = at;
  }
  return {full, cheapest};
}

void Index::insert(uint64_t hash, uint16_t slot, uint32_t offset) {
  const uint16_t tag = tagOf(slot, hash);
  assert(segment_.lock.load(std::memory_order_relaxed) != 0 && view_.segmentOf(slot) == number_);
  for (uint32_t tries = 0; !insertEntry(hash, tag, offset); tries++) {
    if (tries < RESHAPES_MAX && reshape()) rebuild();
    else giveUp(cheapestIn(bucket(homeOf(hash).number)));
  }
  count(offset, 1);
  tally(view_, Record(view_, offset), 1);
  assert(segment_.entries == segment_.items + segment_.tombstones);
  assert(segment_.entries <= uint64_t{segment_.buckets} * ENTRIES);
}

void Index::bury(uint32_t offset, bool withFragments) {
  const Record record(view_, offset);
  assert(record.kind() == RecordKind::ITEM || record.kind() == RecordKind::TOMBSTONE);
  if (withFragments && record.isBig()) {
    uint32_t fragment = record.big().firstFragment;
    while (fragment != 0) fragment = disownFragment(view_, fragment);
  }
  markDead(view_, record);
}

void Index::replace(const Entry& entry, uint32_t offset, bool dropFragments) {
  const uint32_t old = entry.offset();
  if (isRoot(Record(view_, old)) && idOfRoot(Record(view_, old)) != idOfRoot(Record(view_, offset))) noteEnd(old);
  if (Record(view_, old).encoding() != Record(view_, offset).encoding()) {
    tally(view_, Record(view_, old), -1);
    tally(view_, Record(view_, offset), 1);
  }
  relocate(entry, offset);
  bury(old, dropFragments);
}

void Index::relocate(const Entry& entry, uint32_t offset) {
  count(entry.offset(), -1);
  count(offset, 1);
  move(entry, offset);
}

void Index::remove(const Entry& entry) {
  const uint32_t offset = entry.offset();
  assert(view_.inRegions(offset) && segment_.entries > 0);
  if (isRoot(Record(view_, offset))) noteEnd(offset);
  count(offset, -1);
  tally(view_, Record(view_, offset), -1);
  clear(entry.bucket, entry.at);
  bury(offset, true);
}

// The root of a collection leaves, and its pages stay.
void Index::noteEnd(uint32_t root) { view_.side->header().collections.noteUnswept(Record(view_, root).place().slot); }

bool Index::isLoadedTo(uint32_t percent) const {
  return uint64_t{segment_.entries} * 100 >= uint64_t{segment_.buckets} * ENTRIES * percent;
}

bool Index::isFull() const {
  if (!isLoadedTo(FULL_PERCENT)) return false;
  return isLoadedTo(FULL_PERCENT_TIGHT) || Pool(view_).freeHint() >= FREE_REGIONS_TIGHT;
}

void Index::growStep() {
  if (isShrinking()) return;
  if (segment_.bucketsOld == 0 && isFull()) beginGrowth();
  for (uint32_t i = 0; i < HOMES_PER_STEP && segment_.bucketsOld != 0; i++) {
    if (!moveHome(segment_.frontier - 1)) rebuild();
    if (segment_.frontier == 0) segment_.bucketsOld = 0;
  }
}

void Index::reserve(uint64_t entries) {
  const uint64_t pages = (entries * 100 / (uint64_t{RESERVED_PERCENT} * ENTRIES) >> view_.pageShift) + 1;
  const uint32_t used = segment_.buckets >> view_.pageShift;
  if (pages <= used || segment_.entries > RESERVED_ENTRIES_MAX || segment_.bucketsOld != 0) return;
  while (segment_.pages < pages && Pool(view_).freeHint() > FREE_REGIONS_TIGHT && addPage()) {
  }
  if (segment_.pages <= used) return;
  // If the process dies before all entries are placed, a scrub repairs the index.
  publish(&segment_.buckets, segment_.pages << view_.pageShift);
  clearStrides();
  if (!placeEntries(false)) rebuild();
}

// Adds up to a quarter of the pages. False: the index has no page beyond those in use.
bool Index::addPages() {
  const uint32_t used = segment_.buckets >> view_.pageShift;
  const uint32_t wanted = used + std::max(used / 4, 1u);
  const auto mayAdd = [&] { return segment_.pages <= used || Pool(view_).freeHint() > FREE_REGIONS_SPARED; };
  while (segment_.pages < wanted && mayAdd() && addPage()) {
  }
  return segment_.pages > used;
}

void Index::beginGrowth() {
  if (!addPages()) return;
  // In this order the index is valid after each store, should the process die: as long as the frontier is above all
  // homes, they all follow the old size.
  publish(&segment_.frontier, segment_.buckets);
  publish(&segment_.bucketsOld, segment_.buckets);
  publish(&segment_.buckets, segment_.pages << view_.pageShift);
}

// Moves all entries of an old home to their homes by the new size, which are never below it. False: an entry found no
// room, and is out of reach until the index is rebuilt.
bool Index::moveHome(uint32_t home) {
  HomeBuckets buckets;
  buckets.add(*this, Home{home, segment_.bucketsOld});
  bucket(home)->strides = 0;
  // From here on homeOf() uses the new size for these entries. If the process dies before all are moved, a scrub
  // repairs the index.
  publish(&segment_.frontier, home);
  return moveEntries(buckets, home);
}

// Moves the entries of a home of the smaller size, which the frontier has just passed, out of these buckets.
bool Index::moveEntries(const HomeBuckets& buckets, uint32_t oldHome) {
  const uint32_t oldSize = segment_.bucketsOld;
  for (const HomeBuckets::Reached& reached : buckets) {
    for (uint32_t at = 0; at < ENTRIES; at++) {
      if (reached.mayHave(at)) __builtin_prefetch(view_.at(reached.bucket->offset[at]));
    }
  }
  for (const HomeBuckets::Reached& reached : buckets) {
    Bucket* here = reached.bucket;
    for (uint32_t at = 0; at < ENTRIES; at++) {
      if (!reached.mayHave(at)) continue;
      const uint32_t offset = here->offset[at];
      const uint64_t hash = hashOfRecord(view_, offset);
      if (static_cast<uint32_t>(uint64_t{rankOf(hash)} * oldSize >> 32) != oldHome) continue;
      const uint16_t tag = here->tag[at];
      if (bucket(homeOf(hash).number) == here) continue;
      if (insertEntry(hash, tag, offset)) {
        clear(here, at);
      } else if (!reaches(hash, tag, here)) {
        return false;
      }
    }
  }
  return true;
}

// At half the size or more, a home has the ranks of at most three larger ones, which HomeBuckets has room for.
bool Index::isShrinking() const {
  const uint64_t smaller = segment_.bucketsOld;
  return 2 * smaller >= segment_.buckets && uint64_t{segment_.entries} * 100 < smaller * ENTRIES * SHRUNK_PERCENT_MAX;
}

bool Index::isOversized() const {
  if (segment_.bucketsOld != 0) return isShrinking();
  return segment_.pages > segment_.buckets >> view_.pageShift || (segment_.pages > 1 && !isLoadedTo(SPARSE_PERCENT));
}

void Index::shrinkStep() {
  if (!isOversized()) return;
  if (segment_.bucketsOld == 0) {
    const uint32_t used = segment_.buckets >> view_.pageShift;
    if (segment_.pages > used) {
      for (uint32_t i = 0; i < PAGES_PER_STEP && segment_.pages > used; i++) dropLastPage();
      return;
    }
    publish(&segment_.frontier, 0);
    publish(&segment_.bucketsOld, (used + 1) / 2 << view_.pageShift);
  }
  for (uint32_t i = 0; i < HOMES_PER_STEP && segment_.frontier < segment_.bucketsOld; i++) {
    if (!moveHomeBack(segment_.frontier)) return rebuild();
  }
  if (segment_.frontier < segment_.bucketsOld) return;
  publish(&segment_.buckets, segment_.bucketsOld);
  publish(&segment_.bucketsOld, 0);
}

// The reverse of moveHome().
bool Index::moveHomeBack(uint32_t home) {
  const uint64_t size = segment_.buckets;
  HomeBuckets buckets;
  for (uint64_t from = home * size / segment_.bucketsOld; from * segment_.bucketsOld < (home + 1) * size; from++)
    buckets.add(*this, Home{static_cast<uint32_t>(from), segment_.buckets});
  bucket(home)->strides = 0;
  publish(&segment_.frontier, home + 1);
  return moveEntries(buckets, home);
}

// Only the last directory is given up, and only if it is empty: the directories have no holes.
void Index::dropLastPage() {
  const uint32_t last = segment_.pages - 1;
  publish(&segment_.pages, last);
  dropPage(pageWord(last), view_.geometry.pageBytes);
  if (last < DIRECT_PAGES || (last - DIRECT_PAGES) % DIRECTORY_PAGES != 0) return;
  const uint32_t number = (last - DIRECT_PAGES) / DIRECTORY_PAGES;
  uint32_t* directories = offsetsAt(segment_.directories);
  const uint32_t* pages = offsetsAt(directories[number]);
  if (number + 1 < view_.directoriesMax && directories[number + 1] != 0) return;
  if (std::any_of(pages, pages + DIRECTORY_PAGES, [](uint32_t page) { return page != 0; })) return;
  dropPage(&directories[number], DIRECTORY_PAGES * sizeof(uint32_t));
  if (directories[0] == 0) dropPage(&segment_.directories, view_.directoriesMax * uint32_t{sizeof(uint32_t)});
}

// A page that an older release has made lies among tables that cannot move. It stays for the next growth.
void Index::dropPage(uint32_t* word, uint32_t bytes) {
  const uint32_t offset = *word;
  if (!Pool::isMovable(view_.regionStates[view_.regionOf(offset)].load())) return;
  publish(word, 0);
  Pool(view_).dropMovablePage(offset, bytes);
}

// Evicts an item that the index has no room for.
void Index::giveUp(const Entry& entry) {
  const Record record(view_, entry.offset());
  view_.rememberVersion(record.place().hash, slotOfTag(entry.tag()), record.version());
  if (record.kind() == RecordKind::ITEM)
    view_.side->noteRemoval(record.place().hash, {Cause::EVICTED, nowMs(view_), record.expiresAt()});
  noteEvictedItem(view_, nullptr, record, nowMs(view_));
  if (record.isProtected()) view_.header->protectionsLost.fetch_add(1, std::memory_order_relaxed);
  remove(entry);
  view_.counters[workerIndex_].evictions++;
  view_.header->evictionsForIndex.fetch_add(1, std::memory_order_relaxed);
}

void Index::repair() {
  for (uint32_t number = 0; number < segment_.pages << view_.pageShift; number++) {
    Bucket* here = bucket(number);
    for (uint32_t at = 0; at < ENTRIES; at++) {
      if (here->offset[at] == 0) here->tag[at] = 0;  // a tag without an entry keeps others out
    }
  }
  segment_.items = segment_.tombstones = segment_.entries = 0;
  segment_.bytes = 0;
  Retention(view_).resetProtectedBytes(number_);
  // A death while an entry was moved leaves it twice. Lookups find the newer one at least.
  eachEntry([&](Bucket* here, uint32_t, uint32_t at) {
    const KeyPlace place = Record(view_, here->offset[at]).place();
    const Entry found = findOffset(place.hash, place.slot, here->offset[at]);
    if (found.exists() && (found.bucket != here || found.at != at)) clear(here, at);
    else countInSegment(Record(view_, here->offset[at]), 1);
  });
  rebuild();
}

// Changes the homes so that an entry without room may find some; rebuild() must follow. A growing index gets its new
// size, a full one grows, and a crowded one gets another order. False: it is full, and there is no memory.
bool Index::reshape() {
  if (segment_.bucketsOld != 0) return true;
  if (!isLoadedTo(FULL_PERCENT)) publish(&segment_.order, orderAfter(segment_.order, view_.seed.first));
  else if (addPages()) publish(&segment_.buckets, segment_.pages << view_.pageShift);
  else return false;
  clearStrides();
  return true;
}

void Index::clearStrides() {
  for (uint32_t number = 0; number < segment_.buckets; number++) bucket(number)->strides = 0;
}

// Cold path: reads every record of the segment under its lock. Ends any growth.
void Index::rebuild() {
  view_.header->indexRebuilds.fetch_add(1, std::memory_order_relaxed);
  publish(&segment_.bucketsOld, 0);
  for (uint32_t tries = 0; !placeEntries(false); tries++) {
    if (tries < RESHAPES_MAX && reshape()) continue;
    placeEntries(true);
    return;
  }
}

// Moves every entry to where lookups find it. False: some found no room, and stay out of reach unless it `mayGiveUp`.
bool Index::placeEntries(bool mayGiveUp) {
  bool isDone = true;
  eachEntry([&](Bucket* here, uint32_t number, uint32_t at) {
    const uint32_t offset = here->offset[at];
    const uint64_t hash = hashOfRecord(view_, offset);
    if (homeOf(hash).number == number || reaches(hash, here->tag[at], here)) return;
    if (insertEntry(hash, here->tag[at], offset)) return clear(here, at);
    if (mayGiveUp) giveUp(Entry{here, at});
    isDone = false;
  });
  return isDone;
}

}  // namespace henge
