#include "walks.h"

#include <algorithm>
#include <utility>

#include "../store/visit.h"

namespace henge {

namespace {

// The time that a step of a scan or clear may take, and the time that each part of it is taken to need. Counting
// instead of measuring makes the simulator's runs repeatable.
constexpr int32_t STEP_NS = 500'000;
constexpr int32_t SEGMENT_NS = 25;
constexpr int32_t HOME_NS = 35;
constexpr uint32_t KEY_BYTES_PER_NS = 8;
constexpr int32_t RECORD_NS = 130;
constexpr int32_t DELETE_NS = 500;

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
uint64_t Walks::step(uint64_t cursor, Visit visit) {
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

bool Walks::hasItems(uint32_t segment) {
  const Guard guard(store_.locker(), &view_.segments[segment]);
  return !guard.holds() || view_.segments[segment].items > 0;
}

uint64_t Walks::scan(uint64_t cursor, std::string_view prefix, KeyList* list) {
  std::string key;
  const uint64_t next = step(cursor, [&](uint32_t segment, uint64_t from, int32_t* leftNs) {
    uint64_t last = SEGMENT_END;
    const auto add = [&](Index& index, const Entry& entry, const KeyPlace& place) {
      *leftNs -= RECORD_NS + static_cast<int32_t>(Record(view_, entry.offset()).keyBytes() / KEY_BYTES_PER_NS);
      const Record record(view_, entry.offset());
      if (record.isExpired(store_.chunkMs()) || !begins(record, prefix, &key)) return true;
      // A cursor cannot tell keys of the same rank apart, so they belong together.
      const uint32_t rank = index.rankOf(place.hash);
      const bool isOther = std::exchange(last, rank) != rank;
      const bool isAdded = !(isOther && list->isEnough()) && list->add(key, record.valueBytes());
      if (!isAdded) *leftNs = 0;
      return isAdded;
    };
    return store_.visitHomes(segment, from, HOMES_PER_LOCK, ALL_SLOTS, add);
  });
  // Unless they are more than an answer holds: then the others are passed over.
  return next != 0 && next == cursor && list->keys > 0 ? next + CURSORS_PER_RANK : next;
}

// A time that no version here exceeds. It may be ahead of this node's clock, if a leader's clock was.
uint64_t Walks::latestStamp() const {
  uint64_t latest = store_.chunkMs() << 16 | 0xffff;
  for (uint32_t i = 0; i < view_.geometry.segments; i++) {
    const uint64_t clock = __atomic_load_n(&view_.segments[i].clock, __ATOMIC_RELAXED);
    if (clock > latest) latest = clock;
  }
  return latest;
}

Cleared Walks::clear(uint64_t cursor, std::string_view prefix, uint64_t* horizon, uint64_t* next,
                      const std::function<void(const Written&)>& sent,
                     const std::function<bool(std::string_view key)>& isMeant) {
  if (*horizon == 0) {
    // Ends the fill leases of these keys: a value that is being loaded may be as old as those that this clear deletes,
    // and would be stored with a version above the horizon.
    const uint64_t clearedAt = latestStamp();
    for (uint32_t group = 0; group < CLEAR_GROUPS; group++) {
      if (prefix.size() < 2 || group == clearGroupOf(prefix)) view_.header->clearedAt[group].store(clearedAt);
    }
    store_.readClock();
    *horizon = latestStamp();
    // Watchers may remember items that were evicted. The clear finds nothing to delete for them, and notes no event.
    if (store_.events().areWatched()) store_.events().note(EVENT_CLEARED, prefix);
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
      if (isMeant && !isMeant(key)) return true;
      if (view_.slots[place.slot].state == static_cast<uint8_t>(SlotState::PRIMARY)) {
        keys.push_back(key);  // deleted below: a tombstone is a write, which takes the lock itself
      } else {
        // The leader deletes what it has. It may have evicted this item, and would then send no tombstone for it.
        view_.rememberVersion(place.hash, place.slot, record.version());
        index.remove(entry);
      }
      return true;
    };
    const uint64_t to = store_.visitHomes(segment, from, HOMES_PER_LOCK, ALL_SLOTS, take);
    for (const std::string& one : keys) {
      Operation operation;
      operation.opcode = protocol::Opcode::DELETE;
      operation.key = one;
      store_.prepare(&operation, 1);
      writes_.forgetWritten();
      *leftNs -= DELETE_NS;
      const protocol::Status status = writes_.remove(operation).status;
      if (status != protocol::Status::OK && status != protocol::Status::NOT_FOUND) {
        cleared.status = status;
        return from;
      }
      cleared.deleted += status == protocol::Status::OK ? 1 : 0;
      if (writes_.written().linkCount == 0) continue;
      sent(writes_.written());
      // If the rings overflowed, the replicas would miss deletes and need catch-up.
      if (++frames >= view_.ringEntries / 8) *leftNs = 0;
    }
    return to;
  });
  return cleared;
}

}  // namespace henge
