#include "follower.h"

#include <numeric>

#include "../../replication/item_record.h"
#include "../../store/bytes.h"

namespace henge {

namespace {

using protocol::Opcode;
using protocol::Status;

// Whether the write is acknowledged: this replica has it or a newer one, or has forgotten a newer one
// (docs/internals/replication.md, rule 10).
bool tookEffect(Applied applied) {
  return applied == Applied::APPLIED || applied == Applied::SUPERSEDED || applied == Applied::REFUSED_GHOST;
}

// The result of a frame after one more item. One for which this replica has no room is lost, as if it was evicted.
Applied worseOf(Applied frame, Applied item) {
  return tookEffect(item) || item == Applied::NO_MEMORY || frame == Applied::STALE ? frame : item;
}

}  // namespace

// A frame may be on its way for so long that the mark which covers its item is forgotten.
bool Follower::mayBeCleared(const Item& item, const Connection& peer) {
  return item.kind == protocol::ItemKind::ITEM && worker_.clearing().mayBeForgotten(item.version, peer.marksHeard);
}

Follower::Ran Follower::run(const Request& request, Operation* operation, Connection& peer, char** out) {
  using protocol::PeerOpcode;
  switch (static_cast<PeerOpcode>(operation->opcode)) {
    case PeerOpcode::REPLICATE:
      return replicate(request, *operation, peer, out);
    case PeerOpcode::ITEMS:
      return items(request, operation->value, peer, out);
    case PeerOpcode::QUERY:
      return query(request, operation, peer.node, out);
    case PeerOpcode::USED:
      return used(request, operation->value, out);
    case PeerOpcode::CLEAR_ROUND:
      return clearRound(request, operation->key, out);
    case PeerOpcode::CLEAR_MARKS:
      return clearMarks(request, operation->value, peer, out);
    case PeerOpcode::SYNCED:
    case PeerOpcode::HANDOVER:
    case PeerOpcode::INHERITED:
      return slots(request, *operation, peer.node, out);
  }
  return Ran::BROKEN;
}

Follower::Ran Follower::replicate(const Request& request, const Operation& operation, const Connection& peer,
                                  char** out) {
  Written written;
  written.key = operation.key;
  written.value = operation.value;
  written.encoding = operation.encoding;
  if (!decodeReplicateExtras(request.extras, &written)) return Ran::BROKEN;
  if (const Ran ran = await(written.epoch); ran != Ran::DONE) return ran;
  if (mayBeCleared(written, peer)) return Ran::OUTDATED;
  const Version* base = written.kind == protocol::ItemKind::EXPIRY ? &written.base : nullptr;
  const Applied applied = worker_.intake().apply(written, peer.node, written.epoch, base);
  if (tookEffect(applied)) {
    acknowledgedId_ = request.id;
    return Ran::DONE;
  }
  acknowledge(out);
  // A newer epoch in the response would stop a leader that goes on leading (docs/internals/replication.md, rule 4).
  const bool leadsOn = applied == Applied::STALE && worker_.intake().hasOnlyLostCopy(written, peer.node);
  *out += leadsOn ? encodeStale(*out, request.id, written.epoch) : encodeRefusal(*out, request.id, applied);
  return Ran::DONE;
}

// Takes all records of the frame, even if one is refused: the sender then repeats the whole frame, which does no harm.
Follower::Ran Follower::items(const Request& request, std::string_view records, Connection& peer, char** out) {
  const uint16_t sender = peer.node;
  const auto epoch = load<uint32_t>(request.extras.data());
  if (const Ran ran = await(epoch); ran != Ran::DONE) return ran;
  // ITEMS without items is a probe (streams/streams.h).
  if (records.empty()) {
    acknowledge(out);
    *out += encodeStatus(*out, request.id, Status::OK);
    return Ran::DONE;
  }
  const uint64_t beganNs = busyNs_();
  auto [doneBytes, floorCursor, worst] = std::exchange(peer.itemsProgress, {});
  const Arrival arrival{sender, epoch, true, nullptr};
  Item items[Intake::BATCH_ITEMS];
  Applied results[Intake::BATCH_ITEMS];
  for (std::string_view left = records.substr(doneBytes); !left.empty();) {
    // A floor ends a batch, since it may take several turns.
    size_t count = 0;
    const Item* floor = nullptr;
    while (count < Intake::BATCH_ITEMS && !left.empty() && floor == nullptr) {
      doneBytes = records.size() - left.size();
      if (!decodeItemRecord(&left, &items[count])) return Ran::BROKEN;
      if (mayBeCleared(items[count], peer)) return Ran::OUTDATED;
      if (items[count].kind == protocol::ItemKind::FLOOR) floor = &items[count];
      else count++;
    }
    worker_.intake().mergeBatch(items, count, arrival, results);
    worst = std::accumulate(results, results + count, worst, worseOf);
    if (floor == nullptr) continue;
    const std::optional<Applied> merged = worker_.wholeSlots().mergeFloor(*floor, arrival, &floorCursor);
    if (!merged) {
      peer.itemsProgress = {doneBytes, floorCursor, worst};
      restNsAfter_(busyNs_() - beganNs);
      return Ran::UNFINISHED;
    }
    floorCursor = 0;
    worst = worseOf(worst, *merged);
  }
  acknowledge(out);
  const uint64_t restNs = restNsAfter_(busyNs_() - beganNs);
  *out += worst == Applied::APPLIED ? encodeRest(*out, request.id, restNs) : encodeRefusal(*out, request.id, worst);
  return Ran::DONE;
}

size_t Follower::encodeRest(char* out, uint32_t id, uint64_t restNs) const {
  if (restNs == 0) return encodeStatus(out, id, Status::OK);
  char value[sizeof(uint32_t)];
  store(value, static_cast<uint32_t>(restNs));
  return encodeRecords(out, id, Status::OK, {value, sizeof value});
}

Follower::Ran Follower::query(const Request& request, Operation* operation, uint16_t sender, char** out) {
  const auto epoch = load<uint32_t>(request.extras.data());
  if (load<uint16_t>(request.extras.data() + sizeof epoch) >= protocol::SLOTS) return Ran::BROKEN;
  if (const Ran ran = await(epoch); ran != Ran::DONE) return ran;
  acknowledge(out);
  worker_.prepare(operation, 1);
  const Version theirs = loadVersion(request.extras.data() + 8);
  const Status status = worker_.intake().query(*operation, theirs, sender, epoch, &newer_);
  *out += status == Status::STALE ? encodeStale(*out, request.id, worker_.copies().slots.installedEpoch())
                                  : encodeRecords(*out, request.id, status, newer_);
  return Ran::DONE;
}

Follower::Ran Follower::used(const Request& request, std::string_view uses, char** out) {
  acknowledge(out);
  std::string missing;
  Use use;
  while (!uses.empty()) {
    if (!decodeUse(&uses, &use)) return Ran::BROKEN;
    if (worker_.intake().noteUse(use)) appendUse(&missing, use);
  }
  *out += encodeRecords(*out, request.id, Status::OK, missing);
  return Ran::DONE;
}

Follower::Ran Follower::clearRound(const Request& request, std::string_view prefix, char** out) {
  ClearRound round;
  if (!round.read(request.extras, prefix)) return Ran::BROKEN;
  if (const Ran ran = await(round.epoch); ran != Ran::DONE) return ran;
  acknowledge(out);
  uint64_t time = 0;
  const Status status = worker_.clearing().run(round, &time);
  char value[sizeof time];
  store(value, time);
  *out += status == Status::STALE ? encodeStale(*out, request.id, worker_.copies().slots.installedEpoch())
                                  : encodeRecords(*out, request.id, status, {value, sizeof value});
  return Ran::DONE;
}

Follower::Ran Follower::clearMarks(const Request& request, std::string_view marks, Connection& peer, char** out) {
  if (const Ran ran = await(load<uint32_t>(request.extras.data())); ran != Ran::DONE) return ran;
  const Clearing::Taken taken = worker_.clearing().take(request.extras, marks, &peer.marksHeard);
  if (taken != Clearing::Taken::ALL) return taken == Clearing::Taken::SOME ? Ran::UNFINISHED : Ran::BROKEN;
  acknowledge(out);
  *out += encodeStatus(*out, request.id, Status::OK);
  return Ran::DONE;
}

// A frame of a later epoch is refused, not held back: clients may be waiting until the slots of a HANDOVER are led.
Follower::Ran Follower::slots(const Request& request, const Operation& operation, uint16_t sender, char** out) {
  acknowledge(out);
  Copies& copies = worker_.copies();
  const auto epoch = load<uint32_t>(request.extras.data());
  const uint32_t installed = copies.slots.installedEpoch();
  if (epoch != installed) {
    *out += encodeStale(*out, request.id, installed);
    return Ran::DONE;
  }
  std::string taken;
  if (operation.opcode == Opcode::SYNCED) taken = copies.catchUp.acceptSynced(sender, epoch, operation.value);
  if (operation.opcode == Opcode::HANDOVER) taken = copies.handOver.acceptLead(sender, epoch, operation.value);
  if (operation.opcode == Opcode::INHERITED) copies.handOver.noteHeir(sender, epoch, operation.value);
  hasSlotNews_ = hasSlotNews_ || operation.opcode == Opcode::SYNCED;
  *out += encodeRecords(*out, request.id, Status::OK, taken);
  return Ran::DONE;
}

void Follower::acknowledge(char** out) {
  if (acknowledgedId_ == 0) return;
  *out += encodeStatus(*out, acknowledgedId_, Status::OK);
  acknowledgedId_ = 0;
}

// Whether frames of this epoch can run now (DONE), later, or never.
Follower::Ran Follower::await(uint32_t epoch) {
  if (epoch <= worker_.copies().slots.installedEpoch()) return Ran::DONE;
  epochAhead_ = epoch;
  return worker_.copies().slots.isPossible(epoch) ? Ran::BEHIND : Ran::BROKEN;
}

size_t Follower::encodeRefusal(char* out, uint32_t id, Applied applied) const {
  if (applied == Applied::STALE) return encodeStale(out, id, worker_.copies().slots.installedEpoch());
  if (applied == Applied::NEED_FULL) return encodeStatus(out, id, Status::NEED_FULL);
  return encodeStatus(out, id, applied == Applied::NO_MEMORY ? Status::OUT_OF_MEMORY : Status::BUSY);
}

}  // namespace henge
