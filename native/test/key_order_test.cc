// A store with free memory keeps every item, in whatever order the keys arrive and however they are spread.
#include <algorithm>
#include <string>
#include <vector>

#include "../replication/item_record.h"
#include "support/audit.h"
#include "support/check.h"
#include "support/world.h"

namespace {

using namespace henge;
using check::World;

constexpr uint64_t MEMORY_BYTES = 32 << 20;
// Enough for an index of several thousand buckets, if they share a slot.
constexpr uint32_t KEYS = 30'000;

using Keys = std::vector<std::string>;

Keys keysOfOneSlot(uint32_t count, uint32_t first = 0) {
  Keys keys;
  for (uint32_t i = first; i < first + count; i++) keys.push_back("{tenant}:" + std::to_string(i));
  return keys;
}

void setAll(World& world, const Keys& keys) {
  for (const std::string& key : keys) CHECK(world.set(key, "ten bytes.").status == protocol::Status::OK);
}

void expectAll(World& world, const Keys& keys) {
  CHECK(world.memory->stats().evictions == 0);
  for (const std::string& key : keys) CHECK(world.get(key) == "ten bytes.");
  CHECK(audit::problemOf(*world.memory).empty());
}

// One step of a scan. Returns the next cursor.
uint64_t scanStep(World& world, uint64_t cursor, Keys* keys) {
  std::string buffer(70'000, 0);
  KeyList list{buffer.data(), buffer.size(), 1000};
  const uint64_t next = world.worker->walks().scan(cursor, "", &list);
  for (size_t at = 0; at < list.bytes; at += 2 + keys->back().size())
    keys->push_back(buffer.substr(at + 2, load<uint16_t>(buffer.data() + at)));
  return next;
}

Keys scanAll(World& world) {
  Keys keys;
  for (uint64_t cursor = scanStep(world, 0, &keys); cursor != 0;) cursor = scanStep(world, cursor, &keys);
  return keys;
}

// Another node of the same cluster.
void makeOther(World& world) {
  world.options.seed++;
  world.reopen();
}

// Merges all items of one segment, as a stream between nodes does.
void stream(World& source, World& target, uint32_t segment) {
  uint64_t cursor = 0;
  do {
    const Collected collected = source.worker->collector().collect({segment, 0xffff, 0, 64 * 1024, false}, cursor);
    Item item;
    for (std::string_view left = collected.bytes; !left.empty();) {
      CHECK(decodeItemRecord(&left, &item));
      CHECK(target.worker->intake().merge(item, 0, 1) == Applied::APPLIED);
    }
    cursor = collected.next;
  } while (cursor != 0);
}

TEST("a node keeps all items of a giant slot that another node streams to it") {
  World source(MEMORY_BYTES);
  World target(MEMORY_BYTES);
  makeOther(target);
  const Keys keys = keysOfOneSlot(KEYS);
  setAll(source, keys);
  stream(source, target, source.worker->view().segmentOf(slotOf(keys[0])));
  expectAll(target, keys);
  CHECK(target.memory->stats().memory.index <= 2 * source.memory->stats().memory.index);
}

TEST("a node keeps keys that are written in the order of its own scan, forwards or backwards") {
  World world(MEMORY_BYTES);
  setAll(world, keysOfOneSlot(KEYS));
  Keys keys = scanAll(world);
  for (int pass = 0; pass < 2; pass++) {
    world.reopen();  // empty, with the same seed
    setAll(world, keys);
    expectAll(world, keys);
    std::reverse(keys.begin(), keys.end());
  }
}

TEST("a node that is full of dead records makes room for streamed items") {
  World source(8 << 20);
  World target(8 << 20);
  makeOther(target);
  const std::string large = check::valueOf(1, 100'000);
  const Keys keys = keysOfOneSlot(40);
  for (const std::string& key : keys) source.set(key, large);
  for (uint32_t i = 0; i < 30'000; i++)
    target.set("other:" + std::to_string(i % 4'000), std::string(200 + i % 97, 'x'));
  stream(source, target, source.worker->view().segmentOf(slotOf(keys[0])));
  for (const std::string& key : keys) CHECK(target.get(key) == large);
  CHECK(target.memory->stats().evictions == 0);
}

TEST("a scan returns every key although crowding keys make the index change its order meanwhile") {
  World world(MEMORY_BYTES);
  setAll(world, keysOfOneSlot(KEYS, KEYS));
  Keys crowd = scanAll(world);
  crowd.resize(KEYS / 4);
  world.reopen();
  const Keys present = keysOfOneSlot(5'000);
  setAll(world, present);
  Keys seen;
  uint64_t cursor = 0;
  while (seen.size() < present.size() / 2) cursor = scanStep(world, cursor, &seen);
  setAll(world, crowd);
  while (cursor != 0) cursor = scanStep(world, cursor, &seen);
  std::sort(seen.begin(), seen.end());
  for (const std::string& key : present) CHECK(std::binary_search(seen.begin(), seen.end(), key));
  expectAll(world, present);
  expectAll(world, crowd);
}

}  // namespace

TEST_MAIN
