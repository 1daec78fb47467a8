// How values are learned; the idea and the rules of use are in learner.h.
//
// An item of class c that reaches age bucket i has a choice of horizons j: stay until the end of bucket j, or go. Of
// all that reached i in the past, hits(i..j) were used within that horizon, and time(i..j) is what all of them spent in
// it; the value is the best ratio over j. Taking the best and not the next bucket's is what lets an item cross a quiet
// stretch before a use that is known to come (a loop larger than the cache, a daily rhythm).
#include "learner.h"

#include <algorithm>
#include <cmath>
#include <cstring>
#include <utility>

namespace henge {

namespace {

constexpr auto RELAXED = std::memory_order_relaxed;

constexpr uint32_t CLOCK_MASK = Learner::CLOCK_RANGE - 1;
// A process may write a tick that another has not seen yet: that item is fresh, not as old as the range.
constexpr uint32_t AHEAD_MAX = 16;
constexpr uint32_t AGE_KEPT_MAX = Learner::CLOCK_RANGE / 4 * 3;
// Values are learned anew after so many events, the first times and later. Large stores wait for a quarter of an event
// per item. Learning eight times less often cost 1 % more misses on real traces, and 8 % on the one with the fewest
// requests. They are also learned anew when the known hits have grown by a quarter: after a million items were loaded
// that nobody reads, the first readers' items would else be evicted until a quarter of a million events have passed.
constexpr uint64_t FIRST_PERIOD_EVENTS = 256;
constexpr uint64_t PERIOD_EVENTS = 1024;
// And after half a turnover in any case. Unread large items cause no events, since their ghosts are never displaced.
constexpr uint32_t PERIOD_TICKS_MAX = Learner::TICKS_PER_TURNOVER / 2;
// One call's time is bounded so that the multiplication below cannot overflow: no time slice inserts more.
constexpr uint64_t ADVANCE_BYTES_MAX = 1ull << 25;
constexpr uint32_t INTERVAL_UNKNOWN = 3;

// Each relearning multiplies the old counts by this. A count weighs half after 34 of them, or about nine events per
// item. With 0.95 or 0.99, real traces had some 0.4 % more misses.
constexpr float DECAY = 0.98f;
// A class without events of its own gets so many of the general distribution, and one with 256 of its own none. If it
// still got some, they would say of ages that the class never reached that its items are worthless.
constexpr float PSEUDO_EVENTS = 64;
// An item that was used twice speaks for itself: this share of its class's pseudo-events are further uses, after an
// interval like its last one. Otherwise the only hot item of a store would be judged by all the unread ones around it.
constexpr float HABIT_SHARE = 0.5f;
constexpr uint32_t HABIT_COUNT_MIN = 2;
// Fewer than this many events at or beyond an age say nothing; the value then fades with age.
constexpr float REACHED_MIN = 1;
constexpr float FADE = 0.7f;
// Where hardly anything is used again, the newest items stay, as in an LRU. Far below the value of an item that is used
// once in a turnover, even if that is ten thousand times as large.
constexpr float VALUE_OF_NEW = 1e-6f;
// Hot items are used again so soon that nothing is learned about their later ages. After a burst of writes they would
// look as worthless as unread items. So each step of the count triples the least value, up to that of one use in
// eight turnovers. Without that cap, a loop larger than the cache had a tenth more misses. A single use says little,
// and each chunk has one from its writer: it only triples VALUE_OF_NEW.
constexpr float COUNT_FACTORS[] = {0, 0.03f, 9, 27, 81, 243, 729, 2187};
constexpr float VALUE_OF_COUNT = 1e-4f;
constexpr float VALUE_OF_COUNT_MAX = 1.0f / (8 * Learner::TICKS_PER_TURNOVER);
constexpr float SUM_MAX = 1e15f;  // past this a sum is garbage
constexpr float DROPPED_SHARE = 0.2f;
constexpr float ALIKE_SHARE = 0.8f;
constexpr float ALIKE = 1.25f;

uint32_t classOf(Heat heat) { return heat & 31u; }
uint32_t countOf(Heat heat) { return heat >> 2 & 7u; }
uint32_t lastOf(Heat heat) { return heat >> 5; }

Heat heatOf(uint32_t last, uint32_t count, uint32_t interval) {
  return static_cast<Heat>((last & CLOCK_MASK) << 5 | count << 2 | interval);
}

uint32_t ageAt(Heat heat, uint32_t clock) {
  const uint32_t age = (clock - lastOf(heat)) & CLOCK_MASK;
  return age >= Learner::CLOCK_RANGE - AHEAD_MAX ? 0 : age;
}

uint32_t bucketOf(uint32_t age) {
  if (age < 4) return 0;
  const auto octave = 31u - static_cast<uint32_t>(__builtin_clz(age));
  return 2 * octave - 3 + (age >> (octave - 1) & 1u);
}

uint32_t bucketStart(uint32_t bucket) {
  if (bucket == 0) return 0;
  const uint32_t octave = (bucket + 3) / 2;
  return (1u << octave) + ((bucket + 3) % 2 << (octave - 1));
}

float bucketWidth(uint32_t bucket) { return static_cast<float>(bucketStart(bucket + 1) - bucketStart(bucket)); }

// The value of an item of which nothing is known but its age.
float priorOf(uint32_t bucket) { return 1 / (static_cast<float>(bucketStart(bucket)) + 2); }

uint32_t intervalOf(uint32_t age) { return age < 4 ? 0 : age < 16 ? 1 : age < 64 ? 2 : 3; }

// Grows always to 3, then about logarithmically: counts 4, 5, 6 and 7 stand for about 5, 9, 17 and 33 uses and more.
uint32_t countAfterUse(uint32_t count, uint32_t random) {
  if (count >= 7) return 7;
  const uint32_t mask = count <= 2 ? 0 : (1u << (count - 2)) - 1;
  return count + ((random & mask) == 0 ? 1 : 0);
}

void bump(std::atomic<uint32_t>& counter) { counter.store(counter.load(RELAXED) + 1, RELAXED); }

float sane(float sum) { return sum >= 0 && sum < SUM_MAX ? sum : 0; }

uint64_t periodMax(uint64_t items) { return std::max(PERIOD_EVENTS, items / 4); }

struct Counts {
  float hits[Learner::CLASSES][Learner::AGES] = {};
  float lost[Learner::CLASSES][Learner::AGES] = {};
};

// Adds what a counter grew by since `taken` to the decayed past, which is written back decayed once more.
float collect(uint32_t sum, std::atomic<uint32_t>& taken, std::atomic<float>& past) {
  const auto grown = static_cast<float>(sum - taken.load(RELAXED));
  const float total = sane(past.load(RELAXED)) + grown;
  taken.store(sum, RELAXED);
  past.store(total * DECAY, RELAXED);
  return total;
}

// Half of the uses come within the class's longest interval, and each later age has half of the rest.
void addHabit(uint32_t interval, float uses, float* hits) {
  for (uint32_t age = bucketOf((4u << 2 * interval) - 1); age < Learner::AGES; ++age) hits[age] += uses /= 2;
}

void addPseudoEvents(Counts& counts) {
  float hits[Learner::AGES] = {};
  float lost[Learner::AGES] = {};
  float ofClass[Learner::CLASSES] = {};
  float total = 0;
  for (uint32_t c = 0; c < Learner::CLASSES; ++c) {
    for (uint32_t age = 0; age < Learner::AGES; ++age) {
      hits[age] += counts.hits[c][age];
      lost[age] += counts.lost[c][age];
      ofClass[c] += counts.hits[c][age] + counts.lost[c][age];
    }
    total += ofClass[c];
  }
  if (total <= 0) return;
  for (uint32_t c = 0; c < Learner::CLASSES; ++c) {
    const float events = std::max(0.0f, PSEUDO_EVENTS - ofClass[c] / 4);
    const bool hasHabit = countOf(static_cast<Heat>(c)) >= HABIT_COUNT_MIN && c % 4 != INTERVAL_UNKNOWN;
    const float uses = hasHabit ? HABIT_SHARE * events : 0;
    addHabit(c % 4, uses, counts.hits[c]);
    const float share = (events - uses) / total;
    for (uint32_t age = 0; age < Learner::AGES; ++age) {
      counts.hits[c][age] += hits[age] * share;
      counts.lost[c][age] += lost[age] * share;
    }
  }
}

// The best hit density over any horizon, for each age of one class.
void valuesOfClass(const float* hits, const float* lost, uint32_t count, float* value) {
  const float valueOfCount = VALUE_OF_COUNT * COUNT_FACTORS[count];
  float reached[Learner::AGES + 1] = {};
  float spent[Learner::AGES];
  for (uint32_t age = Learner::AGES; age-- > 0;) {
    const float ended = hits[age] + lost[age];
    spent[age] = bucketWidth(age) * (reached[age + 1] + ended / 2);
    reached[age] = reached[age + 1] + ended;
  }
  for (uint32_t age = 0; age < Learner::AGES; ++age) {
    if (reached[age] < REACHED_MIN) {
      value[age] = age == 0 ? 0.5f : value[age - 1] * FADE;
      continue;
    }
    float best = std::min(VALUE_OF_COUNT_MAX, valueOfCount * priorOf(age));
    float hitsSum = 0;
    float spentSum = 0;
    for (uint32_t horizon = age; horizon < Learner::AGES; ++horizon) {
      hitsSum += hits[horizon];
      spentSum += spent[horizon];
      if (hitsSum > best * spentSum) best = hitsSum / spentSum;
    }
    value[age] = best + VALUE_OF_NEW * priorOf(age);
  }
}

uint32_t bitsOf(float x) {
  uint32_t bits;
  std::memcpy(&bits, &x, sizeof bits);
  return bits;
}

float floatOf(uint32_t bits) {
  float x;
  std::memcpy(&x, &bits, sizeof x);
  return x;
}

uint64_t hitsOf(const Learner& learner) {
  uint64_t hits = 0;
  for (const auto& tally : learner.tallies) hits += tally.events.load(RELAXED);
  return hits;
}

bool isDue(const Learner& learner, uint64_t hits, uint64_t items) {
  const uint64_t events = hits + learner.lostEvents.load(RELAXED);
  const uint64_t nextAt = learner.nextAt.load(RELAXED);
  const uint32_t ticks = (learner.clock() - (learner.current.load(RELAXED) >> 1)) & CLOCK_MASK;
  return events >= nextAt || hits >= learner.hitsNextAt.load(RELAXED) || ticks >= PERIOD_TICKS_MAX ||
         nextAt - events > periodMax(items);  // fewer items than there were, or garbage
}

}  // namespace

void Learner::format() {
  std::memset(static_cast<void*>(this), 0, sizeof *this);
  nextAt.store(FIRST_PERIOD_EVENTS, RELAXED);
  hitsNextAt.store(FIRST_PERIOD_EVENTS, RELAXED);
  for (auto& table : value) {
    for (auto& ofClass : table) {
      for (uint32_t age = 0; age < AGES; ++age) {
        ofClass[age].store(priorOf(age), RELAXED);
      }
    }
  }
}

void Learner::advance(uint64_t bytesInserted, uint64_t capacityBytes) {
  if (bytesInserted == 0) return;
  const uint64_t bytes = std::min(bytesInserted, ADVANCE_BYTES_MAX);
  time.fetch_add((bytes * TICKS_PER_TURNOVER << 32) / std::max<uint64_t>(capacityBytes, 1), RELAXED);
}

uint32_t Learner::clock() const { return static_cast<uint32_t>(time.load(RELAXED) >> 32) & CLOCK_MASK; }

uint32_t Learner::ageOf(Heat heat) const { return ageAt(heat, clock()); }

Heat Learner::fresh() const { return heatOf(clock(), 0, INTERVAL_UNKNOWN); }

Heat Learner::touched(Heat heat, uint32_t workerIndex, uint32_t random) {
  const uint32_t ticks = clock();
  const uint32_t age = ageAt(heat, ticks);
  Tally& tally = tallies[workerIndex % WORKER_INDEXES_MAX];
  bump(tally.hits[classOf(heat)][bucketOf(age)]);
  tally.events.store(tally.events.load(RELAXED) + 1, RELAXED);
  return heatOf(ticks, countAfterUse(countOf(heat), random), intervalOf(age));
}

Heat Learner::renewed(Heat heat) const { return static_cast<Heat>(clock() << 5 | classOf(heat)); }

void Learner::lost(Heat heat, Losses* pending) const { pending->counts[classOf(heat)][bucketOf(ageOf(heat))]++; }

void Learner::addLosses(Losses* pending) {
  uint64_t events = 0;
  for (uint32_t c = 0; c < CLASSES; ++c) {
    for (uint32_t age = 0; age < AGES; ++age) {
      const uint32_t count = std::exchange(pending->counts[c][age], 0);
      if (count > 0) losses[c][age].fetch_add(count, RELAXED);
      events += count;
    }
  }
  if (events > 0) lostEvents.fetch_add(events, RELAXED);
}

Heat Learner::kept(Heat heat) const {
  const uint32_t ticks = clock();
  if (ageAt(heat, ticks) <= AGE_KEPT_MAX) return heat;
  return static_cast<Heat>(((ticks - AGE_KEPT_MAX) & CLOCK_MASK) << 5 | classOf(heat));
}

bool Learner::isNews(Heat before, Heat after) {
  return lastOf(before) / NEWS_TICKS != lastOf(after) / NEWS_TICKS || countOf(before) != countOf(after);
}

Heat Learner::carried(Heat heat) const {
  return static_cast<Heat>(((clock() - lastOf(heat)) & CLOCK_MASK) << 5 | classOf(heat));
}

float Learner::score(Heat heat, uint32_t bytes) const {
  const auto& values = value[current.load(RELAXED) & 1u][classOf(heat)];
  const uint32_t age = ageAt(heat, clock());
  const uint32_t bucket = bucketOf(age);
  const float atStart = values[bucket].load(RELAXED);
  const float atEnd = bucket + 1 < AGES ? values[bucket + 1].load(RELAXED) : atStart * FADE;
  const float worth = atStart + (atEnd - atStart) * static_cast<float>(age - bucketStart(bucket)) / bucketWidth(bucket);
  return worth > 0 ? worth / static_cast<float>(std::max(bytes, 1u)) : 0;
}

void Learner::observe(const float* scores, uint32_t count) {
  if (count == 0) return;
  const uint32_t first = seenNext.fetch_add(count, RELAXED);
  for (uint32_t i = 0; i < count; ++i) seen[(first + i) % SCORES_SEEN].store(scores[i], RELAXED);
}

float Learner::threshold() const {
  float scores[SCORES_SEEN];
  const uint32_t count = std::min(seenNext.load(RELAXED), SCORES_SEEN);
  for (uint32_t i = 0; i < count; ++i) scores[i] = seen[i].load(RELAXED);
  return thresholdOf(scores, count);
}

// Scores are not negative, and such floats order as their bits do: no garbage can upset the selection.
float Learner::thresholdOf(const float* scores, uint32_t count) {
  if (count == 0) return 0;
  uint32_t bits[SCORES_SEEN];
  std::memcpy(bits, scores, count * sizeof(float));
  const auto scoreAt = [&](float share) {
    uint32_t* rank = bits + static_cast<uint32_t>(static_cast<float>(count) * share);
    std::nth_element(bits, rank, bits + count);
    return floatOf(*rank);
  };
  const float low = scoreAt(DROPPED_SHARE);
  if (!std::isfinite(low) || low <= 0) return 0;
  return scoreAt(ALIKE_SHARE) < ALIKE * low ? ALIKE * low : low;
}

bool Learner::relearnDue(uint64_t items) const { return isDue(*this, hitsOf(*this), items); }

void Learner::relearn(const Waiting* waiting, size_t count, uint64_t items) {
  uint64_t expected = nextAt.load(RELAXED);
  const uint64_t hits = hitsOf(*this);
  if (!isDue(*this, hits, items)) return;
  const uint64_t events = hits + lostEvents.load(RELAXED);
  const uint64_t next = events + std::clamp(events / 4, FIRST_PERIOD_EVENTS, periodMax(items));
  if (!nextAt.compare_exchange_strong(expected, next, RELAXED)) return;
  hitsNextAt.store(hits + FIRST_PERIOD_EVENTS, RELAXED);  // so that nobody else begins before the sum below is known

  Counts counts;
  float hitsKnown = 0;
  for (uint32_t c = 0; c < CLASSES; ++c) {
    for (uint32_t age = 0; age < AGES; ++age) {
      uint32_t sum = 0;
      for (const auto& tally : tallies) sum += tally.hits[c][age].load(RELAXED);
      hitsKnown += counts.hits[c][age] = collect(sum, hitsTaken[c][age], hitsPast[c][age]);
      counts.lost[c][age] = collect(losses[c][age].load(RELAXED), lostTaken[c][age], lostPast[c][age]);
    }
  }
  hitsNextAt.store(hits + std::max(FIRST_PERIOD_EVENTS, static_cast<uint64_t>(hitsKnown / 4)), RELAXED);
  // Without those that have waited in vain so far, a class whose hits come early looks as good at every age. If values
  // are large, ghosts outnumber living items many times, and hardly any is ever displaced.
  const uint32_t ticks = clock();
  for (size_t i = 0; i < count; ++i) {
    const auto& [heat, weight] = waiting[i];
    counts.lost[classOf(heat)][bucketOf(ageAt(heat, ticks))] += weight;
  }
  addPseudoEvents(counts);

  const uint32_t other = ~current.load(RELAXED) & 1u;
  for (uint32_t c = 0; c < CLASSES; ++c) {
    float values[AGES];
    valuesOfClass(counts.hits[c], counts.lost[c], countOf(static_cast<Heat>(c)), values);
    for (uint32_t age = 0; age < AGES; ++age) value[other][c][age].store(values[age], RELAXED);
  }
  current.store(ticks << 1 | other, std::memory_order_release);
}

uint32_t Cut::step(float score) { return bitsOf(score) >> 20 & (STEPS - 1); }

void Cut::add(float score, uint32_t bytes) {
  bytesAt_[step(score)] += bytes;
  bytes_ += bytes;
}

void Cut::addDead(uint32_t bytes) {
  deadBytes_ += bytes;
  bytes_ += bytes;
}

void Cut::decide() {
  int64_t wanted = static_cast<int64_t>(bytes_ / Learner::FREED_PART) - static_cast<int64_t>(deadBytes_);
  if (wanted <= 0) {
    threshold_ = 0;
    return;
  }
  if (deadBytes_ >= bytes_ / Learner::FREED_PART / 2) return;
  for (edge_ = 0; edge_ < STEPS - 1 && wanted > bytesAt_[edge_]; ++edge_) wanted -= bytesAt_[edge_];
  edgeBytes_ = wanted;
}

bool Cut::drops(float score, uint32_t bytes) {
  const uint32_t at = step(score);
  if (at == edge_ && edgeBytes_ > 0) {
    edgeBytes_ -= bytes;
    return true;
  }
  return at < edge_ || score < threshold_;
}

}  // namespace henge
