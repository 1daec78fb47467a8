// What an item is worth, learned from the traffic: the half of eviction that knows nothing of regions, locks and
// segments.
//
// The idea. Every item carries 16 bits of *heat*: when it was last used, about how often, how close together. Items
// alike in count and interval form a class. For each class and each age the learner counts how many items were used
// again and how many were given up, and turns that into the best hit density on offer: hits per tick of staying, over
// the best horizon. Scans, loops, stable popularity and moving fashions each yield their own table, so there is no
// policy to choose. Ghosts (ghosts.h) keep the heat of dropped items, so that a use after the eviction is seen too:
// without them a learner believes its own mistakes. Relatives: LHD (Beckmann and others, NSDI 2018), Segcache (Yang and
// others, NSDI 2021), S3-FIFO (Yang and others, SOSP 2023).
//
// How a store uses it. Each function says when to call it; this is how they work together.
//   insert    An item whose ghost is found counts as used, any other one as fresh. An item that is overwritten becomes
//             as young as a new one, but that is no use of it: a write is not a saved miss.
//   evict     Candidates are the oldest sealed regions of both logs, and VICTIM_RANDOM others. A sample of records, one
//             behind every sixteenth of a region's bytes, gives each one's worth. Only the random regions' scores are
//             observed: the oldest ones are no fair sample. The region worth least is the victim. Its records are
//             weighed without locks, and then dropped or appended anew, each under its segment's lock. At most seven
//             eighths of a region are copied, unless more than that is young or protected (retention.h).
//   relearn   Off every lock; some 10 µs.
//
// Many processes share one Learner and any of them may be killed at any instruction: every field is a relaxed atomic
// whose every value is harmless, indices are masked, and nothing is locked. Hits are counted per worker index (a
// worker's seat; one writer each, so a plain load and store: 3.4 ns a hit, 22 ns when two workers shared the counts)
// and summed when values are learned. That makes the table 60 KiB. Every hit reads the first cache line, for the clock.
// So callers collect bytes, scores and losses privately, and hand them over in batches.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <type_traits>

namespace henge {

// last use in ticks: 11 bits | count: 3 bits | interval between the last two uses: 2 bits
using Heat = uint16_t;

struct Learner {
  static constexpr uint32_t WORKER_INDEXES_MAX = 17;  // 16 workers and the primary process
  static constexpr uint32_t TICKS_PER_TURNOVER = 64; // finer ticks gain nothing; coarser ones blur short intervals
  static constexpr uint32_t CLOCK_RANGE = 2048;      // 32 turnovers: ages neither saturate nor wrap early
  static constexpr uint32_t CLASSES = 32;            // 8 counts x 4 intervals
  static constexpr uint32_t NEWS_TICKS = 8;          // an eighth of a turnover; shorter periods gained nothing
  static constexpr uint32_t AGES = 19;               // half-octave buckets of ages: 0-3, 4-5, 6-7, 8-11, ... 1536-2047
  static constexpr uint32_t SCORES_SEEN = 512;       // what the threshold is taken from
  static constexpr uint32_t SAMPLES = 256;  // of living items, and of ghosts
  static constexpr uint32_t VICTIM_RANDOM = 16;
  // An eviction frees this part of a region at least. A quarter would copy half as much, but cost 2 % more misses.
  static constexpr uint32_t FREED_PART = 8;

  // Makes the table that behaves as LRU until the first relearn. Not safe beside other callers.
  void format();

  // Time passes by `bytesInserted` of new items in a store that holds `capacityBytes` of them.
  void advance(uint64_t bytesInserted, uint64_t capacityBytes);
  uint32_t clock() const;

  // Ticks since the last use.
  uint32_t ageOf(Heat heat) const;
  // The class of `heat`, with the last use of `other`.
  static Heat withTickOf(Heat heat, Heat other) { return static_cast<Heat>(other - other % CLASSES + heat % CLASSES); }

  // Heat of an item nobody remembers.
  Heat fresh() const;
  // Hot path: an item, or the ghost of one about to be inserted, was used. Counts it and returns its heat from now on.
  Heat touched(Heat heat, uint32_t workerIndex, uint32_t random);
  // The item was overwritten.
  Heat renewed(Heat heat) const;
  // One worker's losses that the shared counts do not have yet.
  struct Losses {
    uint32_t counts[CLASSES][AGES] = {};
  };
  // A ghost was displaced: nobody asked for it while it was remembered.
  void lost(Heat heat, Losses* pending) const;
  // Moves pending losses to the shared counts. Call it once per victim.
  void addLosses(Losses* pending);
  // Heat of an item that eviction appends anew: an age near the end of the range is set back, so that it never wraps.
  Heat kept(Heat heat) const;
  // Whether replicas are to hear of a use: the first one in each period of NEWS_TICKS, and those that raise the count.
  // The clock stands still while nothing is written, and a replica would take a hot item for an unread one.
  static bool isNews(Heat before, Heat after);
  // Between this store's ticks and the age that travels between nodes; its own inverse.
  Heat carried(Heat heat) const;
  // Exact up to 3.
  static uint32_t usesOf(Heat heat) { return heat >> 2 & 7u; }
  // Which log an item is appended to: NEW if true, else KEPT.
  static bool isNew(Heat heat) { return usesOf(heat) == 0; }

  // Hot path of eviction: what keeping the item is worth, between the values learned for the ages around its own.
  // Divided by the size, because a miss costs the caller one load, however large the value is.
  float score(Heat heat, uint32_t bytes) const;

  // The threshold is the 20th percentile of the last SCORES_SEEN scores observed; 0 before any. If most scores are
  // alike, it is above them: moving items would cost more than it brings. Costs about 1 µs: ask once per victim.
  void observe(const float* scores, uint32_t count);
  float threshold() const;
  // The same of at most SCORES_SEEN other scores.
  static float thresholdOf(const float* scores, uint32_t count);

  // An item that waits for its next use, living or a ghost, and how many such items it stands for.
  struct Waiting {
    Heat heat;
    float weight;
  };

  // `items`: living items of the store.
  bool relearnDue(uint64_t items) const;
  // Turns counts into values. A caller that loses the race against another returns at once; one that dies on the way
  // costs the others nothing but this round.
  void relearn(const Waiting* waiting, size_t count, uint64_t items);

  // One worker's counts: its worker alone writes them, and they only grow (modulo 2^32).
  struct Tally {
    std::atomic<uint64_t> events;
    std::atomic<uint32_t> hits[CLASSES][AGES];
  };

  std::atomic<uint64_t> time;      // ticks, 32.32 fixed point
  std::atomic<uint64_t> nextAt;    // event number of the next relearn; taking it is the claim
  std::atomic<uint64_t> hitsNextAt; // number of the hit that makes it due as well
  std::atomic<uint32_t> current;   // the tick of the last relearn << 1 | which of the two value tables is read
  std::atomic<uint32_t> seenNext;
  std::atomic<float> seen[SCORES_SEEN];
  std::atomic<float> value[2][CLASSES][AGES];
  std::atomic<float> hitsPast[CLASSES][AGES];     // decayed sums of earlier rounds
  std::atomic<float> lostPast[CLASSES][AGES];
  std::atomic<uint32_t> hitsTaken[CLASSES][AGES]; // what of the workers' sums is in hitsPast already
  std::atomic<uint32_t> lostTaken[CLASSES][AGES];
  std::atomic<uint64_t> lostEvents;
  std::atomic<uint32_t> losses[CLASSES][AGES];    // shared by all workers, which add to it once per victim
  alignas(64) Tally tallies[WORKER_INDEXES_MAX];
};

static_assert(std::is_standard_layout_v<Learner> && std::is_trivially_destructible_v<Learner>);
static_assert(sizeof(Learner) == 60'672, "part of the arena's layout");
static_assert(std::atomic<uint64_t>::is_always_lock_free && std::atomic<float>::is_always_lock_free);

// Which living records of a victim are evicted. None, if an eighth of its bytes or more is dead: the region is freed
// without them. Else those below the threshold. Unless a sixteenth is dead, the cheapest ones go as well until an
// eighth is reached: a region with more may have been chosen for its dead bytes, and hold nothing but hot items. Lives
// on the stack of one eviction: add every record, decide() once, then ask drops() for each living one in any order.
class Cut {
 public:
  explicit Cut(float threshold) : threshold_(threshold) {}
  void add(float score, uint32_t bytes);
  void addDead(uint32_t bytes);
  void decide();
  bool drops(float score, uint32_t bytes);

 private:
  static constexpr uint32_t STEPS = 2048;  // scores by sign, exponent and three bits of mantissa: a step is 12 %
  static uint32_t step(float score);
  float threshold_;
  uint32_t edge_ = 0;        // records of lower steps go
  int64_t edgeBytes_ = 0;    // of records on this very step this many bytes go, first come first gone
  uint64_t bytes_ = 0;
  uint64_t deadBytes_ = 0;
  uint32_t bytesAt_[STEPS] = {};
};

}  // namespace henge
