// A small store with a record of its items and an image of its memory that can be restored. Tests let its writers die,
// and then check what is left.
#pragma once

#include <cstring>
#include <string>
#include <vector>

#include "../../commands/worker.h"
#include "audit.h"
#include "world.h"

namespace pictured {

using namespace henge;
using check::operation;
using check::START_MS;
using protocol::Opcode;
using protocol::Status;

constexpr uint32_t NOBODY = UINT32_MAX;

inline std::string valueOf(uint32_t seed, size_t bytes) { return check::Random(seed).bytes(bytes); }

// An index entry and its item, as they were before a death.
struct Expected {
  uint32_t segment = 0;
  KeyPlace place;
  uint32_t offset = 0;
  bool isTombstone = false;
  std::string key;
  std::string value;
  uint64_t expiresAt = 0;
  Version version;
  bool mayBeGone = false;
};

class World {
 public:
  World(Geometry geometry, uint64_t bytes) {
    options_.bytes = bytes;
    options_.nodeName = "a";
    options_.nodeNumber = 1;
    options_.valueBytesMax = 2048;
    options_.manualClock = true;
    options_.seed = 42;
    options_.geometry = geometry;
    memory = check::openMemory(options_);
    open();
  }

  void open() {
    memory->setClock(START_MS);
    worker = check::openWorker(*memory);
  }

  OperationResult run(Operation made) {
    worker->prepare(&made, 1);
    return worker->execute(made, out_);
  }
  OperationResult run(Opcode opcode, const std::string& key, const std::string& value = "", uint64_t ttlMs = 0) {
    return run(operation(opcode, key, value, 0, ttlMs));
  }

  View& view() { return memory->view(); }
  char* base() { return view().base; }

  // Closes the worker, and records the items and the memory's image for restore().
  void settle() {
    worker.reset();
    lookAround();
    keep();
  }

  // Takes the image that restore() writes back.
  void keep() { image_.assign(base(), base() + view().bytes); }
  void restore() { memcpy(base(), image_.data(), image_.size()); }

  // Returns the first entry that differs from the record, leaving out `exempt`; empty if there is none.
  std::string problemBut(uint32_t exempt) {
    for (uint32_t i = 0; i < expected.size(); i++) {
      if (i == exempt) continue;
      const std::string problem = problemOf(expected[i]);
      if (!problem.empty() && !(expected[i].mayBeGone && problem == LOSS)) return problem + " of " + std::to_string(i);
    }
    return audit::problemOf(*memory);
  }

  // Accepts the items that are missing now: later checks do not require them.
  void giveUpWhatIsGone() {
    for (Expected& entry : expected) entry.mayBeGone = problemOf(entry) == LOSS;
  }
  // The value and expiry of a key; "" if it does not exist.
  std::string stateOf(const std::string& key) {
    const uint16_t slot = view().localSlot(slotOf(key));
    const Entry entry = Index(view(), view().segmentOf(slot), 0).find(view().hash(key), slot, key);
    if (!entry.exists()) return "";
    const Record record(view(), entry.offset());
    std::string name;
    std::string value;
    read(record, &name, &value);
    return value + "|" + std::to_string(record.expiresAt());
  }
  uint32_t entryOf(const std::string& key) const {
    for (uint32_t i = 0; i < expected.size(); i++) {
      if (expected[i].key == key) return i;
    }
    return NOBODY;
  }

  std::unique_ptr<Memory> memory;
  std::unique_ptr<Worker> worker;
  std::vector<Expected> expected;

 private:
  void lookAround() {
    expected.clear();
    for (uint32_t i = 0; i < view().geometry.segments; i++) {
      Index(view(), i, 0).eachEntry([&](const Bucket* bucket, uint32_t, uint32_t at) { note(i, bucket->offset[at]); });
    }
  }

  void note(uint32_t segment, uint32_t offset) {
    const Record record(view(), offset);
    Expected entry;
    entry.segment = segment;
    entry.place = record.place();
    entry.offset = record.offset();
    entry.isTombstone = record.kind() == RecordKind::TOMBSTONE;
    entry.expiresAt = record.expiresAt();
    entry.version = record.version();
    read(record, &entry.key, &entry.value);
    expected.push_back(entry);
  }

  static constexpr const char* LOSS = "loss";

  static void read(const Record& record, std::string* key, std::string* value) {
    key->resize(record.keyBytes());
    value->resize(record.valueBytes());
    record.copy(0, record.keyBytes(), key->data());
    record.copy(record.keyBytes(), record.valueBytes(), value->data());
  }

  std::string problemOf(const Expected& entry) {
    const Index index(view(), entry.segment, 0);
    const Entry found = entry.isTombstone ? index.findTombstone(entry.place.hash, entry.place.slot)
                                          : index.find(entry.place.hash, entry.place.slot, entry.key);
    if (!found.exists()) return LOSS;
    const Record record(view(), found.offset());
    std::string key;
    std::string value;
    read(record, &key, &value);
    if (key != entry.key || value != entry.value) return "another value";
    if (record.version() != entry.version) return "another version";
    return record.expiresAt() == entry.expiresAt ? "" : "another expiry";
  }

  MemoryOptions options_;
  char out_[2048];
  std::string image_;
};

// Whether the store still works, including its evictor and its growing index.
inline bool canBeWorkedWith(World* world, uint32_t seed) {
  world->open();
  check::Random random(seed);
  for (uint32_t i = 0; i < 300; i++) {
    const std::string key = "new" + std::to_string(random.below(200));
    const std::string value = valueOf(i, random.below(random.below(8) == 0 ? 900 : 60));
    const Status status = world->run(Opcode::SET, key, value).status;
    if (status == Status::OK && world->run(Opcode::GET, key).valueBytes != value.size()) {
      printf("write %u of %s, %zu bytes, is missing\n", i, key.c_str(), value.size());
      return false;
    }
    if (i % 50 == 0) world->worker->tick();
  }
  world->worker.reset();
  const std::string problem = audit::problemOf(*world->memory);
  if (!problem.empty()) printf("%s\n", problem.c_str());
  return problem.empty();
}

}  // namespace pictured
