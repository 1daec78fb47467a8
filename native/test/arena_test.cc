// The memory of a store over several daemons: found again after clean and unclean ends, made new, or refused.
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <string>
#include <vector>

#include "support/check.h"
#include "support/world.h"

namespace {

using namespace henge;
using check::valueOf;
using check::World;
using protocol::Status;

const std::string PATH = "/tmp/henge-store-test-" + std::to_string(getpid());

TEST("a restart keeps everything, after a clean end and after an unclean one") {
  for (const bool isClean : {true, false}) {
    World world(16 << 20);
    world.options.file = PATH;
    world.reopen();
    for (int i = 0; i < 20'000; i++) world.set("key" + std::to_string(i), valueOf(static_cast<uint32_t>(i), 30));
    world.set("large", valueOf(1, 200'000));
    const std::string incarnation = world.memory->incarnation();
    if (isClean) {
      world.worker.reset();
      world.memory->close(true);
    } else {
      // Simulates a kill: the worker keeps its index and a lock.
      world.worker->view().segments[5].lock.store(lockWord(1, 77));
      static auto* const abandoned = new std::vector<Worker*>;
      abandoned->push_back(world.worker.release());
    }
    world.memory.reset();
    world.open();
    CHECK(world.memory->origin() == (isClean ? Origin::WARM : Origin::SCRUBBED));
    CHECK(world.memory->incarnation() == incarnation);
    CHECK(world.memory->stats().items == 20'001);
    for (int i = 0; i < 20'000; i++)
      CHECK(world.get("key" + std::to_string(i)) == valueOf(static_cast<uint32_t>(i), 30));
    CHECK(world.get("large") == valueOf(1, 200'000));
    world.worker.reset();
    world.memory.reset();
    unlink(PATH.c_str());
  }
}

TEST("a new arena in the file of an older one begins empty") {
  World world(16 << 20);
  world.options.file = PATH;
  world.reopen();
  for (int i = 0; i < 5000; i++) world.set("key" + std::to_string(i), "value");
  for (uint32_t i = 0; i < world.memory->view().geometry.segments; i++)
    world.memory->view().segments[i].lock.store(lockWord(1, 77));
  world.options.valueBytesMax = 128 * 1024;
  world.reopen();
  CHECK(world.memory->origin() == Origin::NEW);
  CHECK(world.memory->stats().items == 0 && world.memory->stats().bytes == 0);
  for (int i = 0; i < 5000; i++) CHECK(world.set("key" + std::to_string(i), "value").status == Status::OK);
  CHECK(world.memory->stats().items == 5000);
  world.worker.reset();
  world.memory.reset();
  unlink(PATH.c_str());
}

TEST("a file that does not fit on its disk is refused, and takes no room") {
  World world(16 << 20);
  world.options.file = "/dev/shm/henge-store-test-" + std::to_string(getpid());
  world.options.bytes = 64ULL << 30;
  struct statvfs disk = {};
  if (statvfs("/dev/shm", &disk) != 0 || disk.f_blocks * disk.f_frsize >= world.options.bytes) {
    check::skip("/dev/shm is missing, or larger than 64 GiB");
  }
  Failure failure;
  CHECK(Memory::create(world.options, &failure) == nullptr);
  CHECK(failure.message.find("No space left on device") != std::string::npos);
  struct stat file = {};
  CHECK(stat(world.options.file.c_str(), &file) == 0 && file.st_size == 0);
  unlink(world.options.file.c_str());
}

TEST("a file of another node is refused") {
  World world(16 << 20);
  world.options.file = PATH;
  Failure failure;
  auto mine = Memory::create(world.options, &failure);
  CHECK(mine != nullptr);
  mine->close(true);
  mine.reset();
  world.options.nodeName = "b";
  CHECK(Memory::create(world.options, &failure) == nullptr);
  CHECK(std::string(failure.code) == "WRONG_NODE");
  unlink(PATH.c_str());
}

TEST("a file from another cluster, or with epochs that its cluster has lost, is replaced by an empty arena") {
  MemoryOptions first;
  first.bytes = 16 << 20;
  first.valueBytesMax = 4096;
  first.nodeName = "a";
  first.nodeNumber = 2;
  first.hashSeed = 7;
  first.file = PATH;
  MemoryOptions otherNumber = first, otherCluster = first, lostEpochs = first;
  otherNumber.nodeNumber = 1;
  otherCluster.hashSeed = 8;
  lostEpochs.epochMax = 4;
  for (const MemoryOptions& next : {first, otherNumber, otherCluster, lostEpochs}) {
    Failure failure;
    auto memory = Memory::create(first, &failure);
    memory->view().header->epoch.store(5);
    memory->close(true);
    memory.reset();
    memory = Memory::create(next, &failure);
    CHECK(memory != nullptr);
    const bool isSame = next.nodeNumber == first.nodeNumber && next.hashSeed == first.hashSeed && next.epochMax >= 5;
    CHECK(memory->origin() == (isSame ? Origin::WARM : Origin::NEW));
    CHECK(isSame || memory->view().header->epoch.load() == 0);
    memory.reset();
    unlink(PATH.c_str());
  }
}

TEST("an old copy of a node's file is replaced by an empty arena") {
  MemoryOptions options;
  options.bytes = 16 << 20;
  options.valueBytesMax = 4096;
  options.nodeName = "a";
  options.file = PATH;
  options.manualClock = true;
  const auto useUntil = [&](uint64_t ms) {
    Failure failure;
    auto memory = Memory::create(options, &failure);
    CHECK(memory != nullptr);
    memory->setClock(ms);
    memory->close(true);
    return memory->usedAtMs();
  };
  options.usedAtMsMin = useUntil(50'000);
  Failure failure;
  CHECK(Memory::create(options, &failure)->origin() == Origin::WARM);
  options.usedAtMsMin++;
  CHECK(Memory::create(options, &failure)->origin() == Origin::NEW);
  unlink(PATH.c_str());
}

TEST("a value that can never fit is refused at the start") {
  MemoryOptions options;
  options.bytes = 8 << 20;
  options.nodeName = "a";
  Failure failure;
  CHECK(Memory::create(options, &failure) == nullptr);
  CHECK(std::string(failure.code) == "VALUE_TOO_LARGE");
}

}  // namespace

TEST_MAIN
