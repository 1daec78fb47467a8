// Simulates a death before any single store instruction. A child process works on a memory that is read-only for it.
// Each of its stores traps, is let through alone (one step of the processor, then the memory is read-only again), and
// is recorded. From the recording a test rebuilds the memory as a death before any of these stores would have left it.
// So every intermediate state is tested, and not only those that random kills hit.
#include <csignal>

#if defined(__x86_64__)

#include <sys/mman.h>
#include <sys/ucontext.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <functional>

#include "support/pictured.h"

namespace {

using namespace henge;
using namespace pictured;

constexpr uint32_t STORES_MAX = 200'000;
constexpr uint32_t FINISHING_STORES = 24;  // the first stores of a take-over, which finish the interrupted overwrite
constexpr size_t ARENA_BYTES_MAX = 1 << 20;
constexpr greg_t TRAP_FLAG = 0x100;

// Room for the widest store instruction. After a narrower one it also holds the unchanged bytes behind it.
struct Store {
  uint32_t at;
  uint32_t bytes;
  char content[64];
};

// The recorded stores, in memory that the child shares with the test.
struct Tape {
  uint32_t count;
  Store stores[STORES_MAX];
};

struct Gate {
  char* from = nullptr;
  size_t bytes = 0;
  uint32_t at = 0;  // of the store that is let through
  Tape* tape = nullptr;
};
Gate gate;

void onStore(int, siginfo_t* info, void* context) {
  const auto* at = static_cast<char*>(info->si_addr);
  if (at < gate.from || at >= gate.from + gate.bytes || gate.tape->count == STORES_MAX) _exit(9);
  gate.at = static_cast<uint32_t>(at - gate.from);
  mprotect(gate.from, gate.bytes, PROT_READ | PROT_WRITE);
  static_cast<ucontext_t*>(context)->uc_mcontext.gregs[REG_EFL] |= TRAP_FLAG;
}

void onStep(int, siginfo_t*, void* context) {
  Store& store = gate.tape->stores[gate.tape->count++];
  store.at = gate.at;
  store.bytes =
      static_cast<uint32_t>(gate.bytes - gate.at < sizeof store.content ? gate.bytes - gate.at : sizeof store.content);
  memcpy(store.content, gate.from + gate.at, store.bytes);
  mprotect(gate.from, gate.bytes, PROT_READ);
  static_cast<ucontext_t*>(context)->uc_mcontext.gregs[REG_EFL] &= ~TRAP_FLAG;
}

void closeGate() {
  struct sigaction action = {};
  action.sa_flags = SA_SIGINFO;
  action.sa_sigaction = onStore;
  sigaction(SIGSEGV, &action, nullptr);
  action.sa_sigaction = onStep;
  sigaction(SIGTRAP, &action, nullptr);
  mprotect(gate.from, gate.bytes, PROT_READ);
}

template <typename T>
T* shared(size_t bytes) {
  return static_cast<T*>(mmap(nullptr, bytes, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0));
}

using Act = std::function<void(World&)>;

// Runs `act` in a child process and records its stores, beginning with the memory as the opened worker found it. The
// child exits without freeing anything, as if it had been killed.
class Recording {
 public:
  Recording(World* world, const Act& act) : world_(world), before_(world->view().bytes, 0) {
    static Tape* const tape = shared<Tape>(sizeof(Tape));
    static char* const before = shared<char>(ARENA_BYTES_MAX);
    CHECK(before_.size() <= ARENA_BYTES_MAX);
    tape->count = 0;
    gate = Gate{world->base(), world->view().bytes, 0, tape};
    pid_ = fork();
    if (pid_ == 0) {
      world->open();
      memcpy(before, world->base(), world->view().bytes);
      closeGate();
      act(*world);
      _exit(0);
    }
    int status = 0;
    waitpid(pid_, &status, 0);
    if (status != 0) printf("the recorded process ended with status %d\n", status);
    CHECK(status == 0);
    memcpy(before_.data(), before, before_.size());
    stores_.assign(tape->stores, tape->stores + tape->count);
  }

  uint32_t size() const { return static_cast<uint32_t>(stores_.size()); }
  pid_t pid() const { return pid_; }
  // Sets the memory to its state just before this store.
  void dieAt(uint32_t store) const {
    memcpy(world_->base(), before_.data(), before_.size());
    for (uint32_t i = 0; i < store; i++) memcpy(world_->base() + stores_[i].at, stores_[i].content, stores_[i].bytes);
  }

 private:
  World* world_;
  std::string before_;
  std::vector<Store> stores_;
  pid_t pid_ = 0;
};

// What a restarted node does with the memory that its killed processes have left.
void restart(World& world) {
  world.memory->inherit();
  CHECK(world.memory->reapAll());
}

// Recovers the store after a death: either the surviving primary process reaps the worker, or the node restarts.
void recover(World* world, pid_t dead, bool isRestart) {
  if (isRestart) restart(*world);
  else CHECK(world->memory->reap(dead) == 1);
}

class SmallWorld : public World {
 public:
  // With the default size nothing is evicted; with less memory much is.
  explicit SmallWorld(uint32_t items, uint64_t bytes = 212 << 10) : World(Geometry{4, 4, 1024, 128}, bytes) {
    for (uint32_t i = 0; i < items; i++)
      run(Opcode::SET, "k" + std::to_string(i), valueOf(i, 4 + i % 37), i % 3 * 3'600'000);
    for (uint32_t i = 0; i < 4; i++)
      run(Opcode::SET, "large" + std::to_string(i), valueOf(i, 200 + i * 70), i % 2 * 3'600'000);
    run(Opcode::SET, std::string(300, 'K'), valueOf(7, 30));
    Operation increment = operation(Opcode::INCREMENT, "n");
    increment.initial = 41;
    run(increment);
    run(Opcode::SET, "brief", "gone soon", 1);
    settle();
  }
};

Act doing(Opcode opcode, const std::string& key, const std::string& value = "", uint64_t ttlMs = 0) {
  return [=](World& world) { world.run(opcode, key, value, ttlMs); };
}

// Simulates a death at every store of an operation, and after the last one. The key must be in its old or its new
// state, and all other keys must be unchanged.
uint32_t dieEverywhere(SmallWorld* world, const std::string& key, const Act& act) {
  world->restore();
  const std::string before = world->stateOf(key);
  const Recording recording(world, act);
  const std::string after = world->stateOf(key);
  for (uint32_t store = 0; store <= recording.size(); store++) {
    for (const bool isRestart : {false, true}) {
      recording.dieAt(store);
      recover(world, recording.pid(), isRestart);
      const std::string now = world->stateOf(key);
      std::string problem = now == before || now == after ? "" : "neither the old state nor the new";
      if (problem.empty()) problem = world->problemBut(world->entryOf(key));
      if (!problem.empty()) printf("%s, store %u of %u: %s\n", key.c_str(), store, recording.size(), problem.c_str());
      CHECK(problem.empty());
    }
  }
  return recording.size();
}

TEST("a death at any store of an operation leaves the old state or the new one") {
  struct Case {
    const char* key;
    Opcode opcode;
    std::string value;
    uint64_t ttlMs;
  };
  const std::string longKey(300, 'K');
  const Case cases[] = {
      {"new", Opcode::SET, "value", 0},
      {"k7", Opcode::SET, valueOf(99, 4 + 7), 0},
      {"k8", Opcode::SET, valueOf(99, 50), 5'000},
      {"k9", Opcode::DELETE, "", 0},
      {"n", Opcode::INCREMENT, "", 0},
      {"k10", Opcode::TOUCH, "", 9'000},
      {"k11", Opcode::TOUCH, "", 9'000},
      {"k12", Opcode::APPEND, "more", 0},
      // Values in fragments:
      {"vast", Opcode::SET, valueOf(5, 300), 0},
      {"large1", Opcode::SET, valueOf(5, 300), 0},
      {"large2", Opcode::SET, "small", 0},
      {"large3", Opcode::DELETE, "", 0},
      {"large1", Opcode::TOUCH, "", 9'000},
      {"large0", Opcode::TOUCH, "", 9'000},
      {"large0", Opcode::APPEND, valueOf(6, 100), 0},
      {"k12", Opcode::APPEND, valueOf(6, 100), 0},
      {longKey.c_str(), Opcode::SET, valueOf(8, 30), 0},
  };
  SmallWorld world(40);
  uint32_t deaths = 0;
  for (const Case& one : cases) {
    deaths += dieEverywhere(&world, one.key, doing(one.opcode, one.key, one.value, one.ttlMs));
  }
  printf("  %u deaths\n", deaths);
  CHECK(deaths > 300);
}

TEST("a death at any store while an item expires leaves the old state or the new one") {
  SmallWorld world(40);
  const auto expire = [](World& later) {
    later.memory->setClock(START_MS + 10);
    later.worker->beginTimeSlice();
    later.run(Opcode::GET, "brief");
  };
  CHECK(dieEverywhere(&world, "brief", expire) > 5);
}

// Inserts keys until one makes a segment grow, and then until the growth is complete. Returns the number of deaths.
uint32_t dieGrowing(SmallWorld* world) {
  uint32_t deaths = 0;
  for (uint32_t i = 0; i < 40; i++) {
    const std::string key = "{one}" + std::to_string(i);
    world->restore();
    world->open();
    const uint32_t segment = world->view().segmentOf(world->view().localSlot(slotOf(key)));
    const bool wasGrowing = world->view().segments[segment].bucketsOld != 0;
    const uint32_t pages = world->view().segments[segment].pages;
    world->run(Opcode::SET, key, "value");
    const bool grows = wasGrowing || world->view().segments[segment].pages != pages;
    world->worker.reset();
    if (grows) deaths += dieEverywhere(world, key, doing(Opcode::SET, key, "value"));
    world->restore();
    world->open();
    world->run(Opcode::SET, key, "value");
    world->settle();
  }
  return deaths;
}

TEST("a death at any store while an index grows loses nothing") {
  SmallWorld small(40);
  CHECK(dieGrowing(&small) > 100);
  // One that gets more pages than its segment can name.
  SmallWorld large(40);
  large.open();
  for (uint32_t i = 0; i < 240; i++) large.run(Opcode::SET, "{one}more" + std::to_string(i), "value");
  large.settle();
  CHECK(dieGrowing(&large) > 100);
  const View& view = large.view();
  CHECK(view.segments[view.segmentOf(view.localSlot(slotOf("{one}")))].pages > DIRECT_PAGES);
}

TEST("a death at any store while an index shrinks and its pages move loses nothing") {
  SmallWorld world(4, 280 << 10);
  const auto keyOf = [](uint32_t i) { return (i % 6 == 0 ? "k:" : "{one}") + std::to_string(i); };
  world.open();
  for (uint32_t i = 0; i < 600; i++) world.run(Opcode::SET, keyOf(i), "v", i % 6 == 0 || i % 20 == 1 ? 0 : 1);
  world.memory->setClock(START_MS + 10);
  world.worker->beginTimeSlice();
  for (uint32_t i = 0; i < 600; i++) world.run(Opcode::GET, keyOf(i));
  world.settle();
  const uint64_t before = world.memory->stats().memory.index;
  const auto shrink = [](World& sparse) {
    henge::Store& store = sparse.worker->store();
    IndexShrinker shrinker(store.view(), store.locker(), store.writer());
    for (uint32_t i = 0; i < 12; i++) shrinker.tick();
  };
  CHECK(dieEverywhere(&world, "n", shrink) > 500);
  CHECK(world.memory->stats().memory.index < before);
  // The next worker goes on from whatever was left.
  world.restore();
  const Recording recording(&world, shrink);
  for (uint32_t store = 0; store < recording.size(); store += 7) {
    recording.dieAt(store);
    recover(&world, recording.pid(), false);
    world.open();
    shrink(world);
    world.worker.reset();
    CHECK(world.problemBut(NOBODY).empty() && canBeWorkedWith(&world, store));
  }
}

TEST("a death at any store while crowding keys make an index change its order loses nothing") {
  SmallWorld world(4, 280 << 10);
  const uint32_t number = world.view().segmentOf(world.view().localSlot(slotOf("{one}")));
  const Segment& segment = world.view().segments[number];
  const auto keyOf = [](uint32_t i) { return "{one}" + std::to_string(i); };
  world.open();
  for (uint32_t i = 0; i < 80; i++) world.run(Opcode::SET, keyOf(i), "value");
  world.settle();
  const uint32_t order = segment.order;
  for (uint32_t i = 80;; i++) {
    CHECK(i < 200'000);
    if (Index(world.view(), number, 0).rankOf(world.view().hash(keyOf(i))) > UINT32_MAX / 256) continue;
    world.open();
    world.run(Opcode::SET, keyOf(i), "value");
    if (segment.order == order) {
      world.settle();
      continue;
    }
    world.worker.reset();
    CHECK(dieEverywhere(&world, keyOf(i), doing(Opcode::SET, keyOf(i), "value")) > 100);
    return;
  }
}

// An eviction may lose only what it would have evicted. No value may be torn or old, and nothing may point to freed
// memory.
TEST("a death at any store of an eviction loses only what it would have evicted") {
  SmallWorld world(1200, 204 << 10);
  world.restore();
  const Recording recording(&world, [](World& full) {
    for (uint32_t i = 0; i < 40; i++)
      full.run(Opcode::SET, "more" + std::to_string(i), valueOf(i, i % 9 == 0 ? 300 : 30));
  });
  CHECK(world.memory->stats().evictions > 0);
  world.giveUpWhatIsGone();
  check::Random random;
  uint32_t deaths = 0;
  for (uint32_t store = random.below(8); store < recording.size(); store += 1 + random.below(8)) {
    recording.dieAt(store);
    recover(&world, recording.pid(), random.below(2) == 0);
    const std::string problem = world.problemBut(NOBODY);
    if (!problem.empty()) printf("store %u of %u: %s\n", store, recording.size(), problem.c_str());
    CHECK(problem.empty());
    if (++deaths % 32 == 0) CHECK(canBeWorkedWith(&world, store));
  }
  printf("  %u deaths\n", deaths);
}

// The worker that takes over a dead one's lock dies too, and so does the next one.
TEST("deaths at any store while workers take over a lock, twice in a row, leave the old state or the new one") {
  check::Random random;
  SmallWorld world(40);
  const std::string key = "k7";
  const Act read = doing(Opcode::GET, key);
  const std::string before = world.stateOf(key);
  const Recording overwrite(&world, doing(Opcode::SET, key, valueOf(99, 4 + 7)));
  const std::string after = world.stateOf(key);
  for (uint32_t round = 0; round < 4 * overwrite.size(); round++) {
    overwrite.dieAt(round % overwrite.size());
    const Recording second(&world, read);
    second.dieAt(random.below(round % 2 == 0 ? std::min(FINISHING_STORES, second.size()) : second.size()));
    const Recording third(&world, read);
    third.dieAt(random.below(third.size()));
    pid_t dead[] = {overwrite.pid(), second.pid(), third.pid()};
    std::swap(dead[0], dead[random.below(3)]);
    for (const pid_t pid : dead) world.memory->reap(pid);
    const std::string now = world.stateOf(key);
    CHECK(now == before || now == after);
    CHECK(world.problemBut(world.entryOf(key)) == "");
  }
  printf("  %u deaths\n", 12 * overwrite.size());
}

TEST("deaths at any store of an operation and of the restart after it lose nothing") {
  check::Random random;
  SmallWorld world(60);
  const std::string key = "large1";
  const std::string before = world.stateOf(key);
  const Recording append(&world, doing(Opcode::APPEND, key, valueOf(6, 100)));
  const std::string after = world.stateOf(key);
  for (uint32_t round = 0; round < 12; round++) {
    append.dieAt(random.below(append.size()));
    const Recording first(&world, restart);
    for (uint32_t i = 0; i < 40; i++) {
      first.dieAt(random.below(first.size()));
      restart(world);
      const std::string now = world.stateOf(key);
      CHECK(now == before || now == after);
      CHECK(world.problemBut(world.entryOf(key)) == "");
    }
  }
}

}  // namespace

TEST_MAIN

#else

// Single-stepping is written for x86-64 only; kill_test runs on all processors.
int main() {
  std::puts("0 passed, 0 failed");
  return 0;
}

#endif
