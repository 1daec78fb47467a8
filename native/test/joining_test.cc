// A node that joins takes a walk's items in batches, into indexes that it sizes once.
#include "../replication/item_record.h"
#include "support/audit.h"
#include "support/cluster.h"

namespace {

using namespace cluster;

constexpr uint32_t PER_SEGMENT = SLOTS / SEGMENTS;

// Node 1 leads every slot, and node 2 gets a copy.
struct Join {
  explicit Join(uint32_t count) {
    CHECK(leader.install(1, 1, "1", true));
    for (uint32_t i = 0; i < count; i++) CHECK(leader.set(keyOf(i), "value").status == Status::OK);
    CHECK(receiver.install(2, 1, "1 2*"));
  }
  static std::string keyOf(uint32_t i) { return "key:" + std::to_string(i * 2654435761U); }
  std::string recordsOf(uint32_t segment, uint32_t mask = 0xffff) {
    Collected all;
    do leader.worker().collector().collectMore({segment, mask, 0, 1 << 30, false}, all.next, &all);
    while (all.next != 0);
    return all.bytes;
  }
  Index indexOf(uint32_t segment) { return receiver.worker().store().indexOf(slotOfFirst(segment)); }
  static uint16_t slotOfFirst(uint32_t segment) { return static_cast<uint16_t>(segment * PER_SEGMENT); }

  Node leader{1, 16 << 20};
  Node receiver{2, 16 << 20};
};

std::vector<Item> itemsOf(std::string_view records) {
  std::vector<Item> items;
  while (!records.empty()) CHECK(decodeItemRecord(&records, &items.emplace_back()));
  return items;
}

std::vector<Applied> mergeInBatches(Node& node, std::vector<Item> items) {
  std::vector<Applied> results(items.size());
  for (size_t at = 0; at < items.size(); at += Intake::BATCH_ITEMS) {
    const size_t count = std::min(Intake::BATCH_ITEMS, items.size() - at);
    node.worker().intake().mergeBatch(&items[at], count, {1, 2, true, nullptr}, &results[at]);
  }
  return results;
}

TEST("a batch has the results that its items have one by one, and evicts when the memory runs out") {
  Join join(30'000);
  for (uint32_t i = 0; i < 30'000; i += 7) join.leader.set(Join::keyOf(i), std::string(i % 3'000, 'v'));
  for (uint32_t i = 0; i < 30'000; i += 11) join.leader.act(Opcode::DELETE, Join::keyOf(i));
  std::string records;
  for (const uint32_t segment : {0u, 1u, 0u, 2u, 3u}) records += join.recordsOf(segment);
  const std::vector<Item> items = itemsOf(records);
  replica_sets::Epoch epoch = replica_sets::epochOf(SLOTS, 2, 1, "1 2*", false);
  epoch.set(5, "3 2*");
  for (const uint64_t bytes : {16u << 20, 4u << 20}) {
    Node batched(2, bytes), single(2, bytes);
    for (Node* node : {&batched, &single}) CHECK(install(*node->memory, epoch.installation()));
    const std::vector<Applied> results = mergeInBatches(batched, items);
    const auto has = [&](Applied result) { return std::count(results.begin(), results.end(), result) > 0; };
    CHECK(has(Applied::APPLIED) && has(Applied::SUPERSEDED));
    CHECK((batched.worker().store().counters().evictions > 0) == (bytes < 16 << 20));
    for (size_t i = 0; i < items.size(); i++) {
      CHECK((results[i] == Applied::STALE) == (items[i].slot == 5));
      // An index that is sized ahead fills the memory at another item.
      if (bytes == 16 << 20) CHECK(single.worker().intake().merge(items[i], 1, 2) == results[i]);
    }
    for (uint16_t slot = 0; slot < SLOTS && bytes == 16 << 20; slot++)
      CHECK(batched.worker().wholeSlots().digest(slot).sum == single.worker().wholeSlots().digest(slot).sum);
    CHECK(audit::problemOf(*batched.memory).empty());
  }
}

TEST("an index gets its final size with the first slot that arrives, and keeps it while the others are awaited") {
  Join join(40'000);
  // New writes come ahead of the walk.
  const std::string early = join.recordsOf(2, 0b1000);
  std::vector<Item> written = itemsOf(early);
  written.resize(100);
  Intake& intake = join.receiver.worker().intake();
  for (const Item& item : written) CHECK(intake.apply(item, 1, 2, nullptr) == Applied::APPLIED);

  for (const uint32_t segment : {0u, 1u, 2u}) mergeInBatches(join.receiver, itemsOf(join.recordsOf(segment, 0b0001)));
  const Segment& segment = join.indexOf(2).segment();
  const uint32_t buckets = segment.buckets;
  CHECK(join.indexOf(2).isOversized());
  for (uint32_t i = 0; i < 100; i++) join.receiver.worker().tick();
  for (const Item& item : written) CHECK(intake.merge(item, 1, 2) == Applied::SUPERSEDED);
  mergeInBatches(join.receiver, itemsOf(join.recordsOf(2, 0b1110)));

  CHECK(segment.buckets == buckets && segment.bucketsOld == 0 && segment.entries > buckets * ENTRIES * 7 / 10);
  CHECK(audit::problemOf(*join.receiver.memory).empty());
}

TEST("one large hash tag changes no forecast") {
  WalkForecast forecast;
  for (uint32_t segment = 0; segment < 8; segment++) {
    CHECK(forecast.enter(segment) == (segment < 2 ? 0 : 50));
    forecast.count(0b0101, segment == 4 ? 1'000'000 : 100);
    CHECK(forecast.enter(segment) == 0);
  }
}

TEST("slots that get the same replica set keep their own states") {
  Node node(2);
  replica_sets::Epoch epoch = replica_sets::epochOf(SLOTS, 2, 2, "1 2", false);
  epoch.set(9, "3 2");
  CHECK(install(*node.memory, epoch.installation()));
  node.copies().catchUp.acceptSynced(1, 2, onlySlot(5));
  node.copies().catchUp.acceptSynced(3, 2, onlySlot(9));

  epoch.epoch = 3;
  epoch.replicaSetOf.assign(SLOTS, 0);
  CHECK(install(*node.memory, epoch.installation()));

  for (uint32_t slot = 0; slot < SLOTS; slot++)
    CHECK(node.state(slot) == (slot == 5 ? SlotState::REPLICA : SlotState::JOINING));
}

}  // namespace

TEST_MAIN
