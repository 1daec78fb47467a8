// The learner works like LRU before it has learned anything, and then its scores follow the traffic. Its tables stay
// usable whatever their memory contains.
#include "../store/learner.h"

#include <algorithm>
#include <list>
#include <memory>
#include <unordered_map>
#include <utility>
#include <vector>

#include "../store/ghosts.h"
#include "support/check.h"

using henge::Cut;
using henge::GhostTable;
using henge::Heat;
using henge::Learner;

namespace {

constexpr uint64_t CAPACITY = 64 * 1024;
constexpr uint64_t TICK = CAPACITY / Learner::TICKS_PER_TURNOVER;
constexpr uint32_t SIZE = 100;
constexpr uint64_t ITEMS = 1000;

std::unique_ptr<Learner> learner() {
  auto made = std::make_unique<Learner>();
  made->format();
  return made;
}

void pass(Learner& store, uint32_t ticks) { store.advance(ticks * TICK, CAPACITY); }

void lose(Learner& store, Heat heat) {
  Learner::Losses losses;
  store.lost(heat, &losses);
  store.addLosses(&losses);
}

void observe(Learner& store, float score) { store.observe(&score, 1); }

// One round: inserts `count` items. After `ticks` each is either used, or lost as a displaced ghost.
void live(Learner& store, uint32_t count, uint32_t ticks, bool isUsed) {
  const Heat heat = store.fresh();
  pass(store, ticks);
  Learner::Losses losses;
  for (uint32_t i = 0; i < count; ++i) {
    if (isUsed) store.touched(heat, 0, i);
    else store.lost(heat, &losses);
  }
  store.addLosses(&losses);
}

// The current score of an item that was inserted `ticks` ago.
float scoreAfter(Learner& store, uint32_t ticks) {
  const Heat heat = store.fresh();
  pass(store, ticks);
  return store.score(heat, SIZE);
}

uint32_t countOf(Heat heat) { return heat >> 2 & 7u; }

uint64_t missesOfLru(const std::vector<uint32_t>& trace, size_t capacity) {
  std::list<uint32_t> order;
  std::unordered_map<uint32_t, std::list<uint32_t>::iterator> places;
  uint64_t misses = 0;
  for (const uint32_t id : trace) {
    const auto found = places.find(id);
    if (found != places.end()) {
      order.splice(order.begin(), order, found->second);
      continue;
    }
    ++misses;
    if (order.size() == capacity) {
      places.erase(order.back());
      order.pop_back();
    }
    order.push_front(id);
    places[id] = order.begin();
  }
  return misses;
}

// The learner without regions: evicts the item with the lowest score of sixteen random ones.
uint64_t missesOfLearner(const std::vector<uint32_t>& trace, uint32_t capacity, check::Random& random) {
  struct Resident {
    uint32_t id;
    Heat heat;
  };
  auto store = learner();
  std::vector<uint32_t> memory(GhostTable::bytesFor(capacity) / sizeof(uint32_t));
  GhostTable ghosts(memory.data(), capacity);
  std::vector<Resident> residents;
  std::unordered_map<uint32_t, uint32_t> places;
  uint64_t misses = 0;
  for (const uint32_t id : trace) {
    const auto found = places.find(id);
    if (found != places.end()) {
      Heat& heat = residents[found->second].heat;
      heat = store->touched(heat, 0, random.word());
      continue;
    }
    ++misses;
    store->advance(1, capacity);
    Heat heat = 0;
    const bool isRemembered = ghosts.take(id, &heat);
    heat = isRemembered ? store->touched(heat, 0, random.word()) : store->fresh();
    uint32_t place = static_cast<uint32_t>(residents.size());
    if (place < capacity) {
      residents.push_back({id, heat});
    } else {
      place = random.below(capacity);
      for (int i = 1; i < 16; ++i) {
        const uint32_t other = random.below(capacity);
        if (store->score(residents[other].heat, 1) < store->score(residents[place].heat, 1)) place = other;
      }
      Heat displaced = 0;
      if (ghosts.put(residents[place].id, residents[place].heat, &displaced)) lose(*store, displaced);
      places.erase(residents[place].id);
      residents[place] = {id, heat};
    }
    places[id] = place;
    if (!store->relearnDue(residents.size())) continue;
    std::vector<Learner::Waiting> waiting;
    waiting.reserve(residents.size() + ghosts.size());
    for (const Resident& resident : residents) waiting.push_back({resident.heat, 1});
    for (uint32_t at = 0; at < ghosts.size(); ++at) {
      Heat ghost = 0;
      if (ghosts.at(at, &ghost)) waiting.push_back({ghost, 1});
    }
    store->relearn(waiting.data(), waiting.size(), residents.size());
  }
  return misses;
}

}  // namespace

TEST("one turnover of a store lasts 64 ticks, in any number of steps") {
  auto store = learner();
  for (uint64_t i = 0; i < CAPACITY; ++i) store->advance(1, CAPACITY);
  CHECK(store->clock() == Learner::TICKS_PER_TURNOVER);
  for (int i = 0; i < 32; ++i) store->advance(CAPACITY, CAPACITY);
  CHECK(store->clock() == Learner::TICKS_PER_TURNOVER);
}

TEST("the oldest item has the lowest score before anything is learned") {
  auto store = learner();
  float before = scoreAfter(*store, 0);
  for (const uint32_t age : {4u, 16u, 64u, 256u, 1024u}) {
    const float score = scoreAfter(*store, age);
    CHECK(score > 0);
    CHECK(score < before);
    before = score;
  }
}

TEST("a small item has a higher score than a large one of the same heat") {
  auto store = learner();
  CHECK(store->score(store->fresh(), 10) > store->score(store->fresh(), 10000));
}

TEST("an item is new until its first use, and its count of uses grows ever more slowly, up to seven") {
  auto store = learner();
  check::Random random;
  Heat heat = store->fresh();
  CHECK(Learner::isNew(heat));
  for (uint32_t use = 1; use <= 3; ++use) {
    heat = store->touched(heat, 0, random.word());
    CHECK(!Learner::isNew(heat));
    CHECK(countOf(heat) == use);
  }
  CHECK(countOf(store->touched(heat, 0, 1)) == 3);
  CHECK(countOf(store->touched(heat, 0, 0)) == 4);
  for (int use = 0; use < 10000; ++use) heat = store->touched(heat, 0, random.word());
  CHECK(countOf(heat) == 7);
}

TEST("items that are used late get higher scores with age, and scanned ones do not") {
  auto reuse = learner();
  auto scan = learner();
  for (int round = 0; round < 20; ++round) {
    live(*reuse, 100, 100, true);
    live(*scan, 100, 100, false);
  }
  reuse->relearn(nullptr, 0, ITEMS);
  scan->relearn(nullptr, 0, ITEMS);
  CHECK(scoreAfter(*reuse, 90) > scoreAfter(*reuse, 0));
  CHECK(scoreAfter(*scan, 0) < scoreAfter(*reuse, 0) / 50);
}

TEST("where nothing is used again, the newest items stay") {
  auto store = learner();
  for (int round = 0; round < 20; ++round) live(*store, 100, 100, false);
  store->relearn(nullptr, 0, ITEMS);
  for (const uint32_t age : {4u, 16u, 64u}) CHECK(scoreAfter(*store, age) < scoreAfter(*store, 0));
}

TEST("the first hits after a million evictions without any are learned from at once") {
  constexpr uint32_t LOADED = 1'000'000;
  auto store = learner();
  for (uint32_t i = 0; i < LOADED; ++i) {
    lose(*store, store->fresh());
    if (store->relearnDue(LOADED)) store->relearn(nullptr, 0, LOADED);
  }
  Heat used = store->touched(store->fresh(), 0, 0);
  for (uint32_t i = 0; i < 300; ++i) used = store->touched(used, 0, 1);
  CHECK(store->relearnDue(LOADED));
  store->relearn(nullptr, 0, LOADED);
  CHECK(store->score(used, SIZE) > 100 * store->score(store->fresh(), SIZE));
}

TEST("an item that is overwritten is as young as a new one, with as many uses as before") {
  auto store = learner();
  const Heat used = store->touched(store->touched(store->fresh(), 0, 0), 0, 0);
  pass(*store, 100);
  const Heat renewed = store->renewed(used);
  CHECK(countOf(renewed) == countOf(used));
  CHECK(store->score(renewed, SIZE) == store->score(store->fresh(), SIZE));
}

TEST("scores change when the traffic changes") {
  auto store = learner();
  for (int round = 0; round < 20; ++round) live(*store, 100, 20, true);
  store->relearn(nullptr, 0, ITEMS);
  const float popular = scoreAfter(*store, 16);
  uint32_t relearns = 0;
  for (int round = 0; round < 2000; ++round) {
    live(*store, 100, 20, false);
    if (!store->relearnDue(ITEMS)) continue;
    store->relearn(nullptr, 0, ITEMS);
    ++relearns;
  }
  CHECK(relearns > 50);
  CHECK(scoreAfter(*store, 16) < popular / 20);
}

TEST("living items that are never used lower the scores of their class") {
  auto hopeful = learner();
  auto sober = learner();
  const Learner::Waiting waiting = {sober->fresh(), ITEMS};
  live(*hopeful, 400, 20, true);
  live(*sober, 400, 20, true);
  pass(*sober, 500);
  sober->relearn(&waiting, 1, ITEMS);
  hopeful->relearn(nullptr, 0, ITEMS);
  CHECK(scoreAfter(*sober, 0) < scoreAfter(*hopeful, 0));
}

TEST("hits by all workers count for learning") {
  auto store = learner();
  const Heat heat = store->fresh();
  for (uint32_t i = 0; i < 256; ++i) {
    CHECK(!store->relearnDue(ITEMS));
    store->touched(heat, i % Learner::WORKER_INDEXES_MAX, i);
  }
  CHECK(store->relearnDue(ITEMS));
  store->relearn(nullptr, 0, ITEMS);
  CHECK(!store->relearnDue(ITEMS));
}

TEST("an item that is copied again and again never looks young because its age wraps") {
  auto store = learner();
  live(*store, 300, 8, true);
  store->relearn(nullptr, 0, ITEMS);
  const float young = scoreAfter(*store, 0);
  Heat heat = store->fresh();
  for (int turnover = 0; turnover < 200; ++turnover) {
    pass(*store, Learner::TICKS_PER_TURNOVER);
    heat = store->kept(heat);
    if (turnover > 0) CHECK(store->score(heat, SIZE) < young);
  }
}

TEST("a use counts as fresh if the clock of its process is ahead") {
  auto ahead = learner();
  auto behind = learner();
  pass(*ahead, 3);
  CHECK(behind->score(ahead->fresh(), SIZE) == behind->score(behind->fresh(), SIZE));
}

TEST("heat keeps its age when an item moves to a store with another clock") {
  auto source = learner();
  auto target = learner();
  pass(*target, 777);
  const Heat heat = source->touched(source->fresh(), 0, 0);
  pass(*source, 300);
  const Heat received = target->carried(source->carried(heat));
  CHECK(target->score(received, SIZE) == source->score(heat, SIZE));
  CHECK(countOf(received) == countOf(heat));
}

TEST("the threshold is the twentieth percentile of the last scores") {
  auto store = learner();
  CHECK(store->threshold() == 0);
  for (int i = 0; i < 1000; ++i) observe(*store, 1000);
  for (uint32_t i = 0; i < Learner::SCORES_SEEN; ++i) observe(*store, static_cast<float>((i * 77) % 512));
  CHECK(store->threshold() == 102);
}

TEST("nothing is worth keeping if nearly all scores are alike") {
  auto store = learner();
  for (uint32_t i = 0; i < Learner::SCORES_SEEN; ++i) observe(*store, 1 + static_cast<float>(i % 20) / 100);
  CHECK(store->threshold() > 1.2f);
}

TEST("an evicted region drops all items below the threshold and at least an eighth, even if all scores are equal") {
  check::Random random;
  for (int round = 0; round < 200; ++round) {
    const uint32_t kinds = 1 + random.below(50);
    const float threshold = static_cast<float>(random.below(3)) * 4;
    std::vector<std::pair<float, uint32_t>> records(20 + random.below(400));
    Cut cut(threshold);
    uint64_t bytes = 0;
    for (auto& [score, size] : records) {
      score = static_cast<float>(random.below(kinds));
      size = 20 + random.below(200);
      bytes += size;
      cut.add(score, size);
    }
    cut.decide();
    uint64_t dropped = 0;
    uint64_t cheap = 0;
    for (const auto& [score, size] : records) {
      const bool isDropped = cut.drops(score, size);
      if (score < threshold) {
        cheap += size;
        CHECK(isDropped);
      }
      if (isDropped) dropped += size;
    }
    CHECK(dropped >= bytes / Learner::FREED_PART);
    CHECK(dropped <= std::max(bytes / Learner::FREED_PART + 220, cheap) + 220);
  }
}

TEST("dead bytes count towards what is freed, and no living item is dropped if they suffice") {
  constexpr int RECORDS = 10 * Learner::FREED_PART;
  Cut some(2);
  for (int i = 0; i < 8; ++i) some.addDead(SIZE);
  for (int i = 0; i < RECORDS - 8; ++i) some.add(i < 2 ? 1.0f : 4.0f, SIZE);
  some.decide();
  for (int i = 0; i < RECORDS - 8; ++i) CHECK(some.drops(i < 2 ? 1.0f : 4.0f, SIZE) == (i < 2));

  Cut enough(2);
  for (int i = 0; i < 10; ++i) enough.addDead(SIZE);
  for (int i = 0; i < RECORDS - 10; ++i) enough.add(static_cast<float>(i % 2), SIZE);
  enough.decide();
  for (int i = 0; i < RECORDS - 10; ++i) CHECK(!enough.drops(static_cast<float>(i % 2), SIZE));
}

TEST("a region with a sixteenth of dead bytes gives up no item above the threshold") {
  Cut cut(2);
  cut.addDead(SIZE);
  for (int i = 0; i < 15; ++i) cut.add(4, SIZE);
  cut.decide();
  CHECK(!cut.drops(4, SIZE) && cut.drops(1, SIZE));
}

TEST("a ghost is found once, and a full table displaces the oldest one") {
  std::vector<uint32_t> memory(GhostTable::bytesFor(GhostTable::WAYS) / sizeof(uint32_t));
  GhostTable ghosts(memory.data(), GhostTable::WAYS);
  Heat heat = 0;
  for (uint32_t hash = 0; hash < GhostTable::WAYS; ++hash) {
    CHECK(!ghosts.put(hash, static_cast<Heat>(100 + hash), &heat));
  }
  CHECK(ghosts.take(3, &heat) && heat == 103);
  CHECK(!ghosts.take(3, &heat));
  CHECK(!ghosts.put(50, 150, &heat));
  CHECK(ghosts.put(51, 151, &heat) && heat == 100);
  CHECK(ghosts.put(52, 152, &heat) && heat == 101);
  CHECK(ghosts.take(50, &heat) && heat == 150);
}

TEST("a ghost table fills most of its entries even if all hashes of a segment share their upper bits") {
  check::Random random;
  constexpr uint32_t ENTRIES = 4096;
  std::vector<uint32_t> memory(GhostTable::bytesFor(ENTRIES) / sizeof(uint32_t));
  GhostTable ghosts(memory.data(), ENTRIES);
  std::vector<uint64_t> hashes;
  Heat heat = 0;
  for (uint32_t i = 0; i < ENTRIES; ++i) {
    hashes.push_back(random.next() >> 10 | 0xABCull << 52);
    ghosts.put(hashes.back(), static_cast<Heat>(i), &heat);
  }
  uint32_t found = 0;
  for (const uint64_t hash : hashes) found += ghosts.take(hash, &heat) ? 1 : 0;
  CHECK(found > ENTRIES * 8 / 10);
}

TEST("the learner survives garbage in its tables, and forgets it") {
  check::Random random;
  auto store = learner();
  auto* bytes = reinterpret_cast<uint8_t*>(store.get());
  for (size_t i = 0; i < sizeof *store; ++i) bytes[i] = static_cast<uint8_t>(random.word());
  for (int i = 0; i < 100000; ++i) {
    const auto heat = static_cast<Heat>(random.word());
    const float score = store->score(heat, random.word());
    CHECK(score >= 0);
    Cut cut(score);
    if (i % 1000 == 0) {
      cut.add(score, SIZE);
      cut.decide();
      cut.drops(score, SIZE);
      const Learner::Waiting waiting = {heat, static_cast<float>(random.word())};
      store->relearn(&waiting, 1, ITEMS);
    }
    store->kept(store->touched(heat, random.word(), random.word()));
    lose(*store, heat);
    observe(*store, score);
    store->advance(random.word(), random.word());
  }
  for (int round = 0; round < 1000; ++round) {
    live(*store, 3000, 20, false);
    store->relearn(nullptr, 0, ITEMS);
  }
  CHECK(scoreAfter(*store, 16) < 1);
  for (uint32_t i = 0; i < Learner::SCORES_SEEN; ++i) observe(*store, 1 + static_cast<float>(i));
  CHECK(store->threshold() == 103);
}

TEST("the learner misses less than LRU on a scan and on a loop that is larger than the cache") {
  check::Random random;
  std::vector<uint32_t> trace;
  for (uint32_t i = 0; i < 200000; ++i) {
    const uint32_t scanned = 1000000 + i;
    const uint32_t looped = 100000 + i % 3000;
    const uint32_t popular = random.below(random.below(2000) + 1);
    const uint32_t kinds[] = {popular, popular, looped, scanned};
    trace.push_back(kinds[random.below(4)]);
  }
  const uint64_t learned = missesOfLearner(trace, 1000, random);
  const uint64_t lru = missesOfLru(trace, 1000);
  CHECK(learned * 100 < lru * 93);
}

TEST_MAIN
