// How one worker's reads have ended in one period. All three tables have a fixed size, whatever the keys are.
//
// - `shapes` counts outcomes by the shape of their key. It is exact while the shapes fit. A new one then takes over the
//   smallest count of its set with a probability that keeps all sums right on average: Unbiased Space Saving (Ting,
//   "Data Sketches for Disaggregated Subset Sum and Frequent Item Estimation", SIGMOD 2018).
// - `keys` does the same by whole keys, and is thus a sample of the reads. It serves prefixes that contain an id.
// - `unexplained` has a sample of the keys that were missed without a known cause. Another node may know it, if that
//   one had the slot before.
#pragma once

#include <cstdint>

#include "key_shape.h"
#include "removals.h"

namespace henge {

// src/usage/figures.ts has the same numbers.
namespace ReadOutcome {
// Each of these three is followed by one number for each Cause.
constexpr uint8_t MISS = 0;
constexpr uint8_t ESTIMATE = CAUSES;        // what the sample of removals says of the misses that are UNSAMPLED
constexpr uint8_t CORRECTION = 2 * CAUSES;  // a miss that was counted as a hit before
constexpr uint8_t UNSAMPLED = 3 * CAUSES;   // a miss that is too old for the recent removals, outside the sample
constexpr uint8_t HIT = UNSAMPLED + 1;
constexpr uint8_t UNJUDGED = HIT + 1;  // a hit of a tagged value, by a client that reports no corrections
constexpr uint8_t NEAR = UNJUDGED + 1;
constexpr uint8_t UNUSABLE = NEAR + 1;  // a correction without a Cause: the key is there, but the app refused its value
constexpr uint8_t COUNT = UNUSABLE + 1;
}  // namespace ReadOutcome

struct CountedRead {
  std::string_view label;
  uint8_t outcome;
  double count;
  uint32_t keyBits;  // a bit for each key, by its id: tells one key from many
};

// Names a label with an outcome; never 0.
uint64_t nameOf(std::string_view label, uint8_t outcome);

template <uint32_t SETS>
struct LabelCounts {
  static constexpr uint32_t WAYS = 4;

  struct Count {
    uint64_t name;  // 0: free
    double count;
  };
  struct Text {
    uint32_t keyBits;
    uint8_t outcome;
    Label label;
  };

  // `random` is from 0 to 1.
  void add(const CountedRead& read, double random) {
    const uint64_t name = nameOf(read.label, read.outcome);
    const uint32_t first = static_cast<uint32_t>(name >> 32) % SETS * WAYS;
    uint32_t at = first;
    for (uint32_t way = first; way < first + WAYS && counts[at].name != name; way++) {
      if (counts[way].name == name || counts[way].count < counts[at].count) at = way;
    }
    counts[at].count += read.count;
    if (counts[at].name == name) {
      texts[at].keyBits |= read.keyBits;
    } else if (random * counts[at].count < read.count) {
      counts[at].name = name;
      texts[at] = {read.keyBits, read.outcome, Label::of(read.label)};
    }
  }

  // Leaves out an entry that is being replaced.
  template <typename Visit>
  void each(Visit visit) const {
    for (uint32_t at = 0; at < SETS * WAYS; at++) {
      const Count count = counts[at];
      if (count.name == 0) continue;
      const Text text = texts[at];
      if (text.outcome < ReadOutcome::COUNT && nameOf(text.label.view(), text.outcome) == count.name)
        visit(CountedRead{text.label.view(), text.outcome, count.count, text.keyBits});
    }
  }

  alignas(64) Count counts[SETS * WAYS];
  Text texts[SETS * WAYS];
};

struct UnexplainedMisses {
  static constexpr uint32_t WAYS = 4;
  static constexpr uint32_t ENTRIES = 2'048;

  struct Miss {
    uint64_t atMs;  // of the first one
    double count;
    Label shape;
  };

  // The id is in the sample of `removalsLevel`.
  void add(uint64_t id, const Miss& miss, uint32_t removalsLevel);

  uint32_t level;  // of the sample, as in removals.h
  uint32_t used;
  uint64_t ids[ENTRIES];  // 0: free
  Miss misses[ENTRIES];
};

struct ReadTables {
  void begin(uint64_t number, uint64_t nowMs);

  uint64_t period;
  uint64_t firstReadMs;
  bool isSampled;  // some reads were not looked at
  LabelCounts<1'024> shapes;
  LabelCounts<512> keys;
  UnexplainedMisses unexplained;
};

}  // namespace henge
