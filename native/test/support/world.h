// A small store in one process, with a clock that the test sets and as many workers as it needs.
#pragma once

#include <memory>
#include <string>

#include "../../commands/clears.h"
#include "../../commands/worker.h"
#include "../../replication/installer.h"
#include "check.h"
#include "replica_sets.h"

namespace check {

using namespace henge;
using protocol::Opcode;
using protocol::Status;
namespace Flag = protocol::RequestFlag;

inline constexpr uint64_t START_MS = 1'700'000'000'000;

inline Operation operation(Opcode opcode, std::string_view key, std::string_view value = {}, uint8_t flags = 0,
                           uint64_t ttlMs = 0) {
  Operation made;
  made.opcode = opcode;
  made.key = key;
  made.value = value;
  made.flags = flags;
  made.ttlMs = ttlMs;
  return made;
}

// A worker for a memory that has a worker index left.
inline std::unique_ptr<Worker> openWorker(Memory& memory) {
  Failure failure;
  std::unique_ptr<Worker> worker = Worker::open(memory, &failure);
  CHECK(worker != nullptr);
  return worker;
}

// A memory with an epoch in which all slots have this replica set, such as "1 2 3". The cluster is new.
inline std::unique_ptr<Memory> openMemory(const MemoryOptions& options, const std::string& replicaSet = "1",
                                          uint64_t ms = START_MS) {
  Failure failure;
  std::unique_ptr<Memory> memory = Memory::create(options, &failure);
  if (memory == nullptr) printf("no memory: %s %s\n", failure.code, failure.message.c_str());
  CHECK(memory != nullptr);
  if (options.manualClock) memory->setClock(ms);
  const auto rf = static_cast<uint32_t>(replicaSet.size() + 1) / 2;
  henge::install(*memory, replica_sets::epochOf(protocol::SLOTS, 1, rf, replicaSet).installation());
  return memory;
}

// A small store with one worker.
struct World {
  explicit World(uint64_t bytes = 8 << 20, uint32_t valueBytesMax = 256 * 1024, uint32_t copies = RF_MAX) {
    options.bytes = bytes;
    options.nodeName = "a";
    options.nodeNumber = 1;
    options.valueBytesMax = valueBytesMax;
    options.copies = copies;
    options.manualClock = true;
    options.seed = 42;
    open();
  }
  void open() {
    memory = openMemory(options, "1", ms);
    worker = openWorker(*memory);
    out.resize(options.valueBytesMax);
  }
  // Opens the memory again, with the present options.
  void reopen() {
    worker.reset();
    memory.reset();
    open();
  }
  void advance(uint64_t by) {
    ms += by;
    memory->setClock(ms);
    worker->beginTimeSlice();
  }
  OperationResult run(const Operation& made) { return run(*worker, made); }
  OperationResult run(Worker& with, Operation made) {
    with.prepare(&made, 1);
    return with.execute(made, out.data());
  }
  OperationResult set(std::string_view key, std::string_view value, uint64_t ttlMs = 0, uint8_t flags = 0) {
    return run(operation(Opcode::SET, key, value, flags, ttlMs));
  }
  OperationResult act(Opcode opcode, std::string_view key, uint8_t flags = 0) {
    return run(operation(opcode, key, {}, flags));
  }
  // Returns the value, or "(none)".
  std::string get(std::string_view key) {
    const OperationResult result = act(Opcode::GET, key, Flag::WANT_META);
    return result.status == Status::OK ? std::string(out.data(), result.valueBytes) : std::string("(none)");
  }
  OperationResult increment(std::string_view key, int64_t delta, int64_t initial = 0) {
    Operation made = operation(Opcode::INCREMENT, key);
    made.delta = delta;
    made.initial = initial;
    return run(made);
  }
  OperationResult append(std::string_view key, std::string_view value) {
    return run(operation(Opcode::APPEND, key, value));
  }
  // Runs one step of a clear, or all of them; returns how many keys were deleted.
  uint32_t clearStep(std::string_view prefix, uint64_t* cursor, uint64_t* horizon) {
    uint64_t time = 0;
    const ClearRound round{ClearRound::Kind::MARK, worker->copies().slots.installedEpoch(), 0, 0, {prefix}};
    if (*horizon == 0) CHECK(worker->clearing().run(round, &time) == protocol::Status::OK);
    ClearStep step{*cursor, *horizon, 0};
    sweepStep(worker->store(), {prefix}, &step);
    *cursor = step.next;
    *horizon = step.horizon;
    return step.deleted;
  }
  uint32_t clear(std::string_view prefix = "") {
    uint64_t cursor = 0;
    uint64_t horizon = 0;
    uint32_t deleted = clearStep(prefix, &cursor, &horizon);
    while (cursor != 0) deleted += clearStep(prefix, &cursor, &horizon);
    return deleted;
  }

  MemoryOptions options;
  uint64_t ms = START_MS;
  std::unique_ptr<Memory> memory;
  std::unique_ptr<Worker> worker;
  std::string out;
};

inline std::string valueOf(uint32_t seed, size_t bytes) {
  std::string value(bytes, 0);
  for (size_t i = 0; i < bytes; i++) value[i] = static_cast<char>((seed * 2654435761u + i * 40503u) >> 7);
  return value;
}

}  // namespace check
