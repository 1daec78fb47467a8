#include "eligibility.h"

#include <algorithm>
#include <cmath>

#include "reserved.h"
#include "usage/side_memory.h"

namespace henge {

namespace {

// A full store keeps tombstones until their time, up to this part of the memory. One that goes raises its slot's floor.
constexpr uint64_t TOMBSTONE_PART = 32;
constexpr uint32_t TOMBSTONE_BYTES = sizeof(RecordHead) + TIMES_BYTES + TOMBSTONE_KEY_BYTES;
// Tombstones within their share are counted in one of so many reviews, since that reads every segment.
constexpr uint32_t REVIEWS_PER_COUNT = 8;
// The minimum of Quotas::SHARED_MARKERS, while any quota has one.
constexpr double MARKERS_SHARE = 1.0 / 16;
// So much of the memory can always be evicted.
constexpr double ELIGIBLE_SHARE_MIN = 1.0 / 16;
// An item may be written at the end of a tick.
constexpr uint32_t YOUNG_TICKS_MIN = 2;

}  // namespace

void Eligibility::review(bool isThorough, uint64_t nowMs) {
  quotas_.refresh();
  if (isThorough || hasExcessTombstones_ || reviews_++ % REVIEWS_PER_COUNT == 0)
    hasExcessTombstones_ = findsExcessTombstones();
  aboveMax_ = belowMin_ = {};
  if (hasExcessTombstones_ || !quotas_.isEmpty()) occupancy_.step(nowMs);
  if (!quotas_.isEmpty()) judge();
}

bool Eligibility::findsExcessTombstones() const {
  uint64_t count = 0;
  for (uint32_t i = 0; i < view_.geometry.segments; i++) count += view_.segments[i].tombstones;
  return count * view_.rounded(TOMBSTONE_BYTES) > view_.regionArea() / TOMBSTONE_PART;
}

// The part of one copy of the cluster's keys that this node holds.
double Eligibility::heldShare() {
  const uint64_t changes = view_.header->slotChanges.load(std::memory_order_acquire);
  if (changes == heldAsOf_) return heldShare_;
  const auto isHeld = [](const Slot& slot) { return slot.state != static_cast<uint8_t>(SlotState::NONE); };
  const auto held = std::count_if(view_.slots, view_.slots + view_.slotCount(), isHeld);
  heldAsOf_ = changes;
  return heldShare_ = static_cast<double>(held) / view_.slotCount();
}

void Eligibility::judge() {
  const SampleSums& totals = occupancy_.totals();
  double places = 1;
  for (const uint32_t count : totals.all) places += count;
  itemsBytes_ = places * view_.geometry.regionBytes / CHECKPOINTS;
  // A minimum does not shrink because items of other groups have just died or expired.
  const double slack = totals.places / places;
  const std::vector<Quota>& quotas = quotas_.all();
  const bool hasMin = std::any_of(quotas.begin(), quotas.end(), [](const Quota& quota) { return quota.hasMin(); });
  for (uint32_t group = 0; group < Quotas::GROUPS; group++) {
    Standing& standing = standings_[group] = {totals.all[group] / places, totals.unprotected[group] / places, 0, 0};
    if (group == Quotas::SHARED_MARKERS && hasMin) standing.min = MARKERS_SHARE;
    if (group < Quotas::MAX) {
      const Quota& quota = quotas[group];
      // A size leaves out the records' heads.
      const double swell = totals.payloads[group] == 0 ? 1 : 255.0 * totals.all[group] / totals.payloads[group];
      const auto shareOf = [&](uint64_t size) { return static_cast<double>(size) * heldShare() * swell / itemsBytes_; };
      standing.min = quota.minBytes != 0 ? shareOf(quota.minBytes) : quota.minShare * slack;
      standing.max = quota.maxBytes != 0 ? shareOf(quota.maxBytes) : quota.maxShare;
    }
    // One victim may take a whole region.
    belowMin_[group] = standing.min > 0 && standing.use < standing.min + CHECKPOINTS / places;
    aboveMax_[group] = standing.max > 0 && standing.use > standing.max && standing.unprotected > 0 && !belowMin_[group];
  }
}

double Eligibility::unprotectedIn(const Quotas::Groups& groups) const {
  double share = 0;
  for (uint32_t group = 0; group < Quotas::GROUPS; group++) share += groups[group] ? standings_[group].unprotected : 0;
  return share;
}

Quotas::Groups Eligibility::notBelowMin() const {
  Quotas::Groups groups = ~belowMin_;
  const auto fillOf = [&](uint32_t one) { return groups[one] ? -1 : standings_[one].use / standings_[one].min; };
  while (unprotectedIn(groups) < ELIGIBLE_SHARE_MIN && !groups.all()) {
    uint32_t fullest = 0;
    for (uint32_t one = 1; one < Quotas::GROUPS; one++) fullest = fillOf(one) > fillOf(fullest) ? one : fullest;
    groups.set(fullest);
  }
  return groups;
}

void Eligibility::admit(Circle circle) {
  isNarrow_ = circle != Circle::ALL && (belowMin_ | aboveMax_).any();
  hasThinExcess_ = circle == Circle::NOT_BELOW_MIN && aboveMax_.any();
  if (!isNarrow_) return;
  eligible_ = circle == Circle::ABOVE_MAX ? aboveMax_ : notBelowMin();
  const double room = unprotectedIn(eligible_);
  for (uint32_t group = 0; group < Quotas::GROUPS; group++) {
    const double share = std::min(aboveMax_[group] ? standings_[group].max : room, 1.0);
    youngTicks_[group] = std::max(YOUNG_TICKS_MIN, static_cast<uint32_t>(share / 2 * Learner::TICKS_PER_TURNOVER));
  }
}

// The writer of a large value fails if a chunk is gone before it has touched them all.
bool Eligibility::isPastYouth(const Record& record) const {
  const Heat heat = record.head()->heat;
  if (view_.learner->ageOf(heat) < youngTicks_[quotas_.groupOf(record)]) return false;
  return !Learner::isNew(heat) || !reserved::isChunk(quotas_.keyHeadOf(record));
}

bool Eligibility::mayDrop(const Record& record) const {
  if (!record.isBig() || quotas_.isEmpty()) return true;
  const uint32_t group = quotas_.groupOf(record);
  const Standing& standing = standings_[group];
  const double spareBytes = std::max<double>((standing.use - standing.min) * itemsBytes_, view_.geometry.regionBytes);
  return standing.min == 0 || static_cast<double>(evicted_[group].bytes) < spareBytes;
}

void Eligibility::noteEvicted(const Record& record) {
  if (quotas_.isEmpty()) return;
  Evicted& evicted = evicted_[quotas_.groupOf(record)];
  evicted.items++;
  evicted.bytes += uint64_t{record.keyBytes()} + record.valueBytes();
}

void Eligibility::report() {
  if (quotas_.isEmpty()) return;
  QuotaTable& table = view_.side->header().quotas;
  for (uint32_t group = 0; group < Quotas::MAX; group++) {
    if (evicted_[group].items == 0) continue;
    table.evicted[group].items.fetch_add(evicted_[group].items, std::memory_order_relaxed);
    table.evicted[group].bytes.fetch_add(evicted_[group].bytes, std::memory_order_relaxed);
  }
  evicted_ = {};
}

}  // namespace henge
