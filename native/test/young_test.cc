// A full store keeps what was just written until other writes have taken a tenth of its memory.
#include "support/audit.h"
#include "support/crowded.h"

namespace {

using namespace check;

constexpr uint64_t MIB = Crowded::MIB;

std::string keyOf(uint32_t round, uint32_t i) { return "new:" + std::to_string(round) + ":" + std::to_string(i); }

// Writes `count` items, then other items until a tenth of the memory has followed the first one. Several rounds, so
// that the writes fall on different parts of a tick.
template <typename Write>
void checkOutlive(Crowded& store, uint32_t count, uint32_t valueBytes, Write write) {
  for (uint32_t round = 0; round < 3; round++) {
    for (uint32_t i = 0; i < count; i++) write(keyOf(round, i), valueOf(i, valueBytes));
    store.traffic(store.options.bytes / 10 - uint64_t{count - 1} * (valueBytes + 32));
    for (uint32_t i = 0; i < count; i++) CHECK(store.get(keyOf(round, i)) == valueOf(i, valueBytes));
  }
  CHECK(audit::problemOf(*store.memory).empty());
}

void checkSetsOutlive(Crowded& store, uint32_t count, uint32_t valueBytes) {
  checkOutlive(store, count, valueBytes, [&](const std::string& key, const std::string& value) {
    CHECK(store.run(store.anyWorker(), operation(Opcode::SET, key, value)).status == Status::OK);
  });
}

TEST("a new item of any size outlives other writes of a tenth of the memory") {
  for (const uint64_t bytes : {8 * MIB, 64 * MIB}) {
    Crowded store(bytes, 1, static_cast<uint32_t>(bytes / 16'384));
    checkSetsOutlive(store, 100, 1);
    checkSetsOutlive(store, 40, 5'000);
    checkSetsOutlive(store, 3, 100'000);
    checkSetsOutlive(store, 1, store.options.valueBytesMax);
  }
}

TEST("a new item outlives them although sixteen workers evict at once") {
  Crowded store(8 * MIB, 16);
  checkSetsOutlive(store, 100, 3'000);
  checkSetsOutlive(store, 3, 100'000);
}

TEST("an item that is overwritten in place or touched is new again") {
  Crowded store;
  for (const bool isTouch : {false, true}) {
    for (uint32_t i = 0; i < 50; i++) store.set(keyOf(9, i), valueOf(i, 3'000), 60'000);
    store.traffic(store.options.bytes / 14);
    uint32_t inPlace = 0;
    for (uint32_t i = 0; i < 50; i++) {
      const uint32_t before = store.find(keyOf(9, i)).offset();
      if (isTouch) store.run(operation(Opcode::TOUCH, keyOf(9, i), {}, 0, 60'000));
      else store.set(keyOf(9, i), valueOf(i, 3'000), 60'000);
      inPlace += store.find(keyOf(9, i)).offset() == before;
    }
    CHECK(inPlace > 25);
    store.traffic(store.options.bytes / 10 - 50 * 3'032);
    for (uint32_t i = 0; i < 50; i++) CHECK(store.has(keyOf(9, i)));
  }
}

TEST("a new item outlives them although all other items were read since") {
  Crowded store;
  for (uint32_t i = 0; i < 50; i++) store.set(keyOf(0, i), valueOf(i, 3'000));
  for (int part = 0; part < 8; part++) {
    for (uint32_t i = 0; i < store.others; i++) store.act(Opcode::GET, "other:" + std::to_string(i), Flag::NO_VALUE);
    store.traffic(store.options.bytes / 100);
  }
  for (uint32_t i = 0; i < 50; i++) CHECK(store.has(keyOf(0, i)));
}

TEST("a full replica keeps a new item too, whether it comes as a write or in a catch-up") {
  World leader;
  Crowded replica;
  leader.advance(1'000);
  checkOutlive(replica, 40, 5'000, [&](const std::string& key, const std::string& value) {
    leader.set(key, value);
    replicate(leader, replica);
  });
  World other;
  other.advance(2'000);
  for (uint32_t i = 0; i < 4; i++) other.set(keyOf(9, i), valueOf(i, 100'000));
  stream(other, replica);
  replica.traffic(replica.options.bytes / 10 - 400'000);
  for (uint32_t i = 0; i < 4; i++) CHECK(replica.has(keyOf(9, i)));
}

TEST("a store takes every write although all of its items seem new") {
  Crowded store;
  Learner& learner = *store.memory->view().learner;
  const uint64_t time = learner.time.load();
  for (uint32_t i = 0; i < 20'000; i++) {
    learner.time.store(time);
    CHECK(store.set(keyOf(0, i), std::string(1'000, 'v')).status == Status::OK);
  }
}

}  // namespace

TEST_MAIN
