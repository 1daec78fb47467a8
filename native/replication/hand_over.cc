#include "hand_over.h"

#include <algorithm>
#include <cassert>
#include <utility>

#include "../store/coverage.h"
#include "installer.h"

namespace henge {

namespace {

// A seal is abandoned if its worker has not tried to end it for so long.
constexpr uint64_t SEAL_MS_MAX = 250;
constexpr uint8_t BUSY_FLAGS = SlotFlag::DEPOSED | SlotFlag::MERGING | SlotFlag::SEALED | SlotFlag::GIVEN;

// A partner is a replica that must be in sync before the slot changes hands: a present member of the old replica set or
// of the new one. A stand-in of the old set may be a member of the new one.
bool isPartner(uint8_t roleBits) {
  const bool isOfNext = (roleBits & ReplicaMark::NEXT) != 0 && roleOf(roleBits) != ReplicaRole::AWAY;
  return roleOf(roleBits) == ReplicaRole::MEMBER || roleOf(roleBits) == ReplicaRole::RECEIVER || isOfNext;
}

}  // namespace

bool HandOver::isFromLeader(uint16_t slot, const Arrival& arrival) const {
  if (arrival.sender == 0) return !arrival.isMerge;
  const SlotMoment moment = momentOf(view_, slot);
  return isCopy(moment.state) && moment.leader == arrival.sender && arrival.epoch >= moment.leaderEpoch;
}

bool HandOver::hasSay(uint16_t slot, const Arrival& arrival) {
  assert(holdsLock(view_, locker_, slot) && "rule 4: a write is checked and applied under one lock");
  if (arrival.sender != 0) {
    const ReplicaSet& replicaSet = view_.replicaSet(slot);
    const bool isKnown = view_.nodeOf(replicaSet.replicas[0]) == arrival.sender &&
                         (replicaSet.replicas[0].role & ReplicaMark::GOAL) == 0;
    if (!isKnown) follow(slot, arrival);
  }
  return arrival.sender == 0 || isFromLeader(slot, arrival) || (arrival.isMerge && peers_.isLedHere(slot));
}

// Whether every partner has every write of this node.
bool HandOver::isEverybodySynced(uint16_t slot) const {
  const ReplicaSet& replicaSet = view_.replicaSet(slot);
  const uint32_t bit = peers_.bitOf(slot);
  for (uint32_t i = 1; i < replicaSet.length && i < REPLICAS_MAX; i++) {
    if (!isPartner(replicaSet.replicas[i].role)) continue;
    if (replicaSet.replicas[i].peer >= PEERS_MAX) return false;
    const PeerSlots& slots = peers_.slotsOf(slot, replicaSet.replicas[i].peer);
    if ((slots.synced & bit) == 0 || ((slots.missed | slots.sending) & bit) != 0) return false;
  }
  return true;
}

std::string HandOver::seal(uint16_t goal, std::string_view slots, uint32_t slotsMax) {
  std::string sealed = noSlots(view_);
  uint32_t count = 0;
  const uint64_t nowMicroseconds = steadyMicroseconds(view_);
  changeSlots(view_, locker_, slots, [&](uint16_t slot) {
    if (count == slotsMax || Coverage(view_).unsureBefore(slot) != 0) return;
    const SlotMoment moment = momentOf(view_, slot);
    const bool isOpen = moment.state == SlotState::PRIMARY && (moment.flags & BUSY_FLAGS) == 0;
    const ReplicaSet& replicaSet = view_.replicaSet(slot);
    const bool isStaying = goal == view_.nodeNumber && (replicaSet.replicas[0].role & ReplicaMark::HOME) != 0;
    if (!isOpen || !(isStaying || isGoal(replicaSet, view_.rankOfNode(replicaSet, goal))) || !isEverybodySynced(slot))
      return;
    changeFlags(view_, slot, 0, SlotFlag::SEALED);
    addSlot(&sealed, slot);
    count++;
    sealedAtMicroseconds_[slot] = nowMicroseconds;
  });
  if (count > 0) view_.header->sealedAtMs.store(steadyMs(view_));
  return sealed;
}

// The worker that sealed these slots may hang or be dead, so any worker may open them.
void HandOver::openForgotten() {
  uint64_t sealedAtMs = view_.header->sealedAtMs.load(std::memory_order_relaxed);
  if (sealedAtMs == 0 || steadyMs(view_) < sealedAtMs + SEAL_MS_MAX) return;
  if (!view_.header->sealedAtMs.compare_exchange_strong(sealedAtMs, 0)) return;
  unseal(allSlots(view_), false);
}

void HandOver::unseal(std::string_view slots, bool isGivenToo) {
  const uint8_t opened = isGivenToo ? SlotFlag::SEALED | SlotFlag::GIVEN : SlotFlag::SEALED;
  changeSlots(view_, locker_, slots, [&](uint16_t slot) {
    const SlotMoment moment = momentOf(view_, slot);
    if (moment.state != SlotState::PRIMARY || (!isGivenToo && (moment.flags & SlotFlag::GIVEN) != 0)) return;
    changeFlags(view_, slot, opened, 0);
    noteOpen(slot);
  });
}

// Changes the flags of those sealed slots that have no frame in flight, and returns them. The rings are read before the
// missed bits: a frame that was lost is marked as missed before it leaves its ring, so one of the two looks finds it.
std::string HandOver::endSeal(std::string_view slots, uint8_t cleared, uint8_t set) {
  view_.header->sealedAtMs.store(steadyMs(view_));
  const std::string inFlight = rings_.slotsInFlight();
  std::string ended = noSlots(view_);
  changeSlots(view_, locker_, slots, [&](uint16_t slot) {
    const SlotMoment moment = momentOf(view_, slot);
    const bool isSealed = moment.state == SlotState::PRIMARY && (moment.flags & BUSY_FLAGS) == SlotFlag::SEALED;
    if (!isSealed || hasSlot(inFlight, slot) || !isEverybodySynced(slot)) return;
    changeFlags(view_, slot, cleared, set);
    addSlot(&ended, slot);
    if ((set & SlotFlag::SETTLED) != 0) noteOpen(slot);
  });
  return ended;
}

// The result includes slots that were accepted before, since the source may have lost that response.
std::string HandOver::acceptLead(uint16_t former, uint32_t epoch, std::string_view slots) {
  std::string accepted = noSlots(view_);
  changeSlots(view_, locker_, slots, [&](uint16_t slot) {
    // If a failover of the slot is under way here, this ends it: the source still leads.
    follow(slot, Arrival{former, epoch});
    const SlotMoment before = momentOf(view_, slot);
    if (before.epoch != epoch) return;
    const ReplicaSet& replicaSet = view_.replicaSet(slot);
    const int rank = replicaSet.rankOf(THIS_NODE);
    const bool isDone =
        before.state == SlotState::PRIMARY && rank == 0 && (replicaSet.replicas[0].role & ReplicaMark::GOAL) != 0;
    if (!isDone) {
      if (before.state != SlotState::REPLICA || before.leader != former || !isGoal(replicaSet, rank)) return;
      lead(slot, before, static_cast<uint32_t>(rank));
    }
    addSlot(&accepted, slot);
  });
  return accepted;
}

// Makes this node the leader of a slot that it was given. The source and all partners are in sync; any other replica is
// marked for a full resync. So is a partner whose arena may not be the one that the source knew: this node has seen it
// replaced, or has not met it, and would not notice that.
void HandOver::lead(uint16_t slot, const SlotMoment& before, uint32_t rank) {
  assert(before.state == SlotState::REPLICA && "rule 33: only a replica in sync accepts a slot");
  ReplicaSet replicaSet = view_.replicaSetCopy(slot);
  const uint32_t former = peers_.find(before.leader);
  replicaSet.leaderBefore = before.leader;
  replicaSet.heldUntilMs = SINCE_NOTHING;
  putFirst(&replicaSet, rank);
  beginReplicaSet(view_, slot, replicaSet);
  eachPeer(replicaSet, [&](uint32_t peer, const Replica& replica) {
    const bool isReplaced = (peers_.slotsOf(slot, peer).whole & peers_.bitOf(slot)) != 0;
    const bool isSameArena = view_.peers[peer].incarnation.load() != 0 && !isReplaced;
    peers_.forget(slot, peer);
    if (roleOf(replica.role) != ReplicaRole::AWAY) setBits(&peers_.slotsOf(slot, peer).told, peers_.bitOf(slot));
    const bool lacksNothing = (isPartner(replica.role) && isSameArena) || peer == former;
    if (lacksNothing) setBits(&peers_.slotsOf(slot, peer).synced, peers_.bitOf(slot));
    else peers_.beginWhole(slot, peer);
  });
  setMoment(view_, slot, afterAccepted(before, view_.nodeNumber));
}

void HandOver::yield(uint16_t leader, uint32_t epoch, std::string_view slots) {
  changeSlots(view_, locker_, slots, [&](uint16_t slot) {
    noteOpen(slot);
    const SlotMoment before = momentOf(view_, slot);
    const int rank = view_.rankOfNode(view_.replicaSet(slot), leader);
    const bool mayYield = isGiven(before) || before.state == SlotState::FAILING_OVER;
    if (before.epoch == epoch && mayYield && rank > 0) yieldTo(slot, before, static_cast<uint32_t>(rank));
  });
}

void HandOver::noteHeir(uint16_t leader, uint32_t epoch, std::string_view slots) {
  changeSlots(view_, locker_, slots, [&](uint16_t slot) {
    const SlotMoment moment = momentOf(view_, slot);
    const bool isMeant = moment.epoch == epoch && moment.leader == leader && !peers_.isLedHere(slot);
    if (isMeant) changeFlags(view_, slot, 0, SlotFlag::INHERITED);
  });
}

// The next leader counts if noteHeir() named it. If this node handed the slot to a whole replica set, every partner of
// that moment counts too: yieldTo() has marked them as `synced`.
Heirs HandOver::heirsOf(uint16_t slot) {
  const Hold hold(locker_, &view_.segments[view_.segmentOf(slot)]);
  Heirs heirs;
  if (peers_.isLedHere(slot)) return heirs;
  const SlotMoment moment = momentOf(view_, slot);
  const ReplicaSet& replicaSet = view_.replicaSet(slot);
  const bool isHanded = (moment.flags & SlotFlag::HANDED) != 0;
  const bool hasHeir = isHanded || (moment.flags & SlotFlag::INHERITED) != 0;
  const bool isInSync = moment.state == SlotState::REPLICA;
  // A leader names itself as the heir before it serves, and so before it declares this node in sync.
  heirs.isFinal = hasHeir || isInSync;
  const bool isLedByGoal = (replicaSet.replicas[0].role & ReplicaMark::GOAL) != 0;
  if (isInSync && isLedByGoal && moment.leaderEpoch == moment.epoch) heirs.handedInEpoch = moment.epoch;
  eachPeer(replicaSet, [&](uint32_t peer, const Replica& replica) {
    const bool wasPartner = isHanded && (peers_.slotsOf(slot, peer).synced & peers_.bitOf(slot)) != 0;
    heirs.complete[peer] = hasHeir && (&replica == replicaSet.replicas || wasPartner);
    heirs.voters[peer] = roleOf(replica.role) != ReplicaRole::AWAY && isVoterOf(replicaSet, replica.role, false);
  });
  return heirs;
}

// Records how long the slot was sealed, once it takes writes again here or on the target. The time is unknown if
// another worker sealed the slot.
void HandOver::noteOpen(uint16_t slot) {
  const uint64_t sealedAtMicroseconds = std::exchange(sealedAtMicroseconds_[slot], 0);
  if (sealedAtMicroseconds == 0) return;
  uint64_t& longest = view_.counters[workerIndex_].sealedMicrosecondsMax;
  longest = std::max(longest, steadyMicroseconds(view_) - sealedAtMicroseconds);
}

void HandOver::yieldTo(uint16_t slot, const SlotMoment& before, uint32_t rank) {
  assert((before.state != SlotState::PRIMARY || isGiven(before)) && "rule 33: a leader yields only what it has given");
  ReplicaSet replicaSet = view_.replicaSetCopy(slot);
  replicaSet.leaderBefore = before.leader;
  replicaSet.heldUntilMs =
      before.state == SlotState::JOINING || before.state == SlotState::FAILING_OVER ? 0 : SINCE_NOTHING;
  putFirst(&replicaSet, rank);
  eachPeer(replicaSet, [&](uint32_t peer, const Replica& replica) {
    peers_.forget(slot, peer);
    const bool isHeir = isGiven(before) && isPartner(replica.role);
    if (isHeir) setBits(&peers_.slotsOf(slot, peer).synced, peers_.bitOf(slot));
  });
  beginReplicaSet(view_, slot, replicaSet);
  setMoment(view_, slot, afterYield(before, view_.nodeOf(replicaSet.replicas[0]), heirsAfterGiving(slot)));
}

// Decides which replicas count as acknowledgements for writes that are still pending here
// (docs/internals/replication.md, rule 25). Every present replica was in sync when the slot was given. If the replica
// set is incomplete, only the target is sure to count, and only together with this node's own copy. So this node must
// stay in the set.
uint8_t HandOver::heirsAfterGiving(uint16_t slot) const {
  const ReplicaSet& replicaSet = view_.replicaSet(slot);
  uint32_t count = 0;
  bool isStaying = false;
  for (uint32_t i = 0; i < replicaSet.length && i < REPLICAS_MAX; i++) {
    if (!isVoter(view_, slot, replicaSet.replicas[i].role) || !isPartner(replicaSet.replicas[i].role)) continue;
    count++;
    isStaying = isStaying || replicaSet.replicas[i].peer == THIS_NODE;
  }
  if (count >= view_.header->rf.load(std::memory_order_relaxed)) return SlotFlag::HANDED;
  return isStaying ? SlotFlag::INHERITED : uint8_t{0};
}

// A frame of the source names it as the leader until the target's first frame arrives; from then on the target leads.
// Items of a walk count only on replicas, because a leader may have requested that walk itself.
void HandOver::follow(uint16_t slot, const Arrival& arrival) {
  const ReplicaSet& replicaSet = view_.replicaSet(slot);
  const int rank = view_.rankOfNode(replicaSet, arrival.sender);
  if (rank < 0) return;
  const uint8_t mark = replicaSet.replicas[rank].role & (ReplicaMark::FORMER | ReplicaMark::GOAL);
  const SlotMoment moment = momentOf(view_, slot);
  const bool isHeard = (moment.flags & SlotFlag::GOAL_HEARD) != 0;
  if (mark == 0 || moment.epoch != arrival.epoch || (mark == ReplicaMark::FORMER && (isHeard || isGiven(moment))))
    return;
  const bool mayYield = isGiven(moment) || moment.state == SlotState::FAILING_OVER;
  if (!isCopy(moment.state) && (arrival.isMerge || !mayYield)) return;
  if (rank > 0) yieldTo(slot, moment, static_cast<uint32_t>(rank));
  if (mark == ReplicaMark::GOAL && !isHeard) changeFlags(view_, slot, 0, SlotFlag::GOAL_HEARD);
}

}  // namespace henge
