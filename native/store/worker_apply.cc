// Takes items from other nodes: apply() takes writes of the slot's leader, merge() takes items that a walk sends
// (catch-up, take-over) or a quorum read found. The newest version wins, so items may come twice, late or in any order.
//
// An item is taken from the slot's leader, in every epoch since it began to lead. While this node leads, merge() takes
// items from any node. Both are checked under the segment's lock (docs/replication.md, rule 4).
#include <algorithm>

#include "lock.h"
#include "installer.h"
#include "item_record.h"
#include "worker.h"

namespace henge {

namespace {

constexpr uint32_t ROOM_TRIES_MAX = 4;

}  // namespace

Applied Worker::apply(const Item& item, uint16_t sender, uint32_t epoch, const Version* base) {
  return accept(item, Arrival{sender, epoch, false, base});
}

Applied Worker::merge(const Item& item, uint16_t sender, uint32_t epoch) {
  const Applied applied = accept(item, Arrival{sender, epoch, true, nullptr});
  // The sender does not try again, so the item counts as evicted.
  if (applied == Applied::NO_MEMORY) {
    counters().evictions++;
    view_.header->evictionsOnArrival.fetch_add(1, std::memory_order_relaxed);
  }
  return applied;
}

// If a broken node's version were newer than all that will ever be stamped, its key would never change again.
bool Worker::isStorable(const Item& item) const {
  return copies_.isPossible(item.version.epoch) && item.version.time >> 16 < SINCE_NOTHING;
}

Applied Worker::accept(Item item, const Arrival& arrival) {
  if (!isStorable(item)) return Applied::NO_MEMORY;
  if (arrival.sender != 0 && item.expiresAt != 0) item.expiresAt = copies_.inOwnTime(item.expiresAt, arrival.sender);
  item.isYoung = item.isYoung || !arrival.isMerge;
  KeyPlace place{item.hash, view_.localSlot(item.slot)};
  if (!item.key.empty()) {
    Operation operation;
    operation.key = item.key;
    prepare(&operation, 1);
    place = KeyPlace{operation.hash, operation.slot};
  }
  Applied applied;
  if (item.kind == protocol::ItemKind::FLOOR) applied = acceptFloor(item, arrival);
  else if (item.kind == protocol::ItemKind::GHOST) applied = acceptGhost(item, place, arrival);
  else applied = acceptRecord(item, place, arrival);
  pace();
  return applied;
}

// Compares a version from another node with the key's present one, or with what is remembered of an absent key
// (docs/replication.md, rule 11).
Applied Worker::judge(const Entry& entry, const KeyPlace& place, const Version& version, bool isLeaders) const {
  if (entry.exists()) return Record(view_, entry.offset()).version() < version ? Applied::APPLIED : Applied::SUPERSEDED;
  const Version ghost = view_.versionGhostsOf(view_.segmentOf(place.slot)).find(place.hash);
  // The leader sends a version again if this node has evicted it too early.
  if (!ghost.isZero() && !(ghost < version) && !(isLeaders && ghost == version)) return Applied::REFUSED_GHOST;
  const Version floor = view_.slots[place.slot].floor();
  if (!isLeaders && !floor.isZero() && !(floor < version)) return Applied::REFUSED_GHOST;
  return Applied::APPLIED;
}

// Tells watchers that a leader took a newer version from another node. A tombstone has no key, so the deleted item
// gives it.
void Worker::noteArrival(const Item& item, const Entry& entry, uint16_t slot) {
  if (!events_.areWatched() || !copies_.leads(slot)) return;
  const bool isKnown = entry.exists() && Record(view_, entry.offset()).kind() == RecordKind::ITEM;
  if (!item.key.empty()) events_.note(protocol::EventKind::WRITTEN, item.key);
  else if (isKnown) noteEvent(protocol::EventKind::DELETED, Record(view_, entry.offset()));
  else events_.lose();
}

// Removes the key's older record, and remembers `version` as a ghost.
void Worker::forgetOlder(Index* index, const Entry& entry, const KeyPlace& place, const Version& version) {
  if (entry.exists()) index->remove(entry);
  view_.rememberVersion(place.hash, place.slot, version);
}

// What an arriving item is stored as. A change of expiry keeps all else of the record at `entry`.
Draft Worker::draftOf(const Item& item, const KeyPlace& place, const Entry& entry, const Chain& chain) {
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
  }
  draft.expiresAt = item.expiresAt;
  draft.isProtected = draft.isProtected && item.expiresAt != 0;
  draft.isYoung = item.isYoung;
  draft.version = item.version;
  return draft;
}

// Takes an item, a tombstone, or a change of an item's expiry. The change needs its base version here; if another one
// is present, the leader must send the whole item.
Applied Worker::acceptRecord(const Item& item, const KeyPlace& place, const Arrival& arrival) {
  const bool isTombstone = item.kind == protocol::ItemKind::TOMBSTONE;
  const bool isExpiry = item.kind == protocol::ItemKind::EXPIRY;
  Chain chain;
  // An item of a walk takes free space. Only one that is in use, young or protected may push others out
  // (docs/replication.md, rule 13).
  const bool mayEvict = !arrival.isMerge || !Learner::isNew(item.heat) || item.isYoung || item.isProtected;
  // Another node may take larger values than this one. Such an item finds no room, and displaces its older version.
  const bool fits = item.value.size() <= view_.valueBytesMax;
  bool hasRoom = fits && (isTombstone || isExpiry || stage(place, item.key, item.value, mayEvict, &chain));
  // A change of expiry learns the size of its record under the lock, and then tries again.
  uint32_t bytes = (isTombstone ? TOMBSTONE_KEY_BYTES : chain.inlineBytes) + HEAD_BYTES_MAX;
  Applied result = Applied::NO_MEMORY;
  for (uint32_t tries = 0; tries < ROOM_TRIES_MAX; tries++) {
    hasRoom = hasRoom && makeRoom(bytes, mayEvict);
    const Guard guard(locker_, &view_.segments[view_.segmentOf(place.slot)]);
    if (!guard.holds()) {
      result = Applied::BUSY;
      break;
    }
    if (!copies_.hasSay(place.slot, arrival)) {
      result = Applied::STALE;
      break;
    }
    Index index(view_, view_.segmentOf(place.slot), place_);
    Entry entry =
        isTombstone ? index.findLiveHash(place.hash, place.slot) : index.find(place.hash, place.slot, item.key);
    if (!entry.exists()) entry = index.findTombstone(place.hash, place.slot);
    result = judge(entry, place, item.version, copies_.isFromLeader(place.slot, arrival));
    if (result != Applied::APPLIED) break;
    if (isExpiry && !(entry.exists() && Record(view_, entry.offset()).version() == *arrival.base)) {
      result = Applied::NEED_FULL;
      break;
    }
    noteArrival(item, entry, place.slot);
    Draft draft = draftOf(item, place, entry, chain);
    Log* log = hasRoom ? logFor(draft) : nullptr;
    if (log != nullptr) {
      const uint64_t growth = Retention(view_).growthOf(entry, draft);
      if (growth > 0 && !Retention(view_).admitsCopy(growth, place_)) {
        draft.isProtected = false;
        view_.header->protectionsLost.fetch_add(1, std::memory_order_relaxed);
      }
      uint64_t& clock = index.segment().clock;
      clock = std::max(clock, item.version.time);
      copies_.notePassedOn(place.slot, arrival.sender, item.version.time >> 16);
      store(log, &index, entry, place, draft, isExpiry);
      break;
    }
    result = Applied::NO_MEMORY;
    // The item counts as evicted at once: its ghost keeps older versions out.
    if (arrival.isMerge && !hasRoom) forgetOlder(&index, entry, place, item.version);
    if (!hasRoom) break;
    bytes = Record::sizeOf(view_, draft);
  }
  endStaging(chain, result == Applied::APPLIED);
  return result;
}

bool Worker::noteUse(const Use& use) {
  const uint32_t number = view_.segmentOf(use.slot);
  const Heat heat = view_.learner->carried(use.heat);
  const Guard guard(locker_, &view_.segments[number]);
  if (!guard.holds()) return false;
  const Entry entry = Index(view_, number, place_).findLiveHash(use.hash, use.slot);
  if (!entry.exists()) return view_.learner->score(heat, use.bytes) > view_.learner->threshold();
  Retention(view_).noteRead(Record(view_, entry.offset()), heat);
  return false;
}

Applied Worker::acceptGhost(const Item& item, const KeyPlace& place, const Arrival& arrival) {
  const Guard guard(locker_, &view_.segments[view_.segmentOf(place.slot)]);
  if (!guard.holds()) return Applied::BUSY;
  if (!copies_.hasSay(place.slot, arrival)) return Applied::STALE;
  Index index(view_, view_.segmentOf(place.slot), place_);
  Entry entry = index.findLiveHash(place.hash, place.slot);
  if (!entry.exists()) entry = index.findTombstone(place.hash, place.slot);
  const Applied judged = judge(entry, place, item.version, true);
  if (judged != Applied::APPLIED) return judged == Applied::REFUSED_GHOST ? Applied::SUPERSEDED : judged;
  noteArrival(item, entry, place.slot);
  copies_.notePassedOn(place.slot, arrival.sender, item.version.time >> 16);
  forgetOlder(&index, entry, place, item.version);
  return Applied::APPLIED;
}

protocol::Status Worker::query(const Operation& key, const Version& theirs, uint16_t sender, uint32_t epoch,
                               std::string* newer) {
  newer->clear();
  const Guard guard(locker_, &view_.segments[view_.segmentOf(key.slot)]);
  if (!guard.holds()) return protocol::Status::BUSY;
  if (!copies_.hasSay(key.slot, Arrival{sender, epoch, false, nullptr})) return protocol::Status::STALE;
  const KeyPlace place{key.hash, key.slot};
  Index index(view_, view_.segmentOf(key.slot), place_);
  Entry entry = findLiving(&index, key);
  const bool isAlive = entry.exists();
  if (!isAlive) entry = index.findTombstone(key.hash, key.slot);
  Item item;
  if (entry.exists()) {
    readItem(Record(view_, entry.offset()), place, &item);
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

bool Worker::describe(const KeyPlace& place, int link, Written* out) {
  const Guard guard(locker_, &view_.segments[view_.segmentOf(place.slot)]);
  if (!guard.holds() || !copies_.leads(place.slot) || !copies_.canSend(static_cast<uint32_t>(link))) return false;
  const Index index(view_, view_.segmentOf(place.slot), place_);
  Entry entry = index.findLiveHash(place.hash, place.slot);
  if (!entry.exists()) entry = index.findTombstone(place.hash, place.slot);
  if (!entry.exists()) return false;
  const Record record(view_, entry.offset());
  if (record.isExpired(nowMs_)) return false;
  *out = Written{};
  readItem(record, place, out);
  // The record may be gone when the caller sends this.
  char* const value = std::copy(out->key.begin(), out->key.end(), scratch_.get());
  std::copy(out->value.begin(), out->value.end(), value);
  out->key = {scratch_.get(), out->key.size()};
  out->value = {value, out->value.size()};
  out->epoch = view_.slots[place.slot].epoch;
  out->links[out->linkCount++] = static_cast<uint8_t>(link);
  copies_.noteSent(link, place.slot, out->version.time >> 16);
  return true;
}

}  // namespace henge
