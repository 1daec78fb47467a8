// The groups that a victim may lose. The learner ranks items by hits per byte, which is best for the total, and lets
// one group of keys take everything. So before each victim the limits are compared with the memory in use, and the
// learner then chooses among the groups that are left:
//
//   1. Tombstones beyond their share of the memory, oldest first. They count as dead bytes.
//   2. Groups above their maximum, if a region with enough of their items is found.
//   3. All groups that are not below their minimum. Items above a maximum that are spread too thinly for 2 go first.
//
// A group that is spared is pinned, like a young item. A weight on its scores would not do: the scores of two groups
// may differ a millionfold, and every victim gives up an eighth whatever they are.
//
// Progress. If the minimums leave next to nothing, as after the loss of a node, the groups that are nearest to theirs
// become eligible. And youth ends sooner where young items would fill more than half of the room that is left.
#pragma once

#include "occupancy.h"

namespace henge {

class Eligibility {
 public:
  enum class Circle { ABOVE_MAX, NOT_BELOW_MIN, ALL };

  Eligibility(View& view, Locker& locker) : view_(view), quotas_(view), occupancy_(view, locker, quotas_) {}

  // Measures the memory. Without quotas, and with few tombstones, that is next to no work. The caller holds no lock.
  void review(bool isThorough, uint64_t nowMs);
  bool hasExcessTombstones() const { return hasExcessTombstones_; }
  bool hasExcessItems() const { return aboveMax_.any(); }
  bool isBelowMin(std::string_view key) const { return !quotas_.isEmpty() && belowMin_[quotas_.groupOf(key)]; }
  const Occupancy& occupancy() const { return occupancy_; }

  // Chooses the groups for the next victim. Scores must not change while it is worked on, so review() does not.
  void admit(Circle circle);
  // Whether the groups are treated differently.
  bool isNarrow() const { return isNarrow_; }
  const Quotas::Groups& groups() const { return eligible_; }
  // The next three are for items, and hold only if isNarrow().
  bool spares(const Record& record) const { return !eligible_[quotas_.groupOf(record)]; }
  bool isPastYouth(const Record& record) const;
  bool goesFirst(const Record& record) const { return hasThinExcess_ && aboveMax_[quotas_.groupOf(record)]; }

  // False: the item would take its group further below the minimum. A victim's fragments may stand for many regions.
  bool mayDrop(const Record& record) const;
  void noteEvicted(const Record& record);
  // Adds what was noted to the shared counts.
  void report();

 private:
  // Shares of the memory that items take.
  struct Standing {
    double use = 0;
    double unprotected = 0;
    double min = 0;
    double max = 0;  // 0: none
  };
  struct Evicted {
    uint64_t items = 0;
    uint64_t bytes = 0;
  };

  bool findsExcessTombstones() const;
  void judge();
  double heldShare();
  double unprotectedIn(const Quotas::Groups& groups) const;
  Quotas::Groups notBelowMin() const;

  View& view_;
  Quotas quotas_;
  Occupancy occupancy_;
  bool hasExcessTombstones_ = false;
  uint32_t reviews_ = 0;
  uint64_t heldAsOf_ = UINT64_MAX;  // Header::slotChanges
  double heldShare_ = 0;
  double itemsBytes_ = 0;
  std::array<Standing, Quotas::GROUPS> standings_;
  Quotas::Groups aboveMax_;
  Quotas::Groups belowMin_;
  Quotas::Groups eligible_;
  bool isNarrow_ = false;
  bool hasThinExcess_ = false;
  std::array<uint32_t, Quotas::GROUPS> youngTicks_ = {};
  std::array<Evicted, Quotas::GROUPS> evicted_;  // from this victim
};

}  // namespace henge
