// Three full stores with two copies of each key lose a member. The other two keep the hot items, and evict unread ones.
#include "support/crowded.h"

namespace {

using namespace check;

constexpr uint64_t NODE_BYTES = 16 * Crowded::MIB;
constexpr uint32_t VALUE_BYTES = 1'000;
// So many items fill a hundredth of each node.
constexpr uint32_t PER_CENT = NODE_BYTES * 3 / 2 / (VALUE_BYTES + 30) / 100;
constexpr uint32_t LEAVER = 2;

class Trio {
 public:
  std::vector<std::string> write(uint32_t count, uint32_t bytes = VALUE_BYTES, uint8_t flags = 0) {
    std::vector<std::string> keys;
    while (keys.size() < count) {
      const std::string& key = keys.emplace_back("key:" + std::to_string(written_++));
      const std::string value(bytes, 'v');
      const auto [leader, replica] = replicaSetOf(key);
      CHECK(nodes_[leader].set(key, value, 60'000, flags).status == Status::OK);
      replicate(nodes_[leader], nodes_[replica]);
    }
    return keys;
  }

  void read(const std::vector<std::string>& keys) {
    for (const std::string& key : keys) {
      const auto [leader, replica] = replicaSetOf(key);
      nodes_[leader].act(Opcode::GET, key, Flag::NO_VALUE);
      auto& uses = nodes_[leader].worker->store().uses();
      for (const Use& use : uses) nodes_[replica].worker->intake().noteUse(use);
      uses.clear();
    }
  }

  // The leaders send the leaver's slots to the node that lacks them. If the leaver is dead, its replicas lead.
  void shrink(bool isDead) {
    isDead_ = isDead;
    for (uint32_t segment = 0; segment < nodes_[0].memory->view().geometry.segments; segment++) {
      for (uint32_t sender = 0; sender < 3; sender++) send(sender, segment);
    }
  }

  void checkKept(const std::vector<std::string>& keys) {
    size_t copies = 0;
    for (const std::string& key : keys) {
      for (const uint32_t node : {0u, 1u}) copies += nodes_[node].act(Opcode::GET, key).status == Status::OK;
    }
    printf("  %zu of %zu copies kept\n", copies, 2 * keys.size());
    CHECK(copies >= 2 * keys.size() * 99 / 100);
  }

 private:
  struct Node : World {
    Node() : World(NODE_BYTES, 256 * 1024, 2) {}
  };

  std::pair<uint32_t, uint32_t> replicaSetOf(std::string_view key) const {
    const uint32_t leader = slotOf(key) % 3u;
    const uint32_t replica = (leader + 1 + slotOf(key) % 2u) % 3;
    return isDead_ && leader == LEAVER ? std::pair(replica, leader) : std::pair(leader, replica);
  }

  void send(uint32_t sender, uint32_t segment) {
    uint64_t cursor = 0;
    do {
      const Collected batch = nodes_[sender].worker->collector().collect({segment, 0xffff, 0, 1 << 20, false}, cursor);
      for (std::string_view records = batch.bytes; !records.empty();) {
        Item item;
        CHECK(decodeItemRecord(&records, &item));
        if (item.kind != protocol::ItemKind::ITEM) continue;
        const auto [leader, replica] = replicaSetOf(item.key);
        const uint32_t receiver = 3 - leader - replica;
        if (leader == sender && receiver != LEAVER) nodes_[receiver].worker->intake().merge(item, 0, 1);
      }
      cursor = batch.next;
    } while (cursor != 0);
  }

  Node nodes_[3];
  uint32_t written_ = 0;
  bool isDead_ = false;
};

TEST("a drain that brings many protected items evicts no hot ones") {
  Trio trio;
  trio.write(23 * PER_CENT, VALUE_BYTES, Flag::PROTECT);
  const auto hot = trio.write(4 * PER_CENT);
  for (int round = 0; round < 30; round++) {
    trio.write(4 * PER_CENT);
    trio.read(hot);
  }
  trio.shrink(false);
  trio.checkKept(hot);
}

TEST("the refill after a death keeps items that became hot while nothing was written") {
  Trio trio;
  trio.write(23 * PER_CENT, VALUE_BYTES, Flag::PROTECT);
  trio.write(100 * PER_CENT);
  const auto hot = trio.write(PER_CENT / 2, 8 * VALUE_BYTES);
  for (int round = 0; round < 10; round++) trio.read(hot);
  trio.shrink(true);
  trio.checkKept(hot);
}

TEST("hot items outlast a burst of protected writes during which nobody reads them, and a drain after it") {
  Trio trio;
  trio.write(120 * PER_CENT);
  const auto hot = trio.write(PER_CENT / 2, 8 * VALUE_BYTES);
  for (int round = 0; round < 10; round++) trio.read(hot);
  trio.write(23 * PER_CENT, VALUE_BYTES, Flag::PROTECT);
  trio.shrink(false);
  trio.checkKept(hot);
}

}  // namespace

TEST_MAIN
