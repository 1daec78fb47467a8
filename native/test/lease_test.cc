// Fill leases: one caller loads a missing key, and a value that was loaded before a change is not stored after it.
#include <string>

#include "support/check.h"
#include "support/pair.h"
#include "support/world.h"

namespace {

using namespace henge;
using check::World;
using protocol::Hint::LOADING;
using protocol::Opcode;
using protocol::Status;
namespace Flag = protocol::RequestFlag;

constexpr uint64_t STORE_BYTES = 8 << 20;

OperationResult ask(World& world, std::string_view key, uint8_t flags = 0) {
  return world.act(Opcode::GET, key, static_cast<uint8_t>(Flag::LEASE | flags));
}
bool isGranted(const OperationResult& result) {
  return result.status == Status::NOT_FOUND && result.hints == 0 && result.ttlMs > 0 && !result.version.isZero();
}
bool mustWait(const OperationResult& result) { return result.status == Status::NOT_FOUND && result.hints == LOADING; }

Operation withToken(Opcode opcode, std::string_view key, const OperationResult& lease, std::string_view value = {}) {
  Operation made = check::operation(opcode, key, value, Flag::IF_VERSION);
  made.ifVersion = lease.version;
  return made;
}
Status fill(World& world, std::string_view key, const OperationResult& lease, std::string_view value) {
  return world.run(withToken(Opcode::SET, key, lease, value)).status;
}

TEST("one caller gets the lease, and the others wait until it stores its value") {
  World world(STORE_BYTES);
  const OperationResult lease = ask(world, "key");
  CHECK(isGranted(lease));
  CHECK(mustWait(ask(world, "key")));
  CHECK(world.get("key") == "(none)");
  CHECK(isGranted(ask(world, "other")));
  CHECK(fill(world, "key", lease, "loaded") == Status::OK);
  CHECK(ask(world, "key").status == Status::OK);
  CHECK(world.get("key") == "loaded");
  CHECK(fill(world, "key", lease, "once more") == Status::VERSION_MISMATCH);
}

TEST("a clear ends the leases of its keys, and leaves those of others") {
  World world(STORE_BYTES);
  for (const std::string prefix : {"", "k", "key", "other:"}) {
    const OperationResult lease = ask(world, "key");
    CHECK(isGranted(lease));
    world.clear(prefix);
    CHECK((fill(world, "key", lease, "loaded") == Status::OK) == (prefix == "other:"));
    world.act(Opcode::DELETE, "key");
    world.advance(1);
  }
}

TEST("workers of a node share leases") {
  World world(STORE_BYTES);
  const std::unique_ptr<Worker> other = check::openWorker(*world.memory);
  const OperationResult lease = ask(world, "key");
  CHECK(mustWait(world.run(*other, check::operation(Opcode::GET, "key", {}, Flag::LEASE))));
  CHECK(world.run(*other, withToken(Opcode::SET, "key", lease, "loaded")).status == Status::OK);
  CHECK(world.get("key") == "loaded");
}

TEST("a value is not stored if its key was written or deleted after the lease was granted") {
  World world(STORE_BYTES);
  const auto changes = {
      +[](World& at) { at.act(Opcode::DELETE, "key"); },
      +[](World& at) { at.set("key", "new"); },
      +[](World& at) { at.increment("key", 1); },
      +[](World& at) { at.append("key", "new"); },
      +[](World& at) { at.set("key", "new"), at.act(Opcode::DELETE, "key"); },
      +[](World& at) { at.set("key", "new", 1), at.advance(1); },
      +[](World& at) { at.clear(); },
  };
  for (const auto change : changes) {
    const OperationResult lease = ask(world, "key");
    CHECK(isGranted(lease));
    change(world);
    const std::string before = world.get("key");
    CHECK(fill(world, "key", lease, "old") != Status::OK);
    CHECK(world.get("key") == before);
    world.act(Opcode::DELETE, "key");
    world.advance(1);
  }
}

TEST("a lease passes to another caller if its holder is silent, and the slow holder can still store its value") {
  World world(STORE_BYTES);
  const OperationResult first = ask(world, "key");
  world.advance(LEASE_HELD_MS / 2);
  CHECK(mustWait(ask(world, "key")));
  world.advance(LEASE_HELD_MS);
  CHECK(isGranted(ask(world, "key")));
  CHECK(mustWait(ask(world, "key")));
  CHECK(fill(world, "key", first, "slow") == Status::OK);
}

TEST("a holder that renews its lease keeps it until it has loaded the value") {
  World world(STORE_BYTES);
  const OperationResult lease = ask(world, "key");
  for (uint64_t ms = 0; ms < 3 * LEASE_LIFE_MS; ms += LEASE_HELD_MS / 2) {
    world.advance(LEASE_HELD_MS / 2);
    CHECK(ask(world, "key", Flag::RENEW).version == lease.version);
    CHECK(mustWait(ask(world, "key")));
  }
  CHECK(fill(world, "key", lease, "loaded") == Status::OK);
}

TEST("a holder whose key was deleted makes no caller wait") {
  World world(STORE_BYTES);
  CHECK(ask(world, "key", Flag::RENEW).ttlMs == 0);
  ask(world, "key");
  world.act(Opcode::DELETE, "key");
  ask(world, "key", Flag::RENEW);
  CHECK(isGranted(ask(world, "key")));
  CHECK(mustWait(ask(world, "key")));
}

TEST("all callers may load at once after a holder has given its lease back") {
  World world(STORE_BYTES);
  ask(world, "key");
  ask(world, "key", Flag::GIVE_BACK);
  const OperationResult second = ask(world, "key");
  const OperationResult third = ask(world, "key");
  CHECK(isGranted(second) && isGranted(third));
  CHECK(fill(world, "key", third, "loaded") == Status::OK);
  CHECK(fill(world, "key", second, "too late") == Status::VERSION_MISMATCH);
  world.act(Opcode::DELETE, "key");
  CHECK(isGranted(ask(world, "key")));
  CHECK(mustWait(ask(world, "key")));
}

TEST("an item is refreshed by one caller, and only if it has not changed meanwhile") {
  World world(STORE_BYTES);
  world.set("key", "stale");
  const auto refresh = [&] { return ask(world, "key", Flag::NO_VALUE | Flag::WANT_META); };
  const OperationResult lease = refresh();
  CHECK(lease.status == Status::OK && lease.hints == 0);
  CHECK(refresh().hints == LOADING);
  CHECK(ask(world, "key").hints == 0);
  CHECK(fill(world, "key", lease, "fresh") == Status::OK);
  const OperationResult next = refresh();
  CHECK(next.hints == 0);
  world.act(Opcode::DELETE, "key");
  CHECK(fill(world, "key", next, "older") == Status::NOT_FOUND);
}

TEST("a lease does not count as an item, and expires") {
  World world(STORE_BYTES);
  const OperationResult lease = ask(world, "key");
  CHECK(world.memory->stats().items == 0);
  CHECK(world.memory->stats().tombstones == 1);
  char keys[64];
  KeyList list{keys, sizeof keys, 10};
  world.worker->walks().scan(0, "", &list);
  CHECK(list.keys == 0);
  CHECK(world.set("other", "value", 0, Flag::IF_ABSENT).status == Status::OK);
  world.advance(LEASE_LIFE_MS);
  CHECK(fill(world, "key", lease, "too late") == Status::NOT_FOUND);
  for (uint32_t i = 0; i < 100'000 && world.memory->stats().tombstones > 0; i++) world.worker->tick();
  CHECK(world.memory->stats().tombstones == 0);
}

TEST("many callers that wait for one load count as one miss") {
  World world(STORE_BYTES);
  for (int i = 0; i < 10; i++) ask(world, "key");
  ask(world, "key", Flag::RENEW);
  CHECK(world.worker->counters().misses == 1);
}

TEST("copies are equal after a lease, and the next leader refuses the former leader's token") {
  cluster::Pair pair;
  const auto lease = [](cluster::Node& node) {
    return node.act(Opcode::GET, "key", Flag::LEASE);
  };
  const OperationResult first = pair.wrote(lease(pair.leader));
  CHECK(isGranted(first));
  pair.link.deliverAll();
  const auto slot = static_cast<uint16_t>(pair.leader.slotOf("key"));
  CHECK(pair.leader.worker().wholeSlots().digest(slot).sum == pair.copy.worker().wholeSlots().digest(slot).sum);

  pair.link.lose();
  CHECK(pair.copy.install(2, 2, "2 1"));
  pair.copy.copies().slots.finishFailover(2, cluster::ALL, 0);
  CHECK(pair.copy.run(withToken(Opcode::SET, "key", first, "old")).status == Status::NOT_FOUND);
  const OperationResult second = lease(pair.copy);
  CHECK(isGranted(second));
  CHECK(pair.copy.run(withToken(Opcode::SET, "key", second, "new")).status == Status::OK);
}

// Callers load the database's value with any delay. Writers change the database and then delete the key.
TEST("no old value stays in the cache, whatever the order of loads and changes") {
  check::Random random;
  constexpr uint32_t CALLERS = 4;
  struct Load {
    bool isUnderWay = false;
    OperationResult lease;
    std::string value;
  };
  World world(STORE_BYTES);
  uint32_t stored = 0;
  for (uint32_t round = 0; round < 10'000; round++) {
    const std::string key = "key" + std::to_string(round % 7);
    uint32_t database = 0;
    world.act(Opcode::DELETE, key);
    Load loads[CALLERS];
    for (uint32_t step = 0; step < 24; step++) {
      const uint32_t event = random.below(16);
      Load& load = loads[random.below(CALLERS)];
      if (event == 0) {
        database++;
        world.act(Opcode::DELETE, key);
      } else if (event == 1) {
        world.advance(random.below(2 * LEASE_HELD_MS));
      } else if (!load.isUnderWay) {
        load.lease = ask(world, key);
        load.isUnderWay = isGranted(load.lease);
        load.value = std::to_string(database);
      } else if (event < 6) {
        load.isUnderWay = false;
        if (fill(world, key, load.lease, load.value) == Status::OK) stored++;
      }
      const std::string found = world.get(key);
      CHECK(found == "(none)" || found == std::to_string(database));
    }
  }
  CHECK(stored > 1'000);
}

}  // namespace

TEST_MAIN
