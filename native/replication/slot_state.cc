#include "slot_state.h"

namespace henge {

namespace {

SlotState whenLeading(const SlotMoment& before, const SlotArrival& arrival) {
  // After this node gave the slot away, the next leader may have led already, and be gone now.
  const bool isFirst = arrival.isFounding && before.epoch == 0;
  const bool ledOrNew = before.leader == 0 || before.leader == arrival.leader;
  const bool isInDoubt = before.state == SlotState::FAILING_OVER || (before.flags & SlotFlag::POSSIBLE_LOSS) != 0;
  const bool isOnlyOne = arrival.isAlone && !isGiven(before) && ledOrNew && !isInDoubt;
  if (isFirst || isOnlyOne) return SlotState::PRIMARY;
  const bool leadsOn = before.state == SlotState::PRIMARY && before.leader == arrival.leader && !isGiven(before);
  return leadsOn && isContiguous(before, arrival.epoch) ? SlotState::PRIMARY : SlotState::FAILING_OVER;
}

SlotState whenCopy(const SlotMoment& before, const SlotArrival& arrival) {
  const bool stays =
      before.state == SlotState::REPLICA && isContiguous(before, arrival.epoch) && before.leader == arrival.leader;
  return stays ? SlotState::REPLICA : SlotState::JOINING;
}

// A state that stays under the same leader keeps its flags, except the PASSING ones. A state that changes gets DETACHED
// if this node was in sync: its response then counts in the next leader's failover. A leader with POSSIBLE_LOSS was not
// in sync with its predecessor. A node without a copy receives neither writes nor hand-overs, so its DETACHED ends
// after one epoch.
uint8_t flagsAfter(const SlotMoment& before, const SlotArrival& arrival, SlotState state) {
  constexpr uint8_t PASSING =
      SlotFlag::DEPOSED | SlotFlag::SEALED | SlotFlag::GIVEN | SlotFlag::GOAL_HEARD | SlotFlag::SETTLED;
  const bool isConsecutive = isContiguous(before, arrival.epoch);
  const bool isSameLeader = isConsecutive && before.leader == arrival.leader;
  // HANDED refers to the slot's current leader, and lasts as long as that node leads.
  const bool isHanded = before.state != SlotState::PRIMARY && isSameLeader && (before.flags & SlotFlag::HANDED) != 0;
  const uint8_t handed = isHanded ? SlotFlag::HANDED : uint8_t{0};
  if (before.state == SlotState::NONE) return handed;
  if (before.state == state && isSameLeader) {
    const uint8_t doubt = arrival.isCopy && arrival.hasLostCopy ? SlotFlag::UNPROVEN : uint8_t{0};
    return static_cast<uint8_t>((before.flags & ~PASSING) | doubt | handed);
  }
  if (state == SlotState::PRIMARY || state == SlotState::REPLICA) return 0;
  const bool ledKnowingAll = before.state == SlotState::PRIMARY && (before.flags & SlotFlag::POSSIBLE_LOSS) == 0;
  const bool wasProven = before.state == SlotState::REPLICA && (before.flags & SlotFlag::UNPROVEN) == 0;
  const bool wasInSync = wasProven || ledKnowingAll;
  const uint8_t bypassed = arrival.isLeader && arrival.wasBypassed ? SlotFlag::UNPROVEN : uint8_t{0};
  if (isConsecutive && wasInSync) return static_cast<uint8_t>(SlotFlag::DETACHED | handed | bypassed);
  return isSameLeader ? static_cast<uint8_t>((before.flags & SlotFlag::DETACHED) | handed) : 0;
}

}  // namespace

bool isContiguous(const SlotMoment& before, uint32_t epoch) {
  return before.epoch != 0 && before.epoch + 1 == epoch;
}

SlotMoment afterInstall(const SlotMoment& before, const SlotArrival& arrival) {
  SlotMoment after;
  after.epoch = arrival.epoch;
  after.leader = arrival.leader;
  if (arrival.isLeader) {
    after.state = whenLeading(before, arrival);
  } else if (arrival.isCopy) {
    after.state = whenCopy(before, arrival);
  }
  const bool isConsecutive = isContiguous(before, arrival.epoch);
  const bool isSameLeader = isConsecutive && before.leader == arrival.leader;
  after.flags = flagsAfter(before, arrival, after.state);
  after.leaderEpoch = isSameLeader ? before.leaderEpoch : arrival.epoch;
  return after;
}

SlotMoment afterResume(const SlotMoment& before, bool isWhole, bool isAlone) {
  SlotMoment after = isWhole ? before : afterLoss(before, isAlone);
  if (after.state == SlotState::REPLICA) after.state = SlotState::JOINING;
  if (after.state == SlotState::JOINING) after.flags = 0;
  return after;
}

SlotMoment afterLoss(const SlotMoment& before, bool isAlone) {
  SlotMoment after = before;
  if (isAlone) return after;
  if (isLed(before.state)) {
    after.state = SlotState::FAILING_OVER;
    after.flags = static_cast<uint8_t>(before.flags & SlotFlag::DEPOSED);
  } else if (before.state == SlotState::REPLICA) {
    after.state = SlotState::JOINING;
    after.flags = static_cast<uint8_t>(before.flags & SlotFlag::GOAL_HEARD);
  }
  return after;
}

SlotMoment afterSynced(const SlotMoment& before) {
  SlotMoment after = before;
  if (!isCopy(before.state)) return after;
  after.state = SlotState::REPLICA;
  // A leader declares replicas in sync while older writes are still on their way, so these flags outlast it.
  constexpr uint8_t KEPT = SlotFlag::GOAL_HEARD | SlotFlag::INHERITED | SlotFlag::HANDED | SlotFlag::UNPROVEN;
  after.flags = static_cast<uint8_t>(before.flags & KEPT);
  return after;
}

SlotMoment afterFailover(const SlotMoment& before, uint8_t flags) {
  SlotMoment after = before;
  if (before.state != SlotState::FAILING_OVER) return after;
  after.state = SlotState::PRIMARY;
  const auto kept = static_cast<uint8_t>(before.flags & SlotFlag::DEPOSED);
  after.flags = static_cast<uint8_t>(kept | (flags & (SlotFlag::POSSIBLE_LOSS | SlotFlag::MERGING)));
  return after;
}

SlotMoment afterAccepted(const SlotMoment& before, uint16_t self) {
  return SlotMoment{SlotState::PRIMARY, 0, before.epoch, self, before.epoch};
}

SlotMoment afterYield(const SlotMoment& before, uint16_t leader, uint8_t heirs) {
  const auto heard = static_cast<uint8_t>(before.flags & SlotFlag::GOAL_HEARD);
  SlotMoment after{SlotState::JOINING, heard, before.epoch, leader, before.epoch};
  const bool wasHanded = isGiven(before);
  if (wasHanded || before.state == SlotState::REPLICA) after.state = SlotState::REPLICA;
  if (wasHanded) after.flags |= heirs;
  return after;
}

}  // namespace henge
