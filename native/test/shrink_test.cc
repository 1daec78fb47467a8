// Indexes give their memory back after a flood of small keys, and find every item meanwhile.
#include <set>

#include "../store/visit.h"
#include "support/audit.h"
#include "support/world.h"

namespace {

using namespace check;

constexpr uint64_t MIB = 1 << 20;

// Writes keys that expire at once, and removes them.
void flood(World& store, const std::string& prefix, uint32_t count) {
  for (uint32_t i = 0; i < count; i++) CHECK(store.set(prefix + std::to_string(i), "v", 1).status == Status::OK);
  store.advance(2);
  for (uint32_t i = 0; i < count; i++) store.get(prefix + std::to_string(i));
}

TEST("larger items get the memory of the index that a flood of small keys has left, however those were spread") {
  for (const std::string prefix : {"k", "{a}"}) {
    World store(16 * MIB);
    const auto other = openWorker(*store.memory);
    for (uint32_t i = 0; i < 450'000; i++) store.set(prefix + std::to_string(i), "v");
    const uint64_t flooded = store.memory->stats().memory.index;
    const std::string value(2'000, 'v');
    for (uint32_t i = 0; i < 40'000; i++) {
      if (i == 10'000) store.clear(prefix);
      CHECK(store.set("page" + std::to_string(i), value).status == Status::OK);
      if (i % 50 == 0) (i % 100 == 0 ? store.worker : other)->tick();
    }
    const Usage usage = store.memory->stats().memory;
    printf("  %u KiB, then %u\n", static_cast<uint32_t>(flooded >> 10), static_cast<uint32_t>(usage.index >> 10));
    CHECK(flooded > 2 * MIB && usage.index <= MIB / 2 && usage.items > 13 * MIB);
    CHECK(audit::problemOf(*store.memory).empty());
  }
}

TEST("lookups and a walk find every item of an index that shrinks, and turns round at any step") {
  World store;
  Random random;
  constexpr uint32_t KEPT = 1'000;
  for (uint32_t i = 0; i < KEPT; i++) store.set("{a}kept" + std::to_string(i), "v");
  View& view = store.memory->view();
  const uint32_t number = view.segmentOf(slotOf("{a}"));
  Index index(view, number, store.worker->store().workerIndex());
  uint32_t halfShrunk = 0;
  for (uint32_t round = 0; round < 60; round++) {
    flood(store, "{a}", random.below(12'000));
    std::set<uint64_t> met;
    const auto visit = [&](Index&, const Entry&, const KeyPlace& place) { return met.insert(place.hash), true; };
    uint32_t steps = random.below(150);
    for (uint64_t cursor = 0; cursor < SEGMENT_END;) {
      cursor = store.worker->store().visitHomes(number, cursor, 1 + random.below(24), ALL_SLOTS, visit);
      for (uint32_t i = random.below(4); i > 0 && steps > 0; i--, steps--) index.shrinkStep();
    }
    halfShrunk += index.segment().bucketsOld != 0;
    CHECK(met.size() == KEPT && audit::problemOf(*store.memory).empty());
  }
  printf("  %u rebuilds\n", static_cast<uint32_t>(store.memory->stats().indexRebuilds));
  CHECK(halfShrunk > 10 && store.memory->stats().evictions == 0);
}

TEST("pages among an older release's tables stay, and are used again") {
  World store;
  flood(store, "{a}", 50'000);
  View& view = store.memory->view();
  for (uint32_t i = 0; i < view.regionCount; i++) {
    if (Pool::isMovable(view.regionStates[i]))
      view.regionStates[i] = RegionState::make(RegionKind::INDEX, 0, NO_OWNER, 0);
  }
  view.header->movableCursor = 0;
  const uint64_t before = store.memory->stats().memory.index;
  for (uint32_t i = 0; i < 100; i++) store.worker->tick();
  CHECK(view.segments[view.segmentOf(slotOf("{a}"))].pages == 1);
  flood(store, "{a}", 40'000);
  CHECK(store.memory->stats().memory.index == before && audit::problemOf(*store.memory).empty());
}

}  // namespace

TEST_MAIN
