// Replicated writes: in flight, missed, caught up, and after deaths. The nodes are stores in one process, and messages
// arrive only when a test delivers them.
#include <unistd.h>

#include "support/pair.h"

namespace {

using namespace cluster;

TEST("a write reaches the copies, which serve it once they are declared in sync") {
  Node leader(1);
  Node copy(2);
  leader.install(1, 2, "1 2", true);
  copy.install(1, 2, "1 2", true);
  Link link(leader, leader.worker(), copy);
  const uint32_t slot = leader.slotOf("key");
  CHECK(leader.state(slot) == SlotState::PRIMARY && copy.state(slot) == SlotState::JOINING);
  CHECK(leader.set("key", "value").status == Status::OK);
  pump(leader.worker().written(), {&link});
  CHECK(link.deliver() == Applied::APPLIED);
  CHECK(copy.get("key", ReadLevel::NEAREST) == "[15]");
  CHECK(hasSlot(catchUp(leader, leader.worker(), copy), slot));
  CHECK(copy.state(slot) == SlotState::REPLICA);
  CHECK(copy.get("key", ReadLevel::NEAREST) == "value");
  CHECK(copy.get("key") == "[9]");
  CHECK(copy.set("key", "mine").status == Status::MOVED);
}

TEST("every kind of write makes the same item on the copy") {
  Pair pair;
  Operation set = operation(Opcode::SET, "set", "some value", 0, 1000);
  set.encoding = protocol::Encoding::UTF8;
  pair.wrote(pair.leader.run(set));
  Operation increment = operation(Opcode::INCREMENT, "number");
  increment.initial = 5;
  increment.delta = 3;
  for (int i = 0; i < 2; i++) pair.wrote(pair.leader.run(increment));
  pair.wrote(pair.leader.run(operation(Opcode::APPEND, "text", "begin")));
  pair.wrote(pair.leader.run(operation(Opcode::APPEND, "text", std::string(20'000, 'x'))));
  pair.set("large", std::string(100'000, 'y'));
  pair.set("gone", "for now");
  pair.act(Opcode::DELETE, "gone");
  pair.touch("text", 500);
  pair.touch("large", 700);
  pair.link.deliverAll();
  for (const char* key : {"set", "number", "text", "large", "gone"}) {
    const uint8_t nearest = ReadLevel::NEAREST | Flag::WANT_META;
    const OperationResult here = pair.leader.act(Opcode::GET, key, nearest);
    const OperationResult there = pair.copy.act(Opcode::GET, key, nearest);
    CHECK(here.status == there.status && here.version == there.version && here.ttlMs == there.ttlMs);
    CHECK(here.encoding == there.encoding && here.valueBytes == there.valueBytes);
    CHECK(pair.leader.out.substr(0, here.valueBytes) == pair.copy.out.substr(0, here.valueBytes));
  }
  for (uint32_t slot = 0; slot < SLOTS; slot++) {
    CHECK(pair.leader.worker().wholeSlots().digest(static_cast<uint16_t>(slot)).sum ==
          pair.copy.worker().wholeSlots().digest(static_cast<uint16_t>(slot)).sum);
  }
  CHECK(isEmpty(pair.leader.copies().catchUp.peerBits(2).missed));
  CHECK(isEmpty(Rings(pair.leader.worker().view()).slotsInFlight()));
}

TEST("frames that arrive twice or late change nothing") {
  Pair pair;
  pair.set("key", "one");
  const Written first = pair.leader.worker().written();
  Link again(pair.leader, pair.leader.worker(), pair.copy);
  again.send(first);
  again.send(first);
  pair.set("key", "two");
  pair.link.deliverAll();
  CHECK(pair.copy.get("key", ReadLevel::NEAREST) == "two");
  CHECK(again.deliver() == Applied::SUPERSEDED);
  pair.act(Opcode::DELETE, "key");
  pair.link.deliverAll();
  CHECK(again.deliver() == Applied::SUPERSEDED);
  CHECK(pair.copy.get("key", ReadLevel::NEAREST) == "[1]");
}

TEST("a change of expiry does not give the newest version to the old value of a replica that missed a write") {
  Pair pair;
  pair.set("key", "one");
  pair.link.lose();
  pair.set("key", "two");
  pair.link.reopen();
  CHECK(pair.touch("key", 1000).status == Status::OK);
  CHECK(pair.link.deliver() == Applied::NEED_FULL);
  CHECK(pair.isMissed("key"));
  catchUp(pair.leader, pair.leader.worker(), pair.copy);
  CHECK(pair.copy.get("key", ReadLevel::NEAREST) == "two");
  CHECK(pair.copy.act(Opcode::GET, "key", ReadLevel::NEAREST | Flag::WANT_META).ttlMs == 1000);
}

TEST("writes that a full or broken link does not carry count as missed, and catch-up sends exactly these") {
  Pair pair;
  for (int i = 0; i < 50; i++) pair.set("old" + std::to_string(i), "v");
  pair.link.deliverAll();
  pair.advance(1000);
  pair.leader.copies().links.setFull(pair.link.handle(), true);
  CHECK(pair.set("key", "value").status == Status::OK);
  CHECK(pair.leader.worker().written().linkCount == 0);
  CHECK(pair.isMissed("key") && !pair.isSynced("key"));
  const PeerBits bits = pair.leader.copies().catchUp.peerBits(2);
  CHECK(bits.sinceMs == pair.leader.ms && isEmpty(bits.whole));
  pair.leader.copies().links.setFull(pair.link.handle(), false);
  const uint32_t slot = pair.leader.slotOf("key");
  const Collected collected = pair.leader.worker().collector().collect({slot / 4u, 0xf, bits.sinceMs, 1 << 20}, 0);
  CHECK(collected.items == 1);
  catchUp(pair.leader, pair.leader.worker(), pair.copy);
  CHECK(pair.copy.get("key", ReadLevel::NEAREST) == "value");
  CHECK(pair.leader.copies().catchUp.peerBits(2).sinceMs == SINCE_NOTHING);
  CHECK(pair.isSynced("key"));
}

TEST("a link counts as full when its ring is full") {
  Pair pair;
  const uint32_t entries = pair.leader.ringEntries();
  for (uint32_t i = 0; i < entries; i++) pair.set("{s}" + std::to_string(i), "v");
  CHECK(!pair.isMissed("{s}") && !pair.leader.copies().links.canSend(static_cast<uint32_t>(pair.link.handle())));
  pair.set("{s}more", "v");
  CHECK(pair.isMissed("{s}"));
  CHECK(pair.link.waiting() == entries);
}

TEST("writes in flight on a lost link count as missed, and its copy is no longer in sync") {
  Pair pair;
  pair.set("acknowledged", "v");
  pair.link.deliverAll();
  pair.advance(10);
  pair.set("in flight", "v");
  const uint64_t sinceMs = pair.leader.ms;
  pair.advance(10);
  pair.link.lose();
  CHECK(pair.isMissed("in flight") && !pair.isMissed("acknowledged"));
  CHECK(isEmpty(pair.leader.copies().catchUp.peerBits(2).synced));
  CHECK(pair.leader.copies().catchUp.peerBits(2).sinceMs == sinceMs);
  CHECK(pair.copy.get("acknowledged", ReadLevel::NEAREST) == "[15]");
  CHECK(pair.copy.get("acknowledged", ReadLevel::DEGRADED) == "v");
  pair.link.reopen();
  catchUp(pair.leader, pair.leader.worker(), pair.copy);
  CHECK(pair.copy.get("in flight", ReadLevel::NEAREST) == "v");
}

TEST("writes for a member that is away are not sent, but count as missed") {
  Pair pair;
  for (const Node* node : {&pair.leader, &pair.copy}) const_cast<Node*>(node)->install(2, 2, "1 2-");
  CHECK(pair.copy.state(0) == SlotState::NONE);
  CHECK(isEmpty(pair.leader.copies().catchUp.peerBits(2).synced));
  pair.set("key", "value");
  CHECK(pair.leader.worker().written().linkCount == 0 && pair.isMissed("key"));
  pair.leader.install(3, 2, "1 2~");
  pair.copy.install(3, 2, "1 2~");
  CHECK(pair.copy.state(0) == SlotState::JOINING && pair.isMissed("key"));
  catchUp(pair.leader, pair.leader.worker(), pair.copy);
  CHECK(pair.copy.get("key", ReadLevel::NEAREST) == "value");
}

TEST("a new copy of a replica set lacks everything") {
  Pair pair;
  pair.set("key", "value");
  Node third(3);
  third.install(2, 2, "1 3+ 2-");
  pair.leader.install(2, 2, "1 3+ 2-");
  const PeerBits bits = pair.leader.copies().catchUp.peerBits(3);
  CHECK(bits.missed == ALL && bits.whole == ALL && bits.sinceMs == 0);
  Link link(pair.leader, pair.leader.worker(), third);
  catchUp(pair.leader, pair.leader.worker(), third);
  CHECK(third.get("key", ReadLevel::NEAREST) == "value");
  // The leader forgets what the copy lacks when it leaves the replica set.
  pair.leader.copies().catchUp.fail(3, ALL, 0);
  pair.leader.install(3, 2, "1 2~");
  CHECK(isEmpty(pair.leader.copies().catchUp.peerBits(3).missed));
}

TEST("a write that a copy misses during its catch-up is caught up later") {
  Pair pair;
  pair.link.lose();
  pair.set("key", "one");
  const PeerBits bits = pair.leader.copies().catchUp.peerBits(2);
  pair.leader.copies().catchUp.begin(2, bits.missed);
  CHECK(!pair.isMissed("key"));
  pair.set("key", "two");
  CHECK(pair.isMissed("key"));
  CHECK(!hasSlot(pair.leader.copies().catchUp.declareSynced(2, ALL), pair.leader.slotOf("key")));
  pair.leader.copies().catchUp.fail(2, bits.missed, bits.sinceMs);
  CHECK(pair.leader.copies().catchUp.peerBits(2).sinceMs == bits.sinceMs);
}

TEST("a worker that begins a catch-up takes over the unfinished one of another worker") {
  Pair pair;
  Worker& second = pair.leader.addWorker();
  pair.link.lose();
  pair.set("key", "value");
  const PeerBits bits = pair.leader.copies().catchUp.peerBits(2);
  pair.leader.copies().catchUp.begin(2, bits.missed);
  CHECK(!pair.isMissed("key"));
  const PeerBits seen = second.copies().catchUp.peerBits(2);
  CHECK(hasSlot(seen.missed, pair.leader.slotOf("key")) && seen.sinceMs == bits.sinceMs);
  CHECK(!hasSlot(second.copies().catchUp.declareSynced(2, ALL), pair.leader.slotOf("key")));
  second.copies().catchUp.begin(2, second.copies().catchUp.peerBits(2).missed);
  CHECK(!hasSlot(pair.leader.copies().catchUp.declareSynced(2, ALL), pair.leader.slotOf("key")));
  CHECK(hasSlot(second.copies().catchUp.declareSynced(2, ALL), pair.leader.slotOf("key")));
}

TEST("a write that was in flight when its worker was killed counts as missed, and reaches the replica later") {
  Pair pair;
  Worker& second = pair.leader.addWorker();
  Link link(pair.leader, second, pair.copy);
  pair.set("first's", "v");
  CHECK(pair.leader.run(second, operation(Opcode::SET, "second's", "v")).status == Status::OK);
  pair.leader.kill(1);
  CHECK(pair.isMissed("second's") && !pair.isMissed("first's"));
  CHECK(isEmpty(pair.leader.copies().catchUp.peerBits(2).synced));
  // The ring of the killed worker is free again.
  Worker& third = pair.leader.addWorker();
  CHECK(third.copies().links.open(2) >= 0);
  pair.link.deliverAll();
  catchUp(pair.leader, pair.leader.worker(), pair.copy);
  CHECK(pair.copy.get("second's", ReadLevel::NEAREST) == "v");
}

TEST("the slots that a killed worker was catching up count as missed again") {
  Pair pair;
  Worker& second = pair.leader.addWorker();
  pair.link.lose();
  pair.set("key", "value");
  const uint64_t sinceMs = second.copies().catchUp.peerBits(2).sinceMs;
  second.copies().catchUp.begin(2, second.copies().catchUp.peerBits(2).missed);
  pair.leader.kill(1);
  CHECK(pair.isMissed("key") && pair.leader.copies().catchUp.peerBits(2).sinceMs == sinceMs);
  pair.leader.copies().catchUp.fail(2, ALL, 0);
  Worker& third = pair.leader.addWorker();
  third.copies().catchUp.begin(2, ALL);
  pair.leader.kill(1);
  CHECK(pair.leader.copies().catchUp.peerBits(2).whole == ALL);
}

TEST("the writes in flight of a worker that leaves count as missed") {
  Pair pair;
  pair.leader.addWorker();
  pair.set("key", "value");
  pair.leader.workers.erase(pair.leader.workers.begin());
  CHECK(pair.isMissed("key"));
}

TEST("a node that restarts assumes that the others lack everything") {
  const std::string file = "/tmp/henge-replication-test-" + std::to_string(getpid());
  {
    Node leader(1, 4 << 20, file);
    Node copy(2);
    leader.install(1, 2, "1 2", true);
    copy.install(1, 2, "1 2", true);
    Link link(leader, leader.worker(), copy);
    catchUp(leader, leader.worker(), copy);
    leader.set("key", "value");
    for (const bool isClean : {false, true}) {
      if (isClean) {
        leader.workers.clear();
        leader.memory->close(true);
      } else {
        static auto* const abandoned = new std::vector<Worker*>;
        abandoned->push_back(leader.workers.front().release());
        leader.workers.clear();
      }
      leader.memory.reset();
      leader.open();
      CHECK(leader.memory->origin() == (isClean ? Origin::WARM : Origin::SCRUBBED));
      henge::resume(*leader.memory, isClean);
      const PeerBits bits = leader.copies().catchUp.peerBits(2);
      CHECK(isEmpty(bits.synced));
      CHECK(leader.memory->epoch() == 1 && leader.state(0) == (isClean ? SlotState::PRIMARY : SlotState::FAILING_OVER));
      CHECK(bits.missed == ALL && bits.whole == ALL);
      leader.copies().slots.finishFailover(1, ALL, 0);
      CHECK(leader.get("key") == "value");
      // The copy may believe that it is in sync, so the watermark must not count anything as sent.
      CHECK(leader.copies().peers.watermarkMs(2) == 0);
      leader.copies().links.open(2);
    }
    leader.workers.clear();
    leader.memory.reset();
  }
  unlink(file.c_str());
}

}  // namespace

TEST_MAIN
