#include "installer.h"

#include <algorithm>
#include <cassert>

#include "../store/coverage.h"
#include "../store/evictor.h"

namespace henge {

namespace {

// The replica set's leader: its first replica. 0: all nodes of the replica set are away.
uint16_t leaderOf(const View& view, const ReplicaSet& replicaSet) {
  return replicaSet.length == 0 || roleOf(replicaSet.replicas[0].role) == ReplicaRole::AWAY
             ? 0
             : view.nodeOf(replicaSet.replicas[0]);
}

// Keeps a slot's leader in a new epoch during a membership change. If the source or the target of a hand-over led the
// slot, that node goes on leading, even if the epoch's replica set names the other one first
// (docs/internals/replication.md, rule 34).
//
// After a missed epoch this node only knows whether it led the slot itself. And if the replica set names this node
// first, it does not assume that the source still leads: it may have missed the hand-over. It then starts a failover,
// and learns from the other nodes whether one of them leads.
void keepLeader(const View& view, ReplicaSet* replicaSet, const ReplicaSet& old, const SlotMoment& before,
                bool isConsecutive) {
  const bool isSelf = before.leader == view.nodeNumber;
  if (before.leader == 0 || !(isConsecutive || (isSelf && isLed(before.state)))) return;
  const int rank = view.rankOfNode(*replicaSet, before.leader);
  const bool isGuess = !isSelf && old.length > 0 && (old.replicas[0].role & ReplicaMark::FORMER) != 0;
  if (isGuess && replicaSet->replicas[0].peer == THIS_NODE) return;
  if (rank <= 0 || (replicaSet->replicas[rank].role & (ReplicaMark::FORMER | ReplicaMark::GOAL)) == 0) return;
  // The same holds for a target that was carried through the last epoch without a frame, when the change is suspended.
  // It may have handed the slot back in an earlier suspension.
  const bool isUnheard = !isSelf && before.leaderEpoch < before.epoch && (before.flags & SlotFlag::GOAL_HEARD) == 0;
  if (isUnheard && replicaSet->replicas[0].peer == THIS_NODE &&
      (replicaSet->replicas[rank].role & ReplicaMark::FORMER) != 0)
    return;
  const ReplicaRole role = roleOf(replicaSet->replicas[rank].role);
  if (role == ReplicaRole::MEMBER || role == ReplicaRole::RECEIVER) putFirst(replicaSet, static_cast<uint32_t>(rank));
}

// Whether this replica's slot was handed over before the epoch, though no frame of the target has arrived yet: the
// epoch that ends the change then names the target as the leader. If the source is absent, the target may lead by a
// failover instead, and lack writes itself.
bool wasHandedUnnoticed(const View& view, const ReplicaSet& old, const ReplicaSet& next, const SlotMoment& before,
                        const SlotArrival& arrival) {
  const int source = view.rankOfNode(next, before.leader);
  const ReplicaRole role = source < 0 ? ReplicaRole::MEMBER : roleOf(next.replicas[source].role);
  if (role == ReplicaRole::AWAY || role == ReplicaRole::RETURNING) return false;
  const int rank = view.rankOfNode(old, arrival.leader);
  return isCopy(before.state) && arrival.isCopy && isContiguous(before, arrival.epoch) && rank > 0 &&
         (old.replicas[rank].role & ReplicaMark::GOAL) != 0;
}

// Whether a node that may have acknowledged writes is missing from the next replica set (docs/internals/replication.md,
// rule 12). The end of a change of members does not count, unless a node is lost with it: every member that stays has
// been sent everything before. A peer that is returning may have lost its arena, so it counts as missing.
bool losesCopy(const ReplicaSet& old, const ReplicaSet& next) {
  const auto isOfChange = [](const ReplicaSet& replicaSet) {
    return (replicaSet.replicas[0].role & ~ReplicaMark::ROLE) != 0;
  };
  const bool endsChange = isOfChange(old) && !isOfChange(next);
  for (uint32_t i = 0; i < old.length && i < REPLICAS_MAX; i++) {
    const int rank = next.rankOf(old.replicas[i].peer);
    if (endsChange && rank < 0) continue;
    const ReplicaRole role = rank < 0 ? ReplicaRole::AWAY : roleOf(next.replicas[rank].role);
    const bool isHere =
        role != ReplicaRole::AWAY && (role != ReplicaRole::RETURNING || old.replicas[i].peer == THIS_NODE);
    if (roleOf(old.replicas[i].role) != ReplicaRole::AWAY && !isHere) return true;
  }
  return false;
}

// Whether this node was returning, and its leader is away now (docs/internals/replication.md, rule 30).
bool wasBypassed(const ReplicaSet& old, const ReplicaSet& next) {
  const auto has = [](const ReplicaSet& replicaSet, uint8_t peer, ReplicaRole role) {
    const int rank = replicaSet.rankOf(peer);
    return rank >= 0 && roleOf(replicaSet.replicas[rank].role) == role;
  };
  return has(old, THIS_NODE, ReplicaRole::RETURNING) && has(next, old.replicas[0].peer, ReplicaRole::AWAY);
}

// The time up to which a replica has the writes to a slot. The slot may have been handed over without its knowledge,
// while the source's watermark goes on rising. So the target's watermark counts too (docs/internals/replication.md,
// rule 12).
uint64_t watermarkOf(const View& view, const ReplicaSet& replicaSet) {
  uint64_t lowest = SINCE_NOTHING;
  for (uint32_t i = 0; i < replicaSet.length && i < REPLICAS_MAX; i++) {
    const Replica& replica = replicaSet.replicas[i];
    const bool mayLead = i == 0 || (replica.role & ReplicaMark::GOAL) != 0;
    if (mayLead && replica.peer < PEERS_MAX)
      lowest = std::min(lowest, view.peers[replica.peer].watermark.load() & SINCE_NOTHING);
  }
  return lowest;
}

// Checks a transition of a slot whose replica set stays. Only the step is checked, never the state that it starts from:
// an arena that was not closed properly may hold any state.
void assertTransition(const SlotMoment& before, const SlotMoment& after) {
  const bool keepsRole = isLed(before.state) == isLed(after.state) && isCopy(before.state) == isCopy(after.state);
  assert(keepsRole && before.epoch == after.epoch && "rule 8: role and epoch change only with the replica set");
  const bool isPrimary = after.state == SlotState::PRIMARY;
  const int added = after.flags & ~before.flags;
  const bool seals = (added & SlotFlag::SEALED) != 0;
  assert((!seals || isPrimary) && "rule 33: only the leader seals a slot");
  const bool wasSealed = (before.flags & SlotFlag::SEALED) != 0;
  assert((!isPrimary || (added & SlotFlag::GIVEN) == 0 || wasSealed) && "rule 33: only a sealed slot is given away");
  assert((!isPrimary || (added & SlotFlag::SETTLED) == 0 || wasSealed) && "rule 32: only a sealed slot is settled");
}

// Checks the state in which an epoch leaves a slot.
void assertInstalled(const SlotMoment& before, const SlotMoment& after, const SlotArrival& arrival) {
  const bool stays = before.state == after.state && isContiguous(before, after.epoch);
  assert((after.state != SlotState::REPLICA || stays) && "rule 11: no epoch makes a replica in sync");
  const bool needsNoFailover = (stays && !isGiven(before)) || arrival.isFounding || arrival.isAlone;
  assert((after.state != SlotState::PRIMARY || needsNoFailover) && "rule 18: a new leader takes over before it serves");
}

// One store: if the process dies, the state is the old one or the new one.
void setState(const View& view, uint16_t slot, const SlotMoment& moment) {
  const bool isLocked = view.segments[view.segmentOf(slot)].lock.load(std::memory_order_relaxed) != 0;
  assert(isLocked && "rule 8: a slot's state changes under its segment's lock");
  Slot fresh = view.slots[slot];
  fresh.epoch = moment.epoch;
  fresh.state = static_cast<uint8_t>(moment.state);
  fresh.flags = moment.flags;
  uint64_t words = 0;
  memcpy(&words, &fresh, sizeof words);
  __atomic_store_n(reinterpret_cast<uint64_t*>(&view.slots[slot]), words, __ATOMIC_RELEASE);
  view.header->slotChanges.fetch_add(1, std::memory_order_release);
}

// Keeps a slot's coverage in step with its state (docs/internals/replication.md, rule 19).
void cover(const View& view, uint16_t slot, const SlotMoment& moment) {
  SlotCoverage* coverage = Coverage(view).find(slot);
  if (coverage == nullptr) return;
  const bool isPrimary = moment.state == SlotState::PRIMARY;
  const bool mayHide = isPrimary ? (moment.flags & SlotFlag::POSSIBLE_LOSS) != 0 : isLed(moment.state);
  if (!mayHide) coverage->staleBefore = 0;
  if (moment.state != SlotState::NONE && coverage->firstHeldIn == 0) coverage->firstHeldIn = moment.epoch;
  const bool isComplete = isPrimary ? coverage->staleBefore == 0 : moment.state == SlotState::REPLICA;
  if (isComplete) coverage->completeIn = moment.epoch;
  SlotDoubt* doubt = Coverage(view).findDoubt(slot);
  if (doubt == nullptr) return;
  if (!mayHide) doubt->awaitedBefore = 0;
  const bool isSure = isComplete && (isPrimary ? doubt->awaitedBefore == 0 : (moment.flags & SlotFlag::UNPROVEN) == 0);
  doubt->sureIn = isSure ? moment.epoch : std::min(doubt->sureIn, coverage->completeIn);
}

bool isSameMoment(const SlotMoment& a, const SlotMoment& b) {
  return a.state == b.state && a.flags == b.flags && a.epoch == b.epoch && a.leader == b.leader &&
         a.leaderEpoch == b.leaderEpoch;
}

bool hasSameReplicas(const ReplicaSet& a, const ReplicaSet& b) {
  return a.length == b.length && memcmp(a.replicas, b.replicas, sizeof a.replicas) == 0;
}

bool isEmpty(const View& view) {
  const auto hasEntries = [](const Segment& segment) { return segment.entries != 0; };
  return std::none_of(view.segments, view.segments + view.geometry.segments, hasEntries);
}

// Whether no installation has ever reached the last slot. The header does not tell: a migration sets its epoch.
bool hasNoReplicaSets(const View& view) {
  const auto last = static_cast<uint16_t>(view.slotCount() - 1);
  return view.slots[last].epoch == 0 && view.replicaSet(last).length == 0;
}

bool keepsOneCopy(const View& view, const Installation& installation) {
  return hasOneCopy(view) && installation.rf == 1 && installation.settledRf <= 1;
}

bool isReceiverIn(const ReplicaSet& replicaSet) {
  const int rank = replicaSet.rankOf(THIS_NODE);
  return rank >= 0 && roleOf(replicaSet.replicas[rank].role) == ReplicaRole::RECEIVER;
}

// Whether no other node can have the slot's history. A returning member may have had a stand-in.
bool isAloneIn(const ReplicaSet& replicaSet) {
  return replicaSet.length == 1 && replicaSet.replicas[0].peer == THIS_NODE &&
         roleOf(replicaSet.replicas[0].role) != ReplicaRole::RETURNING &&
         roleOf(replicaSet.replicas[0].role) != ReplicaRole::AWAY;
}

std::string withoutSlots(const View& view, std::string_view slots, std::string_view others) {
  std::string rest = noSlots(view);
  for (uint32_t slot = 0; slot < view.slotCount(); slot++) {
    if (hasSlot(slots, slot) && !hasSlot(others, slot)) addSlot(&rest, slot);
  }
  return rest;
}

// The epoch is stored first: a reader of the new factor then knows that it is not for slots of older epochs.
void installFactor(Header* header, const Installation& installation) {
  if (header->rf.load() == installation.rf && header->settledRf.load() == installation.settledRf) return;
  header->rfEpoch.store(installation.epoch);
  header->rf.store(installation.rf);
  header->settledRf.store(installation.settledRf);
}

}  // namespace

void putFirst(ReplicaSet* replicaSet, uint32_t rank) {
  std::rotate(replicaSet->replicas, replicaSet->replicas + rank, replicaSet->replicas + rank + 1);
}

SlotMoment momentOf(const View& view, uint16_t slot) {
  const Slot& word = view.slots[slot];
  const ReplicaSet& replicaSet = view.replicaSet(slot);
  return {static_cast<SlotState>(word.state), word.flags, word.epoch, leaderOf(view, replicaSet), word.leaderEpoch};
}

void setMoment(const View& view, uint16_t slot, const SlotMoment& moment) {
  const SlotMoment before = momentOf(view, slot);
  if (before.epoch != 0) assertTransition(before, moment);
  const bool beginsToLead = !isLed(before.state) && isLed(moment.state);
  assert((!beginsToLead || before.leader == view.nodeNumber) && "rule 34: only the first node of a replica set leads");
  view.slots[slot].leaderEpoch = moment.leaderEpoch;  // changes only after beginReplicaSet()
  cover(view, slot, moment);
  setState(view, slot, moment);
}

void changeFlags(const View& view, uint16_t slot, uint8_t cleared, uint8_t set) {
  SlotMoment moment = momentOf(view, slot);
  moment.flags = static_cast<uint8_t>((moment.flags & ~cleared) | set);
  setMoment(view, slot, moment);
}

void beginReplicaSet(const View& view, uint16_t slot, const ReplicaSet& replicaSet) {
  setState(view, slot, SlotMoment{});
  __atomic_thread_fence(__ATOMIC_RELEASE);
  view.storeReplicaSet(slot, replicaSet);
}

bool Installer::install(const Installation& installation) {
  const InstallLock lock(view_, workerIndex_);
  Header* header = view_.header;
  if (header->epoch.load(std::memory_order_acquire) >= installation.epoch) return false;
  uint64_t clock = 0;
  // A migrated arena has no replica sets either, but it has the items of its predecessor.
  const bool isFirst = hasNoReplicaSets(view_);
  isMigrated_ = isFirst && !isEmpty(view_);
  isReplacement_ = header->epoch.load() == 0 && !installation.isFounding && !isMigrated_;
  enlist(installation);
  const Standing before = installedStanding(view_);
  const Standing after = standingIn(installation, view_.nodeNumber);
  isLeaving_ = after == Standing::OUTSIDE && (before != Standing::OUTSIDE || isMigrated_);
  const bool isGivenUp = isLeaving_ && (isMigrated_ || isCountedOn(view_));
  mayKeep_ = (isGivenUp || !isLeaving_) && keepsOneCopy(view_, installation);
  if (after != Standing::OUTSIDE && !isFirst) admit(installation, before, after);
  installFactor(header, installation);
  transitions_.assign(installation.replicaSetCount, {});
  for (uint32_t i = 0; i < view_.geometry.segments; i++) {
    const Hold hold(locker_, &view_.segments[i]);
    for (uint32_t j = 0; j < view_.geometry.slotsPerSegment; j++) {
      const auto slot = static_cast<uint16_t>(i * view_.geometry.slotsPerSegment + j);
      installSlot(installation, slot);
      const uint32_t leader = view_.replicaSet(slot).replicas[0].peer;
      if (leader < PEERS_MAX) leading_.set(leader);
    }
    for (uint32_t peer = 0; peer < PEERS_MAX; peer++) {
      if (leaving_.test(peer)) *view_.peerSlotsOf(i, peer) = PeerSlots{};
    }
    clock = std::max(clock, view_.segments[i].clock);
  }
  header->epochClockMs.store(clock >> 16);
  reviewPeers();
  if (isGivenUp) noteForfeit(allSlots(view_), LeftOvers(view_, locker_).kept());
  header->epoch.store(installation.epoch, std::memory_order_release);
  return true;
}

void Installer::admit(const Installation& installation, Standing before, Standing after) {
  if (before == Standing::OUTSIDE) {
    enter(installation, LeftOvers(view_, locker_).kept());
    // The kept items were reported when the node left.
    if (forfeit_.droppedItems == 0) forfeit_ = {};
    return;
  }
  if (before == Standing::RECEIVER) return reviewReceived(installation);
  if (after == Standing::MEMBER) return;
  retire(installation.epoch);
  enter(installation, allSlots(view_));
}

// Leaves `completeIn` only on a copy that the node may keep: one that it led with all writes, and did not give away.
void Installer::noteLeaving(uint16_t slot, const SlotMoment& before) const {
  const bool isInDoubt = (before.flags & SlotFlag::POSSIBLE_LOSS) != 0;
  if (mayKeep_ && before.state != SlotState::REPLICA && !isGiven(before) && !isInDoubt) return;
  if (SlotCoverage* coverage = Coverage(view_).find(slot)) coverage->completeIn = 0;
}

// Takes a node that has slept through its removal out of all replica sets, so that it serves nothing while it is
// emptied.
void Installer::retire(uint32_t epoch) {
  changeSlots(view_, locker_, allSlots(view_), [&](uint16_t slot) {
    const SlotMoment before = momentOf(view_, slot);
    cover(view_, slot, before);
    noteLeaving(slot, before);
    if (SlotCoverage* coverage = Coverage(view_).find(slot)) coverage->keptSince = epoch;
    setState(view_, slot, SlotMoment{SlotState::NONE, 0, std::max(before.epoch, 1U), 0, 0});
    view_.storeReplicaSet(slot, ReplicaSet{});
  });
}

// Empties a node that is in no replica set. No replica set names it before this has ended, so after a death the next
// installer repeats it. `held`: the slots whose items have not been reported as dropped.
void Installer::enter(const Installation& installation, std::string_view held) {
  LeftOvers leftOvers(view_, locker_);
  const std::string complete = leftOvers.kept();
  std::string kept = noSlots(view_);
  for (uint32_t slot = 0; slot < view_.slotCount() && mayKeep_; slot++) {
    const ReplicaSet replicaSet = replicaSetOf(installation, static_cast<uint16_t>(slot));
    const bool hasLeader = leaderOf(view_, replicaSet) != 0 && replicaSet.replicas[0].peer != THIS_NODE;
    if (hasSlot(complete, slot) && hasLeader && isReceiverIn(replicaSet)) addSlot(&kept, slot);
  }
  noteForfeit(held, kept);
  leftOvers.remove(withoutSlots(view_, allSlots(view_), kept), installation.epoch);
  changeSlots(view_, locker_, allSlots(view_), [&](uint16_t slot) {
    changeFlags(view_, slot, UINT8_MAX, 0);
    view_.replicaSet(slot).heldUntilMs = 0;
    if (SlotCoverage* coverage = Coverage(view_).find(slot)) coverage->keptSince = installation.epoch;
    if (isAloneIn(replicaSetOf(installation, slot))) Coverage(view_).raiseFloor(slot, installation.epoch);
  });
  forgetPeers();
}

void Installer::forgetPeers() {
  for (uint32_t peer = 0; peer < PEERS_MAX; peer++) {
    if (view_.peers[peer].node.load() == 0) continue;
    view_.peers[peer].watermark.store(0);
    view_.peers[peer].provenEpoch.store(0);
    for (uint32_t i = 0; i < view_.geometry.segments; i++) {
      const Hold hold(locker_, &view_.segments[i]);
      *view_.peerSlotsOf(i, peer) = PeerSlots{};
    }
  }
}

// A joining node may lose a slot's leader before it has all of the slot. A copy that it kept then misses deletes for
// good, and so does a slot that is left to this node alone.
void Installer::reviewReceived(const Installation& installation) {
  std::string unproven = noSlots(view_);
  std::string orphaned = noSlots(view_);
  changeSlots(view_, locker_, allSlots(view_), [&](uint16_t slot) {
    const SlotMoment before = momentOf(view_, slot);
    const ReplicaSet replicaSet = replicaSetOf(installation, slot);
    if (before.state != SlotState::JOINING || before.epoch >= installation.epoch) return;
    if (isAloneIn(replicaSet)) addSlot(&orphaned, slot);
    if (isKeptCopy(view_, slot) && leaderOf(view_, replicaSet) != before.leader) addSlot(&unproven, slot);
  });
  noteForfeit(unproven, noSlots(view_));
  LeftOvers(view_, locker_).remove(unproven, installation.epoch);
  changeSlots(view_, locker_, orphaned, [&](uint16_t slot) { Coverage(view_).raiseFloor(slot, installation.epoch); });
}

void Installer::noteForfeit(std::string_view held, std::string_view kept) {
  LeftOvers leftOvers(view_, locker_);
  const std::string all = allSlots(view_);
  forfeit_ = {leftOvers.countItems(withoutSlots(view_, held, kept)), 0};
  // The kept slots have most of the items, so it is quicker to walk through the others.
  if (kept != noSlots(view_)) {
    const uint64_t items = leftOvers.countItems(all);
    forfeit_.keptItems = items - std::min(items, leftOvers.countItems(withoutSlots(view_, all, kept)));
  }
  view_.header->staleItemsDropped.fetch_add(forfeit_.droppedItems, std::memory_order_relaxed);
}

// Adds every node of the new replica sets to the table of peers. Marks those that no replica set names any more as
// leaving, unless there is a link to them.
void Installer::enlist(const Installation& installation) {
  std::vector<bool> isNamed(UINT16_MAX + 1, false);
  const size_t elements = installation.replicaSetCount * REPLICAS_MAX;
  for (size_t i = 0; i < elements; i++) isNamed[installation.replicaSets[i]] = true;
  for (uint32_t i = 0; i < PEERS_MAX; i++) {
    const uint32_t node = view_.peers[i].node.load();
    leaving_[i] = node != 0 && !isNamed[node & UINT16_MAX] && !Rings(view_).hasRing(i);
  }
  peerOf_.assign(UINT16_MAX + 1, NO_PEER);
  peerOf_[view_.nodeNumber] = THIS_NODE;
  for (uint32_t node = 1; node <= UINT16_MAX; node++) {
    if (!isNamed[node] || node == view_.nodeNumber) continue;
    uint32_t peer = addPeer(static_cast<uint16_t>(node));
    if (peer == NO_PEER && freeUnused()) peer = addPeer(static_cast<uint16_t>(node));
    peerOf_[node] = static_cast<uint8_t>(peer);
  }
}

// Frees the table entries of leaving peers that the installed replica sets do not name either. A node that left an
// epoch ago keeps its entry if it had a link or sent a heartbeat then, and a full table needs that entry now. False:
// there is none.
bool Installer::freeUnused() {
  std::bitset<PEERS_MAX> unused = leaving_;
  for (uint32_t slot = 0; slot < view_.slotCount(); slot++) {
    const auto local = static_cast<uint16_t>(slot);
    const Hold hold(locker_, &view_.segments[view_.segmentOf(local)]);
    eachPeer(view_.replicaSet(local), [&](uint32_t peer, const Replica&) { unused.reset(peer); });
  }
  for (uint32_t peer = 0; peer < PEERS_MAX; peer++) {
    if (!unused.test(peer)) continue;
    for (uint32_t i = 0; i < view_.geometry.segments; i++) {
      const Hold hold(locker_, &view_.segments[i]);
      *view_.peerSlotsOf(i, peer) = PeerSlots{};
    }
    view_.peers[peer].node.store(0, std::memory_order_release);
    leaving_.reset(peer);
  }
  return unused.any();
}

// Adds a node to the table of peers, for which items may have to go. NO_PEER: there is no room for it.
uint32_t Installer::addPeer(uint16_t node) {
  uint32_t peer = NO_PEER;
  evictUntil([&] {
    peer = Peers(view_).add(node, workerIndex_);
    return peer != NO_PEER;
  });
  evictUntil([&] { return Coverage::prepare(view_, workerIndex_); });
  return peer;
}

template <typename Allocate>
void Installer::evictUntil(Allocate allocate) {
  if (allocate()) return;
  Log fresh(view_, workerIndex_, LOG_NEW);
  Log kept(view_, workerIndex_, LOG_KEPT);
  Evictor evictor(view_, locker_, fresh, kept, view_.seed.first);
  while (Pool(view_).countFree() == 0 && evictor.run(nowMs(view_)) && !allocate()) {
  }
  fresh.close();
  kept.close();
}

// Frees the table entries of peers that leave. A peer that leads no slot any more may write its watermark again:
// noteReign() has kept the old one with each slot that it led.
void Installer::reviewPeers() {
  for (uint32_t i = 0; i < PEERS_MAX; i++) {
    Peer& peer = view_.peers[i];
    if (leaving_.test(i)) peer.node.store(0, std::memory_order_release);
    else if (peer.node.load() != 0) Peers(view_).settle(i);
    if (!leading_.test(i)) peer.watermark.fetch_and(~WATERMARK_STANDS);
  }
}

ReplicaSet Installer::replicaSetOf(const Installation& installation, uint16_t slot) const {
  ReplicaSet replicaSet = {};
  const size_t first = static_cast<size_t>(installation.replicaSetOf[slot]) * REPLICAS_MAX;
  while (replicaSet.length < REPLICAS_MAX && installation.replicaSets[first + replicaSet.length] != 0) {
    replicaSet.replicas[replicaSet.length] = {peerOf_[installation.replicaSets[first + replicaSet.length]],
                                              installation.roles[first + replicaSet.length]};
    replicaSet.length++;
  }
  return replicaSet;
}

// What a slot's new replica set means for this node.
SlotArrival Installer::arrivalOf(const Installation& installation, const ReplicaSet& old,
                                 const ReplicaSet& replicaSet) const {
  const int rank = replicaSet.rankOf(THIS_NODE);
  SlotArrival arrival;
  arrival.epoch = installation.epoch;
  arrival.leader = leaderOf(view_, replicaSet);
  arrival.isLeader = arrival.leader == view_.nodeNumber;
  arrival.isCopy = !arrival.isLeader && rank >= 0 && roleOf(replicaSet.replicas[rank].role) != ReplicaRole::AWAY;
  arrival.isFounding = installation.isFounding;
  arrival.isAlone = installation.rf == 1 && isAloneIn(replicaSet);
  arrival.hasLostCopy = losesCopy(old, replicaSet);
  arrival.wasBypassed = wasBypassed(old, replicaSet);
  return arrival;
}

void Installer::installSlot(const Installation& installation, uint16_t slot) {
  SlotMoment before = momentOf(view_, slot);
  if (before.epoch >= installation.epoch) return;  // installed already by a process that died before it had finished
  const ReplicaSet old = view_.replicaSetCopy(slot);
  const uint32_t leader = old.replicas[0].peer;
  const bool isProven = leader < PEERS_MAX && view_.peers[leader].provenEpoch.load() == before.epoch;
  if (isCopy(before.state) && isProven) before.flags = static_cast<uint8_t>(before.flags & ~SlotFlag::UNPROVEN);
  const Transition& transition = transitionOf(installation, slot, old, before);
  const SlotMoment& after = transition.after;
  ReplicaSet replicaSet = transition.replicaSet;
  noteReign(&replicaSet, before, after, old);
  noteCoverage(slot, before, after, replicaSet);
  if (isLeaving_) noteLeaving(slot, before);
  if (isLed(after.state)) goOnAbove(slot, replicaSet.heldUntilMs);
  beginReplicaSet(view_, slot, replicaSet);
  noteCopies(slot, before, after, old, replicaSet);
  setMoment(view_, slot, after);
}

const Installer::Transition& Installer::transitionOf(const Installation& installation, uint16_t slot,
                                                     const ReplicaSet& old, const SlotMoment& before) {
  Transition& last = transitions_[installation.replicaSetOf[slot]];
  if (last.after.epoch != 0 && isSameMoment(last.before, before) && hasSameReplicas(last.old, old)) return last;
  ReplicaSet replicaSet = replicaSetOf(installation, slot);
  keepLeader(view_, &replicaSet, old, before, isContiguous(before, installation.epoch));
  const SlotArrival arrival = arrivalOf(installation, old, replicaSet);
  const bool isHanded = wasHandedUnnoticed(view_, old, replicaSet, before, arrival);
  const SlotMoment after = afterInstall(isHanded ? afterYield(before, arrival.leader, 0) : before, arrival);
  assertInstalled(before, after, arrival);
  last = {old, before, replicaSet, after};
  return last;
}

// Notes who led the slot before, and up to which moment this node has that leader's writes. That is the leader's last
// watermark: later ones say nothing about slots that it no longer leads.
void Installer::noteReign(ReplicaSet* replicaSet, const SlotMoment& before, const SlotMoment& after,
                          const ReplicaSet& old) const {
  // The target of a hand-over without a response may have led, and no watermark says which of its writes this node has.
  if (!isContiguous(before, after.epoch) || isGiven(before)) return;
  if (before.leader == after.leader) {
    replicaSet->leaderBefore = old.leaderBefore;
    replicaSet->heldUntilMs = old.heldUntilMs;
    return;
  }
  replicaSet->leaderBefore = before.leader;
  const uint32_t leader = Peers(view_).find(before.leader);
  if (before.state == SlotState::PRIMARY) replicaSet->heldUntilMs = SINCE_NOTHING;
  if (before.state == SlotState::REPLICA && leader != NO_PEER)
    replicaSet->heldUntilMs = watermarkOf(view_, old) & SINCE_NOTHING;
}

void Installer::noteCoverage(uint16_t slot, const SlotMoment& before, const SlotMoment& after,
                             const ReplicaSet& replicaSet) const {
  // An empty node that has nobody to ask has forgotten all earlier deletes, so other nodes' left-overs are stale.
  if (isReplacement_ && before.epoch == 0 && isAloneIn(replicaSet)) Coverage(view_).raiseFloor(slot, after.epoch);
  // The state may be older than the table.
  cover(view_, slot, before);
  SlotCoverage* coverage = Coverage(view_).find(slot);
  if (coverage == nullptr || before.epoch != 0) return;
  // The items of a migrated arena may be of any age.
  if (isMigrated_) coverage->firstHeldIn = 1;
  if (isReplacement_) coverage->keptSince = after.epoch + 1;
}

// A replica that has everything up to `heldUntilMs` is sent only what is younger. So new versions must be above that
// moment, even if this node's clock is behind the former leader's.
void Installer::goOnAbove(uint16_t slot, uint64_t heldUntilMs) const {
  if (heldUntilMs == SINCE_NOTHING) return;
  uint64_t& clock = view_.segments[view_.segmentOf(slot)].clock;
  clock = std::max(clock, heldUntilMs << 16);
}

// Updates the bits of a slot's replicas (peers.h) for the new epoch. A leader that stays keeps them. A new leader that
// was in sync with the old one knows that the old one is in sync too, unless its incarnation has changed. It marks
// every other replica for a full resync. A replica keeps the bits of its leader, in which meet() records a new
// incarnation, and after a hand-over those of the replicas that were in sync then.
void Installer::noteCopies(uint16_t slot, const SlotMoment& before, const SlotMoment& after, const ReplicaSet& old,
                           const ReplicaSet& replicaSet) {
  Peers peers(view_);
  const bool isConsecutive = isContiguous(before, after.epoch);
  const bool keepsBooks = isConsecutive && isLed(before.state) && isLed(after.state);
  const bool isFounded = after.state == SlotState::PRIMARY && before.epoch == 0;
  const bool mayStay = isLed(after.state) || (after.flags & SlotFlag::HANDED) != 0;
  eachPeer(old, [&](uint32_t peer, const Replica& replica) {
    const uint16_t node = view_.nodeOf(replica);
    const bool isLeaderStill = isConsecutive && node == before.leader && node == after.leader;
    const bool stays = (mayStay && replicaSet.rankOf(peer) >= 0) || isLeaderStill;
    if (!stays) peers.forget(slot, peer);
  });
  if (!isLed(after.state)) return;
  eachPeer(replicaSet, [&](uint32_t peer, const Replica& replica) {
    PeerSlots& slots = peers.slotsOf(slot, peer);
    const uint32_t bit = peers.bitOf(slot);
    if (keepsBooks && old.rankOf(peer) >= 0) {
      if (roleOf(replica.role) != ReplicaRole::AWAY) return;
      clearBits(&slots.synced, bit);
      clearBits(&slots.told, bit);
      return;
    }
    const bool hasLost = (slots.whole & bit) != 0;
    peers.forget(slot, peer);
    const bool wasReplica = isConsecutive && before.state == SlotState::REPLICA;
    const bool isOldLeader = wasReplica && view_.nodeOf(replica) == before.leader;
    const bool lacksNothing = isFounded || (isOldLeader && !hasLost);
    if (!lacksNothing) peers.beginWhole(slot, peer);
    // This node may have led in the epochs that it missed, and may have declared this replica in sync then.
    if (!isFounded && !isConsecutive && roleOf(replica.role) != ReplicaRole::AWAY) setBits(&slots.told, bit);
  });
}

void Installer::resume(bool isWhole) {
  const InstallLock lock(view_, workerIndex_);
  for (uint32_t i = 0; i < view_.geometry.segments; i++) {
    const Hold hold(locker_, &view_.segments[i]);
    for (uint32_t j = 0; j < view_.geometry.slotsPerSegment; j++) {
      resumeSlot(static_cast<uint16_t>(i * view_.geometry.slotsPerSegment + j), isWhole);
    }
  }
  Peers peers(view_);
  for (uint32_t i = 0; i < PEERS_MAX; i++) {
    if (view_.peers[i].node.load() == 0) continue;
    view_.peers[i].sendingOwner.store(0);
    view_.peers[i].heardAtMs.store(0);
    peers.settle(i);
  }
}

// The links of the earlier process are gone, so no replica counts as in sync. Each may still believe that it is, and
// stays `told`.
void Installer::resumeSlot(uint16_t slot, bool isWhole) {
  const SlotMoment before = momentOf(view_, slot);
  const SlotMoment after = afterResume(before, isWhole, view_.isOnlyCopy(slot));
  setMoment(view_, slot, after);
  Peers peers(view_);
  ReplicaSet& replicaSet = view_.replicaSet(slot);
  if (!isWhole) replicaSet.heldUntilMs = 0;
  eachPeer(replicaSet, [&](uint32_t peer, const Replica& replica) {
    peers.unsend(view_.segmentOf(slot), peer);
    if (!isLed(after.state)) return peers.forget(slot, peer);
    if (!isWhole) peers.missWhole(slot, peer);
    PeerSlots& slots = peers.slotsOf(slot, peer);
    clearBits(&slots.synced, peers.bitOf(slot));
    if (roleOf(replica.role) != ReplicaRole::AWAY) setBits(&slots.told, peers.bitOf(slot));
  });
}

}  // namespace henge
