#include "worker.h"

#include <utility>

#include "lock.h"

namespace henge {

std::unique_ptr<Worker> Worker::open(Memory& memory, Failure* failure) {
  const int place = memory.takePlace();
  if (place < 0) {
    *failure = Failure{"WORKERS_EXHAUSTED", "All 16 places for workers are taken."};
    return nullptr;
  }
  return std::unique_ptr<Worker>(new Worker(memory, static_cast<uint32_t>(place)));
}

Worker::Worker(Memory& memory, uint32_t place)
    : memory_(memory),
      view_(memory.view()),
      place_(place),
      locker_(view_, place),
      new_(view_, place, LOG_NEW),
      kept_(view_, place, LOG_KEPT),
      evictor_(view_, locker_, new_, kept_, view_.seed.first ^ place ^ view_.places[place].incarnation.load()),
      events_(view_, place),
      copies_(view_, locker_),
      random_(view_.seed.second ^ place),
      scratch_(new char[protocol::Limit::KEY_BYTES_MAX + size_t{view_.valueBytesMax}]) {
  beginChunk();
}

Worker::~Worker() {
  if (isAbandoned_) {
    memory_.reapPlace(place_);
    return;
  }
  new_.close();
  kept_.close();
  memory_.leavePlace(place_);
}

void Worker::beginChunk() {
  const uint64_t mono = monotonicMs();
  nowMs_ = nowMs(view_);
  view_.places[place_].stampMs.store(nowMs_, std::memory_order_release);
  view_.places[place_].heartbeatMs.store(mono, std::memory_order_relaxed);
  if (bytesAdded_ > 0) view_.learner->advance(std::exchange(bytesAdded_, 0), view_.regionArea());
}

// Hot path. Three passes over the batch; each prefetches what the next one reads: segment, bucket, record. If a key is
// not in its home bucket, the last pass prefetches the others where it may be. Nothing is locked here, so every number
// is checked before it is used, and none is kept.
void Worker::prepare(Operation* operations, size_t count) {
  for (size_t i = 0; i < count; i++) {
    Operation& operation = operations[i];
    operation.slot = view_.localSlot(slotOf(operation.key));
    operation.hash = view_.hash(operation.key);
    view_.prefetchSegment(operation.slot);
    if (operation.opcode != protocol::Opcode::GET) __builtin_prefetch(&view_.row(operation.slot));
  }
  const Bucket* buckets[16];
  for (size_t i = 0; i < count; i++) {
    const uint32_t number = view_.segmentOf(operations[i].slot);
    buckets[i] = Index(view_, number, place_).homeBucket(operations[i].hash);
    if (buckets[i] == nullptr) continue;
    __builtin_prefetch(buckets[i]);
    const bool mayHaveGhost = operations[i].opcode == protocol::Opcode::SET && view_.segments[number].hasGhosts != 0;
    if (mayHaveGhost) __builtin_prefetch(view_.ghostsOf(number).bucketOf(operations[i].hash));
  }
  for (size_t i = 0; i < count; i++) {
    if (buckets[i] == nullptr) continue;
    const uint16_t tag = Index::tagOf(operations[i].slot, operations[i].hash);
    bool isHome = false;
    for (uint32_t at = 0; at < ENTRIES; at++) {
      if (buckets[i]->tag[at] != tag) continue;
      const uint32_t offset = buckets[i]->offset[at];
      if (!view_.inRegions(offset)) continue;
      __builtin_prefetch(view_.at(offset));
      __builtin_prefetch(view_.at(offset) + CACHE_LINE);
      __builtin_prefetch(view_.at(offset) + 2 * CACHE_LINE);
      isHome = true;
    }
    if (isHome || buckets[i]->strides == 0) continue;
    Index(view_, view_.segmentOf(operations[i].slot), place_).prefetchOverflow(operations[i].hash, tag);
  }
}

Answer Worker::execute(const Operation& operation, char* out) {
  written_.linkCount = 0;
  switch (operation.opcode) {
    case protocol::Opcode::GET: {
      const Answer answer = get(operation, out);
      const bool isLeased = answer.status == protocol::Status::NOT_FOUND && wantsLease(operation);
      return isLeased ? leaseMissing(operation, answer, out) : answer;
    }
    case protocol::Opcode::SET:
      return set(operation);
    case protocol::Opcode::DELETE:
      return remove(operation);
    case protocol::Opcode::TOUCH:
      return touch(operation);
    case protocol::Opcode::INCREMENT:
      return increment(operation);
    case protocol::Opcode::APPEND:
      return append(operation);
    default:
      return answerOf(protocol::Status::REFUSED);
  }
}

bool Worker::refuse(Answer* answer, protocol::Status status) const {
  answer->status = status;
  if (status != protocol::Status::MOVED) return false;
  answer->epoch = view_.header->epoch.load(std::memory_order_relaxed);
  view_.counters[place_].moved++;
  return false;
}

Entry Worker::findLiving(Index* index, const Operation& operation) {
  const Entry entry = index->find(operation.hash, operation.slot, operation.key);
  if (!entry.exists() || !Record(view_, entry.offset()).isExpired(nowMs_)) return entry;
  expire(index, entry, KeyPlace{operation.hash, operation.slot});
  return {};
}

void Worker::expire(Index* index, const Entry& entry, const KeyPlace& place) {
  const Record record(view_, entry.offset());
  view_.rememberVersion(place.hash, place.slot, record.version());
  if (events_.areWatched() && copies_.leads(place.slot)) noteEvent(protocol::EventKind::EXPIRED, record);
  index->remove(entry);
  counters().expirations++;
}

// Tells watchers of a key that only its record names.
void Worker::noteEvent(uint8_t kind, const Record& record) {
  if (record.kind() != RecordKind::ITEM) return;
  std::string key(record.keyBytes(), 0);
  record.copy(0, record.keyBytes(), key.data());
  events_.note(kind, key);
}

// Stamps a version above everything stamped or applied in this segment, and above everything remembered of the key
// (docs/replication.md, rules 1 and 11).
Version Worker::stamp(Segment* segment, uint16_t slot, uint64_t hash, const Version& before) {
  const Slot& word = view_.slots[slot];
  uint64_t time = nowMs_ << 16;
  if (time <= segment->clock) time = segment->clock + 1;
  if (time <= before.time) time = before.time + 1;
  const Version ghost = view_.versionGhostsOf(view_.segmentOf(slot)).find(hash);
  if (time <= ghost.time) time = ghost.time + 1;
  if (time <= word.floorTime) time = word.floorTime + 1;
  segment->clock = time;
  return Version{word.epoch, time, view_.nodeNumber};
}

// Replicas hear of it too, so that they keep the same items.
void Worker::countUse(const Operation& operation, const Record& record) {
  const Heat before = record.head()->heat;
  const Heat heat = view_.learner->touched(before, place_, static_cast<uint32_t>(splitmix(&random_)));
  if (heat == before) return;
  Retention(view_).noteRead(record, heat);
  if (Learner::isNews(before, heat) && record.head()->heat != before)
    uses_.push_back({operation.hash, operation.slot, view_.learner->carried(heat), record.size()});
}

Heat Worker::heatOfNew(uint32_t segment, uint64_t hash) {
  Heat heat = 0;
  if (view_.segments[segment].hasGhosts == 0 || !view_.ghostsOf(segment).take(hash, &heat))
    return view_.learner->fresh();
  return view_.learner->touched(heat, place_, static_cast<uint32_t>(splitmix(&random_)));
}

// Hot path. An ordinary read of a slot that this node leads needs one comparison; mayReadOther() decides the rest.
bool Worker::mayRead(const Operation& operation, Answer* answer) const {
  const Slot& word = view_.slots[operation.slot];
  const uint32_t level = operation.flags & protocol::RequestFlag::LEVEL_MASK;
  if (word.state == static_cast<uint8_t>(SlotState::PRIMARY) && (word.flags | level) == 0) return true;
  return mayReadOther(operation, answer);
}

bool Worker::mayReadOther(const Operation& operation, Answer* answer) const {
  const Slot& word = view_.slots[operation.slot];
  const auto state = static_cast<SlotState>(word.state);
  const uint32_t level = operation.flags & protocol::RequestFlag::LEVEL_MASK;
  const bool isDeposed = (word.flags & SlotFlag::DEPOSED) != 0;
  const bool isDetached = (word.flags & SlotFlag::DETACHED) != 0;
  const bool isLeader = state == SlotState::PRIMARY && !isDeposed;
  const bool isGiven = state == SlotState::PRIMARY && (word.flags & SlotFlag::GIVEN) != 0;
  if (state == SlotState::NONE || isGiven) return refuse(answer, protocol::Status::MOVED);
  if (level == ReadLevel::NEAREST || level == ReadLevel::DEGRADED) {
    if (isLeader || (state == SlotState::REPLICA && !isDetached)) return true;
    const bool wasInSync = isDetached && (state == SlotState::REPLICA || state == SlotState::TAKING_OVER);
    if (!wasInSync && !isCompared(operation)) return refuse(answer, protocol::Status::NOT_IN_SYNC);
    if (level == ReadLevel::NEAREST) return refuse(answer, protocol::Status::NOT_IN_SYNC);
    answer->hints |= wasInSync ? protocol::Hint::DEGRADED : protocol::Hint::DEGRADED | protocol::Hint::LACKING;
    return true;
  }
  if (isCopy(state)) return refuse(answer, protocol::Status::MOVED);
  if (!isLeader) return refuse(answer, protocol::Status::NOT_READY);
  if (level != ReadLevel::QUORUM) return true;
  answer->rowLinkCount = static_cast<uint8_t>(copies_.linksUp(operation.slot, answer->rowLinks));
  const bool isMerging = (word.flags & SlotFlag::MERGING) != 0;
  return !isMerging && answer->rowLinkCount >= copies_.acksFor(WriteLevel::QUORUM)
             ? true
             : refuse(answer, protocol::Status::NOT_READY);
}

// The last known version of a key that is not here, for callers that compare it with other copies.
Version Worker::versionOfGone(const Index& index, const Operation& operation) const {
  const Entry tombstone = index.findTombstone(operation.hash, operation.slot);
  if (tombstone.exists()) return Record(view_, tombstone.offset()).version();
  return view_.versionGhostsOf(view_.segmentOf(operation.slot)).find(operation.hash);
}

Answer Worker::get(const Operation& operation, char* out) {
  const uint32_t number = view_.segmentOf(operation.slot);
  Segment* segment = &view_.segments[number];
  const Guard guard(locker_, segment);
  if (!guard.holds()) {
    counters().busy++;
    return answerOf(protocol::Status::BUSY);
  }
  Answer answer;
  if (!mayRead(operation, &answer)) return answer;
  if (isCompared(operation)) answer.epoch = view_.slots[operation.slot].epoch;
  const bool isQuorum = (operation.flags & protocol::RequestFlag::LEVEL_MASK) == ReadLevel::QUORUM;
  const bool wantsVersion = isQuorum || (operation.flags & protocol::RequestFlag::WANT_META) != 0;
  Index index(view_, number, place_);
  const Entry entry = findLiving(&index, operation);
  if (!entry.exists()) {
    // With a fill lease leaseMissing() counts the miss, once for all callers that wait for the value.
    if (!wantsLease(operation)) counters().misses++;
    answer.status = protocol::Status::NOT_FOUND;
    if (!wantsVersion) return answer;
    answer.version = versionOfGone(index, operation);
    const bool isDegraded = (operation.flags & protocol::RequestFlag::LEVEL_MASK) == ReadLevel::DEGRADED;
    const bool isLacking = (answer.hints & protocol::Hint::LACKING) != 0;
    // An absent key may have had any version that its slot has forgotten (docs/replication.md, rule 11).
    if (isDegraded && !isLacking && answer.version.isZero()) answer.version = view_.slots[operation.slot].floor();
    return answer;
  }
  const Record record(view_, entry.offset());
  counters().hits++;
  countUse(operation, record);
  answer.encoding = record.encoding();
  if (wantsVersion) {
    answer.version = record.version();
    answer.ttlMs = record.expiresAt() == 0 ? 0 : record.expiresAt() - nowMs_;
  }
  if ((operation.flags & protocol::RequestFlag::NO_VALUE) != 0) {
    if (wantsLease(operation)) lease(operation, entry, &answer);
    return answer;
  }
  answer.valueBytes = record.valueBytes();
  if (!record.isBig()) memcpy(out, record.valueAt(), answer.valueBytes);
  else record.copy(record.keyBytes(), answer.valueBytes, out);
  return answer;
}

}  // namespace henge
