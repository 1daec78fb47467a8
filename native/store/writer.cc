#include "writer.h"

#include <algorithm>
#include <utility>

#include "estimates.h"
#include "scrub.h"
#include "usage/side_memory.h"

namespace henge {

namespace {

// Regions that only survivors of eviction may take, besides each evictor's spare one.
constexpr uint32_t RESERVE = 2;
// Free regions below which a write pays for a little eviction ahead of need. More of them would hold no items.
constexpr uint32_t HIGH_WATER = RESERVE + 2;
// Enough for so many free regions. An eviction frees a part of a region at least; half of that may be lost again at
// the ends of regions that large survivors are copied to, and another worker may take what was freed.
uint32_t evictionsFor(uint32_t regions) { return 3 * Evictor::GAIN_PART_MIN * regions; }
constexpr uint32_t STAGE_TRIES_MAX = WORKER_INDEXES_MAX;  // each other worker may be faster once
// A worker moves the learner's clock when it has written this part of the regions, and not more often, since every
// hit reads the clock. All workers together hold back a quarter of a tick.
constexpr uint64_t UNREPORTED_PART = 4096;

// Makes the limit that older releases see cover a value (ValueLimits). False: such a release has taken the arena over
// from this worker's daemon, and its buffers would be too short.
bool raiseStatedLimit(const View& view, size_t valueBytes) {
  uint32_t* const stated = &view.header->constants.valueBytesMax;
  if (valueBytes <= __atomic_load_n(stated, __ATOMIC_RELAXED)) return true;
  if (!view.header->hasValueLimits()) return false;
  publish(stated, view.valueBytesMax);
  return true;
}

}  // namespace

void fill(Draft* draft, std::string_view key, std::string_view value, const Chain& chain) {
  draft->keyBytes = static_cast<uint32_t>(key.size());
  draft->valueBytes = static_cast<uint32_t>(value.size());
  draft->first = key;
  draft->second = value;
  draft->firstFragment = chain.first;
  if (chain.first == 0) return;
  draft->first = key.substr(0, chain.inlineBytes);
  draft->second = value.substr(0, chain.inlineBytes - draft->first.size());
}

void fillTombstone(Draft* draft, const KeyPlace& place, uint64_t expiresAt) {
  fill(draft, place.bytes(), {}, Chain());
  draft->kind = RecordKind::TOMBSTONE;
  draft->expiresAt = expiresAt;
}

Writer::Writer(View& view, Locker& locker, Reclaimer& reclaimer, const uint64_t& nowMs)
    : view_(view),
      workerIndex_(locker.workerIndex()),
      nowMs_(nowMs),
      reclaimer_(reclaimer),
      new_(view, workerIndex_, LOG_NEW),
      kept_(view, workerIndex_, LOG_KEPT),
      evictor_(view, locker, new_, kept_,
               view.seed.first ^ workerIndex_ ^ view.workers[workerIndex_].incarnation.load()) {}

void Writer::close() {
  view_.learner->advance(std::exchange(bytesAdded_, 0), view_.regionArea());
  new_.close();
  kept_.close();
}

// Reads all regions, ten times a second whatever the load: this corrects the count that estimateFree() relies on.
void Writer::tick() {
  recent_.tick();
  evictor_.tick(nowMs_);
  if (Pool(view_).countFree() < 3 + (view_.regionCount >= 512 ? 6u : 0u)) evictor_.step(256, nowMs_);
}

// The log that this draft may be appended to now, or null when room must be made first.
Log* Writer::logFor(const Draft& draft) {
  const uint32_t bytesMost = Record::sizeOf(view_, draft);
  Log* log = Learner::isNew(draft.heat) ? &new_ : &kept_;
  if (log->hasRoom(bytesMost)) return log;
  return new_.hasRoom(bytesMost) ? &new_ : nullptr;
}

// Under the lock, into a log that has room: nothing here can fail.
void Writer::store(Log* log, Index* index, const Entry& entry, const KeyPlace& place, const Draft& draft,
                   bool sharesFragments) {
  recent_.note(place, draft.version);
  const uint32_t staged = view_.offsetOf(log->headAt());
  const uint32_t bytes = log->write(draft);
  const Record before = entry.exists() ? Record(view_, entry.offset()) : Record();
  const bool wasJustWritten = entry.exists() && before.hasYoungBit() && view_.learner->ageOf(before.head()->heat) == 0;
  if (entry.exists() && overwrite(entry, staged, sharesFragments)) {
    view_.side->header().valueSizes.noteStored(draft.valueBytes);
    // Counted once a tick. Otherwise overwrites could make all items young, or one counter make all others old.
    if (!wasJustWritten) countWritten(before, bytes + draft.fragmentBytes());
    return;
  }
  link(index, entry, place, log->commit(bytes), draft, sharesFragments);
}

uint32_t Writer::append(const Draft& draft) {
  new_.hold();
  if (!new_.hasRoom(Record::sizeOf(view_, draft)) && !new_.rotate(RESERVE)) return 0;
  return new_.commit(new_.write(draft));
}

void Writer::publish(Index* index, const Entry& entry, const KeyPlace& place, uint32_t offset, const Draft& draft,
                     bool sharesFragments) {
  recent_.note(place, draft.version);
  link(index, entry, place, offset, draft, sharesFragments);
}

void Writer::link(Index* index, const Entry& entry, const KeyPlace& place, uint32_t offset, const Draft& draft,
                  bool sharesFragments) {
  const Record record(view_, offset);
  view_.side->header().valueSizes.noteStored(draft.valueBytes);
  if (draft.isProtected) bytesProtected_ += record.size() + draft.fragmentBytes();
  countWritten(record, record.size() + draft.fragmentBytes());
  if (entry.exists()) {
    index->replace(entry, offset, !sharesFragments);
  } else {
    index->insert(place.hash, place.slot, offset);
  }
  view_.versionGhostsOf(view_.segmentOf(place.slot)).forget(place.hash);
  index->growStep();
}

// Moves the learner's clock by a record that was just written. A large one does not age by its own bytes.
//
// Old items from other nodes take no time. A drain brings a third of a turnover within seconds, and all items in use
// would seem to have been abandoned for that long.
void Writer::countWritten(const Record& record, uint32_t bytes) {
  if (!record.hasYoungBit()) return;
  bytesAdded_ += bytes;
  if (bytesAdded_ < view_.regionArea() / UNREPORTED_PART) return;
  Heat& heat = record.head()->heat;
  const Heat age = view_.learner->carried(heat);
  view_.learner->advance(std::exchange(bytesAdded_, 0), view_.regionArea());
  heat = view_.learner->carried(age);
}

// A record of the same size and shape takes the new content where it stands: counters and refreshed values do not turn
// the log over. The staged copy and the intent let a scrub finish what a death interrupts.
bool Writer::overwrite(const Entry& entry, uint32_t staged, bool sharesFragments) {
  const Record from(view_, staged);
  const Record to(view_, entry.offset());
  constexpr uint32_t SHAPE = Word::TIMES | Word::BIG | 3u << 19;
  const bool isSameShape = from.size() == to.size() && (from.word() & SHAPE) == (to.word() & SHAPE) &&
                           from.head()->keyLength == to.head()->keyLength && !from.hasOwnStamp() && !to.hasOwnStamp();
  if (!isSameShape || (to.isBig() && !(sharesFragments && to.keyBytes() == from.keyBytes()))) return false;
  // The index counts protected bytes, and notes the end of a collection.
  if (to.encoding() == protocol::Encoding::ROOT) return false;
  if (from.isProtected() != to.isProtected() || from.reserve() != to.reserve()) return false;
  const uint32_t region = view_.regionOf(to.offset());
  // The eviction would judge the new content by the old, and might drop what was written a moment ago.
  if (Pool(view_).isEvicting(region)) return false;
  if (findStamp(view_, region, from.version()) == OWN_STAMP) return false;
  WorkerInfo& worker = view_.workers[workerIndex_];
  worker.intentStaged.store(staged, std::memory_order_relaxed);
  worker.intentTarget.store(entry.offset(), std::memory_order_release);
  std::atomic_signal_fence(std::memory_order_seq_cst);  // a release lets the compiler move later stores before it
  overwriteInPlace(view_, entry.offset(), staged);
  worker.intentTarget.store(0, std::memory_order_release);
  return true;
}

bool Writer::makeRoom(uint32_t bytes, bool mayEvict) {
  // Every kind of write comes by here without a lock, also a copy from another node.
  if (bytesProtected_ != 0) reclaimer_.makeRoom(std::exchange(bytesProtected_, 0));
  for (uint32_t tries = 0; !new_.hasRoom(bytes); tries++) {
    if (new_.rotate(RESERVE)) continue;
    if (!mayEvict && !evictor_.canCompact()) return false;
    if (tries >= evictionsFor(1 + RESERVE) || !evictor_.run(nowMs_)) return false;
  }
  return true;
}

bool Writer::makeRoomForMany(size_t bytes) {
  const auto regions = static_cast<uint32_t>(bytes / view_.payloadBytesMax() / 3) + 1;  // three records fill a region
  return bytes <= view_.payloadBytesMax() ? makeRoom(static_cast<uint32_t>(bytes)) : makeFree(regions);
}

bool Writer::makeFree(uint32_t regions, bool mayEvict) {
  uint32_t triesForReserve = 0;
  for (uint32_t tries = 0; estimateFree(view_) < regions + RESERVE; tries++) {
    if (!mayEvict && !evictor_.canCompact()) return false;
    // Fragments may take the reserve if next to nothing else can be freed.
    if (estimateFree(view_) >= regions && ++triesForReserve > evictionsFor(1)) return true;
    if (tries >= evictionsFor(regions + RESERVE) || !evictor_.run(nowMs_)) return estimateFree(view_) >= regions;
  }
  return true;
}

// Hot path: a little eviction with each write once free regions run short, so that no single write pays for a region.
void Writer::pace() {
  if (Pool(view_).freeHint() < HIGH_WATER) evictor_.step(8, nowMs_);
}

bool Writer::hasRoomAtHand(size_t payloadBytes) const {
  return !isLarge(0, payloadBytes) && new_.hasRoom(static_cast<uint32_t>(payloadBytes) + HEAD_BYTES_MAX) &&
         bytesProtected_ == 0 && Pool(view_).freeHint() >= HIGH_WATER;
}

// Fragments fill a region to its end: four of the largest fit.
uint32_t Writer::regionsFor(size_t payloadBytes) const {
  return static_cast<uint32_t>(payloadBytes / view_.payloadBytesMax() / 4) + 1;
}

// How much of key and value is to stand in the record itself: all, unless that is too much for one record, or the end
// of the value fills up the open region. Without a cut the key stands in the record, or as much of it as fits.
//
// If regions were not filled to their ends, a small store would lose a sixth of its memory. A record may take a quarter
// of a region: with an eighth, every second value of 8 KiB would be cut.
uint32_t Writer::inlineBytesOf(std::string_view key, std::string_view value) const {
  const uint32_t payloadMax = view_.payloadBytesMax();
  if (isLarge(key.size(), value.size())) return std::min(static_cast<uint32_t>(key.size()), payloadMax);
  const auto bytes = static_cast<uint32_t>(key.size() + value.size());
  if (new_.hasRoom(bytes + HEAD_BYTES_MAX) || value.size() < view_.pieceBytesMin()) return bytes;
  return bytes - new_.pieceOf(static_cast<uint32_t>(value.size()));
}

// Writes what is not to stand in the record itself as a chain of fragments. Regions that it fills stay open until
// endStaging(), since nothing points to the pieces yet. False: there is no room. The caller must call endStaging() then
// too: the open regions may have the pieces of a commit's earlier values.
bool Writer::stage(const KeyPlace& place, std::string_view key, std::string_view value, bool mayEvict, Chain* chain) {
  if (!isLarge(key.size(), value.size())) return stageSecured(place, key, value, chain);
  const uint32_t regions = regionsFor(key.size() + value.size());
  const bool hasEarlierPieces = new_.isHolding();
  // Another worker may take what was secured.
  for (uint32_t tries = 0; tries < STAGE_TRIES_MAX; tries++) {
    if (!makeFree(regions, mayEvict)) return false;
    if (stageSecured(place, key, value, chain)) return true;
    if (!hasEarlierPieces) new_.unhold();  // the next try needs the regions that this one has filled in vain
  }
  return false;
}

// Back to front, so that each piece knows the next.
bool Writer::stageSecured(const KeyPlace& place, std::string_view key, std::string_view value, Chain* chain) {
  *chain = Chain{0, inlineBytesOf(key, value)};
  size_t end = key.size() + value.size();
  if (end == chain->inlineBytes) return true;
  if (!raiseStatedLimit(view_, value.size())) return false;
  new_.hold();
  while (end > chain->inlineBytes) {
    const size_t left = end - chain->inlineBytes;
    const uint32_t bytes =
        new_.pieceOf(left < view_.payloadBytesMax() ? static_cast<uint32_t>(left) : view_.payloadBytesMax());
    if (bytes == 0 && !new_.rotate(0)) {
      unstage(std::exchange(*chain, Chain()));
      return false;
    }
    if (bytes == 0) continue;
    end -= bytes;
    const std::string_view ofKey = end < key.size() ? key.substr(end, bytes) : std::string_view();
    const size_t from = end < key.size() ? 0 : end - key.size();
    chain->first = new_.appendFragment(place, chain->first, ofKey, value.substr(from, bytes - ofKey.size()));
  }
  return true;
}

// Either an item has the pieces now, or nobody ever will.
void Writer::endStaging(const Chain& chain, bool isPublished) {
  if (!isPublished) unstage(chain);
  new_.unhold();
}

void Writer::unstage(const Chain& chain) {
  for (uint32_t at = chain.first; at != 0;) at = disownFragment(view_, at);
}

}  // namespace henge
