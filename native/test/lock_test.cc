// LOCK and UNLOCK: the write of a lock's key, together with a look at its queue.
#include <string>

#include "support/check.h"
#include "support/world.h"

namespace {

using namespace henge;
using check::World;
using protocol::Opcode;
using protocol::Status;
namespace Flag = protocol::RequestFlag;

constexpr uint64_t TTL_MS = 1'000;

std::string keyOf(const std::string& name) { return name + std::string(reserved::LOCK) + "7}"; }

const std::string KEY = keyOf("job");
const std::string QUEUE = KEY + ":queue";

OperationResult take(World& world, const std::string& key, std::string_view holder = "a") {
  return world.run(check::operation(Opcode::LOCK, key, holder, Flag::PROTECT, TTL_MS));
}

OperationResult release(World& world, const std::string& key, const Version& version) {
  Operation made = check::operation(Opcode::UNLOCK, key, {}, Flag::IF_VERSION);
  made.ifVersion = version;
  return world.run(made);
}

TEST("a lock has one holder until it is released or expires, and its versions grow") {
  World world;
  const OperationResult first = take(world, KEY);
  CHECK(first.status == Status::OK && first.ttlMs == TTL_MS);
  CHECK(take(world, KEY, "b").status == Status::EXISTS);
  CHECK(world.get(KEY) == "a");
  const OperationResult released = release(world, KEY, first.version);
  CHECK(released.status == Status::OK && released.number == 0);
  const OperationResult second = take(world, KEY, "b");
  CHECK(second.status == Status::OK && first.version < second.version);
  CHECK(release(world, KEY, first.version).status == Status::VERSION_MISMATCH);
  world.advance(TTL_MS + 1);
  CHECK(release(world, KEY, second.version).status == Status::NOT_FOUND);
  CHECK(take(world, KEY, "c").status == Status::OK);
}

TEST("a release reports the queue, and the free lock is kept for those in it") {
  World world;
  const OperationResult held = take(world, KEY);
  world.append(QUEUE, "b.1 ");
  CHECK(take(world, KEY, "c").status == Status::EXISTS);
  const OperationResult released = release(world, KEY, held.version);
  CHECK(released.status == Status::OK && released.number == 4);
  CHECK(take(world, KEY, "c").status == Status::QUEUED);
  CHECK(world.get(KEY) == "(none)");
  CHECK(take(world, keyOf("other")).status == Status::OK);
}

TEST("a queue that is empty, expired or deleted keeps nobody from the lock") {
  for (const std::string end : {"empty", "expired", "deleted"}) {
    World world;
    world.set(QUEUE, "b.1 ", TTL_MS);
    if (end == "empty") world.set(QUEUE, "");
    if (end == "expired") world.advance(TTL_MS + 1);
    if (end == "deleted") world.act(Opcode::DELETE, QUEUE);
    const OperationResult held = take(world, KEY);
    CHECK(held.status == Status::OK);
    CHECK(release(world, KEY, held.version).number == 0);
  }
}

TEST("a queue in another slot is never taken for empty") {
  World world;
  const std::string key = keyOf("no{}tag");
  CHECK(slotOf(key) != slotOf(key + ":queue"));
  CHECK(take(world, key).status == Status::QUEUED);
  CHECK(release(world, key, world.set(key, "a").version).number == UINT32_MAX);
}

}  // namespace

TEST_MAIN
