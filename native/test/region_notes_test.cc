// Notes of changes for other regions, and the keys that a lagging region hides (docs/internals/replication.md, rules 41
// and 42).
#include <set>

#include "../store/reserved.h"
#include "replicate_support.h"

namespace {

using namespace replicate;
namespace Flag = henge::protocol::RequestFlag;
using Names = std::multiset<std::string>;

constexpr size_t BODY_AT = henge::reserved::NOTES.size() + 3;

std::string listed(const std::string& item) { return bytesOf(static_cast<uint16_t>(item.size())) + item; }
std::string remove(uint32_t id, const std::string& key, uint8_t flags = 0) {
  return encode({DELETE, id, "", key, "", flags});
}
std::string clear(const std::string& prefix, uint8_t flags = 0) {
  return encode({CLEAR, 1, std::string(16, 0), prefix, "", flags});
}

// Node 1 leads, and other regions follow `s:`.
struct Followed : Synced {
  explicit Followed(uint16_t count, uint64_t protectedBytes = 4 << 20) : Synced(count) {
    for (uint16_t number = 1; number <= count; number++) {
      node(number).worker().view().header->protectedBytesMax.store(protectedBytes);
      CHECK(node(number).worker().shared().share(listed("\1s:"), true));
    }
  }

  std::vector<std::string> notesOn(uint16_t number) {
    std::vector<std::string> keys;
    std::string bytes(1 << 20, 0);
    uint64_t cursor = 0;
    do {
      henge::KeyList list{bytes.data(), bytes.size(), 1'000};
      cursor = node(number).worker().walks().scan(cursor, henge::reserved::NOTES, &list);
      CHECK(henge::readPrefixes({bytes.data(), list.bytes}, &keys));
    } while (cursor != 0);
    return keys;
  }
  // Each entry as its kind and key; each gap note as its letter.
  Names entriesOn(uint16_t number) {
    Names all;
    for (const std::string& key : notesOn(number)) {
      if (key.size() == BODY_AT + 1) all.insert(key.substr(BODY_AT));
      for (size_t at = BODY_AT + 8; at < key.size(); at += 3 + size_t{henge::load<uint16_t>(&key[at + 1])})
        all.insert(std::to_string(key[at]) + " " + key.substr(at + 3, henge::load<uint16_t>(&key[at + 1])));
    }
    return all;
  }
};

TEST("a shared write is acknowledged when a replica has its note, and other writes have none") {
  Followed cluster(2);
  cluster.say(set(1, "s:a", "v") + set(2, "other", "v") + set(3, "s:b", "v", Flag::LOCAL));
  CHECK(cluster.heard().empty() && cluster.entriesOn(2).empty());
  cluster.carry();
  CHECK(cluster.heard().size() == 3);
  CHECK(cluster.entriesOn(2) == Names{"0 s:a"} && cluster.node(1).session().waiting() == 0);
}

TEST("the writes of a batch share one note") {
  Followed cluster(2);
  CHECK(cluster.ask(set(1, "s:a", "v") + remove(2, "s:b") + get(3, "s:c") + remove(4, "s:a")).size() == 4);
  CHECK(cluster.notesOn(2).size() == 1 && cluster.entriesOn(2) == (Names{"0 s:a", "1 s:b", "1 s:a"}));
  CHECK(cluster.node(1).worker().counters().sets == 1);
}

TEST("every slot has a key for its notes") {
  Followed cluster(1, 64 << 20);
  std::set<uint16_t> slots;
  for (uint32_t slot = 0; slot < henge::protocol::SLOTS; slot++)
    cluster.node(1).session().regionNotes().noteLoss(static_cast<uint16_t>(slot));
  for (const std::string& key : cluster.notesOn(1)) slots.insert(henge::slotOf(key));
  CHECK(slots.size() == henge::protocol::SLOTS);
}

TEST("a write at quorum has its note in its own slot, and is acknowledged once") {
  Followed cluster(3);
  onlyOf(cluster.ask(set(1, "s:a", "v", QUORUM)), Status::OK, 1);
  CHECK(henge::slotOf(cluster.notesOn(3).at(0)) == henge::slotOf("s:a"));
  onlyOf(cluster.ask(set(2, "s:a", "v", QUORUM | Flag::IF_ABSENT)), Status::EXISTS, 2);
  CHECK(cluster.notesOn(3).size() == 1);
}

TEST("a write fails if its note gets no vote, although the replica has the write") {
  Followed cluster(2);
  cluster.say(set(1, "s:a", "v", 0, 0, 100));
  const std::vector<uint32_t> ids = idsOf(cluster.take(1, 2));
  cluster.respond(1, 2, acknowledgement(ids.at(0), Status::BUSY) + acknowledgement(ids.at(1)));
  CHECK(cluster.heard().empty());
  cluster.node(1).wait(100);
  onlyOf(cluster.heard(), Status::NOT_ENOUGH_REPLICAS, 1);
}

TEST("a write that is refused for lack of a replica leaves no note") {
  Followed cluster(2);
  cluster.cut(1, 2);
  onlyOf(cluster.ask(set(1, "s:a", "v")), Status::NOT_READY, 1);
  CHECK(cluster.notesOn(1).empty());
}

TEST("a node that does not lead the slot changes nothing and notes nothing") {
  Followed cluster(2);
  onlyOf(cluster.ask(2, remove(1, "s:a")), Status::MOVED, 1);
  CHECK(cluster.notesOn(2).empty());
}

TEST("a fill with the token of a lease does not cross, although it has no flag") {
  Followed cluster(1);
  const std::string token = cluster.ask(get(1, "s:a", Flag::LEASE | Flag::WANT_META)).at(0).extras.substr(0, 16);
  onlyOf(cluster.ask(encode({SET, 2, bytesOf(uint64_t{0}) + token, "s:a", "v", Flag::IF_VERSION})), Status::OK, 2);
  CHECK(cluster.notesOn(1).empty());
  const std::string version = cluster.ask(get(3, "s:a", Flag::WANT_META)).at(0).extras.substr(0, 16);
  onlyOf(cluster.ask(encode({SET, 4, bytesOf(uint64_t{0}) + version, "s:a", "w", Flag::IF_VERSION})), Status::OK, 4);
  CHECK(cluster.entriesOn(1) == Names{"0 s:a"} && cluster.node(1).worker().counters().sets == 2);
}

TEST("without a relay notes stay within their part of the share, and no write fails") {
  constexpr uint64_t SHARE = 256 * 1024;
  Followed cluster(2, SHARE);
  const auto write = [&](uint32_t id) {
    onlyOf(cluster.ask(set(id, "s:{a}" + std::to_string(id), "v")), Status::OK, id);
  };
  for (uint32_t id = 1; id <= 3'000; id++) write(id);
  CHECK(cluster.entriesOn(2).count("G") == 1 && cluster.node(1).memory().stats().protectedBytes < SHARE / 4);
  for (const std::string& key : cluster.notesOn(1)) cluster.ask(remove(1, key));
  write(3'001);
  CHECK(cluster.entriesOn(2) == Names{"0 s:{a}3001"});
}

TEST("a share that clients have filled causes no gap, and neither does a share of 0") {
  Followed cluster(2, 64 * 1024);
  uint32_t id = 1;
  while (is(cluster.ask(set(id, std::to_string(id), "v", Flag::PROTECT, 60'000)).at(0), Status::OK, id)) id++;
  onlyOf(cluster.ask(remove(1, "s:a")), Status::NOT_FOUND, 1);
  CHECK(cluster.entriesOn(2) == Names{"1 s:a"});
  Followed without(2, 0);
  onlyOf(without.ask(remove(1, "s:a")), Status::NOT_FOUND, 1);
  CHECK(without.entriesOn(2) == Names{"1 s:a"});
}

TEST("a clear is noted once it has succeeded, and spares the notes") {
  Followed cluster(3);
  cluster.ask(remove(1, "s:a"));
  cluster.say(clear(""));
  CHECK(cluster.notesOn(1).size() == 1);
  cluster.carry();
  onlyOf(cluster.heard(), Status::OK, 1);
  for (const std::string& each : {clear("s:x"), clear("other"), clear("s:y", Flag::LOCAL)})
    onlyOf(cluster.ask(each), Status::OK, 1);
  cluster.cut(1, 3);
  onlyOf(cluster.ask(clear("s:z")), Status::NOT_READY, 1);
  // A client's clear of everything spares the Redis databases, so it is no CLEAR_ALL.
  CHECK(cluster.entriesOn(2) == (Names{"1 s:a", "3 ", "3 s:x"}));
}

TEST("a node without slots leaves a shared clear to the others") {
  Followed cluster(2);
  const std::vector<Response> responses = cluster.ask(2, clear("s:"));
  onlyOf(responses, Status::OK, 1);
  CHECK(henge::load<uint64_t>(responses[0].extras.data() + 8) == henge::protocol::Horizon::SOME_MARKED);
}

TEST("a replayed clear spares sessions on every copy") {
  Followed cluster(2);
  const std::vector<std::string> spared{"session:1", "app:session:1", "app:session/admin:1"};
  const std::vector<std::string> ended{"sessions:1", "app:mysession:1", "app:session"};
  for (const auto& keys : {spared, ended}) for (const std::string& key : keys) cluster.ask(set(1, key, "v"));
  onlyOf(cluster.ask(clear("", Flag::LOCAL | Flag::REPLAYED)), Status::OK, 1);
  for (const std::string& key : spared) onlyOf(cluster.ask(2, get(1, key, NEAREST)), Status::OK, 1);
  for (const std::string& key : ended) onlyOf(cluster.ask(2, get(1, key, NEAREST)), Status::NOT_FOUND, 1);
}

TEST("a watcher of notes costs other writes no event") {
  Followed cluster(1);
  henge::Events& events = cluster.node(1).worker().store().events();
  const auto watch = [&](std::string_view prefix) {
    const int32_t client = cluster.client(1);
    onlyOf(cluster.ask(1, client, encode({WATCH, 1, "", "", listed(std::string(prefix))})), Status::OK, 1);
    return client;
  };
  watch(henge::reserved::NOTES);
  const int32_t other = watch("a");
  CHECK(events.areWatched());
  cluster.node(1).session().disconnect(other);
  cluster.ask(set(1, "a", "v"));
  CHECK(!events.areWatched() && !events.areWaiting());
  cluster.ask(set(2, "s:a", "v"));
  CHECK(events.areWaiting());
}

TEST("beyond the limit on the lag shared keys are misses, at every level, until the limit is renewed") {
  Followed cluster(2);
  const auto limit = [&] { CHECK(cluster.node(1).worker().shared().limit(listed(bytesOf(uint32_t{1'000}) + "s:"))); };
  for (const char* key : {"s:a", "s:rate-limit/a:=1", "other"}) cluster.ask(set(1, key, "v"));
  limit();
  cluster.node(1).wait(999);
  onlyOf(cluster.ask(get(1, "s:a")), Status::OK, 1);
  cluster.node(1).wait(1);
  for (const uint8_t level : {ONE, QUORUM, NEAREST})
    CHECK(onlyOf(cluster.ask(get(1, "s:a", level)), Status::NOT_FOUND, 1).empty());
  for (const char* key : {"s:rate-limit/a:=1", "other"}) onlyOf(cluster.ask(get(1, key)), Status::OK, 1);
  limit();
  CHECK(onlyOf(cluster.ask(get(1, "s:a")), Status::OK, 1) == "v");
}

TEST("beyond the limit on the lag a miss gives no fill lease, whether the key has an item or not") {
  Followed cluster(1);
  cluster.ask(set(1, "s:a", "v"));
  CHECK(cluster.node(1).worker().shared().limit(listed(bytesOf(uint32_t{0}) + "s:")));
  const auto lifeOf = [&](const char* key) {
    return cluster.ask(get(1, key, Flag::LEASE | Flag::WANT_META)).at(0).extras.substr(16, 8);
  };
  for (const char* key : {"s:a", "s:missing"}) CHECK(lifeOf(key) == bytesOf(henge::NO_LEASE_MS));
  CHECK(lifeOf("other") != bytesOf(henge::NO_LEASE_MS));
}

TEST("the limit on the lag spares a session, and no other value in a namespace of that name") {
  Followed cluster(1);
  henge::SharedKeys& shared = cluster.node(1).worker().shared();
  CHECK(shared.limit(listed(bytesOf(uint32_t{0}) + "s:")));
  namespace Encoding = henge::protocol::Encoding;
  CHECK(!shared.hides("s:session:1", Encoding::UTF8, R"({"a":"\"{","cookie":{}})"));
  CHECK(shared.hides("s:7:session:list", Encoding::UTF8, R"({"all":[{"cookie":{}}]})"));
  CHECK(!shared.hides("s:session:1", Encoding::CHUNKED, "head"));
  CHECK(shared.hides("s:7:session:list", Encoding::MSGPACK, "\x90"));
}

TEST("a limit that has passed holds while the store's clock is set back") {
  Followed cluster(1);
  cluster.ask(set(1, "s:a", "v"));
  CHECK(cluster.node(1).worker().shared().limit(listed(bytesOf(uint32_t{0}) + "s:")));
  cluster.node(1).worker().view().header->clockOffsetMs.fetch_sub(10);
  onlyOf(cluster.ask(get(1, "s:a")), Status::NOT_FOUND, 1);
}

TEST("lists that are cut short change nothing") {
  Followed cluster(1);
  henge::SharedKeys& shared = cluster.node(1).worker().shared();
  CHECK(!shared.share(listed(""), true) && !shared.share(listed("\1abc").substr(0, 4), true));
  CHECK(!shared.limit(listed("abc")) && shared.overlaps("s:") && !shared.hides("abc"));
}

}  // namespace

TEST_MAIN
