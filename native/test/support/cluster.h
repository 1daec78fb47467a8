// Several nodes in one process for tests of replication: real stores with a clock that the test sets, and links that
// deliver only when the test says so. The links carry the same data as a session would, in the encoding of the wire.
#pragma once

#include <deque>
#include <memory>
#include <string>
#include <vector>

#include "../../commands/worker.h"
#include "../../replication/installer.h"
#include "../../replication/item_record.h"
#include "check.h"
#include "replica_sets.h"
#include "world.h"

namespace cluster {

using namespace henge;
using check::operation;
using check::START_MS;
using protocol::Opcode;
using protocol::Status;
namespace Flag = protocol::RequestFlag;

constexpr uint32_t SLOTS = 16;
constexpr uint32_t SEGMENTS = 4;

inline const std::string ALL = "\xff\xff";

inline std::string onlySlot(uint32_t slot) {
  std::string bits(SLOTS / 8, 0);
  bits[slot / 8] = static_cast<char>(1 << (slot & 7));
  return bits;
}
inline bool isEmpty(const std::string& bits) { return bits == std::string(bits.size(), 0); }

// A frame of REPLICATE.
struct Frame {
  std::string extras, key, value;
  uint8_t encoding = 0;
};

class Node {
 public:
  explicit Node(uint16_t number, uint64_t bytes = 4 << 20, const std::string& file = "") : number(number) {
    options.bytes = bytes;
    options.nodeName = std::string(1, static_cast<char>('a' + number));
    options.nodeNumber = number;
    options.valueBytesMax = 128 * 1024;
    options.geometry = {SEGMENTS, SLOTS / SEGMENTS, 64 * 1024, 1024};
    options.manualClock = true;
    options.seed = number * 1'000u;
    options.file = file;
    open();
  }
  void open() {
    Failure failure;
    options.seed++;  // gives each memory its own incarnation
    memory = Memory::create(options, &failure);
    if (memory == nullptr) printf("no memory: %s %s\n", failure.code, failure.message.c_str());
    CHECK(memory != nullptr);
    memory->setClock(ms);
    addWorker();
    out.resize(options.valueBytesMax);
  }
  Worker& addWorker() {
    workers.push_back(check::openWorker(*memory));
    return *workers.back();
  }
  // Simulates SIGKILL: the worker frees nothing, and another one reaps its worker index.
  void kill(size_t worker) {
    static auto* const abandoned = new std::vector<Worker*>;
    const uint32_t workerIndex = workers[worker]->store().workerIndex();
    abandoned->push_back(workers[worker].release());
    workers.erase(workers.begin() + static_cast<long>(worker));
    memory->reapWorker(workerIndex);
  }
  Worker& worker() { return *workers.front(); }
  Copies& copies() { return worker().copies(); }
  uint32_t ringEntries() const { return memory->view().ringEntries; }
  void setClock(uint64_t to) {
    ms = to;
    memory->setClock(ms);
    for (auto& each : workers) each->beginTimeSlice();
  }

  OperationResult run(Worker& with, Operation made) {
    with.prepare(&made, 1);
    return with.execute(made, out.data());
  }
  OperationResult run(const Operation& made) { return run(worker(), made); }
  OperationResult set(std::string_view key, std::string_view value, uint8_t acks = 0) {
    Operation made = operation(Opcode::SET, key, value);
    made.level = acks;  // with two or three copies, `quorum` needs one acknowledgement
    made.acksNeeded = acks;
    return run(made);
  }
  OperationResult act(Opcode opcode, std::string_view key, uint8_t flags = 0) {
    return run(operation(opcode, key, {}, flags));
  }
  // Returns the value, or the status in brackets.
  std::string get(std::string_view key, uint8_t level = ReadLevel::PRIMARY) {
    const OperationResult result = act(Opcode::GET, key, static_cast<uint8_t>(level | Flag::WANT_META));
    if (result.status == Status::OK) return std::string(out.data(), result.valueBytes);
    return "[" + std::to_string(static_cast<int>(result.status)) + "]";
  }
  Operation located(std::string_view key) {
    Operation made = operation(Opcode::GET, key);
    worker().prepare(&made, 1);
    return made;
  }
  uint32_t slotOf(std::string_view key) { return located(key).slot; }
  SlotState state(uint32_t slot) { return static_cast<SlotState>(worker().view().slots[slot].state); }
  uint8_t flags(uint32_t slot) { return worker().view().slots[slot].flags; }
  // Whether slotSets(), which remembers its last result, agrees with every slot's state and flags.
  bool knowsItsSlots() {
    constexpr uint32_t STATES = static_cast<uint32_t>(SlotState::FAILING_OVER) + 1;
    const std::string& sets = copies().slots.slotSets();
    const auto isIn = [&](uint32_t set, uint32_t slot) { return hasSlot(sets.substr(set * SLOTS / 8), slot); };
    for (uint32_t slot = 0; slot < SLOTS; slot++) {
      for (uint32_t i = 0; i < STATES; i++) {
        if (isIn(i, slot) != (state(slot) == static_cast<SlotState>(i))) return false;
      }
      for (uint32_t i = 0; i < 8; i++) {
        if (isIn(STATES + i, slot) != ((flags(slot) >> i & 1) != 0)) return false;
      }
    }
    return true;
  }
  bool install(uint32_t epoch, uint32_t rf, const std::string& replicaSet, bool isFounding = false) {
    return henge::install(*memory, replica_sets::epochOf(SLOTS, epoch, rf, replicaSet, isFounding).installation());
  }

  MemoryOptions options;
  uint16_t number;
  uint64_t ms = START_MS;
  std::unique_ptr<Memory> memory;
  std::vector<std::unique_ptr<Worker>> workers;
  std::string out;
};

// An ordered link from one worker to another node.
class Link {
 public:
  Link(Node& from, Worker& worker, Node& to)
      : from_(from), worker_(worker), to_(to), handle_(worker.copies().links.open(to.number)) {}
  int handle() const { return handle_; }
  Node& from() { return from_; }
  Node& to() { return to_; }
  Worker& worker() { return worker_; }
  Copies& copies() { return worker().copies(); }
  size_t waiting() const { return frames_.size(); }

  void send(const Written& written) {
    char extras[REPLICATE_EXTRAS_MAX];
    const size_t bytes = encodeReplicateExtras(extras, written);
    frames_.push_back(
        {std::string(extras, bytes), std::string(written.key), std::string(written.value), written.encoding});
  }
  // Delivers the oldest frame, and its response if the link is open.
  Applied deliver() {
    CHECK(!frames_.empty());
    const Frame frame = frames_.front();
    frames_.pop_front();
    Written written;
    written.key = frame.key;
    written.value = frame.value;
    written.encoding = frame.encoding;
    CHECK(decodeReplicateExtras(frame.extras, &written));
    const Version* base = written.kind == protocol::ItemKind::EXPIRY ? &written.base : nullptr;
    const Applied applied = to_.worker().intake().apply(written, from_.number, written.epoch, base);
    const bool took =
        applied == Applied::APPLIED || applied == Applied::SUPERSEDED || applied == Applied::REFUSED_GHOST;
    if (handle_ < 0) return applied;
    if (took) worker_.copies().links.acknowledge(handle_, 1);
    else worker_.copies().links.refuseOldest(handle_, applied == Applied::STALE, to_.copies().slots.installedEpoch());
    return applied;
  }
  void deliverAll() {
    while (!frames_.empty()) deliver();
  }
  // Breaks the connection. Frames in flight may or may not have arrived.
  void lose() {
    frames_.clear();
    if (handle_ >= 0) worker_.copies().links.close(handle_);
    handle_ = -1;
    to_.copies().slots.detach(from_.number);
  }
  void reopen() { handle_ = worker_.copies().links.open(to_.number); }

 private:
  Node& from_;
  Worker& worker_;
  Node& to_;
  int handle_;
  std::deque<Frame> frames_;
};

// Catches up one copy, like a maintenance worker does: sends everything it missed, and declares it in sync.
inline std::string catchUp(Node& leader, Worker& maintenanceWorker, Node& copy, size_t bytesMax = 4096) {
  const PeerBits bits = maintenanceWorker.copies().catchUp.peerBits(copy.number);
  maintenanceWorker.copies().catchUp.begin(copy.number, bits.missed);
  for (uint32_t segment = 0; segment < SEGMENTS; segment++) {
    for (const bool isWhole : {true, false}) {
      uint32_t mask = 0;
      for (uint32_t i = 0; i < SLOTS / SEGMENTS; i++) {
        const uint32_t slot = segment * (SLOTS / SEGMENTS) + i;
        if (hasSlot(bits.missed, slot) && hasSlot(bits.whole, slot) == isWhole) mask |= 1u << i;
      }
      uint64_t cursor = 0;
      do {
        const Collected collected =
            maintenanceWorker.collector().collect({segment, mask, isWhole ? 0 : bits.sinceMs, bytesMax}, cursor);
        std::string_view records = collected.bytes;
        Item item;
        while (!records.empty()) {
          CHECK(decodeItemRecord(&records, &item));
          copy.worker().intake().merge(item, leader.number, maintenanceWorker.copies().slots.installedEpoch());
        }
        cursor = collected.next;
      } while (cursor != 0 && mask != 0);
    }
  }
  const std::string declared = maintenanceWorker.copies().catchUp.declareSynced(copy.number, ALL);
  return copy.copies().catchUp.acceptSynced(leader.number, maintenanceWorker.copies().slots.installedEpoch(), declared);
}

// Sends the last write of a worker on its links.
inline void pump(const Written& written, const std::vector<Link*>& links) {
  for (uint32_t i = 0; i < written.linkCount; i++) {
    for (Link* link : links) {
      if (link->handle() == written.links[i]) link->send(written);
    }
  }
}

}  // namespace cluster
