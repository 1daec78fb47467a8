// A process may die between any two stores here. So `changes` grows before the table changes, an entry counts only once
// it has its sequence number, and a mark is written before the one that it replaces is freed.
#include "clear_marks.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "databases.h"
#include "pool.h"
#include "reserved.h"

namespace henge {

namespace {

// Prefixes are hashed as polynomials modulo this prime, at a point that clients do not know. Two prefixes of n bytes
// collide with a probability of n / 2^61.
constexpr uint64_t PRIME = (1ULL << 61) - 1;

// Every clear spares locks, which would get a second holder, and what other regions have yet to hear.
bool isSpared(const ClearMark& mark, std::string_view key, uint8_t heeded, const LocalKeys* local) {
  const int spares = mark.spares & heeded;
  return ((spares & Spares::DATABASES) != 0 && databaseOf(key) != 0) ||
         ((spares & Spares::LOCAL) != 0 && (local == nullptr || local->mayBeLocal(key))) ||
         (!mark.isLocal && (reserved::isOfLock(key) || reserved::isOfLinks(key)));
}

auto scopeOf(const ClearMark& mark) {
  return std::tuple(mark.prefixBytes, mark.prefixHash, mark.spares, mark.isLocal);
}
bool isScopeBefore(const ClearMark& a, const ClearMark& b) { return scopeOf(a) < scopeOf(b); }
// The same on all nodes, so that they forget the same marks.
bool isOlder(const ClearMark& a, const ClearMark& b) {
  return std::tuple(a.epoch, a.time, scopeOf(a)) < std::tuple(b.epoch, b.time, scopeOf(b));
}
// The table has one more entry, for a mark that is about to replace another. It must fit into a region.
uint32_t capacityOf(const View& view) { return std::min(ClearMarks::MARKS_MAX, view.geometry.regionBytes / 64); }
// Against a death between two stores. Readers take the lock, so only the compiler's order matters.
void keepOrder() { std::atomic_signal_fence(std::memory_order_seq_cst); }

}  // namespace

ClearMarks::ClearMarks(View& view, const Locker& locker)
    : view_(view), state_(view.header->clears), workerIndex_(locker.workerIndex()), lockWord_(locker.word()) {}

uint64_t ClearMarks::extend(uint64_t hash, std::string_view bytes) const {
  const uint64_t point = (view_.seed.first ^ view_.seed.second * 0x9e3779b97f4a7c15ULL) % (PRIME - 256) + 256;
  for (const char byte : bytes) {
    const __uint128_t product = static_cast<__uint128_t>(hash) * point + static_cast<uint8_t>(byte);
    hash = (static_cast<uint64_t>(product) & PRIME) + static_cast<uint64_t>(product >> 61);
    if (hash >= PRIME) hash -= PRIME;
  }
  return hash;
}

ClearMark ClearMarks::markOf(const ClearScope& scope, uint32_t epoch, uint64_t time) const {
  return {extend(0, scope.prefix), time, epoch, static_cast<uint16_t>(scope.prefix.size()), scope.spares};
}

const ClearMark* ClearMarks::find(std::string_view key, const Version& stamped, uint8_t heeded) {
  const Version version = view_.asWritten(stamped);
  if (copy().newest < version) return nullptr;
  const ClearMark* found = nullptr;
  ClearMark wanted;
  const auto last = copy_.marks.end();
  for (auto at = copy_.marks.begin(); at != last && at->prefixBytes <= key.size();) {
    wanted.prefixHash = extend(wanted.prefixHash, key.substr(wanted.prefixBytes, at->prefixBytes - wanted.prefixBytes));
    wanted.prefixBytes = at->prefixBytes;
    at = std::lower_bound(at, last, wanted, isScopeBefore);
    for (; at != last && at->prefixBytes == wanted.prefixBytes && at->prefixHash == wanted.prefixHash; at++) {
      if (!isSpared(*at, key, heeded, localKeys_) && (found == nullptr || isOlder(*found, *at))) found = &*at;
    }
    at = std::partition_point(at, last, [&](const ClearMark& mark) { return mark.prefixBytes == wanted.prefixBytes; });
  }
  return found != nullptr && !(found->version() < version) ? found : nullptr;
}

const ClearMark* ClearMarks::find(const Record& record) {
  if (record.kind() != RecordKind::ITEM) return nullptr;
  if (!record.isBig()) return find(record.key(), record.version());
  key_.resize(std::min<size_t>(record.keyBytes(), std::max<size_t>(prefixBytesMax(), reserved::HEAD_BYTES)));
  record.copy(0, static_cast<uint32_t>(key_.size()), key_.data());
  return find(key_, record.version());
}

void ClearMarks::refresh() {
  {
    const WordLock lock(view_, &state_.lock, lockWord_);
    copy_.changes = state_.changes.load();
    copy_.forgotten = state_.forgotten;
    copy_.sequence = state_.sequence;
    copy_.hasUnswept = state_.sweptSegments < state_.allSweptAt;
    copy_.marks.clear();
    for (const ClearEntry* entry = begin(); entry != end(); entry++) {
      if (entry->sequence != 0) copy_.marks.push_back(entry->mark);
    }
  }
  std::sort(copy_.marks.begin(), copy_.marks.end(), isScopeBefore);
  copy_.newest = copy_.forgotten.epoch == 0 ? Version() : copy_.forgotten.version();
  copy_.latestTime = copy_.forgotten.time;
  for (const ClearMark& mark : copy_.marks) {
    copy_.newest = std::max(copy_.newest, mark.version());
    copy_.latestTime = std::max(copy_.latestTime, mark.time);
  }
}

std::vector<ClearMark> ClearMarks::since(uint64_t* sequence) {
  std::vector<ClearMark> marks;
  if (copy().sequence == *sequence) return marks;
  {
    const WordLock lock(view_, &state_.lock, lockWord_);
    for (const ClearEntry* entry = begin(); entry != end(); entry++) {
      if (entry->sequence > *sequence && !entry->mark.isLocal) marks.push_back(entry->mark);
    }
    *sequence = state_.sequence;
  }
  std::sort(marks.begin(), marks.end(), isOlder);
  return marks;
}

uint32_t ClearMarks::capacity() const { return capacityOf(view_); }

ClearEntry* ClearMarks::begin() const {
  const uint32_t offset = state_.entries.load(std::memory_order_acquire);
  return offset == 0 ? nullptr : reinterpret_cast<ClearEntry*>(view_.at(offset));
}

bool ClearMarks::prepare() {
  if (begin() != nullptr) return true;
  const uint32_t made = Pool(view_).newPage((capacity() + 1) * static_cast<uint32_t>(sizeof(ClearEntry)), workerIndex_);
  uint32_t none = 0;
  state_.entries.compare_exchange_strong(none, made);
  return begin() != nullptr;
}

ClearEntry* ClearMarks::entryOf(const ClearMark& scope) {
  const auto isIt = [&](const ClearEntry& one) { return one.sequence != 0 && scopeOf(one.mark) == scopeOf(scope); };
  ClearEntry* const first = begin();
  if (first == nullptr) return nullptr;
  if (isIt(first[lastFound_])) return first + lastFound_;
  ClearEntry* const found = std::find_if(first, end(), isIt);
  if (found == end()) return nullptr;
  lastFound_ = static_cast<uint32_t>(found - first);
  return found;
}

uint32_t ClearMarks::used() const {
  return static_cast<uint32_t>(std::count_if(begin(), end(), [](const ClearEntry& one) { return one.sequence != 0; }));
}

ClearEntry* ClearMarks::oldestSwept() const {
  ClearEntry* oldest = nullptr;
  for (ClearEntry* entry = begin(); entry != end(); entry++) {
    const bool isSwept = entry->sequence != 0 && entry->sweptAt <= state_.sweptSegments;
    if (isSwept && (oldest == nullptr || isOlder(entry->mark, oldest->mark))) oldest = entry;
  }
  return oldest;
}

bool ClearMarks::hasRoom() {
  const WordLock lock(view_, &state_.lock, lockWord_);
  return used() < capacity() || oldestSwept() != nullptr;
}

bool ClearMarks::add(const ClearMark& mark) {
  const WordLock lock(view_, &state_.lock, lockWord_);
  ClearEntry* const before = entryOf(mark);
  if (before != nullptr && !isOlder(before->mark, mark)) return true;
  state_.changes.fetch_add(1);
  while (used() >= capacity() + (before == nullptr ? 0 : 1)) {
    ClearEntry* const oldest = oldestSwept();
    if (oldest == nullptr) return false;
    forget(oldest);
  }
  const uint32_t deleted = before == nullptr ? 0 : std::exchange(before->deleted, 0);
  ClearEntry* const entry = std::find_if(begin(), end(), [](const ClearEntry& one) { return one.sequence == 0; });
  // The segment in which the sweep stands is swept once more, as a whole.
  state_.allSweptAt = state_.sweptSegments + view_.geometry.segments + 1;
  *entry = {mark, 0, state_.allSweptAt, deleted};
  if (mark.isLocal) state_.drops.fetch_or(1);
  keepOrder();
  entry->sequence = ++state_.sequence;
  keepOrder();
  if (before != nullptr && before != entry) before->sequence = 0;
  return true;
}

void ClearMarks::forget(ClearEntry* entry) {
  if (isOlder(state_.forgotten, entry->mark)) state_.forgotten = entry->mark;
  keepOrder();
  entry->sequence = 0;
  keepOrder();
  if (entry->mark.isLocal) state_.drops.store((state_.drops.load() | 1) + 1);
}

bool ClearMarks::isForgotten(const ClearMark& mark) { return !isOlder(copy().forgotten, mark); }

bool ClearMarks::copyFrom(const View& source) {
  const ClearState& theirs = source.header->clears;
  if (theirs.entries.load() == 0) return true;
  if (!prepare()) return false;
  state_.forgotten = theirs.forgotten;
  state_.knownEpoch.store(theirs.knownEpoch.load());
  state_.drops.store(theirs.drops.load());
  const auto* entries = reinterpret_cast<const ClearEntry*>(source.at(theirs.entries.load()));
  const auto isTaken = [this](const ClearEntry& entry) { return entry.sequence == 0 || add(entry.mark); };
  return std::all_of(entries, entries + capacityOf(source) + 1, isTaken);
}

SweepPosition ClearMarks::position() {
  const WordLock lock(view_, &state_.lock, lockWord_);
  return {state_.sweptSegments, state_.sweepCursor};
}

SweepPosition ClearMarks::advance(const SweepPosition& from, uint64_t cursor, bool isSegmentDone) {
  const WordLock lock(view_, &state_.lock, lockWord_);
  if (from.segments == state_.sweptSegments) {
    state_.sweepCursor = isSegmentDone ? 0 : cursor;
    const uint64_t segments = state_.sweptSegments + (isSegmentDone ? 1 : 0);
    // A local mark would refuse the items that this node is sent again.
    ClearEntry* const local = (state_.drops.load() & 1) != 0 ? entryOf(ClearMark::local({})) : nullptr;
    const bool isDropped = local != nullptr && local->sweptAt <= segments;
    if (isDropped || segments == state_.allSweptAt) state_.changes.fetch_add(1);
    if (isDropped) forget(local);
    keepOrder();
    state_.sweptSegments = segments;
  }
  return {state_.sweptSegments, state_.sweepCursor};
}

uint64_t ClearMarks::sweptAt(const ClearMark& scope) {
  const WordLock lock(view_, &state_.lock, lockWord_);
  const ClearEntry* entry = entryOf(scope);
  return entry == nullptr ? 0 : entry->sweptAt;
}

void ClearMarks::countDeleted(const ClearMark& scope) {
  const WordLock lock(view_, &state_.lock, lockWord_);
  if (ClearEntry* entry = entryOf(scope); entry != nullptr) entry->deleted++;
}

uint32_t ClearMarks::takeDeleted(const ClearMark& scope) {
  const WordLock lock(view_, &state_.lock, lockWord_);
  ClearEntry* entry = entryOf(scope);
  return entry == nullptr ? 0 : std::exchange(entry->deleted, 0);
}

}  // namespace henge
