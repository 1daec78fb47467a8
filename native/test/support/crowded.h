// A full store whose other items are all in use, so that the learner thinks little of an item that nobody has read.
#pragma once

#include <vector>

#include "../../replication/item_record.h"
#include "world.h"

namespace check {

struct Crowded : World {
  static constexpr uint64_t MIB = 1 << 20;

  explicit Crowded(uint64_t bytes = 8 * MIB, uint32_t workerCount = 1, uint32_t itsOtherBytes = 1'000)
      : World(bytes, static_cast<uint32_t>(bytes / 16 - 1024), 2), otherBytes(itsOtherBytes) {
    while (more.size() + 1 < workerCount) more.push_back(openWorker(*memory));
    traffic(2 * bytes);
    CHECK(memory->stats().evictions > 0);
  }

  Worker& anyWorker() {
    const uint32_t number = random.below(static_cast<uint32_t>(more.size()) + 1);
    Worker& chosen = number == 0 ? *worker : *more[number - 1];
    chosen.beginTimeSlice();
    return chosen;
  }
  // Writes other items that take so many bytes, headers included. Most of them are read again and again.
  void traffic(uint64_t bytes) {
    const std::string value(otherBytes, 'v');
    const auto recent = static_cast<uint32_t>(options.bytes / otherBytes);
    for (uint64_t left = bytes / (otherBytes + 32); left > 0; left--) {
      CHECK(run(anyWorker(), operation(Opcode::SET, "other:" + std::to_string(others++), value)).status == Status::OK);
      for (int i = 0; i < 3; i++) {
        const uint32_t back = recent / 5 + random.below(recent);
        if (back < others) act(Opcode::GET, "other:" + std::to_string(others - back), Flag::NO_VALUE);
      }
    }
  }
  // Looks for a key without counting as a use of it.
  Record find(std::string_view key) {
    Operation made = operation(Opcode::GET, key);
    worker->prepare(&made, 1);
    View& view = memory->view();
    const Entry entry = Index(view, view.segmentOf(made.slot), 0).find(made.hash, made.slot, key);
    return entry.exists() ? Record(view, entry.offset()) : Record();
  }
  bool has(std::string_view key) { return find(key).offset() != 0; }

  uint32_t otherBytes;
  uint32_t others = 0;
  Random random;
  std::vector<std::unique_ptr<Worker>> more;
};

// The last write of `from` arrives at `to` as a REPLICATE.
inline void replicate(World& from, World& to) {
  const Written& sent = from.worker->written();
  char extras[REPLICATE_EXTRAS_MAX];
  Written received;
  received.key = sent.key;
  received.value = sent.value;
  received.encoding = sent.encoding;
  CHECK(decodeReplicateExtras({extras, encodeReplicateExtras(extras, sent)}, &received));
  const Version* base = received.kind == protocol::ItemKind::EXPIRY ? &received.base : nullptr;
  CHECK(to.worker->intake().apply(received, 0, 1, base) == Applied::APPLIED);
}

// All items of `from` arrive at `to` as in a catch-up.
inline void stream(World& from, World& to) {
  for (uint32_t segment = 0; segment < from.memory->view().geometry.segments; segment++) {
    uint64_t cursor = 0;
    do {
      const Collected batch = from.worker->collector().collect({segment, 0xffff, 0, 1 << 20, false}, cursor);
      Item item;
      for (std::string_view records = batch.bytes; !records.empty();) {
        CHECK(decodeItemRecord(&records, &item));
        if (item.kind == protocol::ItemKind::ITEM) to.worker->intake().merge(item, 0, 1);
      }
      cursor = batch.next;
    } while (cursor != 0);
  }
}

}  // namespace check
