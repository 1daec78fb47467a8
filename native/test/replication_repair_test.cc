// How copies stay equal in the long run: watermarks, deletes and expiries that must last, and walks for another node.
#include <unistd.h>

#include "support/pair.h"

namespace {

using namespace cluster;

TEST("the watermark does not cover a write that is still on its way to the replica, or that it missed") {
  Pair pair;
  const uint64_t startMs = pair.leader.ms;
  pair.advance(10);
  CHECK(pair.leader.copies().peers.watermarkMs(2) == startMs + 10);
  pair.set("key", "v");
  pair.advance(10);
  CHECK(pair.leader.copies().peers.watermarkMs(2) == startMs + 10);
  pair.link.deliverAll();
  CHECK(pair.leader.copies().peers.watermarkMs(2) == startMs + 20);
  pair.set("key", "w");
  pair.advance(10);
  pair.link.lose();
  CHECK(pair.leader.copies().peers.watermarkMs(2) == startMs + 20);
  CHECK(pair.leader.copies().peers.watermarkMs(0) == startMs + 20);
  pair.link.reopen();
  pair.leader.copies().catchUp.begin(2, pair.leader.copies().catchUp.peerBits(2).missed);
  CHECK(pair.leader.copies().peers.watermarkMs(2) == startMs + 20);
  pair.leader.copies().catchUp.declareSynced(2, ALL);
  CHECK(pair.leader.copies().peers.watermarkMs(2) == startMs + 30);
}

TEST("the watermark stays at the clock of a worker that is in the middle of a time slice") {
  Pair pair;
  pair.leader.addWorker();
  const uint64_t startMs = pair.leader.ms;
  pair.leader.memory->setClock(startMs + 100);
  pair.leader.worker().beginTimeSlice();
  CHECK(pair.leader.copies().peers.watermarkMs(2) == startMs);
  pair.leader.workers.back()->beginTimeSlice();
  CHECK(pair.leader.copies().peers.watermarkMs(2) == startMs + 100);
}

TEST("copies that were never in sync do not hold the watermark back") {
  Pair pair;
  Node third(3);
  pair.leader.install(2, 2, "1 2 3+");
  CHECK(pair.leader.copies().catchUp.peerBits(3).whole == ALL);
  CHECK(pair.leader.copies().peers.watermarkMs(3) == pair.leader.ms);
}

TEST("a copy has all writes of earlier epochs when none of them is in flight or missed") {
  Pair pair;
  pair.set("key", "v");
  pair.advance(10);
  pair.leader.install(2, 2, "1 2");
  CHECK(!pair.leader.copies().peers.hasAllBefore(2));
  pair.set("key", "w");
  pair.link.deliver();
  CHECK(pair.leader.copies().peers.hasAllBefore(2));
  pair.leader.install(3, 2, "1 2");
  CHECK(!pair.leader.copies().peers.hasAllBefore(2));
  pair.link.lose();
  CHECK(!pair.leader.copies().peers.hasAllBefore(2));
  pair.link.reopen();
  catchUp(pair.leader, pair.leader.worker(), pair.copy);
  CHECK(pair.leader.copies().peers.hasAllBefore(2));
}

TEST("all workers share what a peer reports about itself") {
  Pair pair;
  Worker& second = pair.leader.addWorker();
  CHECK(second.copies().peers.news(2).heardAtMs == 0);
  pair.leader.copies().peers.heard(2, 0, 77);
  CHECK(second.copies().peers.news(2).heardAtMs == pair.leader.ms);
  CHECK(second.copies().peers.news(2).watermarkMs == 77);
  CHECK(second.copies().peers.news(9).heardAtMs == 0);
}

TEST("a leader's old watermark stays valid when it returns empty, until it leads no slots") {
  Pair pair;
  Node& copy = pair.copy;
  CHECK(!copy.copies().peers.meet(1, 0xaa));
  copy.copies().peers.heard(1, 0xaa, 5);
  copy.copies().peers.heard(1, 0xbb, 77);  // this memory was not met yet
  CHECK(copy.copies().peers.news(1).watermarkMs == 5);
  CHECK(copy.copies().peers.meet(1, 0xbb));
  copy.copies().peers.heard(1, 0xbb, 77);
  CHECK(copy.copies().peers.news(1).watermarkMs == 5);
  copy.install(2, 2, "1 2");
  copy.copies().peers.heard(1, 0xbb, 77);
  CHECK(copy.copies().peers.news(1).watermarkMs == 5);
  copy.install(3, 2, "2 1");
  copy.copies().peers.heard(1, 0xbb, 77);
  CHECK(copy.copies().peers.news(1).watermarkMs == 77);
}

TEST("a watermark from a new memory does not replace its predecessor's, even if neither was met") {
  Pair pair;
  Node& copy = pair.copy;
  copy.copies().peers.heard(1, 0xaa, 5);
  copy.copies().peers.heard(1, 0xbb, 77);
  CHECK(copy.copies().peers.news(1).watermarkMs == 5);
  CHECK(copy.copies().peers.meet(1, 0xbb));
}

TEST("a replica that missed a delete does not keep the key, even after the leader has forgotten the delete") {
  for (const bool isForgotten : {false, true}) {
    Pair pair;
    pair.set("key", "v");
    pair.link.deliverAll();
    pair.link.lose();
    pair.advance(1000);
    pair.act(Opcode::DELETE, "key");
    pair.advance(TOMBSTONE_LIFE_MS + 1);
    while (pair.leader.memory->stats().tombstones > 0) pair.leader.worker().tick();
    if (isForgotten) {
      // Displaced version ghosts raise the slot's floor.
      const Slot& slot = pair.leader.worker().view().slots[pair.leader.slotOf("key")];
      for (int i = 0; slot.floorTime >> 16 < START_MS + 1000; i++) {
        const std::string name = "{key}" + std::to_string(i);
        pair.leader.run(operation(Opcode::SET, name, "v", 0, 1));
        if (i % 1000 == 999) {
          pair.advance(2);
          while (pair.leader.memory->stats().items > 0) pair.leader.worker().tick();
        }
      }
      CHECK(hasSlot(pair.leader.copies().catchUp.peerBits(2).whole, pair.leader.slotOf("key")));
    }
    pair.link.reopen();
    catchUp(pair.leader, pair.leader.worker(), pair.copy);
    CHECK(pair.copy.get("key", ReadLevel::NEAREST) == "[1]");
  }
}

TEST("a replica that missed a write does not keep the older value after the newer one has expired on the leader") {
  Pair pair;
  pair.set("key", "old");
  pair.link.deliverAll();
  pair.link.lose();
  pair.advance(10);
  pair.leader.run(operation(Opcode::SET, "key", "brief", 0, 10));
  pair.advance(10);
  pair.link.reopen();
  catchUp(pair.leader, pair.leader.worker(), pair.copy);
  CHECK(pair.copy.get("key", ReadLevel::NEAREST) == "[1]");
}

TEST("a floor removes older items from a copy, and the catch-up sends the remaining ones again") {
  Pair pair;
  pair.set("stays", "v");
  pair.set("goes", "v");
  pair.link.deliverAll();
  const Operation key = pair.copy.located("stays");
  Item floor;
  floor.kind = protocol::ItemKind::FLOOR;
  floor.slot = key.slot;
  floor.version = Version{1, (pair.leader.ms << 16) + 60'000, 1};
  CHECK(pair.copy.worker().intake().merge(floor, 3, 1) == Applied::STALE);
  CHECK(pair.copy.get("stays", ReadLevel::NEAREST) == "v");
  CHECK(pair.copy.worker().intake().merge(floor, 1, 1) == Applied::APPLIED);
  // Without the item this copy must not lead if the leader dies now.
  CHECK(pair.copy.state(key.slot) == SlotState::JOINING);
  pair.leader.copies().catchUp.fail(2, ALL, 0);
  catchUp(pair.leader, pair.leader.worker(), pair.copy);
  CHECK(pair.copy.get("stays", ReadLevel::NEAREST) == "v");
}

TEST("an item that finds no room in a copy counts as evicted there") {
  Pair pair;
  pair.set("key", "old");
  pair.link.deliverAll();
  // Fills the copy with hot items.
  const std::string filler(3000, 'f');
  Item item;
  item.value = filler;
  item.heat = 7 << 2;
  for (int i = 0; i < 1500; i++) {
    const std::string name = "filler" + std::to_string(i);
    item.key = name;
    item.version = Version{1, (pair.leader.ms << 16) + static_cast<uint64_t>(i), 1};
    pair.copy.worker().intake().apply(item, 1, 1, nullptr);
  }
  pair.link.lose();
  const std::string value(100'000, 'n');
  const Version newer = pair.set("key", value).version;
  const Operation key = pair.copy.located("key");
  item.key = "key";
  item.value = value;
  item.heat = 0;
  item.version = newer;
  Applied applied = Applied::APPLIED;
  for (int i = 0; i < 200 && applied != Applied::NO_MEMORY; i++) {
    item.version.time++;
    applied = pair.copy.worker().intake().merge(item, 1, 1);
  }
  CHECK(applied == Applied::NO_MEMORY);
  CHECK(pair.copy.worker().view().versionGhostsOf(pair.copy.worker().view().segmentOf(key.slot)).find(key.hash) ==
        item.version);
  CHECK(pair.copy.get("key", ReadLevel::NEAREST) == "[15]");
  CHECK(pair.copy.get("key", ReadLevel::DEGRADED) == "[1]");
}

TEST("a walk for another node keeps its limits, and skips no item while others are added and removed") {
  Node node(1);
  node.install(1, 2, "1 2", true);
  check::Random random;
  for (int i = 0; i < 3000; i++) node.set("key" + std::to_string(i), std::string(random.below(300), 'v'));
  node.set("large", std::string(100'000, 'l'));
  std::vector<bool> seen(3000, false);
  bool sawLarge = false;
  int added = 0;
  for (uint32_t segment = 0; segment < SEGMENTS; segment++) {
    uint64_t cursor = 0;
    do {
      const Collected collected = node.worker().collector().collect({segment, 0xf, 0, 2000}, cursor);
      std::string_view records = collected.bytes;
      uint32_t items = 0;
      Item item;
      while (!records.empty()) {
        CHECK(decodeItemRecord(&records, &item));
        items++;
        if (item.key == "large") sawLarge = true;
        if (item.key.substr(0, 3) == "key")
          seen[static_cast<size_t>(std::stoi(std::string(item.key.substr(3))))] = true;
      }
      CHECK(items == collected.items);
      CHECK(items <= 1 || collected.bytes.size() <= 2000);
      cursor = collected.next;
      // The index grows during the walk, and keys that were already visited are written again.
      for (int i = 0; i < 20 && added < 4000; i++) node.set("new" + std::to_string(added++), "v");
      node.set("key" + std::to_string(random.below(3000)), "again");
    } while (cursor != 0);
  }
  CHECK(sawLarge);
  for (const bool each : seen) CHECK(each);
}

TEST("a walk returns only items of the wanted slots and time") {
  Node node(1);
  node.install(1, 2, "1 2", true);
  for (int i = 0; i < 200; i++) node.set("old" + std::to_string(i), "v");
  node.setClock(node.ms + 5);
  for (int i = 0; i < 200; i++) node.set("new" + std::to_string(i), "v");
  const uint32_t slot = node.slotOf("new7");
  const Collected collected = node.worker().collector().collect({slot / 4u, 1u << (slot % 4), node.ms, 1 << 20}, 0);
  std::string_view records = collected.bytes;
  Item item;
  bool isFound = false;
  while (!records.empty()) {
    CHECK(decodeItemRecord(&records, &item));
    CHECK(item.slot == slot && item.key.substr(0, 3) == "new");
    isFound = isFound || item.key == "new7";
  }
  CHECK(isFound && collected.next == 0);
}

TEST("a truncated or malformed record is refused") {
  Item item;
  item.key = "key";
  item.value = "value";
  item.slot = 3;
  std::string bytes(itemRecordBytes(item), 0);
  encodeItemRecord(bytes.data(), item);
  for (size_t length = 0; length < bytes.size(); length++) {
    std::string_view cut = std::string_view(bytes).substr(0, length);
    Item out;
    CHECK(!decodeItemRecord(&cut, &out));
  }
  check::Random random;
  for (int i = 0; i < 20'000; i++) {
    std::string broken = bytes;
    broken[random.below(protocol::ITEM_RECORD_BYTES)] = static_cast<char>(random.word());
    std::string_view view = broken;
    Item out;
    if (decodeItemRecord(&view, &out))
      CHECK(out.slot < protocol::SLOTS && out.key.size() + out.value.size() <= broken.size());
  }
}

}  // namespace

TEST_MAIN
