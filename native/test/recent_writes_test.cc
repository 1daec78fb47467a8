// A node finds its young versions without a walk through all items, and finds exactly those that a walk would.
#include <set>

#include "support/pair.h"

namespace {

using namespace cluster;

constexpr uint64_t MINUTE_MS = 60'000;

struct Request {
  uint64_t sinceMs;
  uint32_t mask = 0xf;
  size_t bytesMax = 16'384;
};

// The records that are not older than `youngMs`, without floors.
std::multiset<std::string> collect(Node& node, const Request& request, uint64_t youngMs = 0) {
  std::multiset<std::string> records;
  for (uint32_t segment = 0; segment < SEGMENTS; segment++) {
    Collected part;
    do {
      part = node.worker().collector().collect({segment, request.mask, request.sinceMs, request.bytesMax}, part.next);
      Item item;
      for (std::string_view rest = part.bytes; decodeItemRecord(&rest, &item);) {
        std::string record;
        appendItemRecord(&record, item);
        if (item.kind != protocol::ItemKind::FLOOR && item.version.time >> 16 >= youngMs) records.insert(record);
      }
    } while (part.next != 0);
  }
  return records;
}

uint64_t visitsForLastWrites(uint32_t items) {
  Node node(1, uint64_t{items} * 256);
  node.install(1, 2, "1 2", true);
  node.worker().store().tick();
  for (uint32_t i = 0; i < items; i++) node.run(operation(Opcode::SET, std::to_string(i), "v", 0, i < 100 ? 1 : 0));
  node.setClock(node.ms + 2 * MINUTE_MS);
  // These leave ghosts.
  for (uint32_t i = 0; i < 100; i++) node.get(std::to_string(i));
  for (uint32_t i = 0; i < 20'000; i++) node.set(i % 100 == 0 ? std::to_string(i) : "hot", "w");
  CHECK(collect(node, {node.ms}).size() == 201);
  return node.worker().collector().visited();
}

TEST("the last writes take as many visits among ten times the items, also beside a hot key") {
  for (const uint32_t items : {20'000U, 200'000U}) CHECK(visitsForLastWrites(items) <= 201 * (1 + VersionGhosts::WAYS));
}

void change(Pair& pair, check::Random& random) {
  const std::string key = std::to_string(random.below(random.below(2) == 0 ? 20 : 20'000));
  const uint32_t kind = random.below(8);
  if (kind == 0) pair.act(Opcode::DELETE, key);
  else if (kind == 1) pair.touch(key, 1 + random.below(500));
  else if (kind == 2) pair.act(Opcode::GET, key);
  else pair.wrote(pair.leader.run(operation(Opcode::SET, key, std::string(500 * random.below(4), 'v'), 0, kind / 7)));
  pair.link.deliverAll();
}

TEST("young versions are those of a walk, with deletes, expiry, eviction, ghosts of other nodes and full rings") {
  check::Random random;
  Pair pair;
  uint32_t lookups = 0;
  const auto isCovered = [&] { return lookups > 0 && pair.leader.worker().counters().evictions > 0; };
  // Some seeds need further rounds to fill the memory.
  for (uint32_t round = 0; round < 40 || (round < 400 && !isCovered()); round++) {
    pair.advance(round == 5 ? 2 * MINUTE_MS : 100);
    for (uint32_t i = random.below(1'500); i > 0; i--) change(pair, random);
    Item ghost;
    ghost.kind = protocol::ItemKind::GHOST;
    ghost.hash = random.next();
    ghost.version = {1, pair.copy.ms << 16, 1};
    CHECK(pair.copy.worker().intake().apply(ghost, 1, 1, nullptr) == Applied::APPLIED);
    pair.advance(10);
    for (Node* node : {&pair.leader, &pair.copy}) {
      if (round >= 3) node->worker().store().tick();
      const Request young{node->ms - random.below(300), random.below(16) | 9, 1 + random.below(50'000)};
      const uint64_t before = node->worker().collector().visited();
      const std::multiset<std::string> found = collect(*node, young);
      const uint64_t between = node->worker().collector().visited();
      CHECK(found == collect(*node, {0, young.mask}, young.sinceMs));
      if (!found.empty() && 2 * (between - before) < node->worker().collector().visited() - between) lookups++;
    }
  }
  CHECK(isCovered());
}

}  // namespace

TEST_MAIN
