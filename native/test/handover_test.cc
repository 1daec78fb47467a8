// A slot is handed over in the middle of an epoch. Node 1 leads and hands over to node 3, which gets a copy first; node
// 2 has a copy all the time. The nodes are stores in one process, and messages arrive only when a test delivers them.
#include "support/cluster.h"

namespace {

using namespace cluster;

// The replica set's marks: node 1 is HOME FORMER, node 2 a member of both lists, node 3 RECEIVER GOAL NEXT.
replica_sets::Epoch changing(uint32_t epoch, bool isCancelled = false) {
  replica_sets::Epoch made = replica_sets::epochOf(SLOTS, epoch, 2, "1 2 3", false);
  const uint8_t former = isCancelled ? ReplicaMark::GOAL : ReplicaMark::FORMER;
  const uint8_t goal = isCancelled ? ReplicaMark::FORMER : ReplicaMark::GOAL;
  for (uint32_t slot = 0; slot < SLOTS; slot++) {
    uint8_t* roles = &made.roles[slot * REPLICAS_MAX];
    roles[0] = static_cast<uint8_t>(ReplicaMark::HOME | former);
    roles[1] = ReplicaMark::NEXT;
    roles[2] = static_cast<uint8_t>(static_cast<uint8_t>(ReplicaRole::RECEIVER) | goal | ReplicaMark::NEXT);
  }
  return made;
}

struct Trio {
  Trio() {
    for (Node* node : all()) CHECK(node->install(1, 2, "1 2", true));
    catchUp(one, one.worker(), two);
    CHECK(wrote(one.set("old", "before")).status == Status::OK);
    deliverAll();
    for (Node* node : all()) CHECK(henge::install(*node->memory, changing(2).installation()));
  }
  std::vector<Node*> all() { return {&one, &two, &three}; }
  OperationResult wrote(const OperationResult& result) {
    pump(one.worker().written(), {&toTwo, &toThree});
    return result;
  }
  void deliverAll() {
    toTwo.deliverAll();
    toThree.deliverAll();
  }
  void sync(bool hasTargetMetTwo = true) {
    if (hasTargetMetTwo) three.copies().peers.meet(2, 0xaa);
    catchUp(one, one.worker(), two);
    catchUp(one, one.worker(), three);
  }
  // Runs the whole hand-over while no write is in flight.
  std::string handOver() {
    const std::string given = one.copies().handOver.give(one.copies().handOver.seal(3, ALL));
    std::string taken = three.copies().handOver.acceptLead(1, 2, given);
    one.copies().handOver.yield(3, 2, taken);
    return taken;
  }

  Node one{1};
  Node two{2};
  Node three{3};
  Link toTwo{one, one.worker(), two};
  Link toThree{one, one.worker(), three};
};

TEST("a slot can be handed over only when all copies are in sync") {
  Trio nodes;
  CHECK(isEmpty(nodes.one.copies().handOver.seal(3, ALL)));
  catchUp(nodes.one, nodes.one.worker(), nodes.three);
  CHECK(nodes.one.copies().handOver.seal(2, ALL) == std::string(SLOTS / 8, 0));
  nodes.sync();
  CHECK(nodes.handOver() == ALL);
  CHECK(nodes.one.get("old") == "[9]" && nodes.three.get("old") == "before");
  CHECK(nodes.one.state(0) == SlotState::REPLICA && nodes.three.state(0) == SlotState::PRIMARY);
  CHECK(nodes.three.set("new", "after").status == Status::OK);
}

TEST("a node that gave a slot away without a response asks for all items when it leads the slot again") {
  Trio nodes;
  nodes.sync();
  CHECK(nodes.handOver() == ALL);
  CHECK(nodes.three.install(3, 2, "3 2", false));
  replica_sets::Epoch next = replica_sets::epochOf(SLOTS, 4, 2, "3 2", false);
  for (uint32_t slot = 0; slot < SLOTS; slot++) {
    next.roles[slot * REPLICAS_MAX] = ReplicaMark::HOME | ReplicaMark::FORMER | ReplicaMark::NEXT;
    next.roles[slot * REPLICAS_MAX + 1] = ReplicaMark::GOAL | ReplicaMark::NEXT;
  }
  CHECK(henge::install(*nodes.three.memory, next.installation()));
  HandOver& handOver = nodes.three.copies().handOver;
  CHECK(handOver.give(handOver.seal(2, ALL)) == ALL);
  // Node 2 may have led and acknowledged writes. The next epoch names no hand-over, as after the death of a joiner.
  CHECK(nodes.three.install(5, 2, "3 2", false));
  CHECK(nodes.three.state(0) == SlotState::FAILING_OVER);
  CHECK(nodes.three.memory->view().replicaSet(0).heldUntilMs == 0);
}

TEST("a replica that has not heard of a hand-over relies on the lower watermark of the two nodes") {
  for (const uint64_t ofGoal : {500U, 1'500U}) {
    Trio nodes;
    nodes.sync();
    CHECK(nodes.handOver() == ALL);
    nodes.two.copies().peers.heard(1, 1, 900);
    nodes.two.copies().peers.heard(3, 1, ofGoal);
    nodes.two.install(3, 2, "2 1-");
    CHECK(nodes.two.state(0) == SlotState::FAILING_OVER);
    CHECK(nodes.two.memory->view().replicaSet(0).heldUntilMs == std::min<uint64_t>(ofGoal, 900));
  }
}

TEST("a slot is handed over only when a stand-in is in sync that will keep its copy") {
  Trio nodes;
  replica_sets::Epoch next = changing(3);
  for (uint32_t slot = 0; slot < SLOTS; slot++)
    next.roles[slot * REPLICAS_MAX + 1] =
        static_cast<uint8_t>(static_cast<uint8_t>(ReplicaRole::STAND_IN) | ReplicaMark::NEXT);
  for (Node* node : nodes.all()) CHECK(henge::install(*node->memory, next.installation()));
  nodes.sync();
  nodes.toTwo.lose();
  CHECK(isEmpty(nodes.one.copies().handOver.seal(3, ALL)));
}

TEST("the next leader takes a replica for in sync only if it has met its arena, and has not seen it replaced") {
  for (const int arenasMet : {0, 1, 2}) {
    Trio nodes;
    nodes.sync(arenasMet > 0);
    if (arenasMet == 2) CHECK(nodes.three.copies().peers.meet(2, 0xbb));
    CHECK(nodes.handOver() == ALL);
    CHECK(isEmpty(nodes.three.copies().catchUp.declareSynced(2, ALL)) == (arenasMet != 1));
  }
}

TEST("nobody leads a slot whose next leader has lost its memory, until the next epoch") {
  Trio nodes;
  nodes.one.copies().peers.meet(3, 0xaa);
  nodes.sync();
  CHECK(nodes.one.copies().handOver.give(nodes.one.copies().handOver.seal(3, ALL)) == ALL);
  CHECK(nodes.one.copies().peers.meet(3, 0xbb));
  CHECK(isEmpty(nodes.one.copies().catchUp.declareSynced(3, ALL)));
  CHECK((nodes.one.memory->view().slots[0].flags & SlotFlag::DEPOSED) != 0);
  CHECK(nodes.one.set("old", "x").status != Status::OK);
}

TEST("a sealed slot serves reads, and refuses writes instead of queueing them, until it is unsealed") {
  Trio nodes;
  nodes.sync();
  CHECK(nodes.one.copies().handOver.seal(3, ALL) == ALL);
  CHECK(nodes.one.set("old", "x").status == Status::NOT_READY);
  CHECK(nodes.one.get("old") == "before");
  nodes.one.copies().handOver.unseal(ALL, false);
  CHECK(nodes.wrote(nodes.one.set("old", "x")).status == Status::OK);
}

TEST("any worker opens a slot whose seal is too old, but not one that was given away") {
  Trio nodes;
  nodes.sync();
  CHECK(nodes.one.copies().handOver.seal(3, ALL) == ALL);
  nodes.one.setClock(nodes.one.ms + 200);
  nodes.one.worker().tick();
  CHECK(nodes.one.set("old", "x").status == Status::NOT_READY);
  nodes.one.setClock(nodes.one.ms + 300);
  nodes.one.worker().tick();
  CHECK(nodes.wrote(nodes.one.set("old", "x")).status == Status::OK);

  Trio others;
  others.sync();
  CHECK(others.one.copies().handOver.give(others.one.copies().handOver.seal(3, ALL)) == ALL);
  others.one.setClock(others.one.ms + 300);
  others.one.worker().tick();
  CHECK(others.one.set("old", "x").status != Status::OK);
}

TEST("the statistics have the longest time of a seal, whether the hand-over succeeded or not") {
  Trio nodes;
  nodes.sync();
  const auto longest = [&nodes] { return nodes.one.memory->stats().sealedMicrosecondsMax; };
  const auto pass = [&nodes](uint64_t ms) { nodes.one.setClock(nodes.one.ms + ms); };
  CHECK(nodes.one.copies().handOver.seal(3, ALL) == ALL);
  pass(3);
  nodes.one.copies().handOver.unseal(ALL, false);
  CHECK(longest() == 3'000);
  pass(1'000);
  CHECK(nodes.handOver() == ALL);
  CHECK(longest() == 3'000);

  Trio others;
  others.sync();
  const std::string given = others.one.copies().handOver.give(others.one.copies().handOver.seal(3, ALL));
  others.one.setClock(others.one.ms + 7);
  others.one.copies().handOver.yield(3, 2, others.three.copies().handOver.acceptLead(1, 2, given));
  CHECK(others.one.memory->stats().sealedMicrosecondsMax == 7'000);
}

TEST("a slot is not given away while a write to it is in flight or was lost") {
  Trio nodes;
  nodes.sync();
  CHECK(nodes.wrote(nodes.one.set("old", "newer")).status == Status::OK);
  const std::string slot = onlySlot(nodes.one.slotOf("old"));
  CHECK(nodes.one.copies().handOver.seal(3, slot) == slot);
  CHECK(isEmpty(nodes.one.copies().handOver.give(slot)));
  nodes.toTwo.deliverAll();
  CHECK(isEmpty(nodes.one.copies().handOver.give(slot)));
  nodes.toThree.lose();
  CHECK(isEmpty(nodes.one.copies().handOver.give(slot)));
  nodes.toThree.reopen();
  catchUp(nodes.one, nodes.one.worker(), nodes.three);
  CHECK(nodes.one.copies().handOver.give(slot) == slot);
}

TEST("a leader does not open a slot that it gave away, even if the next leader's response is lost") {
  Trio nodes;
  nodes.sync();
  CHECK(nodes.one.copies().handOver.give(nodes.one.copies().handOver.seal(3, ALL)) == ALL);
  nodes.one.copies().handOver.unseal(ALL, false);
  CHECK(nodes.one.set("old", "x").status == Status::MOVED && nodes.one.get("old") == "[9]");
  CHECK(nodes.three.copies().handOver.acceptLead(1, 2, ALL) == ALL);
  // the response was lost, so the slots are offered again
  CHECK(nodes.three.copies().handOver.acceptLead(1, 2, ALL) == ALL);
  CHECK(nodes.three.copies().handOver.acceptLead(1, 1, ALL) == std::string(SLOTS / 8, 0));
}

TEST("a replica follows the new leader's first frame, and refuses late frames of the former leader") {
  Trio nodes;
  nodes.sync();
  CHECK(nodes.wrote(nodes.one.set("old", "late")).status == Status::OK);
  const Written late = nodes.one.worker().written();
  nodes.deliverAll();
  CHECK(nodes.handOver() == ALL);
  Link link(nodes.three, nodes.three.worker(), nodes.two);
  CHECK(nodes.three.set("old", "newest").status == Status::OK);
  pump(nodes.three.worker().written(), {&link});
  link.deliverAll();
  CHECK(nodes.two.get("old", ReadLevel::NEAREST) == "newest");
  nodes.toTwo.send(late);
  CHECK(nodes.toTwo.deliver() == Applied::STALE);
  CHECK(nodes.two.get("old", ReadLevel::NEAREST) == "newest");
}

TEST("a receiver counts towards a level only after the hand-over, and a leaving node only before it") {
  Trio nodes;
  nodes.sync();
  CHECK(nodes.one.set("old", "x", 1).status == Status::OK);
  Written written = nodes.one.worker().written();
  CHECK(written.linkCount == 2 && __builtin_popcount(written.voters) == 1);
  CHECK(written.links[__builtin_ctz(written.voters)] == static_cast<uint8_t>(nodes.toTwo.handle()));
  pump(written, {&nodes.toTwo, &nodes.toThree});
  nodes.deliverAll();
  CHECK(nodes.handOver() == ALL);
  Link toOne(nodes.three, nodes.three.worker(), nodes.one);
  CHECK(nodes.three.set("old", "x", 1).status == Status::NOT_READY);
  Link toTwo(nodes.three, nodes.three.worker(), nodes.two);
  CHECK(nodes.three.set("old", "x", 1).status == Status::OK);
  written = nodes.three.worker().written();
  CHECK(written.linkCount == 2 && __builtin_popcount(written.voters) == 1);
  CHECK(written.links[__builtin_ctz(written.voters)] == static_cast<uint8_t>(toTwo.handle()));
}

TEST("a new epoch that names the former leader first does not give a slot that was handed over two leaders") {
  Trio nodes;
  nodes.sync();
  CHECK(nodes.handOver() == ALL);
  CHECK(nodes.three.set("new", "after").status == Status::OK);
  for (Node* node : nodes.all()) CHECK(henge::install(*node->memory, changing(3).installation()));
  CHECK(nodes.three.state(0) == SlotState::PRIMARY && nodes.one.state(0) == SlotState::REPLICA);
  for (Node* node : nodes.all()) CHECK(node->install(4, 2, "3 2"));
  CHECK(nodes.three.state(0) == SlotState::PRIMARY && nodes.one.state(0) == SlotState::NONE);
  CHECK(nodes.three.get("new") == "after");
}

TEST("a replica that missed the hand-over accepts the new leader's frames, even from the epoch before") {
  Trio nodes;
  nodes.sync();
  CHECK(nodes.handOver() == ALL);
  CHECK(nodes.two.install(3, 2, "3 2"));
  CHECK(nodes.two.state(0) == SlotState::REPLICA);
  Link link(nodes.three, nodes.three.worker(), nodes.two);
  CHECK(nodes.three.set("old", "newest", 1).status == Status::OK);
  pump(nodes.three.worker().written(), {&link});
  CHECK(link.deliver() == Applied::APPLIED);
  CHECK(nodes.two.get("old", ReadLevel::NEAREST) == "newest");
}

TEST("a cancelled change hands the slots back") {
  Trio nodes;
  nodes.sync();
  CHECK(nodes.handOver() == ALL);
  for (Node* node : nodes.all()) CHECK(henge::install(*node->memory, changing(3, true).installation()));
  CHECK(nodes.three.state(0) == SlotState::PRIMARY);
  Link toOne(nodes.three, nodes.three.worker(), nodes.one);
  Link toTwo(nodes.three, nodes.three.worker(), nodes.two);
  catchUp(nodes.three, nodes.three.worker(), nodes.one);
  catchUp(nodes.three, nodes.three.worker(), nodes.two);
  const std::string given = nodes.three.copies().handOver.give(nodes.three.copies().handOver.seal(1, ALL));
  CHECK(given == ALL && nodes.one.copies().handOver.acceptLead(3, 3, given) == ALL);
  nodes.three.copies().handOver.yield(1, 3, ALL);
  for (Node* node : nodes.all()) CHECK(node->install(4, 2, "1 2"));
  CHECK(nodes.one.state(0) == SlotState::PRIMARY && nodes.one.get("old") == "before");
}

TEST("a node that asks who leads a slot learns it from the hand-over that gives the slot back") {
  Trio nodes;
  nodes.sync();
  const std::string offered = nodes.one.copies().handOver.give(nodes.one.copies().handOver.seal(3, ALL));
  CHECK(nodes.three.copies().handOver.acceptLead(1, 2, offered) == ALL);  // the response is lost
  for (Node* node : nodes.all()) CHECK(henge::install(*node->memory, changing(3, true).installation()));
  CHECK(nodes.one.state(0) == SlotState::FAILING_OVER && nodes.three.state(0) == SlotState::PRIMARY);
  Link toOne(nodes.three, nodes.three.worker(), nodes.one);
  Link toTwo(nodes.three, nodes.three.worker(), nodes.two);
  catchUp(nodes.three, nodes.three.worker(), nodes.one);
  catchUp(nodes.three, nodes.three.worker(), nodes.two);
  const std::string given = nodes.three.copies().handOver.give(nodes.three.copies().handOver.seal(1, ALL));
  CHECK(given == ALL && nodes.one.copies().handOver.acceptLead(3, 3, given) == std::string(ALL.size(), '\0'));
  CHECK(nodes.one.state(0) == SlotState::JOINING);
}

TEST("a replica that missed the hand-over follows the leader of a cancelled change, and then the former one again") {
  Trio nodes;
  nodes.sync();
  CHECK(nodes.handOver() == ALL);
  for (Node* node : nodes.all()) CHECK(henge::install(*node->memory, changing(3, true).installation()));
  Link fromThree(nodes.three, nodes.three.worker(), nodes.two);
  CHECK(nodes.three.set("old", "of three").status == Status::OK);
  const Written late = nodes.three.worker().written();
  pump(late, {&fromThree});
  CHECK(fromThree.deliver() == Applied::APPLIED);
  catchUp(nodes.three, nodes.three.worker(), nodes.one);
  catchUp(nodes.three, nodes.three.worker(), nodes.two);
  const std::string given = nodes.three.copies().handOver.give(nodes.three.copies().handOver.seal(1, ALL));
  CHECK(nodes.one.copies().handOver.acceptLead(3, 3, given) == ALL);
  CHECK(nodes.wrote(nodes.one.set("old", "of one")).status == Status::OK);
  CHECK(nodes.toTwo.deliver() == Applied::APPLIED);
  fromThree.send(late);
  CHECK(fromThree.deliver() == Applied::STALE);
  CHECK(nodes.two.get("old", ReadLevel::NEAREST) == "of one");
}

TEST("a replica that missed a slot's way back takes over when the change is suspended again") {
  Trio nodes;
  nodes.sync();
  CHECK(nodes.handOver() == ALL);
  Link fromThree(nodes.three, nodes.three.worker(), nodes.two);
  CHECK(nodes.three.set("old", "of three").status == Status::OK);
  pump(nodes.three.worker().written(), {&fromThree});
  CHECK(fromThree.deliver() == Applied::APPLIED);
  // Node 3 hands the slot back in epoch 3, and nobody writes to it. Node 1 then loses its memory.
  replica_sets::Epoch suspended = changing(5, true);
  for (size_t first = 0; first < size_t{SLOTS} * REPLICAS_MAX; first += REPLICAS_MAX) {
    std::swap(suspended.replicaSets[first], suspended.replicaSets[first + 1]);
    suspended.roles[first + 1] = static_cast<uint8_t>(ReplicaRole::RETURNING);
  }
  for (const replica_sets::Epoch& epoch : {changing(3, true), changing(4), suspended})
    CHECK(henge::install(*nodes.two.memory, epoch.installation()));
  for (uint16_t slot = 0; slot < SLOTS; slot++) CHECK(nodes.two.state(slot) == SlotState::FAILING_OVER);
}

TEST("the first node of a replica set takes over if it only guesses who led before") {
  Trio nodes;
  nodes.sync();
  CHECK(nodes.handOver() == ALL);
  for (Node* node : nodes.all()) CHECK(henge::install(*node->memory, changing(3, true).installation()));
  // Node 2 has heard of no hand-over, and node 1, which the slots go back to, is away.
  replica_sets::Epoch next = changing(4, true);
  for (uint32_t slot = 0; slot < SLOTS; slot++) {
    std::swap(next.replicaSets[slot * REPLICAS_MAX], next.replicaSets[slot * REPLICAS_MAX + 1]);
    next.roles[slot * REPLICAS_MAX] = ReplicaMark::HOME | ReplicaMark::GOAL | ReplicaMark::NEXT;
    next.roles[slot * REPLICAS_MAX + 1] = static_cast<uint8_t>(ReplicaRole::AWAY);
  }
  Link fromThree(nodes.three, nodes.three.worker(), nodes.two);
  CHECK(nodes.three.set("old", "of three").status == Status::OK);
  pump(nodes.three.worker().written(), {&fromThree});
  CHECK(fromThree.deliver() == Applied::APPLIED);
  CHECK(henge::install(*nodes.two.memory, next.installation()));
  CHECK(nodes.two.state(0) == SlotState::FAILING_OVER);
}

TEST("a slot that keeps its leader is settled when no write is in flight, and then its next copies count") {
  Trio nodes;
  replica_sets::Epoch staying = changing(2);
  for (uint32_t slot = 0; slot < SLOTS; slot++) {
    uint8_t* roles = &staying.roles[slot * REPLICAS_MAX];
    roles[0] = ReplicaMark::HOME | ReplicaMark::NEXT;  // node 2 leaves, node 3 joins
    roles[1] = static_cast<uint8_t>(ReplicaRole::MEMBER);
    roles[2] = static_cast<uint8_t>(static_cast<uint8_t>(ReplicaRole::RECEIVER) | ReplicaMark::NEXT);
  }
  staying.epoch = 3;
  for (Node* node : nodes.all()) CHECK(henge::install(*node->memory, staying.installation()));
  nodes.sync();
  const auto voter = [&] {
    const Written& written = nodes.one.worker().written();
    CHECK(__builtin_popcount(written.voters) == 1);
    return written.links[__builtin_ctz(written.voters)];
  };
  CHECK(nodes.wrote(nodes.one.set("old", "x", 1)).status == Status::OK);
  CHECK(voter() == static_cast<uint8_t>(nodes.toTwo.handle()));
  const std::string slot = onlySlot(nodes.one.slotOf("old"));
  CHECK(nodes.one.copies().handOver.seal(1, slot) == slot);
  CHECK(nodes.one.set("old", "y", 1).status == Status::NOT_READY);
  CHECK(isEmpty(nodes.one.copies().handOver.settle(slot)));
  nodes.deliverAll();
  CHECK(nodes.one.copies().handOver.settle(slot) == slot);
  CHECK(nodes.wrote(nodes.one.set("old", "y", 1)).status == Status::OK);
  CHECK(voter() == static_cast<uint8_t>(nodes.toThree.handle()));
}

TEST("a node that gave a slot to a node that died takes over, because the other one may have led") {
  Trio nodes;
  nodes.sync();
  CHECK(nodes.one.copies().handOver.give(nodes.one.copies().handOver.seal(3, ALL)) == ALL);
  for (Node* node : {&nodes.one, &nodes.two}) CHECK(node->install(3, 2, "1 2 3-"));
  CHECK(nodes.one.state(0) == SlotState::FAILING_OVER);
}

}  // namespace

TEST_MAIN
