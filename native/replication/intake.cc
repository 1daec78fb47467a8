#include "intake.h"

#include <algorithm>
#include <cassert>
#include <utility>

#include "../store/forgotten_keys.h"
#include "../store/lost_indexes.h"
#include "../store/protection.h"
#include "installer.h"
#include "item_record.h"

namespace henge {

namespace {

constexpr uint32_t TRIES_MAX = 4;
// A larger item gains little by sharing a lock, and would hold it for long.
constexpr size_t PLAIN_BYTES_MAX = 1'024;

}  // namespace

Applied Intake::apply(Item item, uint16_t sender, uint32_t epoch, const Version* base) {
  const Arrival arrival{sender, epoch, false, base};
  const KeyPlace place = localize(&item, arrival);
  return accept(item, place, arrival);
}

Applied Intake::merge(Item item, uint16_t sender, uint32_t epoch) {
  const Arrival arrival{sender, epoch, true, nullptr};
  const KeyPlace place = localize(&item, arrival);
  return accept(item, place, arrival);
}

// HOT while a node joins: every item passes here. No allocation.
void Intake::mergeBatch(Item* items, size_t count, const Arrival& arrival, Applied* results) {
  assert(count <= BATCH_ITEMS && arrival.isMerge);
  KeyPlace places[BATCH_ITEMS];
  for (size_t i = 0; i < count; i++) {
    places[i] = localize(&items[i], arrival);
    if (const Bucket* home = store_.indexOf(places[i].slot).homeBucket(places[i].hash)) __builtin_prefetch(home);
  }
  for (size_t i = 0; i < count;) {
    const size_t taken = isPlain(items[i]) ? mergePlain(items + i, places + i, count - i, arrival, results + i) : 0;
    if (taken == 0) results[i] = accept(items[i], places[i], arrival);
    i += std::max<size_t>(taken, 1);
  }
}

// Whether the item needs nothing of what acceptRecord() does outside the lock.
bool Intake::isPlain(const Item& item) const {
  const size_t bytes = item.key.size() + item.value.size();
  return item.kind == protocol::ItemKind::ITEM && !item.isProtected && bytes <= PLAIN_BYTES_MAX &&
         item.value.size() <= view_.valueBytesMax && writer_.hasRoomAtHand(bytes) &&
         copies_.slots.isStorable(item.version);
}

// Takes the first items under one lock, as long as they are plain and of one segment. Returns their number. The sender
// is checked once for each slot.
size_t Intake::mergePlain(const Item* items, const KeyPlace* places, size_t count, const Arrival& arrival,
                          Applied* results) {
  const uint32_t segment = view_.segmentOf(places[0].slot);
  WalkForecast& forecast = forecasts_[arrival.sender];
  const Guard guard(store_.locker(), &view_.segments[segment]);
  if (!guard.holds()) {
    results[0] = Applied::BUSY;
    return 1;
  }
  Index index = store_.indexOf(places[0].slot);
  reserveIndex(&index, places[0].slot, forecast.enter(segment));
  uint32_t checked = 0;
  uint32_t ofLeader = 0;
  uint32_t taken = 0;
  for (; taken < count && view_.segmentOf(places[taken].slot) == segment && isPlain(items[taken]); taken++) {
    const uint16_t slot = places[taken].slot;
    const uint32_t bit = 1U << (slot & (view_.geometry.slotsPerSegment - 1));
    if ((checked & bit) == 0) {
      if (!copies_.handOver.hasSay(slot, arrival)) break;
      checked |= bit;
      if (copies_.handOver.isFromLeader(slot, arrival)) ofLeader |= bit;
    }
    Admission admission{(ofLeader & bit) != 0, true, Chain(), 0};
    results[taken] = storeRecord(items[taken], places[taken], arrival, &admission);
    assert(admission.bytesNeeded == 0);
  }
  forecast.count(checked, taken);
  return taken;
}

// Sizes the index of a new copy for all slots of its segment that this node holds. Other nodes send the rest of them.
void Intake::reserveIndex(Index* index, uint16_t slot, double itemsPerSlot) const {
  if (itemsPerSlot == 0 || view_.slots[slot].state != static_cast<uint8_t>(SlotState::JOINING)) return;
  const Slot* first = view_.slots + size_t{view_.segmentOf(slot)} * view_.geometry.slotsPerSegment;
  const auto isHeld = [](const Slot& one) { return one.state != static_cast<uint8_t>(SlotState::NONE); };
  const auto held = std::count_if(first, first + view_.geometry.slotsPerSegment, isHeld);
  index->reserve(static_cast<uint64_t>(itemsPerSlot * static_cast<double>(held)));
}

bool Intake::hasOnlyLostCopy(const Item& item, uint16_t sender) {
  const uint16_t slot = view_.localSlot(item.key.empty() ? item.slot : slotOf(item.key));
  const Hold hold(store_.locker(), &view_.segments[view_.segmentOf(slot)]);
  const SlotMoment moment = momentOf(view_, slot);
  return moment.state == SlotState::NONE && moment.leader == sender;
}

// Puts the item's expiry into this node's time, and returns its place.
KeyPlace Intake::localize(Item* item, const Arrival& arrival) const {
  if (arrival.sender != 0 && item->expiresAt != 0) {
    const bool isDelete =
        item->kind == protocol::ItemKind::TOMBSTONE && isOfDelete(item->version, item->expiresAt, store_.cachedNowMs());
    item->expiresAt = copies_.peers.inOwnTime(item->expiresAt, arrival.sender);
    // The version stays in the sender's time, and isOfDelete() must still know a delete.
    if (isDelete) item->expiresAt = std::max(item->expiresAt, (item->version.time >> 16) + DELETE_LIFE_MS_MIN);
  }
  item->isYoung = item->isYoung || !arrival.isMerge;
  return item->key.empty() ? KeyPlace{item->hash, view_.localSlot(item->slot)}
                           : KeyPlace{view_.hash(item->key), view_.localSlot(slotOf(item->key))};
}

Applied Intake::accept(const Item& item, const KeyPlace& place, const Arrival& arrival) {
  Applied applied = Applied::NO_MEMORY;
  if (copies_.slots.isStorable(item.version)) {
    if (item.kind == protocol::ItemKind::FLOOR) applied = acceptFloor(item, arrival);
    else if (item.kind == protocol::ItemKind::GHOST) applied = acceptGhost(item, place, arrival);
    else applied = acceptRecord(item, place, arrival);
    writer_.pace();
  }
  // The sender of a walk does not try again, so the item counts as evicted.
  if (applied == Applied::NO_MEMORY && arrival.isMerge) {
    store_.counters().evictions++;
    view_.header->evictionsOnArrival.fetch_add(1, std::memory_order_relaxed);
  }
  return applied;
}

// Compares a version from another node with the key's present one, or with what is remembered of an absent key
// (docs/internals/replication.md, rule 14).
Applied Intake::judge(const Entry& entry, const KeyPlace& place, const Version& version, bool isLeaders) const {
  if (entry.exists()) {
    const Version present = Record(view_, entry.offset()).version();
    if (!(present < version)) return Applied::SUPERSEDED;
    // A baseless record says nothing about the versions that the key had before (store/provisional.h).
    if (!isBaseless(present) || isBaseless(version)) return Applied::APPLIED;
  }
  const Version ghost = view_.versionGhostsOf(view_.segmentOf(place.slot)).find(place.hash);
  // The leader sends a version again if this node has evicted it too early.
  if (!ghost.isZero() && !(ghost < version) && !(isLeaders && ghost == version)) return Applied::REFUSED_GHOST;
  const Version floor = view_.slots[place.slot].floor();
  if (isLeaders || floor.isZero() || floor < version) return Applied::APPLIED;
  return ForgottenKeys(view_).spares(place.hash, place.slot, version) ? Applied::APPLIED : Applied::REFUSED_GHOST;
}

// Whether the leader's provisional write takes the place of a version that is not below it. Successors may be equal:
// when they are saturated, or when two leaders derived them. A baseless item replaces what a clear has covered.
bool Intake::replacesAnyway(const Item& item, const Entry& entry, const KeyPlace& place) {
  const Version last = entry.exists() ? Record(view_, entry.offset()).version()
                                      : view_.versionGhostsOf(view_.segmentOf(place.slot)).find(place.hash);
  if (isSuccessor(item.version)) return last == item.version;
  return isBaseless(item.version) && !item.key.empty() && store_.clears().find(item.key, last) != nullptr;
}

// Tells watchers that a leader took a newer version from another node. A tombstone has no key, so the deleted item
// gives it.
void Intake::noteArrival(const Item& item, const Entry& entry, uint16_t slot) {
  store_.noteArrival(slot);
  if (!store_.events().isWatched(item.key) || !copies_.slots.leads(slot)) return;
  const bool isKnown = entry.exists() && Record(view_, entry.offset()).kind() == RecordKind::ITEM;
  if (!item.key.empty()) store_.events().note(protocol::EventKind::WRITTEN, item.key);
  else if (isKnown) store_.noteEvent(protocol::EventKind::DELETED, Record(view_, entry.offset()));
  else store_.events().lose();
}

// Removes the key's older record, and remembers `version` as a ghost.
void Intake::forgetOlder(Index* index, const Entry& entry, const KeyPlace& place, const Version& version) {
  writer_.recent().note(place, version);
  if (entry.exists()) index->remove(entry);
  view_.rememberVersion(place.hash, place.slot, version);
}

// The tombstone of a fill lease says that the leader has lost an item which this node may still have.
void Intake::noteTombstone(const Item& tombstone, const Entry& entry, const KeyPlace& place) {
  const uint64_t atMs = writtenAtMs(tombstone.version, store_.cachedNowMs());
  if (isOfDelete(tombstone.version, tombstone.expiresAt, atMs)) return store_.noteDelete(place.hash, atMs);
  if (!entry.exists() || Record(view_, entry.offset()).kind() != RecordKind::ITEM) return;
  const Record item(view_, entry.offset());
  if (store_.isCleared(item)) return store_.noteDelete(place.hash, store_.cachedNowMs());
  store_.side().noteRemoval(place.hash, item.isExpired(atMs) ? Removal{Cause::EXPIRED, item.expiresAt(), 0}
                                                             : Removal{Cause::EVICTED, atMs, item.expiresAt()});
}

// What an arriving item is stored as. A change of expiry keeps all else of the record at `entry`.
Draft Intake::draftOf(const Item& item, const KeyPlace& place, const Entry& entry, const Chain& chain) {
  Draft draft;
  if (item.kind == protocol::ItemKind::EXPIRY) {
    draft = Record(view_, entry.offset()).draft();
    draft.heat = view_.learner->renewed(draft.heat);
  } else {
    const bool isTombstone = item.kind == protocol::ItemKind::TOMBSTONE;
    fill(&draft, isTombstone ? place.bytes() : item.key, item.value, chain);
    draft.kind = isTombstone ? RecordKind::TOMBSTONE : RecordKind::ITEM;
    draft.encoding = item.encoding;
    draft.heat = view_.learner->carried(item.heat);
    draft.isProtected = item.isProtected && !isTombstone;
    // A release without a reserve names no kind.
    if (draft.isProtected) draft.reserve = item.reserve != ReserveKind::NONE ? item.reserve : reserveKindOf(item.key);
  }
  draft.expiresAt = item.expiresAt;
  draft.isProtected = draft.isProtected && draft.mayBeProtected();
  draft.isYoung = item.isYoung;
  draft.dataAge = draft.kind == RecordKind::ITEM ? item.dataAge : 0;
  draft.version = item.version;
  return draft;
}

// Takes an item, a tombstone, or a change of an item's expiry. The change needs its base version here; if another one
// is present, the leader must send the whole item.
Applied Intake::acceptRecord(const Item& item, const KeyPlace& place, const Arrival& arrival) {
  const bool isTombstone = item.kind == protocol::ItemKind::TOMBSTONE;
  const bool isExpiry = item.kind == protocol::ItemKind::EXPIRY;
  if (item.isProtected) store_.reclaimer().makeRoom(item.key.size() + item.value.size());
  Admission admission;
  // An item of a walk takes free space. Only one that is in use, young, protected or within a quota's minimum may push
  // others out (docs/internals/replication.md, rule 13).
  const bool mayEvict = !arrival.isMerge || !Learner::isNew(item.heat) || item.isYoung || item.isProtected ||
                        (!isTombstone && writer_.isBelowMin(item.key));
  // Another node may take larger values than this one. Such an item finds no room, and displaces its older version.
  const bool fits = item.value.size() <= view_.valueBytesMax;
  admission.hasRoom =
      fits && (isTombstone || isExpiry || writer_.stage(place, item.key, item.value, mayEvict, &admission.chain));
  // A change of expiry learns the size of its record under the lock, and then tries again.
  admission.bytesNeeded = (isTombstone ? TOMBSTONE_KEY_BYTES : admission.chain.inlineBytes) + HEAD_BYTES_MAX;
  Applied result = Applied::NO_MEMORY;
  for (uint32_t tries = 0; tries < TRIES_MAX && admission.bytesNeeded != 0; tries++) {
    const uint32_t bytes = std::exchange(admission.bytesNeeded, 0);
    admission.hasRoom = admission.hasRoom && writer_.makeRoom(bytes, mayEvict);
    const Guard guard(store_.locker(), store_.segmentOf(place.slot));
    if (!guard.holds()) {
      result = Applied::BUSY;
    } else if (!copies_.handOver.hasSay(place.slot, arrival)) {
      result = Applied::STALE;
    } else {
      admission.isLeaders = copies_.handOver.isFromLeader(place.slot, arrival);
      result = storeRecord(item, place, arrival, &admission);
    }
  }
  writer_.endStaging(admission.chain, result == Applied::APPLIED);
  return result;
}

// The part of acceptRecord() under the lock, after the sender was checked.
Applied Intake::storeRecord(const Item& item, const KeyPlace& place, const Arrival& arrival, Admission* admission) {
  const bool isTombstone = item.kind == protocol::ItemKind::TOMBSTONE;
  const bool isExpiry = item.kind == protocol::ItemKind::EXPIRY;
  if (!isTombstone && store_.clears().find(item.key, item.version) != nullptr) {
    view_.header->clears.discarded.fetch_add(1, std::memory_order_relaxed);
    return Applied::REFUSED_GHOST;
  }
  Index index = store_.indexOf(place.slot);
  Entry entry = isTombstone ? index.findLiveHash(place.hash, place.slot) : index.find(place.hash, place.slot, item.key);
  if (!entry.exists()) entry = index.findTombstone(place.hash, place.slot);
  // The floor does not keep a note out: one that comes back costs a load, and one that is lost breaks a promise.
  const bool isWanted = admission->isLeaders || reserved::isNote(item.key);
  // Nor does it keep out a lock for which callers have waited: the lock would get a second holder.
  const bool isAwaited = Coverage(view_).unsureBefore(place.slot) != 0 && reserved::isOfLock(item.key);
  const Applied judged = judge(entry, place, item.version, isWanted || isAwaited);
  if (judged != Applied::APPLIED && !(admission->isLeaders && replacesAnyway(item, entry, place))) return judged;
  if (isExpiry && !(entry.exists() && Record(view_, entry.offset()).version() == *arrival.base))
    return Applied::NEED_FULL;
  noteArrival(item, entry, place.slot);
  // An item from a node that does not lead may be stale, however young this copy is (docs/internals/replication.md,
  // rule 19).
  if (SlotCoverage* coverage = isWanted ? nullptr : Coverage(view_).find(place.slot))
    coverage->firstHeldIn = std::min(coverage->firstHeldIn, std::max(view_.asWritten(item.version).epoch, 1U));
  Draft draft = draftOf(item, place, entry, admission->chain);
  if (!admission->hasRoom) {
    if (item.value.size() > view_.valueBytesMax) store_.side().header().valueSizes.noteDropped(place.slot);
    // The item counts as evicted at once: its ghost keeps older versions out.
    if (arrival.isMerge) forgetOlder(&index, entry, place, item.version);
    if (!isTombstone) {
      store_.side().noteRemoval(place.hash, {Cause::EVICTED, store_.cachedNowMs(), item.expiresAt});
      noteUnstoredItem(view_, place.slot, item.key, draft.encoding, item.expiresAt);
    }
    return Applied::NO_MEMORY;
  }
  Log* log = writer_.logFor(draft);
  if (log == nullptr) {
    admission->bytesNeeded = Record::sizeOf(view_, draft);
    return Applied::NO_MEMORY;
  }
  if (draft.isProtected) admitProtected(&draft, entry, item.key);
  uint64_t& clock = index.segment().clock;
  const uint64_t atMs = writtenAtMs(item.version, store_.cachedNowMs());
  clock = std::max({clock, item.version.time, atMs << 16});
  copies_.links.notePassedOn(place.slot, arrival.sender, atMs);
  store_.shown().noteWrite(place.hash, place.slot, item.version);
  if (isTombstone) noteTombstone(item, entry, place);
  if (draft.encoding == protocol::Encoding::PAGE) store_.side().header().collections.noteUnswept(place.slot);
  writer_.store(log, &index, entry, place, draft, isExpiry);
  return Applied::APPLIED;
}

// Takes the draft's protection away if this node has no room for it.
void Intake::admitProtected(Draft* draft, const Entry& entry, std::string_view key) {
  const uint64_t growth = Retention(view_).growthOf(entry, *draft);
  const Protection protection(view_, store_.workerIndex());
  if (growth > 0 && draft->reserve != ReserveKind::NONE) {
    draft->isProtected = protection.admitsToReserve(growth, draft->reserve, Protection::Claim::GRANTED);
  } else if (growth > 0 && !protection.admitsGranted(growth, key)) {
    draft->isProtected = false;
    view_.header->protectionsLost.fetch_add(1, std::memory_order_relaxed);
  }
}

bool Intake::noteUse(const Use& use) {
  const uint32_t number = view_.segmentOf(use.slot);
  const Heat heat = view_.learner->carried(use.heat);
  const Guard guard(store_.locker(), &view_.segments[number]);
  if (!guard.holds()) return false;
  const Entry entry = Index(view_, number, store_.workerIndex()).findLiveHash(use.hash, use.slot);
  if (!entry.exists()) return view_.learner->score(heat, use.bytes) > view_.learner->threshold();
  Retention(view_).noteRead(Record(view_, entry.offset()), heat);
  return false;
}

Applied Intake::acceptGhost(const Item& item, const KeyPlace& place, const Arrival& arrival) {
  const Guard guard(store_.locker(), store_.segmentOf(place.slot));
  if (!guard.holds()) return Applied::BUSY;
  if (!copies_.handOver.hasSay(place.slot, arrival)) return Applied::STALE;
  Index index = store_.indexOf(place.slot);
  Entry entry = index.findLiveHash(place.hash, place.slot);
  if (!entry.exists()) entry = index.findTombstone(place.hash, place.slot);
  const Applied judged = judge(entry, place, item.version, true);
  if (judged != Applied::APPLIED) return judged == Applied::REFUSED_GHOST ? Applied::SUPERSEDED : judged;
  // An expired item travels as a ghost with its expiry.
  if (item.expiresAt != 0) store_.side().noteRemoval(place.hash, {Cause::EXPIRED, item.expiresAt, 0});
  noteArrival(item, entry, place.slot);
  copies_.links.notePassedOn(place.slot, arrival.sender, item.version.time >> 16);
  forgetOlder(&index, entry, place, item.version);
  return Applied::APPLIED;
}

Applied Intake::acceptFloor(const Item& item, const Arrival& arrival) {
  for (uint64_t cursor = 0;;) {
    if (const std::optional<Applied> applied = wholeSlots_.mergeFloor(item, arrival, &cursor)) return *applied;
  }
}

protocol::Status Intake::query(const Operation& key, const Version& theirs, uint16_t sender, uint32_t epoch,
                               std::string* newer) {
  newer->clear();
  const Guard guard(store_.locker(), store_.segmentOf(key.slot));
  if (!guard.holds()) return protocol::Status::BUSY;
  if (!copies_.handOver.hasSay(key.slot, Arrival{sender, epoch, false, nullptr})) return protocol::Status::STALE;
  const KeyPlace place{key.hash, key.slot};
  Index index = store_.indexOf(key.slot);
  Entry entry = store_.findLiving(&index, key);
  const bool isAlive = entry.exists();
  if (!isAlive) entry = index.findTombstone(key.hash, key.slot);
  Item item;
  if (entry.exists()) {
    store_.readItem(Record(view_, entry.offset()), place, &item);
  } else {
    item.kind = protocol::ItemKind::GHOST;
    item.hash = place.hash;
    item.slot = place.slot;
    item.version = view_.versionGhostsOf(view_.segmentOf(place.slot)).find(place.hash);
  }
  // The key is a miss on both nodes. Which of them has a tombstone or ghost for it makes no difference.
  const bool areBothMisses = theirs.isZero() && !isAlive;
  if (areBothMisses || item.version == theirs) return protocol::Status::OK;
  if (item.version < theirs) return protocol::Status::VERSION_MISMATCH;
  newer->resize(itemRecordBytes(item));
  encodeItemRecord(newer->data(), item);
  return protocol::Status::EXISTS;
}

}  // namespace henge
