// A store of many regions finds victims and free regions without reading all regions each time, and workers seldom
// write to the cache line that every hit reads.
#include "../store/shortlist.h"

#include <memory>

#include "../store/estimates.h"
#include "support/world.h"

namespace {

using namespace henge;

// The pool's tables without the regions' bytes.
struct Tables {
  explicit Tables(uint32_t count) : states(count), dead(count) {
    view.header = header.get();
    view.regionStates = states.data();
    view.regionDead = dead.data();
    view.regionCount = count;
    Pool(view).format();
    for (uint32_t i = 0; i < count; i++) seal(i * 7919 % count, i % 2);
  }
  void seal(uint32_t region, uint32_t log) {
    states[region].store(RegionState::make(RegionKind::OPEN, log, 1, 0));
    Pool(view).seal(region);
  }
  uint32_t oldest(uint32_t log) const {
    uint32_t found = NO_REGION;
    for (uint32_t i = 0; i < view.regionCount; i++) {
      if (RegionState::log(states[i]) == log && (found == NO_REGION || states[i] < states[found])) found = i;
    }
    return found;
  }

  std::unique_ptr<Header> header = std::make_unique<Header>();
  std::vector<std::atomic<uint64_t>> states;
  std::vector<uint32_t> dead;
  View view;
};

TEST("two workers find the oldest region of any store, and read 1,024 regions per victim") {
  for (const uint32_t count : {1'024u, 12'288u, 65'536u}) {
    constexpr uint32_t VICTIMS = 384;
    Tables tables(count);
    Shortlist lists[] = {Shortlist(tables.view), Shortlist(tables.view)};
    check::Random random;
    uint64_t passes = 0;
    for (uint32_t i = 0; i < VICTIMS; i++) {
      Shortlist& list = lists[i % 2];
      if (list.refresh()) passes++;
      const auto log = static_cast<uint32_t>(random.below(2));
      const uint32_t region = list.oldestSealed(log);
      CHECK(region == tables.oldest(log));
      tables.seal(region, log);
    }
    CHECK(passes * count == uint64_t{VICTIMS} * REGIONS_PER_LOOKUP);
  }
}

TEST("dead bytes are found after the next pass, and not in a region that another worker evicts") {
  Tables tables(4 * REGIONS_PER_LOOKUP);
  Shortlist list(tables.view);
  list.refresh();
  tables.dead[7] = 500;
  tables.dead[4'000] = 900;
  for (int i = 0; i < 4; i++) list.refresh();
  CHECK(list.mostDead(100) == 4'000);
  CHECK(Pool(tables.view).beginEviction(4'000, 2));
  CHECK(list.mostDead(100) == 7);
  CHECK(list.mostDead(501) == NO_REGION);
}

TEST("every free region of a large pool is claimed once, whatever the hints say") {
  constexpr uint32_t COUNT = 8 * REGIONS_PER_LOOKUP;
  Tables tables(COUNT);
  std::vector<RegionMeta> metas(COUNT);
  tables.view.regionMetas = metas.data();
  std::vector<char> bytes(COUNT);
  tables.view.regions = bytes.data();
  tables.view.geometry.regionBytes = 1;
  Pool pool(tables.view);
  check::Random random;
  for (uint32_t round = 0; round < 40; round++) {
    for (auto& hint : tables.header->released) hint.store(random.word());
    const uint32_t freed = 1 + round % 20;
    for (uint32_t i = 0; i < freed; i++) pool.release((round + i * 2'711) % COUNT);
    for (uint32_t i = 0; i < freed; i++) CHECK(pool.claim(LOG_NEW, 1, 0) != NO_REGION);
    CHECK(pool.claim(LOG_NEW, 1, 0) == NO_REGION);
  }
}

TEST("a search for dead bytes reads 1,024 regions of any store, and reaches each region in turn") {
  for (const uint32_t count : {1'024u, 12'288u, 65'536u}) {
    constexpr uint32_t SEARCHES = 192;
    Tables tables(count);
    for (const uint32_t region : {0u, 777u, count - 1}) {
      tables.dead[region] = 100;
      uint32_t reads = 0;
      for (uint32_t i = 0; i < SEARCHES; i++) reads += findsDead(tables.view, 100, [i] { return i; });
      CHECK(reads * count == SEARCHES * REGIONS_PER_LOOKUP);
      tables.dead[region] = 99;
    }
  }
}

// A full store of 8 MiB, whose values are stored in fragments.
struct FullStore : check::World {
  static constexpr uint32_t ITEMS = 1'000;

  explicit FullStore(uint32_t regionBytes) {
    options.geometry.segments = 16;
    options.geometry.regionBytes = regionBytes;
    reopen();
    while (written < ITEMS) insert();
  }
  void insert() { CHECK(set(std::to_string(written++), std::string(10'000, 'v')).status == protocol::Status::OK); }
  Writer& writer() { return worker->store().writer(); }
  // Asks for a new region as a cold item from another node does.
  bool admitsArrival() { return writer().makeRoom(options.geometry.regionBytes, false); }
  // How many of 100 calls count the free regions. A count shows in that it corrects a hint that is too low.
  template <typename Call>
  uint32_t recountsOf(Call call) {
    const Pool pool(memory->view());
    uint32_t recounts = 0;
    for (uint32_t i = 0; i < 100; i++) {
      memory->view().header->regionsFree--;
      call();
      const uint32_t hint = pool.freeHint();
      recounts += hint == pool.countFree();
    }
    return recounts;
  }

  uint32_t written = 0;
};

TEST("large values and arrivals count the free regions only in a small store, and ticks in any") {
  for (const auto& [regionBytes, recounts] : {std::pair{16'384u, 100u}, std::pair{4'096u, 0u}}) {
    FullStore store(regionBytes);
    CHECK(store.recountsOf([&] { store.insert(); }) == recounts);
    CHECK(store.recountsOf([&] { store.admitsArrival(); }) == recounts);
    CHECK(store.recountsOf([&] { store.writer().tick(); }) == 100);
  }
}

TEST("a large store takes writes whatever its count of free regions says") {
  FullStore store(4'096);
  for (const uint32_t hint : {0u, 50u, UINT32_MAX}) {
    store.memory->view().header->regionsFree = hint;
    for (uint32_t i = 0; i < 50; i++) store.insert();
  }
}

TEST("a large store has room for an arrival at once after a mass delete") {
  FullStore store(4'096);
  CHECK(!store.writer().makeFree(200, false));
  for (uint32_t i = 0; i < FullStore::ITEMS; i++) store.act(protocol::Opcode::DELETE, std::to_string(i));
  CHECK(store.writer().makeFree(200, false));
}

TEST("the clock is written once for many inserts, though each is a time slice of its own") {
  check::World world(32 << 20, 50'000, 2);
  const Learner& learner = *world.memory->view().learner;
  uint32_t writes = 0;
  for (uint32_t i = 0; i < 10'000; i++) {
    const uint64_t before = learner.time.load();
    const std::string key = "key:" + std::to_string(i);
    const std::string value(100, 'v');
    world.worker->beginTimeSlice();
    CHECK(world.run(*world.worker, check::operation(protocol::Opcode::SET, key, value)).status == protocol::Status::OK);
    if (learner.time.load() != before) writes++;
  }
  CHECK(writes > 0 && writes < 200);
}

}  // namespace

TEST_MAIN
