// A store gets several times the data that it can hold, in values from a few bytes to many fragments. It must accept
// every write, have the newest ones, use no more memory than before, and fill most of it with living items.
#include <cmath>

#include "support/world.h"

namespace {

using namespace henge;
using check::operation;
using protocol::Opcode;
using protocol::Status;

constexpr uint64_t MIB = 1 << 20;
constexpr uint64_t BYTES = 32 * MIB;
constexpr uint32_t VALUE_BYTES_MAX = 50'000;

struct Full : check::World {
  explicit Full(uint32_t workerCount, uint64_t bytes = BYTES, uint32_t valueBytesMax = VALUE_BYTES_MAX)
      : World(bytes, valueBytesMax, 2), source(valueBytesMax, 'v') {
    workers.push_back(std::move(worker));
    while (workers.size() < workerCount) workers.push_back(check::openWorker(*memory));
  }
  // Small sizes are as likely as large ones.
  std::string_view value() {
    const double power = random.below(1 << 20) / static_cast<double>(1 << 20);
    return std::string_view(source).substr(0, static_cast<size_t>(std::pow(VALUE_BYTES_MAX, power)));
  }
  OperationResult run(Worker& with, const Operation& made) {
    with.beginTimeSlice();
    return World::run(with, made);
  }
  void set(Worker& with, const std::string& key, std::string_view itsValue) {
    CHECK(run(with, operation(Opcode::SET, key, itsValue)).status == Status::OK);
  }
  // Reads a key as the users of a cache do: a miss writes it.
  void readThrough(const std::string& key, uint32_t valueBytes) {
    if (run(*workers[0], operation(Opcode::GET, key)).status == Status::OK) return;
    set(*workers[0], key, std::string_view(source).substr(0, valueBytes));
  }
  // Writes new keys with `bytes` bytes in all. The workers take turns of `runLength` writes.
  void fill(uint64_t bytes, uint32_t runLength) {
    for (uint32_t i = 0; bytes > 0; i++) {
      const std::string key = "key:" + std::to_string(written++);
      const std::string_view wanted = value();
      Worker& writer = *workers[i / runLength % workers.size()];
      set(writer, key, wanted);
      const OperationResult found = run(writer, operation(Opcode::GET, key));
      CHECK(found.status == Status::OK && std::string_view(out.data(), found.valueBytes) == wanted);
      bytes -= wanted.size() < bytes ? wanted.size() : bytes;
    }
  }

  check::Random random;
  std::string source;
  uint64_t written = 0;
  std::vector<std::unique_ptr<Worker>> workers;
};

TEST("a store accepts every write, however long it has been full") {
  Full store(1);
  store.fill(10 * BYTES, 1);
}

TEST("a full store accepts every write on every worker") {
  Full store(4);
  store.fill(5 * BYTES, 1);
  store.fill(5 * BYTES, 1'000'000);  // only one worker writes, while the others keep their open regions
}

TEST("a full store accepts every write if most items are hot and regions have little room left") {
  Full store(1);
  for (uint32_t i = 0; i < 60'000; i++) {
    // About ten values fit into a region, so much of each region stays unused at its end, also when surviving items are
    // copied.
    const uint32_t id = store.random.below(store.random.below(12'000) + 1);
    store.readThrough("key:" + std::to_string(id), 5'500 + id * 7'919u % 2'500);
  }
}

// Counts bytes, so the result is the same on any machine.
TEST("living items fill most of a memory that was given three times what it holds") {
  struct Sizes {
    const char* name;
    uint32_t least, most;
  };
  struct Case {
    uint64_t bytes;
    double percentMin;
  };
  constexpr Sizes SIZES[] = {{"250-750 B", 250, 750}, {"4-12 KiB", 4 << 10, 12 << 10}, {"30-90 KB", 30'000, 90'000}};
  for (const Case& one : {Case{10 * MIB, 78}, Case{32 * MIB, 91.5}, Case{97 * MIB, 94.5}}) {
    for (const Sizes& sizes : SIZES) {
      Full store(2, one.bytes, 90'000);
      for (uint64_t i = 0, written = 0; written < 3 * one.bytes; i++) {
        const uint32_t valueBytes = sizes.least + store.random.below(sizes.most - sizes.least + 1);
        const std::string key = "key:" + std::to_string(1'000'000'000 + i);
        store.set(*store.workers[store.random.below(2)], key, std::string_view(store.source).substr(0, valueBytes));
        written += valueBytes;
      }
      const Usage usage = store.memory->stats().memory;
      CHECK(usage.items + usage.dead + usage.ends + usage.open + usage.free + usage.index + usage.ghosts +
                usage.copies + usage.tables == one.bytes);
      const double percent = 100 * static_cast<double>(usage.items) / static_cast<double>(one.bytes);
      printf("  %3u MiB, %-9s: items %.1f %%\n", static_cast<uint32_t>(one.bytes / MIB), sizes.name, percent);
      CHECK(percent >= one.percentMin);
    }
  }
}

// Records share the common parts of their versions, of which a region's table holds only some.
TEST("living items fill most of a memory though they were written in a thousand epochs") {
  constexpr uint32_t ITEMS = 180'000;
  Full store(1);
  for (uint32_t i = 0; i < ITEMS; i++) {
    const std::string key = "key:" + std::to_string(i);
    Item item;
    item.key = key;
    item.value = std::string_view(store.source).substr(0, 100);
    item.version = Version{1 + store.random.below(1'000), store.ms << 16, 7};
    CHECK(store.workers[0]->intake().merge(item, 0, 1) == Applied::APPLIED);
    const Operation get = operation(Opcode::GET, key, {}, protocol::RequestFlag::WANT_META);
    const OperationResult found = store.run(*store.workers[0], get);
    CHECK(found.status == Status::OK && found.version == item.version);
  }
  CHECK(store.memory->stats().items == ITEMS);
}

TEST("no living item is evicted while most of the memory holds overwritten values") {
  constexpr uint32_t LARGE_BYTES = 1 << 20;
  constexpr uint32_t COUNTERS = 200;
  Full store(2, 64 << 20, LARGE_BYTES);
  const auto add = [&](uint32_t counter) {
    const std::string key = "counter:" + std::to_string(counter);
    return store.run(*store.workers[counter % 2], operation(Opcode::INCREMENT, key));
  };
  for (uint32_t i = 0; i < COUNTERS; i++) CHECK(add(i).status == Status::OK);
  for (uint32_t i = 0; i < 2'000; i++) {
    store.set(*store.workers[i % 2], "large:" + std::to_string(i % 11), std::string_view(store.source).substr(i));
  }
  CHECK(store.memory->stats().evictions == 0);
  CHECK(store.memory->stats().items == COUNTERS + 11);
}

TEST("a counter that is only incremented, and a lock that is only tried, stay while unused items are evicted") {
  Full store(1);
  const std::string_view unused = std::string_view(store.source).substr(0, 4'000);
  const Operation lock = operation(Opcode::SET, "lock", "held", protocol::RequestFlag::IF_ABSENT);
  Operation add = operation(Opcode::INCREMENT, "counter");
  add.delta = 1;
  for (int64_t i = 0; i < 40'000; i++) {
    store.set(*store.workers[0], "unused:" + std::to_string(i), unused);
    if (i % 10 != 0) continue;
    CHECK(store.run(*store.workers[0], add).number == i / 10);
    CHECK(store.run(*store.workers[0], lock).status == (i == 0 ? Status::OK : Status::EXISTS));
  }
  CHECK(store.memory->stats().evictions > 20'000);
}

TEST("evicted items that nobody asks for lower the scores of their kind, though ghosts remember them all") {
  constexpr uint32_t ITEM_BYTES = 8'000;
  constexpr uint32_t POPULAR = 400;
  constexpr uint32_t LATER = 3 * BYTES / ITEM_BYTES;
  Full store(1);
  // One in ten of the scanned items is asked for once more, long after its eviction.
  for (uint32_t i = 0; i < 3 * LATER; i++) {
    store.readThrough("scanned:" + std::to_string(i), ITEM_BYTES);
    store.readThrough("popular:" + std::to_string(store.random.below(POPULAR)), ITEM_BYTES);
    if (i >= LATER && i % 10 == 0) store.readThrough("scanned:" + std::to_string(i - LATER), ITEM_BYTES);
  }
  // Within some 50 ticks of that age 0.1 uses an item come: 0.002 a tick. If only those came back were known, all would
  // seem to, and the score would be ten times that.
  Learner& learner = *store.memory->view().learner;
  const Heat scanned = learner.fresh();
  for (int tick = 0; tick < 200; tick++) learner.advance(BYTES / Learner::TICKS_PER_TURNOVER, BYTES);
  CHECK(learner.score(scanned, 1) < 0.004f);
}

}  // namespace

TEST_MAIN
