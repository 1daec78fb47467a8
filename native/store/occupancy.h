// How much memory each group of keys takes (quotas.h), and in which regions its items and the tombstones lie.
//
// A sample of a sealed region is the records that cover sixteen evenly spaced places, so a record's chance is its size.
// A region is sampled again when it is sealed anew, or a further sixteenth of it has died; its records are read again
// when one expires. Blocks of regions have sums, and the totals are added up from those. Writes and reads do no work.
//
// Each region has two samples: one is counted, and the other recommends victims. With only one, the regions that
// overstate a group would be evicted and those that understate it would stay, and a group could hide a third of itself.
//
// The tables lie in the side memory, and all workers keep them without a lock. Every value is computed from the regions
// and overwritten as a whole, so a race or a death spoils a figure only until that region changes.
#pragma once

#include <array>

#include "lock.h"
#include "quotas.h"

namespace henge {

// The group of each record of a sample.
struct Owners {
  static constexpr uint8_t NOTHING = 0x7f;  // dead, or behind the region's end
  static constexpr uint8_t EXPIRED = 0x7d;
  static constexpr uint8_t TOMBSTONE = 0x7e;
  static constexpr uint8_t PROTECTED = 0x80;  // added to a group

  uint8_t groups[CHECKPOINTS];
  uint8_t payloads[CHECKPOINTS];  // 255ths of the item's memory that are key and value
};

struct RegionSample {
  uint64_t tag;        // from the region's state and the quotas' generation
  uint64_t expiresAt;  // the first of the counted records
  uint32_t deadBytes;
  // The sample for victims.
  uint32_t tombstones;
  Quotas::Groups crowded;         // the groups whose unprotected items take an eighth; all, if expired items do
  uint32_t records[CHECKPOINTS];  // bytes into the region; 0: none
  // The counted sample.
  uint32_t counted[CHECKPOINTS];
  Owners owners;
};

// Numbers of sampled places, by group.
struct SampleSums {
  uint32_t places = 0;  // also those without an item
  std::array<uint32_t, Quotas::GROUPS> all = {};
  std::array<uint32_t, Quotas::GROUPS> unprotected = {};
  std::array<uint32_t, Quotas::GROUPS> payloads = {};
};

struct SampleBlock {
  uint32_t tag;  // the quotas' generation plus one; 0: never counted
  SampleSums sums;
};

class Occupancy {
 public:
  static constexpr uint32_t BLOCKS_MAX = 256;

  Occupancy(View& view, Locker& locker, const Quotas& quotas);

  // Brings up to REGIONS_PER_LOOKUP regions up to date, which takes a few microseconds unless many have changed.
  void step(uint64_t nowMs);
  // As of the last step. Regions that wait to be sampled count as unprotected items of Quotas::REST.
  const SampleSums& totals() const { return totals_; }

  // Has the region sampled anew, at other places.
  void doubt(uint32_t region) const;
  // RegionSample::records, or null if the region has changed since.
  const uint32_t* recordsOf(uint32_t region) const;
  // A sealed region at or soon after `from` in which one of the groups has an eighth; else `from`.
  uint32_t nextWith(const Quotas::Groups& groups, uint32_t from) const;
  // The oldest region of the last step of which a quarter is tombstones, or NO_REGION.
  uint32_t oldestOfTombstones() const;

 private:
  bool stepBlock(uint32_t block, uint32_t* samplesLeft, uint64_t nowMs);
  SampleSums sumsOf(uint32_t from, uint32_t end) const;
  uint64_t tagOf(uint32_t region) const;
  void sample(uint32_t region, uint64_t tag, uint64_t nowMs);
  void count(uint32_t region, RegionSample* sample, uint64_t nowMs);
  void draw(uint32_t region, uint32_t* records);
  uint32_t recordAt(uint32_t region, uint32_t place, uint32_t from) const;
  // These two return the first expiry, or UINT64_MAX.
  uint64_t findOwners(uint32_t region, const uint32_t* records, uint64_t nowMs, Owners* owners);
  uint64_t findOwner(uint32_t offset, uint64_t nowMs, uint8_t* group, uint8_t* payload);
  void addUp();

  View& view_;
  Locker& locker_;
  const Quotas& quotas_;
  const uint32_t blockRegions_;
  const uint32_t blocks_;
  uint32_t steppedFrom_ = 0;  // block
  uint32_t stepped_ = 0;
  SampleSums totals_;
  uint64_t random_;
};

}  // namespace henge
