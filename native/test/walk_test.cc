// Clients' walks through all items: scans and clears, step by step.
#include <map>
#include <string>
#include <vector>

#include "../replication/installer.h"
#include "../store/visit.h"
#include "support/check.h"
#include "support/world.h"

namespace {

using namespace henge;
using check::World;

constexpr int STEPS_MAX = 10'000;

struct Scanned {
  std::map<std::string, int> keys;  // how often each key was returned
  int steps = 0;
};

// Runs a whole scan, and calls `between(steps)` after each step.
template <typename Between>
Scanned scanAll(World& world, std::string_view prefix, Between between) {
  Scanned scanned;
  std::string buffer(70'000, 0);
  uint64_t cursor = 0;
  do {
    KeyList list{buffer.data(), buffer.size(), 1000};
    cursor = world.worker->walks().scan(cursor, prefix, &list);
    for (size_t at = 0; at < list.bytes;) {
      uint16_t length;
      memcpy(&length, buffer.data() + at, sizeof length);
      scanned.keys[buffer.substr(at + 2, length)]++;
      at += 2u + length;
    }
    between(scanned.steps++);
  } while (cursor != 0 && scanned.steps < STEPS_MAX);
  return scanned;
}
Scanned scanAll(World& world, std::string_view prefix = "") {
  return scanAll(world, prefix, [](int) {});
}

struct ClearedAll {
  uint32_t items = 0;
  int steps = 0;
};

ClearedAll clearAll(World& world) {
  ClearedAll cleared;
  uint64_t cursor = 0;
  uint64_t horizon = 0;
  do {
    cleared.items += world.clearStep("", &cursor, &horizon);
    cleared.steps++;
  } while (cursor != 0 && cleared.steps < STEPS_MAX);
  return cleared;
}

TEST("a scan returns every key while the index grows") {
  World world(32 << 20);
  for (int i = 0; i < 3000; i++) world.set("user:" + std::to_string(i), "v");
  for (int i = 0; i < 500; i++) world.set("other:" + std::to_string(i), "v");
  const Scanned scanned = scanAll(world, "user:", [&](int step) {
    for (int i = 0; i < 1000; i++) world.set("{grow}" + std::to_string(step * 1000 + i), "v");
  });
  CHECK(scanned.steps > 2 && scanned.steps < STEPS_MAX);
  CHECK(scanned.keys.size() == 3000);
  CHECK(scanned.keys.count("user:0") == 1 && scanned.keys.count("user:2999") == 1);
}

// The offsets that a walk of the slots in `mask` meets. Every seventh visit stops it.
std::vector<uint32_t> offsetsWalked(Store& store, uint32_t segment, uint32_t mask, uint32_t homes) {
  std::vector<uint32_t> offsets;
  uint32_t visits = 0;
  uint32_t lastRank = 0;
  const auto note = [&](Index& index, const Entry& entry, const KeyPlace& place) {
    const KeyPlace stored = Record(store.view(), entry.offset()).place();
    const uint32_t rank = index.rankOf(place.hash);
    CHECK(place.hash == stored.hash && place.slot == stored.slot && rank >= lastRank);
    if (++visits % 7 == 0 && rank != lastRank) return false;
    lastRank = rank;
    offsets.push_back(entry.offset());
    return true;
  };
  for (uint64_t at = 0; at < SEGMENT_END;) at = store.visitHomes(segment, at, homes, mask, note);
  std::sort(offsets.begin(), offsets.end());
  return offsets;
}

TEST("a walk meets each entry of its slots once and by rank, at every stage of the index's growth") {
  World world(32 << 20);
  Store& store = world.worker->store();
  View& view = store.view();
  const uint32_t segment = view.segmentOf(slotOf("{0}"));
  const uint32_t lastSlot = view.geometry.slotsPerSegment - 1;
  std::vector<std::string> tags;
  for (int i = 0; tags.size() < 8; i++) {
    const std::string tag = "{" + std::to_string(i) + "}";
    if (view.segmentOf(slotOf(tag)) == segment) tags.push_back(tag);
  }
  check::Random random;
  uint32_t walksInGrowth = 0;
  for (uint32_t i = 0; i < 6'000; i++) {
    world.set(tags[i % tags.size()] + std::to_string(i) + std::string(i % 50 == 0 ? 300 : 0, 'k'), "v");
    const bool isGrowing = view.segments[segment].bucketsOld != 0;
    if (random.below(isGrowing ? 4 : 100) != 0) continue;
    if (isGrowing) walksInGrowth++;
    const uint32_t mask = random.below(1 << 16);
    std::vector<uint32_t> wanted;
    Index(view, segment, store.workerIndex()).eachEntry([&](const Bucket* bucket, uint32_t, uint32_t at) {
      const uint16_t slot = Record(view, bucket->offset[at]).place().slot;
      if ((mask >> (slot & lastSlot) & 1) != 0) wanted.push_back(bucket->offset[at]);
    });
    std::sort(wanted.begin(), wanted.end());
    CHECK(offsetsWalked(store, segment, mask, 1 + random.below(20)) == wanted);
  }
  CHECK(walksInGrowth > 10);
}

TEST("a scan returns all keys of a bucket that do not fit into one response") {
  World world(32 << 20);
  for (int i = 0; i < 50; i++) world.set("{tag}" + std::to_string(i) + std::string(30'000, 'x'), "v");
  const Scanned scanned = scanAll(world);
  CHECK(scanned.keys.size() == 50);
  CHECK(scanned.steps <= 50);
}

TEST("a scan that finds its first segment locked does not end") {
  World world;
  const std::unique_ptr<Worker> other = check::openWorker(*world.memory);
  world.set("key", "v");
  View& view = world.worker->view();
  const uint32_t workerIndex = other->store().workerIndex();
  view.segments[0].lock.store(lockWord(workerIndex, view.workers[workerIndex].incarnation));
  char keys[64];
  KeyList list{keys, sizeof keys, 10};
  const uint64_t cursor = world.worker->walks().scan(0, "", &list);
  CHECK(cursor != 0 && list.keys == 0);
  view.segments[0].lock.store(0);
  CHECK(world.worker->walks().scan(cursor, "", &list) == 0 && list.keys == 1);
}

TEST("the number of steps of a scan and of a clear depends on the number of items") {
  World world(64 << 20);
  CHECK(scanAll(world).steps == 1);
  CHECK(clearAll(world).steps == 1);
  for (int i = 0; i < 10; i++) world.set("key" + std::to_string(i), "v");
  CHECK(scanAll(world).steps == 1);
  world.advance(5);
  CHECK(clearAll(world).steps == 1);
  for (int i = 0; i < 100'000; i++) world.set("key" + std::to_string(i), "v");
  world.advance(5);
  CHECK(scanAll(world).steps < 120);
  CHECK(scanAll(world, "other").steps < 40);
  const ClearedAll cleared = clearAll(world);
  CHECK(cleared.items == 100'000 && cleared.steps < 200);
  CHECK(scanAll(world).steps == 1);
}

TEST("clearing by prefix keeps other keys, and keys written after it began") {
  World world(16 << 20);
  for (int i = 0; i < 2000; i++) {
    world.set("a:" + std::to_string(i), "v");
    world.set("b:" + std::to_string(i), "v");
  }
  world.advance(5);
  uint64_t cursor = 0;
  uint64_t horizon = 0;
  uint32_t deleted = world.clearStep("a:", &cursor, &horizon);
  world.advance(5);
  for (int i = 0; i < 100; i++) world.set("a:late" + std::to_string(i), "v");
  while (cursor != 0) deleted += world.clearStep("a:", &cursor, &horizon);
  CHECK(deleted == 2000);
  CHECK(world.memory->stats().items == 2100);
  CHECK(world.get("a:late7") == "v" && world.get("a:7") == "(none)" && world.get("b:7") == "v");
}

TEST("a scan does not show cleared keys that are not swept yet") {
  World world(16 << 20);
  for (int i = 0; i < 20'000; i++) world.set("key" + std::to_string(i), "v");
  uint64_t cursor = 0;
  uint64_t horizon = 0;
  world.clearStep("", &cursor, &horizon);
  CHECK(world.memory->stats().items > 0 && scanAll(world).keys.empty());
}

}  // namespace

TEST_MAIN
