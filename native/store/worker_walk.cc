// Walks through many items, for clients or for this node itself: scans and clears by prefix, and the expiry sweep.
// Walks that feed other nodes are in worker_collect.cc.
#include <algorithm>
#include <utility>

#include "lock.h"
#include "installer.h"
#include "worker_visit.h"

namespace henge {

namespace {

// The time that a step of a scan or clear may take, and the time that each part of it is taken to need. Counting
// instead of measuring makes the simulator's runs repeatable.
constexpr int32_t STEP_NS = 500'000;
constexpr int32_t SEGMENT_NS = 25;
constexpr int32_t HOME_NS = 35;
constexpr int32_t RECORD_NS = 130;
constexpr int32_t DELETE_NS = 500;

constexpr uint32_t HOMES_PER_SWEEP = 256;
constexpr uint32_t SWEEPS_MAX = 8;

// A client's cursor: a segment and its cursor in one word, plus 1, since 0 means "from the beginning" and "at the end".
struct Cursor {
  uint32_t segment = 0;
  uint64_t within = 0;
  static Cursor from(uint64_t word) {
    if (word == 0) return {};
    return {static_cast<uint32_t>((word - 1) >> CURSOR_BITS), (word - 1) & (SEGMENT_END - 1)};
  }
  uint64_t word() const { return (static_cast<uint64_t>(segment) << CURSOR_BITS | within) + 1; }
};

// Whether the record is an item whose key has this prefix; *key is then its key.
bool begins(const Record& record, std::string_view prefix, std::string* key) {
  if (record.kind() != RecordKind::ITEM || record.keyBytes() < prefix.size()) return false;
  key->resize(record.keyBytes());
  record.copy(0, record.keyBytes(), key->data());
  return key->compare(0, prefix.size(), prefix) == 0;
}

}  // namespace

// One step of a client's walk over all segments. Calls visit(segment, from, &leftNs), which goes through HOMES_PER_LOCK
// homes and returns the cursor to go on at, until the step's time is used up. Empty segments cost next to nothing, so a
// walk over few items takes few steps. Returns the next cursor, 0 at the end.
template <typename Visit>
uint64_t Worker::step(uint64_t cursor, Visit visit) {
  Cursor at = Cursor::from(cursor);
  for (int32_t leftNs = STEP_NS; leftNs > 0 && at.segment < view_.geometry.segments; leftNs -= SEGMENT_NS) {
    const uint64_t before = at.within;
    const bool mayHaveItems = before > 0 || hasItems(at.segment);
    if (mayHaveItems) leftNs -= HOME_NS * static_cast<int32_t>(HOMES_PER_LOCK);
    at.within = mayHaveItems ? visit(at.segment, before, &leftNs) : SEGMENT_END;
    if (at.within >= SEGMENT_END) {
      at = Cursor{at.segment + 1, 0};
    } else if (at.within == before) {
      break;  // the answer is full, or another worker holds the lock for long
    }
  }
  return at.segment < view_.geometry.segments ? at.word() : 0;
}

bool Worker::hasItems(uint32_t segment) {
  const Guard guard(locker_, &view_.segments[segment]);
  return !guard.holds() || view_.segments[segment].items > 0;
}

uint64_t Worker::scan(uint64_t cursor, std::string_view prefix, KeyList* list) {
  std::string key;
  const uint64_t next = step(cursor, [&](uint32_t segment, uint64_t from, int32_t* leftNs) {
    uint64_t last = SEGMENT_END;
    const auto add = [&](Index& index, const Entry& entry, const KeyPlace& place) {
      *leftNs -= RECORD_NS;
      const Record record(view_, entry.offset());
      if (record.isExpired(nowMs_) || !begins(record, prefix, &key)) return true;
      // A cursor cannot tell keys of the same rank apart, so they belong together.
      const uint32_t rank = index.rankOf(place.hash);
      const bool isOther = std::exchange(last, rank) != rank;
      const bool isAdded = !(isOther && list->isEnough()) && list->add(key, record.valueBytes());
      if (!isAdded) *leftNs = 0;
      return isAdded;
    };
    return visitHomes(segment, from, HOMES_PER_LOCK, ALL_SLOTS, add);
  });
  // Unless they are more than an answer holds: then the others are passed over.
  return next != 0 && next == cursor && list->keys > 0 ? next + CURSORS_PER_RANK : next;
}

// A time that no version here exceeds. It may be ahead of this node's clock, if a leader's clock was.
uint64_t Worker::latestStamp() const {
  uint64_t latest = nowMs_ << 16 | 0xffff;
  for (uint32_t i = 0; i < view_.geometry.segments; i++) {
    const uint64_t clock = __atomic_load_n(&view_.segments[i].clock, __ATOMIC_RELAXED);
    if (clock > latest) latest = clock;
  }
  return latest;
}

Cleared Worker::clear(uint64_t cursor, std::string_view prefix, uint64_t* horizon, uint64_t* next,
                      const std::function<void(const Written&)>& sent) {
  if (*horizon == 0) {
    // Ends the fill leases of these keys: a value that is being loaded may be as old as those that this clear deletes,
    // and would be stored with a version above the horizon.
    const uint64_t clearedAt = latestStamp();
    for (uint32_t group = 0; group < CLEAR_GROUPS; group++) {
      if (prefix.size() < 2 || group == clearGroupOf(prefix)) view_.header->clearedAt[group].store(clearedAt);
    }
    nowMs_ = nowMs(view_);
    *horizon = latestStamp();
    // Watchers may remember items that were evicted. The clear finds nothing to delete for them, and notes no event.
    if (events_.areWatched()) events_.note(EVENT_CLEARED, prefix);
  }
  Cleared cleared;
  uint32_t frames = 0;
  std::vector<std::string> keys;
  std::string key;
  *next = step(cursor, [&](uint32_t segment, uint64_t from, int32_t* leftNs) {
    keys.clear();
    const auto take = [&](Index& index, const Entry& entry, const KeyPlace& place) {
      *leftNs -= RECORD_NS;
      const Record record(view_, entry.offset());
      if (!begins(record, prefix, &key) || record.version().time > *horizon) return true;
      if (view_.slots[place.slot].state == static_cast<uint8_t>(SlotState::PRIMARY)) {
        keys.push_back(key);  // deleted below: a tombstone is a write, which takes the lock itself
      } else {
        // The leader deletes what it has. It may have evicted this item, and would then send no tombstone for it.
        view_.rememberVersion(place.hash, place.slot, record.version());
        index.remove(entry);
      }
      return true;
    };
    const uint64_t to = visitHomes(segment, from, HOMES_PER_LOCK, ALL_SLOTS, take);
    for (const std::string& one : keys) {
      Operation operation;
      operation.opcode = protocol::Opcode::DELETE;
      operation.key = one;
      prepare(&operation, 1);
      written_.linkCount = 0;
      *leftNs -= DELETE_NS;
      const protocol::Status status = remove(operation).status;
      if (status != protocol::Status::OK && status != protocol::Status::NOT_FOUND) {
        cleared.status = status;
        return from;
      }
      cleared.deleted += status == protocol::Status::OK ? 1 : 0;
      if (written_.linkCount == 0) continue;
      sent(written_);
      // If the rings overflowed, the replicas would miss deletes and need catch-up.
      if (++frames >= view_.ringEntries / 8) *leftNs = 0;
    }
    return to;
  });
  return cleared;
}

// Reads an item or tombstone. Key and value are valid while the segment is locked; those of a large item are joined in
// whole_.
void Worker::readItem(const Record& record, const KeyPlace& place, Item* item) {
  item->kind = record.kind() == RecordKind::TOMBSTONE ? protocol::ItemKind::TOMBSTONE : protocol::ItemKind::ITEM;
  item->hash = place.hash;
  item->slot = place.slot;
  item->version = record.version();
  item->encoding = record.encoding();
  item->expiresAt = record.expiresAt();
  item->isProtected = record.isProtected();
  item->isYoung = Retention(view_).isYoung(record);
  item->heat = view_.learner->carried(record.head()->heat);
  if (item->kind == protocol::ItemKind::TOMBSTONE) return;
  if (!record.isBig()) {
    item->key = record.key();
    item->value = record.value();
    return;
  }
  whole_.resize(static_cast<size_t>(record.keyBytes()) + record.valueBytes());
  record.copy(0, static_cast<uint32_t>(whole_.size()), whole_.data());
  item->key = std::string_view(whole_).substr(0, record.keyBytes());
  item->value = std::string_view(whole_).substr(record.keyBytes());
}

void Worker::tick() {
  copies_.openForgotten();
  beginChunk();
  Memory::slewClock(view_);
  sweep();
  if (Pool(view_).countFree() < 3 + (view_.regionCount >= 512 ? 6u : 0u)) evictor_.step(256, nowMs_);
}

// Removes expired items from the next part of the store. Goes on at once where at least an eighth of the entries had
// expired.
void Worker::sweep() {
  for (uint32_t i = 0; i < SWEEPS_MAX; i++) {
    uint32_t seen = 0;
    uint32_t expired = 0;
    sweepCursor_ = visitHomes(sweepSegment_, sweepCursor_, HOMES_PER_SWEEP, ALL_SLOTS,
                            [&](Index& index, const Entry& entry, const KeyPlace& place) {
                              seen++;
                              if (!Record(view_, entry.offset()).isExpired(nowMs_)) return true;
                              expire(&index, entry, place);
                              expired++;
                              return true;
                            });
    if (sweepCursor_ >= SEGMENT_END) {
      sweepCursor_ = 0;
      sweepSegment_ = (sweepSegment_ + 1) % view_.geometry.segments;
    }
    if (expired * 8 < seen || seen == 0) return;
  }
}

}  // namespace henge
