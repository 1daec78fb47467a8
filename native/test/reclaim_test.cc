// Expired items hold no protected memory, and the work to remove them does not grow with the other items.
#include <unistd.h>

#include "../store/reserved.h"
#include "support/audit.h"
#include "support/crowded.h"

namespace {

using namespace check;

constexpr uint64_t MIB = Crowded::MIB;
constexpr uint64_t TTL_MS = 60'000;
constexpr uint64_t LONG_AFTER_MS = TTL_MS + 3'000;
constexpr uint32_t FEW = 20'000;
constexpr uint32_t MANY = 10 * FEW;

struct Sessions : World {
  explicit Sessions(uint32_t others, const std::string& file = "") : World(32 * MIB) {
    options.file = file;
    reopen();
    memory->limitProtected(MIB);
    for (uint32_t i = 0; i < others; i++) set("other:" + std::to_string(i), "v", 100 * TTL_MS);
  }
  // All keys have one length.
  bool add(uint64_t ttlMs = TTL_MS) {
    lastKey = std::to_string(next++);
    return set(lastKey, value, ttlMs, Flag::PROTECT).status == Status::OK;
  }
  uint32_t fillShare(uint64_t ttlMs = TTL_MS) {
    uint32_t count = 0;
    while (add(ttlMs)) count++;
    return count;
  }
  uint64_t visited() { return worker->store().reclaimer().recordsVisited(); }

  uint32_t next = 1'000'000;
  // replicate() reads these two.
  std::string lastKey;
  const std::string value = std::string(500, 's');
};

// The sweep alone takes 1,024 ticks for a round.
uint32_t ticksToEmpty(World& store) {
  uint32_t ticks = 0;
  for (; store.memory->stats().protectedBytes > 0; ticks++) {
    CHECK(ticks < 30);
    store.worker->tick();
  }
  CHECK(audit::problemOf(*store.memory).empty());
  return ticks;
}

TEST("an expired share is free after as many ticks and visits beside ten times the items") {
  const auto costBeside = [](uint32_t others) {
    Sessions store(others);
    const uint32_t count = store.fillShare();
    for (int i = 0; i < 10; i++) store.worker->tick();
    CHECK(store.visited() == 0);
    store.advance(LONG_AFTER_MS);
    const uint32_t ticks = ticksToEmpty(store);
    CHECK(store.memory->stats().items == others && store.memory->stats().expirations == count);
    return std::pair(ticks, store.visited());
  };
  const auto few = costBeside(FEW);
  const auto many = costBeside(MANY);
  CHECK(many.first <= few.first + 1 && many.second <= few.second * 11 / 10);
}

TEST("another worker can fill the share again in the millisecond in which it expires") {
  for (const uint32_t others : {FEW, MANY}) {
    Sessions store(others);
    const uint32_t count = store.fillShare();
    store.worker = openWorker(*store.memory);
    store.advance(TTL_MS - 1);
    CHECK(!store.add() && store.visited() == 0);
    store.advance(1);
    CHECK(store.fillShare() + 1 >= count && store.visited() < 2 * count);
  }
}

TEST("a replica protects new items in the place of expired ones") {
  Sessions leader(0);
  Sessions replica(FEW);
  for (int round = 0; round < 4; round++) {
    for (int i = 0; i < 1'800; i++) {
      CHECK(leader.add());
      replicate(leader, replica);
    }
    leader.advance(TTL_MS);
    replica.advance(TTL_MS);
  }
  CHECK(replica.memory->stats().protectionsLost == 0);
}

TEST("expired keys leave their reserve while the share is full of living items") {
  Sessions store(FEW);
  store.fillShare(100 * TTL_MS);
  const auto fillReserve = [&] {
    for (uint32_t count = 0;; count++) {
      const std::string key = std::string(reserved::TAG) + std::to_string(store.next++);
      if (store.set(key, "marker", TTL_MS, Flag::PROTECT).status != Status::OK) return count;
    }
  };
  const uint32_t count = fillReserve();
  store.advance(TTL_MS);
  CHECK(count > 5'000 && fillReserve() + 1 >= count);
}

TEST("items from before a start free the share, whether they expire before it or after it") {
  const std::string file = "/tmp/henge-reclaim-" + std::to_string(getpid());
  for (const uint32_t others : {FEW, MANY}) {
    Sessions store(others, file);
    const auto restart = [&] {
      store.reopen();
      store.memory->limitProtected(MIB);
      CHECK(store.memory->stats().protectedBytes > MIB / 2);
    };
    const uint32_t count = store.fillShare();
    store.advance(TTL_MS);
    restart();
    CHECK(store.add() && store.visited() < 5'000);
    CHECK(store.fillShare() + 2 >= count);
    restart();
    unlink(file.c_str());
    for (int i = 0; i < 30; i++) store.worker->tick();
    const uint64_t surveyed = store.visited();
    store.advance(LONG_AFTER_MS);
    ticksToEmpty(store);
    CHECK(store.visited() - surveyed < 2 * count);
  }
}

TEST("an item is removed at the expiry that a touch gave it") {
  Sessions store(0);
  const auto touch = [&](const char* key, uint64_t fromMs, uint64_t toMs) {
    store.set(key, "value", fromMs, Flag::PROTECT);
    CHECK(store.run(operation(Opcode::TOUCH, key, {}, 0, toMs)).status == Status::OK);
    store.advance(LONG_AFTER_MS);
  };
  touch("shortened", 100 * TTL_MS, TTL_MS);
  CHECK(ticksToEmpty(store) == 1);
  touch("extended", TTL_MS, 2 * TTL_MS);
  store.worker->tick();
  CHECK(store.get("extended") == "value");
  store.advance(TTL_MS);
  CHECK(ticksToEmpty(store) == 1);
}

TEST("items that eviction has moved are found, also with long keys and values") {
  Crowded store(8 * MIB, 4);
  for (uint32_t i = 0; i < 500; i++) {
    const std::string key = std::to_string(i) + std::string(i % 100 == 1 ? 20'000 : i, 'k');
    CHECK(store.set(key, valueOf(i, i % 100 == 2 ? 70'000 : i), TTL_MS, Flag::PROTECT).status == Status::OK);
    store.traffic(8'000);
  }
  store.traffic(16 * MIB);
  store.advance(LONG_AFTER_MS);
  ticksToEmpty(store);
}

}  // namespace

TEST_MAIN
