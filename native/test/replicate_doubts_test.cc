// What a leader may say above level `one` about a state that other copies may lack, or may have replaced.
#include "../store/forgotten_keys.h"
#include "../store/slot_bits.h"
#include "replicate_support.h"

using namespace replicate;

namespace {

namespace Flag = henge::protocol::RequestFlag;

const std::string OTHER_VERSION = bytesOf(uint32_t{1}) + std::string(12, 0);

std::string touch(uint32_t id, const std::string& key, uint8_t level) {
  return encode({TOUCH, id, bytesOf(uint64_t{0}), key, "", level});
}

// Requests that a key with the text "v" refuses.
std::vector<std::pair<std::string, Status>> refusedWrites(uint8_t level) {
  const auto ifVersion = static_cast<uint8_t>(level | Flag::IF_VERSION);
  return {
      {set(2, "k", "w", static_cast<uint8_t>(level | Flag::IF_ABSENT)), Status::EXISTS},
      {encode({SET, 2, bytesOf(uint64_t{0}) + OTHER_VERSION, "k", "w", ifVersion}), Status::VERSION_MISMATCH},
      {encode({DELETE, 2, OTHER_VERSION, "k", "", ifVersion}), Status::VERSION_MISMATCH},
      {encode({TOUCH, 2, bytesOf(uint64_t{5}) + OTHER_VERSION, "k", "", ifVersion}), Status::VERSION_MISMATCH},
      {touch(2, "k", static_cast<uint8_t>(level | Flag::IF_PROTECTED)), Status::VERSION_MISMATCH},
      {encode({LOCK, 2, bytesOf(uint64_t{0}), "k", "w", level}), Status::EXISTS},
      {encode({UNLOCK, 2, OTHER_VERSION, "k", "", ifVersion}), Status::VERSION_MISMATCH},
      {encode({INCREMENT, 2, std::string(24, 0), "k", "", level}), Status::NOT_A_NUMBER},
      {encode({APPEND, 2, bytesOf(uint64_t{0}), "k", std::string(VALUE_BYTES_MAX, 'a'), level}), Status::TOO_LARGE},
  };
}

// Node 1 has missed epoch 2, and leads in epoch 3 without the nodes that took its writes.
void leadInDoubt(Cluster& cluster) {
  cluster.installAll(3, "1 2", false);
  cluster.node(1).copies().slots.awaitCopies(ALL_SLOTS, 3);
  cluster.node(1).copies().slots.finishFailover(3, ALL_SLOTS, henge::SlotFlag::POSSIBLE_LOSS);
}

}  // namespace

TEST("a write is refused only when the copies of its level have the value that refuses it") {
  for (const auto& [request, status] : refusedWrites(ALL)) {
    Synced cluster(3);
    runAlone(cluster, set(1, "k", "v"));
    cluster.say(request);
    cluster.respond(1, 3, cluster.deliver(1, 3, cluster.take(1, 3)));
    CHECK(cluster.heard().empty());
    onlyOf(cluster.ask(""), status, 2);
    CHECK(onlyOf(cluster.ask(2, get(3, "k", DEGRADED)), Status::OK, 3) == "v");
  }
}

TEST("a key is said to be missing only when a majority has dropped its older value") {
  for (const std::string& request : {touch(2, "k", QUORUM), get(2, "k", QUORUM)}) {
    for (const std::string& end : {encode({DELETE, 1, "", "k"}), set(1, "k", "short", 0, 5)}) {
      Synced cluster(2);
      cluster.ask(set(1, "k", "old"));
      runAlone(cluster, end);
      cluster.node(1).wait(10);
      onlyOf(cluster.ask(request), Status::NOT_FOUND, 2);
      onlyOf(cluster.ask(2, get(3, "k", DEGRADED)), Status::NOT_FOUND, 3);
    }
  }
}

TEST("a refusal that no replica confirms ends as a request that did not run") {
  Synced cluster(2);
  cluster.ask(set(1, "k", "v"));
  cluster.say(set(2, "k", "w", QUORUM | Flag::IF_ABSENT, 0, 500));
  cluster.cut(1, 2);
  cluster.node(1).wait(500);
  onlyOf(cluster.heard(), Status::NOT_READY, 2);
}

TEST("a refusal on a node that is cut off and replaced leaves its client time to ask the next leader") {
  Synced cluster(2);
  cluster.ask(set(1, "k", "v"));
  cluster.say(set(2, "k", "w", QUORUM | Flag::IF_ABSENT, 0, 8'000) + set(3, "other", "w", QUORUM, 0, 8'000));
  cluster.take(1, 2);
  cluster.node(1).install(2, "2 1", false);
  cluster.node(1).wait(0);
  CHECK(cluster.heard().empty());
  cluster.node(1).wait(henge::Leader::HEIR_WAIT_MS);
  const std::vector<Response> responses = cluster.heard();
  CHECK(responses.size() == 2);
  CHECK(is(responses[0], Status::NOT_READY, 2));
  CHECK(is(responses[1], Status::NOT_ENOUGH_REPLICAS, 3) && responses[1].hints == henge::protocol::Hint::REPLACED);
}

TEST("a write that arrives at the end of its deadline still gets a round trip to its replica") {
  Synced cluster(2);
  cluster.say(set(1, "k", "v", QUORUM, 0, 1));
  cluster.node(1).wait(5);
  onlyOf(cluster.ask(""), Status::OK, 1);
}

TEST("a waiting write whose item has expired is acknowledged, and the replica drops the value before it") {
  Synced cluster(2);
  cluster.ask(set(1, "k", "old"));
  cluster.say(set(2, "k", "short", QUORUM, 5));
  cluster.cut(1, 2);
  cluster.node(1).wait(10);
  cluster.link(1, 2);
  cluster.node(1).wait(0);
  onlyOf(cluster.ask(""), Status::OK, 2);
  onlyOf(cluster.ask(2, get(3, "k", DEGRADED)), Status::NOT_FOUND, 3);
}

TEST("while copies are awaited, a quorum that needs the old value waits until the key is overwritten") {
  auto requests = refusedWrites(QUORUM);
  requests.insert(requests.end(), {{get(2, "k", QUORUM), Status::OK},
                                   {touch(2, "k", QUORUM), Status::OK},
                                   {set(2, "k", "v", QUORUM | Flag::KEEP_TTL), Status::OK}});
  Synced cluster(2);
  cluster.ask(set(1, "k", "v"));
  leadInDoubt(cluster);
  for (const auto& [request, status] : requests) {
    const std::vector<Response> responses = cluster.ask(request);
    onlyOf(responses, Status::NOT_READY, 2);
    CHECK(responses[0].hints == henge::protocol::Hint::LACKING);
  }
  CHECK(onlyOf(cluster.ask(get(3, "k")), Status::OK, 3) == "v");
  onlyOf(cluster.ask(set(4, "k", "v", QUORUM)), Status::OK, 4);
  for (const auto& [request, status] : requests) onlyOf(cluster.ask(request), status, 2);

  onlyOf(cluster.ask(get(5, "absent", QUORUM)), Status::NOT_READY, 5);
  onlyOf(cluster.ask(encode({DELETE, 6, "", "absent", "", QUORUM})), Status::NOT_FOUND, 6);
  onlyOf(cluster.ask(get(7, "absent", QUORUM)), Status::NOT_FOUND, 7);
}

TEST("while copies are awaited, the old marker of a tag is a miss at every level") {
  const std::string marker("shop:\0henge:tag:a", 17);
  Synced cluster(2);
  cluster.ask(set(1, marker, "v"));
  leadInDoubt(cluster);
  for (const uint8_t level : {ONE, QUORUM}) onlyOf(cluster.ask(get(2, marker, level)), Status::NOT_FOUND, 2);
  onlyOf(cluster.ask(set(3, marker, "w", QUORUM | Flag::IF_ABSENT)), Status::OK, 3);
  CHECK(onlyOf(cluster.ask(get(4, marker, QUORUM)), Status::OK, 4) == "w");
}

TEST("a stand-in that has evicted its own writes takes the returning items of all other keys, and of none of those") {
  Synced cluster(2);
  leadInDoubt(cluster);
  const auto keyOf = [](uint32_t i) { return "{tag}" + std::to_string(i); };
  for (uint32_t i = 0; i < 4'000; i += 2)
    onlyOf(cluster.ask(set(1, keyOf(i), std::string(20'000, 'x'))), Status::OK, 1);
  CHECK(cluster.node(1).worker().view().slots[henge::slotOf("{tag}")].floorEpoch == 3);
  for (uint32_t i = 0; i < 4'000; i++) {
    const std::string key = keyOf(i);
    henge::Item item;
    item.key = key;
    item.value = "old";
    item.isYoung = true;
    item.version = {2, check::START_MS << 16, 2};
    CHECK((cluster.node(1).worker().intake().merge(item, 2, 3) == henge::Applied::APPLIED) == (i % 2 == 1));
  }
}

TEST("a hidden item outlives a write that is refused") {
  Synced cluster(2);
  cluster.ask(set(1, "k", "v"));
  leadInDoubt(cluster);
  cluster.node(1).copies().slots.hide(ALL_SLOTS, 2);
  onlyOf(cluster.ask(touch(2, "k", ONE)), Status::NOT_FOUND, 2);
  cluster.node(1).copies().slots.hide(ALL_SLOTS, 0);
  CHECK(onlyOf(cluster.ask(get(3, "k")), Status::OK, 3) == "v");
}

TEST_MAIN

TEST("a stand-in knows which of its writes it has evicted, up to 2,700 keys for each MiB of its memory") {
  Synced cluster(2);
  leadInDoubt(cluster);
  const henge::View& view = cluster.node(1).worker().view();
  const uint64_t mebibytes = view.header->constants.bytes >> 20;
  uint64_t keys = 0;
  const auto knowsAfter = [&](uint64_t keysPerMebibyte) {
    while (keys < keysPerMebibyte * mebibytes)
      henge::noteForgotten(view, ++keys * 0x9e37'79b9'7f4a'7c15, 0, {3, 1, 1});
    return cluster.node(1).copies().slots.knowingForgotten(ALL_SLOTS) == ALL_SLOTS;
  };
  CHECK(knowsAfter(2'700));
  CHECK(!knowsAfter(3'000));
}

TEST("a stand-in that has evicted and then lost its filter does not claim to know what it has evicted") {
  Synced cluster(2);
  const henge::View& view = cluster.node(1).worker().view();
  view.slots[0].raiseFloor({3, 1, 1});
  leadInDoubt(cluster);
  const std::string knowing = cluster.node(1).copies().slots.knowingForgotten(ALL_SLOTS);
  CHECK(!henge::hasSlot(knowing, 0));
  CHECK(henge::hasSlot(knowing, 1));
}
