// How long items wait for their next read, for the prediction of the hit ratio with other memory.
//
// A sample of the keys, chosen by id as in SHARDS (Waldspurger and others, FAST 2015), is followed whether or not the
// store still has them. An *interval* of a key begins with a write or a hit, and ends with the next one, a delete or
// the expiry. Each is counted by its length and by the item's class: how often it was read, and how large it is. That
// says for any age up to which a class might be kept how many hits it would get, and how much memory it would take.
// src/usage/curve.ts goes on from there.
//
// Lengths are in operations and not in seconds, so that a pause changes nothing.
#pragma once

#include <atomic>
#include <cstdint>

#include "removals.h"

namespace henge {

// Only doubles, which src/usage/curve.ts reads in this order. All are scaled up to the whole traffic.
struct ReuseCounts {
  static constexpr uint32_t USE_CLASSES = 4;   // 0, 1, 2 or 3, and more reads
  static constexpr uint32_t SIZE_CLASSES = 8;  // by factors of four, from 64 bytes
  static constexpr uint32_t AGES = 80;         // by half octaves

  struct Cell {
    double hits;      // reads at this age that a memory without limit would have served
    double bytes;     // of the intervals that ended at this age
    double byteAges;  // the same, each times its length
  };

  double clock;       // operations; only in sums
  double missed;      // hits of the cells that were misses here
  double unfollowed;  // misses of evicted keys that were not followed any more
  double reads;       // of followed keys, not scaled
  Cell cells[USE_CLASSES * SIZE_CLASSES][AGES];

  void add(const ReuseCounts& other, double factor);
};

struct Followed {
  uint64_t clock;      // at which its interval began
  uint32_t at;         // the same in tenths of a second, modulo 2^32
  uint32_t expiresAt;  // likewise; 0: never
  uint32_t bytes;      // 0: the key has no interval
  uint16_t lastHit;    // the cell of its last hit, plus 1
  uint8_t reads;
};

struct FollowedSet {
  static constexpr uint32_t WAYS = 8;
  uint32_t ids[WAYS];  // the low half; the high one has chosen the set
  Followed keys[WAYS];
};

struct ReuseState {
  alignas(64) std::atomic<uint32_t> level;
  alignas(64) std::atomic<uint64_t> clock;
  std::atomic<uint32_t> displaced;  // keys, since the level was last reviewed
  // The sums at the beginning of the last two periods, by their parity.
  std::atomic<uint64_t> period;
  ReuseCounts before[2];
};

class Reuse {
 public:
  struct Table {
    FollowedSet* sets;
    uint32_t count;
    uint64_t memoryBytes;  // of the store
  };

  Reuse(const Table& table, ReuseState* state, ReuseCounts* counts) : table_(table), state_(state), counts_(counts) {}

  // HOT: all that an operation on any other key costs.
  bool follows(uint64_t id) const { return isInSample(id, level()); }

  // The next four are for followed keys. `bytes` 0: the size is as before.
  void noteWrite(uint64_t id, uint32_t bytes, uint64_t expiresAt, uint64_t nowMs);
  void noteDelete(uint64_t id, uint64_t nowMs);
  // `cause` is that of a miss.
  void noteRead(uint64_t id, uint32_t bytes, const Cause* cause, uint64_t nowMs);
  // The key's last hit has turned out to be a miss.
  void takeBack(uint64_t id, Cause cause);

  // Halves the sample if following it costs too much time. Called about every 100 ms.
  void tick();
  // Counts the open intervals as if they ended now.
  void addOpen(uint64_t nowMs, ReuseCounts* sum) const;

 private:
  uint32_t level() const { return state_->level.load(std::memory_order_relaxed); }
  double weight() const { return static_cast<double>(uint64_t{1} << level()); }
  FollowedSet& setOf(uint64_t id) const { return table_.sets[(id >> 32) * table_.count >> 32]; }
  uint64_t advance();
  Followed* find(uint64_t id) const;
  Followed* add(uint64_t id, uint64_t clock, uint64_t nowMs);
  void reviewLevel();
  void count(const Followed& key, uint64_t clock, uint64_t nowMs, ReuseCounts* counts) const;

  Table table_;
  ReuseState* state_;
  ReuseCounts* counts_;
  uint64_t events_ = 0;
  uint64_t eventsAtTick_ = 0;
};

}  // namespace henge
