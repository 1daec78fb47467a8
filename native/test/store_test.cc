// The store along the life of an item: written, read, changed, expired, evicted, and walked.
#include <map>
#include <string>

#include "../replication/item_record.h"
#include "support/check.h"
#include "support/world.h"

namespace {

using namespace henge;
using check::operation;
using check::valueOf;
using check::World;
using protocol::Opcode;
using protocol::Status;
namespace Flag = protocol::RequestFlag;

// A copy of the key's item, as another node sends it.
Item copyOf(World& world, std::string_view key, std::string_view value, const Version& version) {
  Operation place = operation(Opcode::GET, key);
  world.worker->prepare(&place, 1);
  Item item;
  item.key = key;
  item.value = value;
  item.hash = place.hash;
  item.slot = place.slot;
  item.version = version;
  return item;
}

// Whether deleted keys have left nothing but their tombstones.
bool hasOnlyTombstones(const World& world) {
  const Stats stats = world.memory->stats();
  return stats.items == 0 && stats.bytes <= stats.tombstones * (TOMBSTONE_KEY_BYTES + HEAD_BYTES_MAX);
}

TEST("an item is read exactly as it was written") {
  World world;
  CHECK(world.get("key") == "(none)");
  CHECK(world.set("key", "value").status == Status::OK);
  CHECK(world.get("key") == "value");
  CHECK(world.set("key", "other").status == Status::OK);
  CHECK(world.get("key") == "other");
  CHECK(world.set("key", "of another length").status == Status::OK);
  CHECK(world.get("key") == "of another length");
  CHECK(world.act(Opcode::DELETE, "key").status == Status::OK);
  CHECK(world.get("key") == "(none)");
  CHECK(world.act(Opcode::DELETE, "key").status == Status::NOT_FOUND);
  CHECK(hasOnlyTombstones(world));
}

TEST("keys and values of every length survive") {
  World world(64 << 20);
  const size_t keyLengths[] = {1, 2, 255, 256, 4000, 8128, 8129, 65535};
  const size_t valueLengths[] = {0, 1, 100, 8000, 8192, 65536, 200'000, 256 * 1024};
  for (const size_t keyBytes : keyLengths) {
    for (const size_t valueBytes : valueLengths) {
      const std::string key = valueOf(7, keyBytes);
      const std::string value = valueOf(static_cast<uint32_t>(keyBytes + valueBytes), valueBytes);
      CHECK(world.set(key, value).status == Status::OK);
      CHECK(world.get(key) == value);
      CHECK(world.set(key, "short").status == Status::OK);
      CHECK(world.get(key) == "short");
      CHECK(world.set(key, value, 60'000).status == Status::OK);
      CHECK(world.act(Opcode::TOUCH, key).status == Status::OK);
      CHECK(world.get(key) == value);
      CHECK(world.act(Opcode::DELETE, key).status == Status::OK);
      CHECK(world.get(key) == "(none)");
    }
  }
  CHECK(hasOnlyTombstones(world));
  CHECK(world.set("key", std::string(256 * 1024 + 1, 'x')).status == Status::TOO_LARGE);
}

TEST("versions grow, and conditional writes respect their conditions") {
  World world;
  const Version first = world.set("key", "1").version;
  const Version second = world.set("key", "2").version;
  CHECK(first < second);
  const OperationResult met = world.set("key", "3", 0, Flag::IF_ABSENT);
  CHECK(met.status == Status::EXISTS && met.version == second);
  Operation conditional = operation(Opcode::SET, "key", "4", Flag::IF_VERSION);
  conditional.ifVersion = first;
  CHECK(world.run(conditional).status == Status::VERSION_MISMATCH);
  conditional.ifVersion = second;
  CHECK(world.run(conditional).status == Status::OK);
  CHECK(world.get("key") == "4");
  conditional.opcode = Opcode::DELETE;
  CHECK(world.run(conditional).status == Status::VERSION_MISMATCH);
  CHECK(world.run(operation(Opcode::SET, "absent", "4", Flag::IF_VERSION)).status == Status::NOT_FOUND);
  CHECK(world.get("absent") == "(none)");
}

TEST("a conditional touch moves the expiry of its version only, and makes a new version") {
  World world;
  Operation touch = operation(Opcode::TOUCH, "key", {}, Flag::IF_VERSION, 500);
  CHECK(world.run(touch).status == Status::NOT_FOUND);
  touch.ifVersion = world.set("key", "1", 100).version;
  const OperationResult touched = world.run(touch);
  CHECK(touched.status == Status::OK && touch.ifVersion < touched.version);
  touch.ttlMs = 900;
  const OperationResult refused = world.run(touch);
  CHECK(refused.status == Status::VERSION_MISMATCH && refused.version == touched.version);
  CHECK(world.act(Opcode::GET, "key", Flag::WANT_META).ttlMs == 500 && world.get("key") == "1");
}

TEST("a touch that needs protection is refused by an item without it") {
  World world;
  const Operation touch = operation(Opcode::TOUCH, "key", {}, Flag::IF_PROTECTED, 500);
  world.set("key", "1", 100);
  CHECK(world.run(touch).status == Status::VERSION_MISMATCH);
  CHECK(world.act(Opcode::GET, "key", Flag::WANT_META).ttlMs == 100);
  world.set("key", "1", 100, Flag::PROTECT);
  CHECK(world.run(touch).ttlMs == 500);
}

TEST("an item expires at its time, and not before") {
  World world;
  world.set("key", "value", 1000);
  world.advance(999);
  CHECK(world.get("key") == "value");
  CHECK(world.act(Opcode::GET, "key", Flag::WANT_META | Flag::NO_VALUE).ttlMs == 1);
  world.advance(1);
  CHECK(world.get("key") == "(none)");
  world.set("key", "value", 1000);
  world.advance(500);
  world.set("key", "longer value", 0, Flag::KEEP_TTL);
  CHECK(world.act(Opcode::GET, "key", Flag::WANT_META).ttlMs == 500);
  world.set("key", "longer value");
  CHECK(world.act(Opcode::GET, "key", Flag::WANT_META).ttlMs == 0);
  const Operation touch = operation(Opcode::TOUCH, "key", {}, 0, 10);
  CHECK(world.run(touch).status == Status::OK);
  world.advance(10);
  CHECK(world.get("key") == "(none)");
  CHECK(world.run(touch).status == Status::NOT_FOUND);
  CHECK(world.memory->stats().expirations == 2);
}

TEST("the end of a delete's or a fill lease's tombstone is no expiry of an item") {
  World world;
  world.act(Opcode::DELETE, "deleted");
  world.act(Opcode::GET, "leased", Flag::LEASE);
  world.advance(2 * 3'600'000);
  for (int i = 0; i < 5000; i++) world.worker->tick();
  CHECK(world.memory->stats().expirations == 0);
  CHECK(world.worker->collector().expiredTombstones() == 2);
}

TEST("the tombstones of a delete and of a fill lease differ after the clock was set back") {
  World world;
  constexpr uint64_t STEP_MS = 2 * TOMBSTONE_LIFE_MS;
  world.advance(STEP_MS);
  world.set("{a}deleted", "value");
  world.advance(-STEP_MS);
  const auto seemsDeleted = [&](const OperationResult& result) {
    const uint64_t nowMs = world.worker->store().cachedNowMs();
    return isOfDelete(result.version, nowMs + result.ttlMs, nowMs);
  };
  world.act(Opcode::DELETE, "{a}deleted");
  CHECK(seemsDeleted(world.act(Opcode::GET, "{a}deleted", Flag::LEASE)));
  CHECK(!seemsDeleted(world.act(Opcode::GET, "{a}leased", Flag::LEASE)));
}

TEST("an expired item is gone for every operation, and other items keep their time") {
  World world;
  const auto ttlOf = [&](std::string_view key) { return world.act(Opcode::GET, key, Flag::WANT_META).ttlMs; };
  const auto timed = [&](Opcode opcode, std::string_view key, std::string_view value) {
    Operation made = operation(opcode, key, value, 0, 100);
    made.delta = made.initial = 1;
    return world.run(made);
  };
  CHECK(timed(Opcode::INCREMENT, "n", "").number == 1);
  CHECK(timed(Opcode::APPEND, "text", "ab").number == 2);
  world.set("kept", "value", 100);
  world.advance(60);
  CHECK(timed(Opcode::INCREMENT, "n", "").number == 2);
  CHECK(timed(Opcode::APPEND, "text", "cd").number == 4);
  CHECK(ttlOf("n") == 40 && ttlOf("text") == 40);
  world.advance(40);
  CHECK(timed(Opcode::INCREMENT, "n", "").number == 1);
  CHECK(timed(Opcode::APPEND, "text", "ef").number == 2);
  CHECK(world.get("text") == "ef" && ttlOf("n") == 100 && ttlOf("text") == 100);
  CHECK(world.set("kept", "value", 0, Flag::KEEP_TTL).status == Status::OK);
  CHECK(ttlOf("kept") == 0);
  world.set("brief", "value", 100);
  world.advance(100);
  CHECK(world.act(Opcode::TOUCH, "brief").status == Status::NOT_FOUND);
  CHECK(world.act(Opcode::APPEND, "text", Flag::NO_CREATE).status == Status::NOT_FOUND);
  CHECK(world.act(Opcode::INCREMENT, "n", Flag::NO_CREATE).status == Status::NOT_FOUND);
  world.set("absent?", "value", 100);
  world.advance(100);
  CHECK(world.set("absent?", "again", 0, Flag::IF_ABSENT).status == Status::OK);
}

TEST("expired items are removed even if nobody reads them") {
  World world;
  for (int i = 0; i < 5000; i++) world.set("key" + std::to_string(i), "value", 1000);
  CHECK(world.memory->stats().items == 5000);
  world.advance(2000);
  for (int i = 0; i < 5000 && world.memory->stats().items > 0; i++) world.worker->tick();
  CHECK(world.memory->stats().items == 0);
  CHECK(world.memory->stats().expirations == 5000);
}

TEST("counters count, and refuse values that are not numbers") {
  World world;
  CHECK(world.increment("n", 5, 100).number == 100);
  CHECK(world.increment("n", 5, 100).number == 105);
  CHECK(world.increment("n", -205).number == -100);
  world.set("text", "not a number");
  CHECK(world.increment("text", 1).status == Status::NOT_A_NUMBER);
  CHECK(world.increment("max", 1, INT64_MAX).number == INT64_MAX);
  CHECK(world.increment("max", 1).status == Status::OVERFLOW);
  CHECK(world.increment("max", -1).number == INT64_MAX - 1);
  const uint64_t bytes = world.memory->stats().bytes;
  for (int i = 0; i < 100'000; i++) world.increment("n", 1);
  CHECK(world.increment("n", 0).number == 100'000 - 100);
  CHECK(world.memory->stats().bytes == bytes);
}

TEST("appending works for every size of a value") {
  World world(64 << 20);
  std::string expected;
  for (uint32_t i = 0; expected.size() + 3000 < 256 * 1024; i++) {
    const std::string piece = valueOf(i, 1 + i * 7 % 3000);
    expected += piece;
    const OperationResult result = world.append("key", piece);
    CHECK(result.status == Status::OK && result.number == static_cast<int64_t>(expected.size()));
    CHECK(world.get("key") == expected);
  }
  CHECK(world.append("key", std::string(256 * 1024, 'x')).status == Status::TOO_LARGE);
}

TEST("requests for a slot of another node are refused with MOVED") {
  World world;
  CHECK(henge::install(*world.memory, replica_sets::epochOf(protocol::SLOTS, 7, 1, "2").installation()));
  const OperationResult result = world.set("key", "value");
  CHECK(result.status == Status::MOVED && result.epoch == 7);
  CHECK(world.act(Opcode::GET, "key").status == Status::MOVED);
}

TEST("during an installation, MOVED names the epoch in which the slot has moved") {
  World world;
  CHECK(henge::install(*world.memory, replica_sets::epochOf(protocol::SLOTS, 7, 1, "2").installation()));
  // The store's own epoch is raised after the last slot's.
  world.memory->view().header->epoch.store(6);
  CHECK(world.set("key", "value").epoch == 7);
  CHECK(world.act(Opcode::GET, "key").epoch == 7);
}

TEST("a million overwrites of ten times the memory's size stay within the memory") {
  World world(16 << 20);
  std::map<std::string, std::string> last;
  uint32_t hits = 0;
  for (uint32_t i = 0; i < 1'000'000; i++) {
    if (i % 1000 == 0) world.advance(1);
    const std::string key = "key:" + std::to_string(i * 7919u % 700'000u);
    const std::string value = valueOf(i, 60 + i % 100);
    CHECK(world.set(key, value).status == Status::OK);
    if (i % 97 == 0 || last.count(key) != 0) last[key] = value;
  }
  for (const auto& [key, value] : last) {
    const std::string now = world.get(key);
    CHECK(now == value || now == "(none)");
    hits += now == value;
  }
  const Stats stats = world.memory->stats();
  CHECK(stats.memoryUsed <= stats.memoryLimit);
  CHECK(stats.evictions > 0);
  CHECK(stats.outOfMemory == 0);
  CHECK(hits > 0);
  // Items fill most of the memory, so no space has leaked.
  printf("  items %llu, bytes %llu of %llu, index %llu\n", static_cast<unsigned long long>(stats.items),
         static_cast<unsigned long long>(stats.bytes), static_cast<unsigned long long>(stats.memoryLimit),
         static_cast<unsigned long long>(stats.memory.index));
  CHECK(stats.bytes > stats.memoryLimit * 7 / 10);
}

TEST("large values under memory pressure are complete or gone") {
  World world(32 << 20);
  std::map<uint32_t, uint32_t> written;
  for (uint32_t i = 0; i < 3000; i++) {
    const uint32_t key = i * 31 % 400;
    const size_t bytes = 100 + (i * 7919u) % 200'000;
    CHECK(world.set("large" + std::to_string(key), valueOf(i, bytes)).status == Status::OK);
    written[key] = i;
    for (uint32_t probe = 0; probe < 3; probe++) {
      const uint32_t other = (i * 13 + probe) % 400;
      const std::string now = world.get("large" + std::to_string(other));
      if (now == "(none)") continue;
      CHECK(written.count(other) != 0);
      CHECK(now == valueOf(written[other], 100 + (written[other] * 7919u) % 200'000));
    }
  }
  CHECK(world.memory->stats().outOfMemory == 0);
}

TEST("one slot may hold all items") {
  World world(16 << 20);
  for (uint32_t i = 0; i < 60'000; i++)
    CHECK(world.set("{tag}" + std::to_string(i), "value of some length").status == Status::OK);
  uint32_t found = 0;
  for (uint32_t i = 0; i < 60'000; i++) found += world.get("{tag}" + std::to_string(i)) != "(none)";
  CHECK(found == 60'000);
}

TEST("the ghost of a young write outlasts those of old items that are evicted later") {
  std::string memory(VersionGhosts::bytesFor(1), 0);
  VersionGhosts ghosts(memory.data(), 1);
  VersionGhosts::Ghost displaced{};
  const Version young{2, 900, 1};
  CHECK(!ghosts.put(1, young, 0, &displaced));
  for (uint64_t key = 2; key < 20; key++) {
    const bool hasDisplaced = ghosts.put(key, Version{2, key, 1}, 0, &displaced);
    CHECK(hasDisplaced == (key > VersionGhosts::WAYS));
    CHECK(!hasDisplaced || displaced.hash == key - (VersionGhosts::WAYS - 1));
  }
  CHECK(ghosts.find(1) == young);
  CHECK(!ghosts.put(1, Version{2, 901, 1}, 0, &displaced));
  CHECK(ghosts.find(1).time == 901 && ghosts.find(17).time == 17);
}

TEST("a tombstone hides older copies, and so does the version ghost of an evicted item") {
  World world(16 << 20);
  const Version version = world.set("key", "value").version;
  const Item old = copyOf(world, "key", "older", version);
  CHECK(world.worker->intake().apply(old, 0, 1, nullptr) == Applied::SUPERSEDED);
  CHECK(world.act(Opcode::DELETE, "key").status == Status::OK);
  CHECK(world.memory->stats().tombstones == 1);
  CHECK(world.worker->intake().apply(old, 0, 1, nullptr) == Applied::SUPERSEDED);
  CHECK(world.get("key") == "(none)");
  const Version later = world.set("key", "again").version;
  CHECK(version < later);
  CHECK(world.memory->stats().tombstones == 0);
  world.act(Opcode::DELETE, "key");
  Item newer = copyOf(world, "key", "from elsewhere", Version{2, 1, 3});
  CHECK(world.worker->intake().merge(newer, 0, 1) == Applied::APPLIED);
  CHECK(world.get("key") == "from elsewhere");
  newer.kind = protocol::ItemKind::TOMBSTONE;
  newer.key = "";
  newer.version = Version{2, 2, 3};
  newer.expiresAt = world.ms + 1000;
  CHECK(world.worker->intake().merge(newer, 0, 1) == Applied::APPLIED);
  CHECK(world.get("key") == "(none)");
  // An expired item leaves a version ghost, because the copy on another node is older than the expired version.
  const Version expiring = world.set("brief", "value", 10).version;
  world.advance(10);
  CHECK(world.get("brief") == "(none)");
  Item copy = copyOf(world, "brief", "value", expiring);
  CHECK(world.worker->intake().merge(copy, 0, 1) == Applied::REFUSED_GHOST);
  copy.version.time--;
  CHECK(world.worker->intake().apply(copy, 0, 1, nullptr) == Applied::REFUSED_GHOST);
  // The leader sends an item again that this node has evicted too early.
  copy.version = expiring;
  CHECK(world.worker->intake().apply(copy, 0, 1, nullptr) == Applied::APPLIED);
}

TEST("collecting, digests and drops cover the same items") {
  World a(16 << 20);
  World b(16 << 20);
  b.options.nodeNumber = 2;
  for (int i = 0; i < 500; i++)
    a.set("{s}" + std::to_string(i), valueOf(static_cast<uint32_t>(i), 10 + static_cast<size_t>(i) * 40));
  const uint16_t slot = copyOf(a, "{s}", "", {}).slot;
  const uint32_t segment = a.worker->view().segmentOf(slot);
  uint32_t collected = 0;
  uint64_t cursor = 0;
  do {
    const Collected part = a.worker->collector().collect({segment, 0xffff, 0, 64 * 1024, false}, cursor);
    for (std::string_view records = part.bytes; !records.empty();) {
      Item item;
      CHECK(decodeItemRecord(&records, &item));
      CHECK(b.worker->intake().apply(item, 0, 1, nullptr) == Applied::APPLIED);
      CHECK(b.worker->intake().apply(item, 0, 1, nullptr) == Applied::SUPERSEDED);
    }
    collected += part.items;
    cursor = part.next;
  } while (cursor != 0);
  CHECK(collected == 500);
  CHECK(a.worker->wholeSlots().digest(slot).sum == b.worker->wholeSlots().digest(slot).sum);
  CHECK(b.worker->wholeSlots().digest(slot).items == 500);
  CHECK(b.get("{s}499") == valueOf(499, 10 + 499 * 40));
  std::string slots = noSlots(b.worker->view());
  addSlot(&slots, slot);
  const auto drop = [&] {
    for (uint64_t next = b.worker->wholeSlots().drop(slots, 0); next != 0;)
      next = b.worker->wholeSlots().drop(slots, next);
  };
  drop();
  CHECK(b.worker->wholeSlots().digest(slot).items == 500);
  henge::install(*b.memory, replica_sets::epochOf(protocol::SLOTS, 2, 1, "2").installation());
  drop();
  CHECK(b.worker->wholeSlots().digest(slot).items == 0);
  CHECK(b.memory->stats().items == 0);
}

}  // namespace

TEST_MAIN
