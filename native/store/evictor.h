// Makes free regions out of full ones: chooses the region that is worth least, drops its cheapest items, and appends
// the others anew (learner.h's essay has the procedure and its sources).
//
// Work comes in small steps, so that no single request pays for a whole region. One victim at a time and worker;
// segment locks are taken one at a time, and none is held while another is wanted.
//
// Young and protected items are *pinned* (retention.h): they survive whatever their score. Each evictor keeps a spare
// region, so that survivors find room even if other workers have taken all free ones. A victim with next to nothing but
// pinned items is put back. If that happens many times in a row, young items lose their pin for one victim: eviction
// always makes progress. Quotas pin whole groups of keys (eligibility.h), and a stand-in its newest items
// (stand_in.h). Both give way likewise.
//
// Between requests a worker holds up to four regions that no other can evict: two logs, the spare and a victim. In a
// *cramped* store that would leave no room for a large value, so it keeps one log, and ends each victim in one step.
#pragma once

#include <optional>

#include "eligibility.h"
#include "index.h"
#include "lock.h"
#include "log.h"
#include "retention.h"
#include "shortlist.h"
#include "stand_in.h"

namespace henge {

class Evictor {
 public:
  Evictor(View& view, Locker& locker, Log& fresh, Log& kept, uint64_t seed)
      : view_(view),
        locker_(locker),
        new_(fresh),
        kept_(kept),
        shortlist_(view),
        eligibility_(view, locker),
        cut_(0),
        random_(seed) {}

  // A victim frees this part of a region at least, but for a few in a row.
  static constexpr uint32_t GAIN_PART_MIN = 32;

  // Does some records' worth of work. True: a region was freed.
  bool step(uint32_t records, uint64_t nowMs);
  // Works until a region was freed; false after REGIONS_MAX victims without one.
  bool run(uint64_t nowMs);

  // Dead records are free memory too. True: the next victim has so many that no item is dropped.
  bool canCompact();
  // Keeps the figures of the quotas up to date while nothing is evicted.
  void tick(uint64_t nowMs);
  bool isBelowMin(std::string_view key) const { return eligibility_.isBelowMin(key); }

  uint32_t random() { return static_cast<uint32_t>(splitmix(&random_)); }

 private:
  enum class Phase { IDLE, WEIGHING, SORTING };
  static constexpr uint32_t VICTIMS_MAX = 64;
  // Victims put back in a row before young items may go. Each was the best of 18 regions, so chance does not get here.
  static constexpr uint32_t PUT_BACK_MAX = 16;
  // Victims in a row that free next to nothing, before maximums are ignored for one, and minimums after twice as many.
  static constexpr uint32_t LEAN_MAX = 8;
  // A stand-in's items give way before quotas and young items do.
  static constexpr uint32_t STAND_IN_PUT_BACK_MAX = LEAN_MAX / 2;
  static constexpr uint32_t BATCH = 8;

  // A record of the victim, and where the index has its entry, or that of the item that a fragment belongs to.
  struct Found {
    uint32_t offset;
    KeyPlace place;
  };

  // The scores sampled from the random candidates for one victim.
  struct Sample {
    float scores[Learner::VICTIM_RANDOM * CHECKPOINTS];
    uint32_t count = 0;
  };

  bool advance(uint32_t records, uint64_t nowMs);
  void reviewWorkers();
  bool chooseVictim(uint64_t nowMs);
  uint32_t findVictim(uint64_t nowMs);
  uint32_t emptiestRegion() const;
  uint32_t cheapestRegion(bool isOfExcess, uint64_t nowMs);
  float worthOf(uint32_t region, Sample* sample, uint64_t nowMs);
  bool isWorthSorting();
  bool weigh(uint32_t records, uint64_t nowMs);
  bool sort(uint32_t records, uint64_t nowMs);
  uint32_t findNext(uint32_t most, Found* found);
  void sortItem(const Found& found, uint64_t nowMs);
  void sortEntry(Index* index, const Entry& entry, const KeyPlace& place, uint64_t nowMs);
  void sortFragment(const Found& found, uint64_t nowMs);
  void sortTombstone(Index* index, const Entry& entry, const KeyPlace& place, uint64_t nowMs);
  bool relocate(Index* index, const Entry& entry, const KeyPlace& place, Heat heat);
  void drop(Index* index, const Entry& entry, const KeyPlace& place, uint64_t nowMs);
  void dropForRoom(Index* index, const Entry& entry, const KeyPlace& place, uint64_t nowMs);
  Log& logFor(const Record& record);
  bool rotate(Log* log);
  // Nothing for what is dead or expired, infinity for what is pinned.
  std::optional<float> scoreOf(uint32_t offset, uint64_t nowMs);
  std::optional<float> scoreOfFragment(uint32_t offset, uint64_t nowMs);
  bool isDropped(const Record& item, uint32_t bytes, uint64_t nowMs);
  bool isPinned(const Record& record) const;
  bool ownsFragment(const Entry& entry, uint32_t offset, uint32_t* previous) const;
  bool moveFragment(const Entry& entry, const KeyPlace& place, uint32_t offset, uint32_t previous);
  void keepAsSpare(uint32_t region);
  void putBack();
  void finish();
  void relearnIfDue();
  void relearn();

  View& view_;
  Locker& locker_;
  Log& new_;
  Log& kept_;
  Shortlist shortlist_;
  Eligibility eligibility_;
  StandIn standIn_{view_};
  Learner::Losses losses_;
  float threshold_ = 0;  // asked of the learner once for each victim, since that takes a microsecond
  Cut cut_;
  Phase phase_ = Phase::IDLE;
  uint32_t victim_ = NO_REGION;
  uint32_t at_ = 0;   // bytes into the victim
  uint32_t end_ = 0;
  uint32_t pinnedBytes_ = 0;  // of the victim
  bool isLeftOver_ = false;   // the victim has a pinned item that found no room
  uint32_t putBack_ = 0;      // victims in a row
  uint32_t lean_ = 0;         // likewise
  bool isCramped_ = false;
  uint32_t spare_ = NO_REGION;
  Log* spareLog_ = nullptr;   // the log that took the spare region; the victim's other survivors go there too
  uint64_t random_;
};

}  // namespace henge
