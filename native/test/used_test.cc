// Replicas with a full memory: what clients use at its leader stays in the replicas too, so that it is still there when
// they lead. Two nodes lead half of the slots each, and an app reads through them.
#include <algorithm>
#include <cmath>
#include <cstring>
#include <vector>

#include "support/cluster.h"

namespace {

using namespace cluster;

constexpr uint64_t NODE_BYTES = 8 << 20;
constexpr uint32_t KEYS = 30'000;
constexpr size_t VALUE_BYTES = 1'000;
constexpr uint32_t READS = 250'000;

// Zipf's law: the key of rank r is drawn with a probability proportional to 1 / r^0.9.
class Popularity {
 public:
  Popularity() : sums_(KEYS) {
    double sum = 0;
    for (uint32_t i = 0; i < KEYS; i++) sums_[i] = sum += std::pow(i + 1, -0.9);
  }
  uint32_t draw(uint64_t random) const {
    const double wanted = static_cast<double>(random >> 11) * 0x1p-53 * sums_.back();
    return static_cast<uint32_t>(std::lower_bound(sums_.begin(), sums_.end(), wanted) - sums_.begin());
  }

 private:
  std::vector<double> sums_;
};

struct Halves {
  Halves() : one(1, NODE_BYTES), two(2, NODE_BYTES), toTwo(one, one.worker(), two), toOne(two, two.worker(), one) {
    replica_sets::Epoch epoch = replica_sets::epochOf(SLOTS, 1, 2, "1 2");
    for (uint32_t slot = 1; slot < SLOTS; slot += 2) epoch.set(slot, "2 1");
    for (Node* node : {&one, &two}) CHECK(henge::install(*node->memory, epoch.installation()));
    catchUp(one, one.worker(), two);
    catchUp(two, two.worker(), one);
  }
  Node& leaderOf(const std::string& key) { return one.slotOf(key) % 2 == 0 ? one : two; }
  // Reads the key, and sets it if it is missing.
  void readThrough(const std::string& key) {
    Node& leader = leaderOf(key);
    if (leader.act(Opcode::GET, key).status != Status::OK) {
      CHECK(leader.set(key, value).status == Status::OK);
      pump(leader.worker().written(), {&toTwo, &toOne});
    }
    tell(toTwo);
    tell(toOne);
  }
  void tell(Link& link) {
    for (const Use& use : link.worker().store().uses()) {
      Written written;
      if (!link.to().worker().intake().noteUse(use)) continue;
      if (link.worker().collector().describe({use.hash, use.slot}, link.handle(), &written)) link.send(written);
    }
    link.worker().store().uses().clear();
    link.deliverAll();
  }

  Node one, two;
  Link toTwo, toOne;
  std::string value = std::string(VALUE_BYTES, 'v');
};

TEST("a full replica does not evict the items that clients read only at the leader") {
  Halves halves;
  const Popularity popularity;
  check::Random random(7);
  for (uint32_t i = 0; i < READS; i++) {
    if (i % 100 == 0) {
      halves.one.worker().beginTimeSlice();
      halves.two.worker().beginTimeSlice();
    }
    halves.readThrough("key:" + std::to_string(popularity.draw(random.next())));
  }
  uint32_t hits = 0, hitsOfReplicas = 0;
  for (uint32_t i = 0; i < 50'000; i++) {
    const std::string key = "key:" + std::to_string(popularity.draw(random.next()));
    Node& leader = halves.leaderOf(key);
    Node& replica = &leader == &halves.one ? halves.two : halves.one;
    hits += leader.act(Opcode::GET, key).status == Status::OK;
    hitsOfReplicas += replica.act(Opcode::GET, key, ReadLevel::NEAREST).status == Status::OK;
  }
  printf("  %u hits at leaders, %u at replicas\n", hits, hitsOfReplicas);
  // Replicas that know nothing of reads have 58 % of these hits, and those that are only told of uses 91 %.
  CHECK(hitsOfReplicas > hits / 100 * 98);
}

}  // namespace

TEST_MAIN
