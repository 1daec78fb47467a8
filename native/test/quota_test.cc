// Eviction order in a full store: tombstones before values, unread items before a large hot one, and groups of keys
// by their quotas. All shares are recounted from the keys that can still be read.
#include <cmath>

#include "../store/databases.h"
#include "../store/reserved.h"
#include "../store/usage/side_memory.h"
#include "support/audit.h"
#include "support/world.h"

namespace {

using namespace henge;
using protocol::Opcode;
using protocol::Status;

constexpr uint64_t MIB = 1 << 20;
constexpr uint32_t MEGABYTE = 1'000'000;
// The promise of docs/operating/usage.md#quotas.
constexpr double TOLERANCE = 0.05;

Quota quotaOf(std::string_view prefix, double minShare, double maxShare = 0) {
  Quota quota = {0, 0, minShare, maxShare, 0, {}};
  quota.prefixBytes = static_cast<uint8_t>(prefix.copy(quota.prefixText, Quota::PREFIX_BYTES_MAX));
  return quota;
}

// Writes new keys without end. `weight` is its part of all written bytes.
struct Team {
  std::string prefix;
  uint32_t valueBytes;
  bool isRead = false;
  double weight = 1;
  uint32_t written = 0;
  double dueBytes = 0;

  std::string key(uint32_t number) const { return prefix + std::to_string(number); }
  uint32_t itemBytes() const { return static_cast<uint32_t>(key(written).size() + sizeof(RecordHead)) + valueBytes; }
};

struct Shared : check::World {
  explicit Shared(uint64_t bytes, uint32_t workerCount = 1)
      : World(bytes, static_cast<uint32_t>(std::min(bytes / 32, MIB)), 2), source(options.valueBytesMax, 'v') {
    workers.push_back(std::move(worker));
    while (workers.size() < workerCount) workers.push_back(check::openWorker(*memory));
  }
  QuotaTable& table() { return memory->view().side->header().quotas; }
  void advance(uint64_t byMs) {
    memory->setClock(ms += byMs);
    for (const auto& one : workers) one->beginTimeSlice();
  }
  Status ask(Opcode opcode, const std::string& key, uint32_t valueBytes = 0, uint8_t flags = 0, uint64_t ttlMs = 0) {
    Worker& with = *workers[random.below(static_cast<uint32_t>(workers.size()))];
    const std::string_view value = std::string_view(source).substr(0, valueBytes);
    return run(with, check::operation(opcode, key, value, flags, ttlMs)).status;
  }
  void put(const std::string& key, uint32_t valueBytes) { CHECK(ask(Opcode::SET, key, valueBytes) == Status::OK); }
  bool read(const std::string& key) { return ask(Opcode::GET, key) == Status::OK; }

  // The teams take turns in strict order, so that sizes alternate within regions.
  void write(std::vector<Team>* teams, double turnovers) {
    double weights = 0;
    for (const Team& team : *teams) weights += team.weight;
    constexpr double ROUND_BYTES = 4'000;
    for (double left = turnovers * static_cast<double>(options.bytes); left > 0; left -= ROUND_BYTES) {
      for (Team& team : *teams) {
        team.dueBytes += ROUND_BYTES * team.weight / weights;
        for (; team.dueBytes > 0; team.dueBytes -= team.itemBytes()) {
          put(team.key(team.written++), team.valueBytes);
          if (team.isRead) read(team.key(team.written - 1 - random.below(team.written / 4 + 1)));
        }
      }
    }
  }
  uint32_t kept(const Team& team) {
    uint32_t count = 0;
    for (uint32_t number = 0; number < team.written; number++) count += read(team.key(number));
    return count;
  }
  std::vector<double> shares(const std::vector<Team>& teams) {
    std::vector<double> all;
    all.reserve(teams.size());
    const auto total = static_cast<double>(memory->stats().bytes);
    for (const Team& team : teams) all.push_back(static_cast<double>(kept(team)) * team.itemBytes() / total);
    return all;
  }
  void expectLimits(const std::vector<Team>& teams, const std::vector<Quota>& quotas) {
    const std::vector<double> all = shares(teams);
    for (size_t i = 0; i < quotas.size(); i++) {
      const double most = quotas[i].maxShare == 0 ? 1 : quotas[i].maxShare;
      const bool holds = all[i] > quotas[i].minShare - TOLERANCE && all[i] < most + TOLERANCE;
      if (!holds) printf("%s has %.3f\n", teams[i].prefix.c_str(), all[i]);
      CHECK(holds);
    }
  }

  check::Random random;
  std::string source;
  std::vector<std::unique_ptr<Worker>> workers;
};

TEST("a key belongs to the quota with its longest prefix, as a search of all quotas finds") {
  Shared store(8 * MIB);
  Quotas quotas(store.memory->view());
  const auto text = [&](uint32_t bytesMax) {
    std::string made(store.random.below(bytesMax) + 1, 0);
    for (char& byte : made) byte = "ab:{\xff\0"[store.random.below(6)];
    return made;
  };
  for (uint32_t round = 0; round < 200; round++) {
    std::set<std::string> prefixes;
    for (uint32_t i = store.random.below(Quotas::MAX); i > 0; i--) prefixes.insert(text(4));
    std::vector<Quota> wanted;
    wanted.reserve(prefixes.size());
    for (const std::string& prefix : prefixes) wanted.push_back(quotaOf(prefix, 0.01));
    store.table().set(wanted);
    quotas.refresh();
    for (uint32_t i = 0; i < 200; i++) {
      const std::string key = text(7);
      std::string longest;
      for (const std::string& prefix : prefixes) longest = key.rfind(prefix, 0) == 0 ? prefix : longest;
      const uint32_t group = quotas.groupOf(key);
      if (!hasDatabasePrefix(key)) CHECK(longest == (group == Quotas::REST ? "" : quotas.all().at(group).prefix()));
    }
  }
}

TEST("chunks count for their value, and markers for their namespace") {
  Shared store(8 * MIB);
  store.table().set({quotaOf("shop:", 0.1), quotaOf("shop:{eu}", 0.1)});
  Quotas quotas(store.memory->view());
  quotas.refresh();
  const std::string chunk = std::string(reserved::CHUNK) + "00ff:1";
  const std::string tag = std::string(reserved::TAG) + "prices";
  CHECK(quotas.groupOf("shop:a" + chunk) == quotas.groupOf("shop:a"));
  CHECK(quotas.groupOf("shop:" + std::string(reserved::SPREAD) + "eu}a" + chunk) == quotas.groupOf("shop:{eu}a"));
  CHECK(quotas.groupOf("shop:{eu}a") != quotas.groupOf("shop:a"));
  CHECK(quotas.groupOf("shop:" + tag) == quotas.groupOf("shop:a"));
  CHECK(quotas.groupOf(tag) == Quotas::SHARED_MARKERS);
  CHECK(quotas.groupOf("crawl:" + tag) == Quotas::REST);
}

TEST("a quota keeps its count of evictions while others come and go") {
  Shared store(8 * MIB);
  std::vector<Team> teams = {{"a:", 1'000}};
  store.table().set({quotaOf("b:", 0.1), quotaOf("a:", 0, 0.5)});
  store.write(&teams, 2);
  store.table().set({quotaOf("c:", 0.1), quotaOf("d:", 0.1), quotaOf("a:", 0, 0.6)});
  store.write(&teams, 1);
  const uint64_t evictions = store.memory->stats().evictions;
  for (uint32_t place = 0; place < Quotas::MAX; place++) {
    const uint64_t counted = store.table().evicted[place].items;
    // The last victim may not be finished.
    if (store.table().quotas[place].prefix() == "a:") CHECK(counted <= evictions && counted + 70 > evictions);
    else CHECK(counted == 0);
  }
}

TEST("a store with room drops nothing, whatever the quotas are") {
  Shared store(16 * MIB);
  std::vector<Team> teams = {{"crawl:", 500}};
  store.table().set({quotaOf("crawl:", 0, 0.01), quotaOf("shop:", 0.9)});
  store.write(&teams, 0.6);
  CHECK(store.kept(teams[0]) == teams[0].written);
}

TEST("unread pages within their minimum, or beside a flood with a maximum, are never evicted") {
  for (const Quota& quota : {quotaOf("shop:", 0.4), quotaOf("crawl:", 0, 0.4), quotaOf("crawl:", 0, 0.01)}) {
    Shared store(16 * MIB, 2);
    std::vector<Team> shop = {{"shop:", 20'000}};
    std::vector<Team> crawl = {{"crawl:", 200, true}};
    store.write(&shop, 0.25);
    store.table().set({quota});
    store.write(&crawl, 2.5);
    CHECK(store.kept(shop[0]) == shop[0].written);
    CHECK(audit::problemOf(*store.memory).empty());
  }
}

TEST("expired items do not count towards their group's minimum") {
  Shared store(32 * MIB);
  std::vector<Team> lasting = {{"a:", 1'000}};
  std::vector<Team> flood = {{"b:", 200, true}};
  store.table().set({quotaOf("a:", 0.4)});
  store.write(&lasting, 0.25);
  for (uint32_t round = 0; round < 60; round++) {
    for (uint32_t i = 0; i < 1'000; i++)
      CHECK(store.ask(Opcode::SET, "a:brief:" + std::to_string(round * 1'000 + i), 1'000, 0, 10) == Status::OK);
    store.write(&flood, 0.02);
    store.advance(10);
  }
  CHECK(store.kept(lasting[0]) == lasting[0].written);
}

TEST("groups that all want more keep within their limits, with values from 50 bytes to 1 MB") {
  Shared store(48 * MIB, 2);
  std::vector<Team> teams = {{"tiny:", 50, true, 0.6}, {"huge:", MEGABYTE}, {"page:", 20'000}, {"row:", 1'000, true}};
  const std::vector<Quota> quotas = {quotaOf("tiny:", 0, 0.05), quotaOf("huge:", 0.4), quotaOf("page:", 0.3, 0.35)};
  store.table().set(quotas);
  store.write(&teams, 3);
  store.expectLimits(teams, quotas);
}

TEST("limits hold against the order of the scores too, and a new quota covers existing items") {
  Shared store(32 * MIB);
  std::vector<Team> teams = {{"tiny:", 50}, {"huge:", MEGABYTE, true, 2}, {"row:", 1'000, true}};
  store.write(&teams, 1.2);
  const std::vector<Quota> quotas = {quotaOf("tiny:", 0.3), quotaOf("huge:", 0, 0.1), quotaOf("row:", 0.1)};
  store.table().set(quotas);
  store.write(&teams, 1.8);
  store.expectLimits(teams, quotas);
}

TEST("hot items above a maximum do not hide among the survivors of other groups") {
  Shared store(32 * MIB);
  std::vector<Team> teams = {{"a:", 1'000, true}, {"b:", 3'000, true, 9}};
  store.table().set({quotaOf("a:", 0, 0.005)});
  store.write(&teams, 4);
  CHECK(store.shares(teams)[0] < 0.04);
}

TEST("64 minimums that add up to all of the memory hold") {
  Shared store(64 * MIB, 2);
  std::vector<Team> teams;
  std::vector<Quota> quotas;
  for (uint32_t i = 0; i < Quotas::MAX; i++) {
    const bool isBig = i % 21 == 0;  // four teams, which include the smallest and the largest values
    const auto valueBytes = static_cast<uint32_t>(50 * std::pow(MEGABYTE / 50, i / 63.0));
    teams.push_back({"team:" + std::to_string(i) + ":", valueBytes, i % 2 == 1, isBig ? 10.0 : 1.0});
    quotas.push_back(quotaOf(teams[i].prefix, isBig ? 0.16 : 0.006));
  }
  store.table().set(quotas);
  store.write(&teams, 2.5);
  store.expectLimits(teams, quotas);
}

TEST("a size counts keys and values") {
  Shared store(16 * MIB);
  std::vector<Team> teams = {{"min:", 5'000, false, 0.3}, {"max:", 50, true}, {"row:", 300, true}};
  std::vector<Quota> quotas = {quotaOf("min:", 0), quotaOf("max:", 0)};
  quotas[0].minBytes = 3 * MIB;
  quotas[1].maxBytes = MIB;
  store.table().set(quotas);
  store.write(&teams, 2.5);
  const auto isAbout = [&](const Team& team, uint64_t wanted) {
    const double bytes = 1.0 * store.kept(team) * (team.itemBytes() - static_cast<double>(sizeof(RecordHead)));
    return std::abs(bytes - static_cast<double>(wanted)) < 0.03 * static_cast<double>(store.options.bytes);
  };
  CHECK(isAbout(teams[0], 3 * MIB));
  CHECK(isAbout(teams[1], MIB));
}

TEST("no write fails if minimums and protected items claim more than there is, and the rest is shared in proportion") {
  Shared store(32 * MIB, 2);
  store.memory->limitProtected(8 * MIB);
  for (uint32_t i = 0; i < 7'000; i++)
    CHECK(store.ask(Opcode::SET, "session:" + std::to_string(i), 1'000, check::Flag::PROTECT, 3'600'000) == Status::OK);
  std::vector<Team> teams = {{"a:", 300, true}, {"b:", 30'000}, {"c:", MEGABYTE}};
  std::vector<Quota> quotas = {quotaOf("a:", 0), quotaOf("b:", 0), quotaOf("session:", 0, 0.01)};
  quotas[0].minBytes = 20 * MIB;
  quotas[1].minBytes = 40 * MIB;
  store.table().set(quotas);
  store.write(&teams, 4);
  const std::vector<double> shares = store.shares(teams);
  CHECK(shares[1] > 1.6 * shares[0] && shares[1] < 2.4 * shares[0] && shares[0] + shares[1] > 0.6);
  CHECK(store.memory->stats().protectionsLost == 0);
}

TEST("the chunks of a value that exceeds its group's maximum stay until their writer has touched them") {
  Shared store(32 * MIB);
  std::vector<Team> teams = {{"row:", 1'000, true}};
  store.table().set({quotaOf("film:", 0, 0.001)});
  store.write(&teams, 1.2);
  for (uint32_t film = 0; film < 10; film++) {
    const auto key = [&](uint32_t i) {
      return "film:" + std::to_string(film) + std::string(reserved::CHUNK) + std::to_string(i);
    };
    for (uint32_t i = 0; i < 12; i++) store.put(key(i), 250'000);
    for (uint32_t i = 0; i < 12; i++) CHECK(store.ask(Opcode::TOUCH, key(i), 0, 0, 60'000) == Status::OK);
  }
}

TEST("tombstones beyond their share go before any value, oldest first, even if they crowd into one slot") {
  for (const char* prefix : {"order:", "{order}:"}) {
    Shared store(16 * MIB);
    std::vector<Team> users = {{"user:", 500}};
    store.write(&users, 0.55);
    constexpr uint32_t DELETES = 300'000;
    const auto key = [&](uint32_t i) { return prefix + std::to_string(i); };
    for (uint32_t i = 0; i < DELETES; i++) store.ask(Opcode::DELETE, key(i));
    CHECK(store.kept(users[0]) == users[0].written);
    const View& view = store.memory->view();
    for (uint32_t i = DELETES - 8'000; i < DELETES; i++) {
      const uint16_t slot = slotOf(key(i));
      CHECK(Index(store.memory->view(), view.segmentOf(slot), 0).findTombstone(view.hash(key(i)), slot).exists());
    }
    // Values take the memory back.
    store.write(&users, 1);
    CHECK(store.memory->stats().tombstones * 32 < store.options.bytes / 32);
  }
}

TEST("a large value that is read all the time outlives unread items of any size") {
  for (const uint32_t pageBytes : {200u, 5'000u, 50'000u}) {
    Shared store(32 * MIB);
    std::vector<Team> pages = {{"page:", pageBytes}};
    store.write(&pages, 1.2);
    store.put("report", MEGABYTE);
    for (uint32_t reads = 0; reads < 40; reads++) {
      CHECK(store.read("report"));
      store.write(&pages, 1.0 / 24);
    }
  }
}

}  // namespace

TEST_MAIN
