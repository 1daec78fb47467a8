// The transitions of a slot's state, case by case.
#include "../replication/slot_state.h"

#include "support/check.h"

namespace {

using namespace henge;

constexpr uint16_t ME = 1;
constexpr uint16_t OTHER = 2;
constexpr uint16_t THIRD = 3;

SlotMoment moment(SlotState state, uint16_t leader, uint8_t flags = 0, uint32_t epoch = 5) {
  return {state, flags, epoch, leader, 3};
}

SlotArrival arrival(uint16_t leader, bool isCopy = true, uint32_t epoch = 6) {
  SlotArrival made;
  made.epoch = epoch;
  made.leader = leader;
  made.isLeader = leader == ME;
  made.isCopy = isCopy && leader != ME;
  return made;
}

TEST("the first leader is primary at once if the cluster is new or it has the only copy") {
  SlotArrival first = arrival(ME, false, 1);
  CHECK(afterInstall(SlotMoment{}, first).state == SlotState::FAILING_OVER);
  first.isFounding = true;
  CHECK(afterInstall(SlotMoment{}, first).state == SlotState::PRIMARY);
  CHECK(afterInstall(moment(SlotState::NONE, OTHER), first).state == SlotState::FAILING_OVER);
  SlotArrival alone = arrival(ME, false, 9);
  alone.isAlone = true;
  CHECK(afterInstall(SlotMoment{}, alone).state == SlotState::PRIMARY);
  CHECK(afterInstall(moment(SlotState::PRIMARY, ME, 0, 2), alone).state == SlotState::PRIMARY);
  CHECK(afterInstall(moment(SlotState::PRIMARY, ME, SlotFlag::GIVEN, 2), alone).state == SlotState::FAILING_OVER);
  CHECK(afterInstall(moment(SlotState::NONE, OTHER, 0, 2), alone).state == SlotState::FAILING_OVER);
}

TEST("a leader that missed an epoch takes over before it serves again, and one that missed none goes on") {
  const SlotMoment before = moment(SlotState::PRIMARY, ME, SlotFlag::DEPOSED | SlotFlag::POSSIBLE_LOSS);
  const SlotMoment next = afterInstall(before, arrival(ME));
  CHECK(next.state == SlotState::PRIMARY && next.flags == SlotFlag::POSSIBLE_LOSS && next.leaderEpoch == 3 &&
        next.epoch == 6);
  const SlotMoment later = afterInstall(before, arrival(ME, true, 7));
  CHECK(later.state == SlotState::FAILING_OVER && later.flags == 0 && later.leaderEpoch == 7);
  CHECK(afterInstall(before, arrival(OTHER)).state == SlotState::JOINING);
  CHECK(afterInstall(before, arrival(OTHER, false)).state == SlotState::NONE);
}

TEST("a copy stays in sync only if its leader stays the same and it missed no epoch") {
  const SlotMoment before = moment(SlotState::REPLICA, OTHER, SlotFlag::DETACHED);
  const SlotMoment same = afterInstall(before, arrival(OTHER));
  CHECK(same.state == SlotState::REPLICA && same.flags == SlotFlag::DETACHED && same.leaderEpoch == 3);
  CHECK(afterInstall(before, arrival(THIRD)).state == SlotState::JOINING);
  CHECK(afterInstall(before, arrival(THIRD)).leaderEpoch == 6);
  CHECK(afterInstall(before, arrival(OTHER, true, 7)).state == SlotState::JOINING);
  CHECK(afterInstall(moment(SlotState::JOINING, OTHER), arrival(OTHER)).state == SlotState::JOINING);
  CHECK(afterInstall(moment(SlotState::NONE, OTHER), arrival(OTHER)).state == SlotState::JOINING);
}

TEST("a copy that missed an epoch or is still joining does not count as in sync when it takes over") {
  const SlotMoment promoted = afterInstall(moment(SlotState::REPLICA, OTHER), arrival(ME));
  CHECK(promoted.state == SlotState::FAILING_OVER && promoted.flags == SlotFlag::DETACHED && promoted.leaderEpoch == 6);
  const SlotMoment next = afterInstall(promoted, arrival(ME, true, 7));
  CHECK(next.state == SlotState::FAILING_OVER && next.flags == SlotFlag::DETACHED && next.leaderEpoch == 6);
  CHECK(afterInstall(moment(SlotState::REPLICA, OTHER), arrival(ME, true, 7)).flags == 0);
  CHECK(afterInstall(moment(SlotState::JOINING, OTHER), arrival(ME)).flags == 0);
  const SlotMoment done = afterFailover(promoted, SlotFlag::MERGING | SlotFlag::DEPOSED);
  CHECK(done.state == SlotState::PRIMARY && done.flags == SlotFlag::MERGING);
  CHECK(afterFailover(moment(SlotState::JOINING, OTHER), 0).state == SlotState::JOINING);
}

TEST("a replica whose set lost another one counts as in sync for the next leader only if its own leader proved it") {
  SlotArrival smaller = arrival(OTHER);
  smaller.hasLostCopy = true;
  const SlotMoment unproven = afterInstall(moment(SlotState::REPLICA, OTHER), smaller);
  CHECK(unproven.state == SlotState::REPLICA && unproven.flags == SlotFlag::UNPROVEN);
  CHECK(afterInstall(unproven, arrival(ME, true, 7)).flags == 0);
  CHECK(afterInstall(unproven, arrival(THIRD, true, 7)).flags == 0);
  CHECK(afterInstall(unproven, arrival(OTHER, true, 7)).flags == SlotFlag::UNPROVEN);
  CHECK(afterSynced(unproven).flags == SlotFlag::UNPROVEN);
  smaller = arrival(ME);
  smaller.hasLostCopy = true;
  CHECK(afterInstall(moment(SlotState::PRIMARY, ME), smaller).flags == 0);
}

TEST("a leader that reported a possible loss does not claim to be in sync when another node leads") {
  CHECK(afterInstall(moment(SlotState::PRIMARY, ME), arrival(OTHER)).flags == SlotFlag::DETACHED);
  CHECK(afterInstall(moment(SlotState::PRIMARY, ME, SlotFlag::POSSIBLE_LOSS), arrival(OTHER)).flags == 0);
}

TEST("a node that had no part in a slot does not claim to have been in sync when it gets the slot again") {
  const SlotMoment gone = afterInstall(moment(SlotState::REPLICA, OTHER), arrival(THIRD, false));
  CHECK(gone.state == SlotState::NONE && gone.flags == SlotFlag::DETACHED);
  CHECK(afterInstall(gone, arrival(THIRD, true, 7)).flags == 0);
  CHECK(afterInstall(gone, arrival(THIRD, false, 7)).flags == 0);
}

TEST("a node that handed a slot over remembers it as long as the next leader leads") {
  const SlotMoment given = moment(SlotState::PRIMARY, ME, SlotFlag::SEALED | SlotFlag::GIVEN);
  const SlotMoment handed = afterYield(given, OTHER, SlotFlag::HANDED);
  CHECK(handed.state == SlotState::REPLICA && handed.flags == SlotFlag::HANDED && handed.leaderEpoch == 5);
  CHECK(afterSynced(handed).flags == SlotFlag::HANDED);
  CHECK(afterInstall(handed, arrival(OTHER)).flags == SlotFlag::HANDED);
  const SlotMoment gone = afterInstall(handed, arrival(OTHER, false));
  CHECK(gone.state == SlotState::NONE && (gone.flags & SlotFlag::HANDED) != 0);
  CHECK((afterInstall(gone, arrival(OTHER, false, 7)).flags & SlotFlag::HANDED) != 0);
  CHECK((afterInstall(handed, arrival(THIRD)).flags & SlotFlag::HANDED) == 0);
  CHECK((afterInstall(handed, arrival(ME)).flags & SlotFlag::HANDED) == 0);
  CHECK(afterYield(moment(SlotState::REPLICA, OTHER), THIRD, SlotFlag::HANDED).flags == 0);
}

TEST("a slot of a reopened memory stays primary only after a clean stop or as the only copy") {
  CHECK(afterResume(moment(SlotState::PRIMARY, ME), true, false).state == SlotState::PRIMARY);
  CHECK(afterResume(moment(SlotState::PRIMARY, ME), false, false).state == SlotState::FAILING_OVER);
  CHECK(afterResume(moment(SlotState::PRIMARY, ME), false, true).state == SlotState::PRIMARY);
  CHECK(afterResume(moment(SlotState::REPLICA, OTHER), true, false).state == SlotState::JOINING);
  CHECK(afterLoss(moment(SlotState::FAILING_OVER, ME, SlotFlag::DETACHED), false).flags == 0);
  CHECK(afterLoss(moment(SlotState::REPLICA, OTHER), false).state == SlotState::JOINING);
}

TEST("messages from other nodes change only the states that they apply to") {
  CHECK(afterSynced(moment(SlotState::JOINING, OTHER)).state == SlotState::REPLICA);
  CHECK(afterSynced(moment(SlotState::REPLICA, OTHER, SlotFlag::DETACHED)).flags == 0);
  CHECK(afterSynced(moment(SlotState::PRIMARY, ME)).state == SlotState::PRIMARY);
}

}  // namespace

TEST_MAIN
