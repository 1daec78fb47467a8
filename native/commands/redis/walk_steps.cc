#include "walk_steps.h"

#include <algorithm>

#include "../../store/machine_time.h"
#include "../../store/slot_bits.h"
#include "../../store/visit.h"
#include "../rights.h"
#include "databases.h"
#include "pattern.h"
#include "values.h"

namespace henge::redis {

namespace {

using protocol::Status;

constexpr uint32_t ORDER_BITS = 12;
constexpr uint64_t ORDER_MASK = (1U << ORDER_BITS) - 1;
// A cursor of the store (store/visit.h) without these bits is the rank of a position.
constexpr uint32_t CUT_BITS = CURSOR_BITS - (WITHIN_SLOT_BITS - ORDER_BITS);

// The time of a step, and the time that each part of it is taken to need, as in commands/walks.cc. A slot is left in
// the middle only after twice that time, which a few long keys can take.
constexpr int64_t STEP_NS = 500'000;
constexpr int64_t SEGMENT_NS = 100;
constexpr int64_t LOCK_NS = 35 * HOMES_PER_LOCK;
constexpr int64_t RECORD_NS = 150;
// The slots of a segment with so few items are walked together.
constexpr uint32_t FEW_ITEMS = 256;
// A slot is left in the middle when a step has found so many keys, even if fewer were asked for.
constexpr size_t CUT_KEYS_MIN = 1'000;
constexpr size_t FIRST_PREFIX = 7;

class Scan {
 public:
  Scan(Worker& worker, const Words& words)
      : store_(worker.store()), view_(worker.view()), words_(words), listsHeld_(words[0] == ".held") {}

  bool read() {
    if (words_.size() < FIRST_PREFIX || words_[5].size() > PATTERN_BYTES_MAX) return false;
    pattern_.emplace(words_[5]);
    prefixes_.prefixes.assign(words_.begin() + FIRST_PREFIX, words_.end());
    return readCursor(words_[1], &from_) && readCursor(words_[2], &count_) && readInteger(words_[3], &database_) &&
           slotAt(from_) < view_.slotCount();
  }

  void run(Results results) {
    uint64_t next = from_;
    bool goesOn = true;
    while (goesOn && slotAt(next) < view_.slotCount() && leftNs_ > 0 && found_.size() < count_) goesOn = visit(&next);
    results.array(3 + 2 * found_.size());
    results.count(next);
    results.integer(isAnew_ ? 1 : 0);
    results.bytes(led_);
    for (const Found& one : found_) {
      results.integer(one.slot);
      const char counted[] = {static_cast<char>(one.database), static_cast<char>(one.expires)};
      results.bytes(words_[4] == "count" ? std::string_view(counted, sizeof counted) : one.key);
    }
  }

 private:
  struct Found {
    std::string key;
    uint64_t rank;
    uint16_t slot;
    int database;
    bool expires;
  };

  uint32_t ledMask(uint32_t first, uint32_t end) const {
    uint32_t mask = 0;
    for (uint32_t slot = first; slot < end; slot++) {
      const bool isLeft = (view_.slots[slot].flags & (SlotFlag::GIVEN | SlotFlag::DEPOSED)) != 0;
      const bool isLedHere = store_.leads(static_cast<uint16_t>(slot)) && !isLeft;
      if (listsHeld_ ? hasSlot(words_[6], slot) : isLedHere) mask |= 1U << slot % view_.geometry.slotsPerSegment;
    }
    return mask;
  }

  // Walks the slot at *position, or the rest of a small segment, and moves the position on. False: the step must end.
  bool visit(uint64_t* position) {
    const auto first = static_cast<uint32_t>(slotAt(*position));
    const uint32_t perSegment = view_.geometry.slotsPerSegment;
    const Segment& segment = view_.segments[first / perSegment];
    const uint32_t items = __atomic_load_n(&segment.items, __ATOMIC_RELAXED);
    const uint32_t order = __atomic_load_n(&segment.order, __ATOMIC_RELAXED);
    uint64_t seed = order;
    const uint64_t orderHash = splitmix(&seed) & ORDER_MASK;
    const uint64_t within = *position - positionOf(first);
    const bool isWhole = items <= FEW_ITEMS && within == 0 && !hasLongKeys_;
    const uint32_t end = isWhole ? (first / perSegment + 1) * perSegment : first + 1;
    const uint32_t mask = ledMask(first, end);
    const bool goesOn = within != 0 && (within & ORDER_MASK) == orderHash;
    const uint64_t fromRank = goesOn ? within >> ORDER_BITS : 0;
    const size_t foundBefore = found_.size();
    leftNs_ -= SEGMENT_NS;
    const uint64_t from = fromRank << CUT_BITS | order % CURSORS_PER_RANK;
    const uint64_t to = mask == 0 || items == 0 ? SEGMENT_END : collect(first / perSegment, mask, from, !isWhole);
    const uint64_t toRank = to >> CUT_BITS;
    const bool isValid = order == __atomic_load_n(&segment.order, __ATOMIC_RELAXED) && mask == ledMask(first, end) &&
                         (to == SEGMENT_END || (!isWhole && toRank > fromRank));
    const auto isLater = [&](const Found& one) { return !isValid || one.rank >= toRank; };
    dropFrom(foundBefore, isLater);
    if (!isValid && isWhole && isOverdue() && *position == from_) {
      // The segment is too much for one step, so its slots are walked one by one.
      hasLongKeys_ = true;
      leftNs_ = STEP_NS;
      return true;
    }
    if (!isValid) return false;
    isAnew_ = isAnew_ || (within != 0 && !goesOn);
    for (uint32_t slot = first; slot < end; slot++) {
      const size_t bit = slot - slotAt(from_);
      led_.resize(bit / 8 + 1);
      if ((mask >> slot % perSegment & 1) != 0) led_[bit / 8] = static_cast<char>(led_[bit / 8] | 1 << bit % 8);
    }
    *position = to == SEGMENT_END ? positionOf(end) : positionOf(first) | toRank << ORDER_BITS | orderHash;
    return to == SEGMENT_END;
  }

  // Returns the cursor at which it stopped.
  uint64_t collect(uint32_t segment, uint32_t mask, uint64_t from, bool mayCut) {
    uint64_t at = from;
    while (at < SEGMENT_END) {
      const bool isEnough = isOverdue() || (mayCut && found_.size() >= std::max<uint64_t>(count_, CUT_KEYS_MIN));
      if (isEnough && at >> CUT_BITS > from >> CUT_BITS) break;
      const size_t foundBefore = found_.size();
      const auto meet = [&](const Index& index, const Entry& entry, const KeyPlace& place) {
        const uint64_t rank = index.rankOf(place.hash) * CURSORS_PER_RANK >> CUT_BITS;
        if (isOverdue() && rank > from >> CUT_BITS) return false;
        add(entry, place.slot, rank);
        return true;
      };
      const uint64_t next = store_.visitHomes(segment, at, HOMES_PER_LOCK, mask, meet);
      // Patterns may take long, so they are matched without the lock.
      dropFrom(foundBefore, [this](const Found& one) { return !fits(one.key); });
      leftNs_ -= LOCK_NS;
      if (next == at) break;  // another worker holds the lock for long
      at = next;
    }
    return at;
  }

  bool isOverdue() const { return leftNs_ < -STEP_NS; }

  void add(const Entry& entry, uint16_t slot, uint64_t rank) {
    const Record record(view_, entry.offset());
    leftNs_ -= RECORD_NS + record.keyBytes();
    if (record.kind() != RecordKind::ITEM || store_.isGone(record)) return;
    if (!listsHeld_ && (store_.isHidden(record, slot) || !hasWantedType(record))) return;
    stored_.resize(record.keyBytes());
    record.copy(0, record.keyBytes(), stored_.data());
    const int database = databaseOf(stored_);
    std::string_view key;
    if ((database_ >= 0 && database != database_) || !visibleKey(stored_, &key)) return;
    leftNs_ -= static_cast<int64_t>(pattern_->costNs(key.size()));
    found_.push_back({listsHeld_ ? stored_ : std::string(key), rank, slot, database, record.expiresAt() != 0});
  }

  bool hasWantedType(const Record& record) const {
    char head[TYPE_BYTES];
    const auto headBytes = static_cast<uint32_t>(std::min<size_t>(record.valueBytes(), sizeof head));
    record.copy(record.keyBytes(), headBytes, head);
    Digits digits;
    const uint64_t machineMs = freshnessClockMs(store_.view(), record.encoding());
    const Type type = visibleOf(record.encoding(), {head, headBytes}, machineMs, &digits).type;
    return type != Type::NONE && (words_[6].empty() || words_[6] == nameOf(type));
  }

  template <typename IsDropped>
  void dropFrom(size_t first, IsDropped isDropped) {
    found_.erase(std::remove_if(found_.begin() + static_cast<ptrdiff_t>(first), found_.end(), isDropped), found_.end());
  }

  bool fits(std::string_view key) { return prefixes_.coverKey(key) && pattern_->matches(key); }

  Store& store_;
  const View& view_;
  const Words& words_;
  const bool listsHeld_;
  uint64_t from_ = 0;
  uint64_t count_ = 0;
  int64_t database_ = 0;
  Rights prefixes_;
  std::optional<Pattern> pattern_;
  int64_t leftNs_ = STEP_NS;
  std::vector<Found> found_;
  std::string led_;
  std::string stored_;
  bool isAnew_ = false;
  bool hasLongKeys_ = false;
};

}  // namespace

Status scanStep(Worker& worker, const Words& words, Results results) {
  Scan scan(worker, words);
  if (scan.read()) scan.run(results);
  else results.error(Error::SYNTAX);
  return Status::OK;
}

std::optional<Status> clearStep(Executor& executor, const Words& words, uint8_t level, const Asker& asker,
                                Results results) {
  int64_t database = 0;
  ClearStep step;
  const bool isRead = words.size() == 4 && readInteger(words[1], &database) && readCursor(words[2], &step.next) &&
                      readCursor(words[3], &step.horizon);
  if (!isRead || database >= DATABASES) {
    results.error(Error::SYNTAX);
    return Status::OK;
  }
  const std::string prefix = database > 0 ? prefixOf(static_cast<int>(database)) : "";
  const uint8_t spares = database == 0 ? Spares::DATABASES : 0;
  const std::optional<Status> status = runClearStep(executor, {prefix, spares}, level, asker, &step);
  results.array(3);
  results.count(step.next);
  results.count(step.horizon);
  results.count(step.deleted);
  return status;
}

}  // namespace henge::redis
