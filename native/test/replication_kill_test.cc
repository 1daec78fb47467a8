// Kills at any instruction. Writes that a dead worker's peer did not acknowledge must not look acknowledged, and no
// epoch may be installed partly. Child processes share the parent's memory and are killed after a random time.
#include <signal.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include <atomic>

#include "support/cluster.h"

namespace {

using namespace cluster;

constexpr uint32_t KILLS = 60;
constexpr uint32_t MICROSECONDS_MAX = 4000;
constexpr uint32_t WAITS_MAX = 100'000;  // for a child to begin, in steps of 0.1 ms
constexpr uint32_t ITEMS_MAX = 1500;

// Progress of a child, in memory that outlives it.
struct Diary {
  std::atomic<uint32_t> acknowledged;  // frames that the copy had before they were taken out of the ring
  std::atomic<uint32_t> begun;
};

Diary* openDiary() {
  void* memory = mmap(nullptr, sizeof(Diary), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  CHECK(memory != MAP_FAILED);
  return new (memory) Diary{};
}

// Runs `body` in a child, and kills it at a random moment after it has begun, however long a busy machine needs for
// that.
template <typename Body>
void runAndKill(Node& node, check::Random& random, Diary* diary, Body body) {
  diary->begun.store(0);
  const pid_t child = fork();
  CHECK(child >= 0);
  if (child == 0) {
    body();
    _exit(0);
  }
  for (uint32_t waits = 0; waits < WAITS_MAX && diary->begun.load() == 0; waits++) usleep(100);
  usleep(random.below(MICROSECONDS_MAX));
  kill(child, SIGKILL);
  waitpid(child, nullptr, 0);
  node.memory->reap(child);
}

std::string nameOf(uint32_t run, uint32_t item) { return "r" + std::to_string(run) + "i" + std::to_string(item); }

TEST("writes of a killed worker that its peer did not acknowledge count as missed") {
  check::Random random;
  Diary* diary = openDiary();
  uint32_t written = 0;
  uint32_t missed = 0;
  Node leader(1, 16 << 20);
  leader.install(1, 2, "1 2", true);
  for (uint32_t run = 0; run < KILLS; run++) {
    leader.setClock(leader.ms + 10);
    leader.copies().catchUp.begin(2, ALL);
    leader.copies().catchUp.declareSynced(2, ALL);
    diary->acknowledged.store(0);
    const uint64_t seed = random.next();
    runAndKill(leader, random, diary, [&] {
      check::Random dice(seed);
      Failure failure;
      const auto worker = Worker::open(*leader.memory, &failure);
      const int link = worker->copies().links.open(2);
      if (link < 0) _exit(1);
      uint32_t inFlight = 0;
      for (uint32_t i = 0; i < ITEMS_MAX; i++) {
        const std::string name = nameOf(run, i);
        diary->begun.store(i + 1);
        if (leader.run(*worker, operation(Opcode::SET, name, "value")).status != Status::OK) _exit(2);
        inFlight++;
        const uint32_t count = dice.below(inFlight + 1) / (1 + dice.below(8));
        diary->acknowledged.fetch_add(count);
        worker->copies().links.acknowledge(link, count);
        inFlight -= count;
      }
    });
    const PeerBits bits = leader.copies().catchUp.peerBits(2);
    for (uint32_t i = diary->acknowledged.load(); i < diary->begun.load(); i++) {
      const std::string name = nameOf(run, i);
      const OperationResult result = leader.act(Opcode::GET, name, Flag::WANT_META);
      if (result.status != Status::OK) continue;
      written++;
      CHECK(hasSlot(bits.missed, leader.slotOf(name)));
      CHECK(bits.sinceMs <= result.version.time >> 16);
    }
    missed += isEmpty(bits.missed) ? 0 : 1;
    CHECK((static_cast<uint8_t>(bits.missed[0]) & static_cast<uint8_t>(bits.synced[0])) == 0);
    for (uint32_t i = 0; i < leader.worker().view().ringCount; i++)
      CHECK(leader.worker().view().rings[i].owner.load() == 0);
  }
  // With lower numbers the kills came too early or too late to test anything.
  CHECK(written > KILLS && missed > KILLS / 4);
}

TEST("a kill during the installation of an epoch leaves no slot with the state of another epoch") {
  check::Random random;
  Diary* diary = openDiary();
  Node node(1);
  node.install(1, 2, "2 1");
  uint32_t interrupted = 0;
  const auto replicaSetOf = [](uint32_t epoch) { return epoch % 3 == 0 ? "3 1" : epoch % 3 == 1 ? "2 1" : "1 2"; };
  for (uint32_t run = 0; run < KILLS; run++) {
    runAndKill(node, random, diary, [&] {
      Failure failure;
      const auto worker = Worker::open(*node.memory, &failure);
      for (;;) {
        const uint32_t epoch = worker->copies().slots.installedEpoch() + 1;
        diary->begun.store(epoch);
        worker->copies().slots.install(
            replica_sets::epochOf(SLOTS, epoch, 2, replicaSetOf(epoch), false).installation());
        for (const uint16_t leader : {uint16_t{2}, uint16_t{3}})
          worker->copies().catchUp.acceptSynced(leader, epoch, ALL);
        worker->copies().slots.finishFailover(epoch, ALL, 0);
        worker->copies().catchUp.declareSynced(2, ALL);
      }
    });
    CHECK(node.knowsItsSlots());
    const uint32_t epoch = node.memory->epoch() + 1;
    if (diary->begun.load() == epoch) interrupted++;
    CHECK(node.install(epoch, 2, replicaSetOf(epoch)));
    const bool leads = epoch % 3 == 2;
    const PeerBits bits = node.copies().catchUp.peerBits(2);
    for (uint32_t slot = 0; slot < SLOTS; slot++) {
      CHECK(node.worker().view().slots[slot].epoch == epoch);
      CHECK(node.state(slot) == (leads ? SlotState::FAILING_OVER : SlotState::JOINING));
      CHECK(!hasSlot(bits.synced, slot));
    }
    node.setClock(node.ms + 1);
  }
  CHECK(interrupted > 0);
}

}  // namespace

TEST_MAIN
