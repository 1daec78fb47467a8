#include "walks.h"

#include <algorithm>
#include <utility>

#include "../store/visit.h"
#include "wrappers.h"

namespace henge {

namespace {

// The time that a step of a scan may take, and the time that each part of it is taken to need. Counting
// instead of measuring makes the simulator's runs repeatable.
constexpr int32_t STEP_NS = 500'000;
constexpr int32_t SEGMENT_NS = 25;
constexpr int32_t HOME_NS = 35;
constexpr uint32_t KEY_BYTES_PER_NS = 8;
constexpr int32_t RECORD_NS = 130;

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
    const bool mayHaveItems = before > 0 || store_.hasItems(at.segment);
    if (mayHaveItems) leftNs -= HOME_NS * static_cast<int32_t>(HOMES_PER_LOCK);
    at.within = mayHaveItems ? visit(at.segment, before, &leftNs) : SEGMENT_END;
    if (at.within >= SEGMENT_END) {
      at = Cursor{at.segment + 1, 0};
    } else if (at.within == before) {
      break;  // the response is full, or another worker holds the lock for long
    }
  }
  return at.segment < view_.geometry.segments ? at.word() : 0;
}

uint64_t Walks::scan(uint64_t cursor, std::string_view prefix, KeyList* list) {
  std::string key;
  const uint64_t next = step(cursor, [&](uint32_t segment, uint64_t from, int32_t* leftNs) {
    uint64_t last = SEGMENT_END;
    const auto add = [&](Index& index, const Entry& entry, const KeyPlace& place) {
      *leftNs -= RECORD_NS + static_cast<int32_t>(Record(view_, entry.offset()).keyBytes() / KEY_BYTES_PER_NS);
      const Record record(view_, entry.offset());
      if (store_.isGone(record) || store_.isHidden(record, place.slot) || !begins(record, prefix, &key)) return true;
      // A cursor cannot tell keys of the same rank apart, so they belong together.
      const uint32_t rank = index.rankOf(place.hash);
      const bool isOther = std::exchange(last, rank) != rank;
      const bool isWrapped = hasTagsOrChunks(record.encoding());
      const bool isAdded = !(isOther && list->isEnough()) && list->add(key, record.valueBytes(), isWrapped);
      if (!isAdded) *leftNs = 0;
      return isAdded;
    };
    return store_.visitHomes(segment, from, HOMES_PER_LOCK, ALL_SLOTS, add);
  });
  // Unless they are more than a response holds: then the others are passed over.
  return next != 0 && next == cursor && list->keys > 0 ? next + CURSORS_PER_RANK : next;
}

}  // namespace henge
