#include "occupancy.h"

#include <algorithm>
#include <utility>

#include "index.h"
#include "usage/side_memory.h"

namespace henge {

namespace {

constexpr uint32_t BLOCK_REGIONS_MIN = 64;
// A step samples regions of so many bytes at most. That takes a millisecond or two, after a change of quotas.
constexpr uint32_t SAMPLED_BYTES_MAX = 16 * 1024 * 1024;
// Sixteen searches together read as many regions as one lookup may.
constexpr uint32_t SEARCHED_MAX = REGIONS_PER_LOOKUP / Learner::VICTIM_RANDOM;

}  // namespace

Occupancy::Occupancy(View& view, Locker& locker, const Quotas& quotas)
    : view_(view),
      locker_(locker),
      quotas_(quotas),
      blockRegions_(std::max(BLOCK_REGIONS_MIN, (view.regionCount - 1) / BLOCKS_MAX + 1)),
      blocks_((view.regionCount - 1) / blockRegions_ + 1),
      random_(view.seed.second ^ locker.workerIndex()) {}

void Occupancy::step(uint64_t nowMs) {
  std::atomic<uint32_t>& cursor = view_.side->header().nextSampleBlock;
  const uint32_t blocks = std::clamp(REGIONS_PER_LOOKUP / blockRegions_, 1u, blocks_);
  steppedFrom_ = cursor.load(std::memory_order_relaxed) % blocks_;
  uint32_t samplesLeft = SAMPLED_BYTES_MAX / view_.geometry.regionBytes;
  bool isDone = true;
  for (stepped_ = 0; stepped_ < blocks && isDone; stepped_++)
    isDone = stepBlock((steppedFrom_ + stepped_) % blocks_, &samplesLeft, nowMs);
  // A block that was cut short is continued, unless it has had a step to itself: it may change faster than that.
  cursor.store(steppedFrom_ + (isDone || stepped_ == 1 ? stepped_ : stepped_ - 1), std::memory_order_relaxed);
  addUp();
}

// 0: the region is not sealed.
uint64_t Occupancy::tagOf(uint32_t region) const {
  const uint64_t word = view_.regionStates[region].load(std::memory_order_acquire);
  return RegionState::kind(word) == RegionKind::SEALED ? word ^ uint64_t{quotas_.generation()} << 48 : 0;
}

// False: regions of the block still wait to be sampled.
bool Occupancy::stepBlock(uint32_t number, uint32_t* samplesLeft, uint64_t nowMs) {
  RegionSample* const samples = view_.side->regionSamples();
  SampleBlock& block = view_.side->sampleBlocks()[number];
  const uint32_t from = number * blockRegions_;
  const uint32_t end = std::min(from + blockRegions_, view_.regionCount);
  const uint32_t partBytes = view_.geometry.regionBytes / CHECKPOINTS;
  const uint32_t samplesBefore = *samplesLeft;
  for (uint32_t region = from; region < end && *samplesLeft > 0; region++) {
    const uint64_t tag = tagOf(region);
    const uint32_t deadBytes = __atomic_load_n(&view_.regionDead[region], __ATOMIC_RELAXED);
    if (samples[region].tag != tag || (tag != 0 && deadBytes - samples[region].deadBytes >= partBytes))
      sample(region, tag, nowMs);
    else if (tag != 0 && samples[region].expiresAt <= nowMs) count(region, &samples[region], nowMs);
    else continue;
    --*samplesLeft;
  }
  const uint32_t tag = quotas_.generation() + 1;
  if (*samplesLeft < samplesBefore || block.tag != tag) block = {tag, sumsOf(from, end)};
  return *samplesLeft > 0;
}

SampleSums Occupancy::sumsOf(uint32_t from, uint32_t end) const {
  SampleSums sums;
  for (uint32_t region = from; region < end; region++) {
    const RegionSample& sample = view_.side->regionSamples()[region];
    const uint64_t tag = tagOf(region);
    for (uint32_t part = 0; part < CHECKPOINTS && tag != 0; part++) {
      sums.places++;
      const uint32_t owner = sample.tag == tag ? sample.owners.groups[part] : Quotas::REST;
      const uint32_t group = owner & ~uint32_t{Owners::PROTECTED};
      if (group >= Quotas::GROUPS) continue;
      sums.all[group]++;
      sums.unprotected[group] += owner == group;
      sums.payloads[group] += sample.owners.payloads[part];
    }
  }
  return sums;
}

void Occupancy::sample(uint32_t region, uint64_t tag, uint64_t nowMs) {
  const uint32_t deadBytes = __atomic_load_n(&view_.regionDead[region], __ATOMIC_RELAXED);
  RegionSample made = {tag, UINT64_MAX, deadBytes, 0, {}, {}, {}, {}};
  if (tag != 0) {
    for (const uint32_t at : view_.regionMetas[region].checkpoint) __builtin_prefetch(view_.region(region) + at);
    draw(region, made.records);
    findOwners(region, made.records, nowMs, &made.owners);
    Quotas::Groups seen;
    for (const uint8_t group : made.owners.groups) {
      made.tombstones += group == Owners::TOMBSTONE;
      if (group < Quotas::GROUPS) (seen[group] ? made.crowded : seen).set(group);
    }
  }
  if (tag != 0 && !quotas_.isEmpty()) {
    draw(region, made.counted);
    count(region, &made, nowMs);
  }
  view_.side->regionSamples()[region] = made;
}

void Occupancy::count(uint32_t region, RegionSample* sample, uint64_t nowMs) {
  sample->expiresAt = findOwners(region, sample->counted, nowMs, &sample->owners);
  const uint8_t* const groups = sample->owners.groups;
  if (std::count(groups, groups + CHECKPOINTS, Owners::EXPIRED) >= 2) sample->crowded.set();
}

void Occupancy::draw(uint32_t region, uint32_t* records) {
  const uint32_t partBytes = view_.geometry.regionBytes / CHECKPOINTS;
  const auto shift = static_cast<uint32_t>(splitmix(&random_) % partBytes);
  for (uint32_t part = 0, before = 0; part < CHECKPOINTS; before = records[part++])
    records[part] = recordAt(region, part * partBytes + shift, before);
}

uint64_t Occupancy::findOwners(uint32_t region, const uint32_t* records, uint64_t nowMs, Owners* owners) {
  uint64_t expiresAt = UINT64_MAX;
  uint8_t group = Owners::NOTHING;
  uint8_t payload = 0;
  for (uint32_t part = 0, before = 0; part < CHECKPOINTS; part++) {
    const uint32_t at = records[part];
    if (std::exchange(before, at) != at) {
      group = Owners::NOTHING;
      const uint32_t offset = view_.offsetOf(view_.region(region) + at);
      if (at != 0) expiresAt = std::min(expiresAt, findOwner(offset, nowMs, &group, &payload));
    }
    owners->groups[part] = group;
    owners->payloads[part] = payload;
  }
  return expiresAt;
}

void Occupancy::doubt(uint32_t region) const { view_.side->regionSamples()[region].tag = 0; }

uint64_t Occupancy::findOwner(uint32_t offset, uint64_t nowMs, uint8_t* group, uint8_t* payload) {
  Record record(view_, offset);
  if (record.kind() == RecordKind::FRAGMENT) {
    const KeyPlace place = placeOfFragment(view_, offset);
    if (place.hash == 0) return UINT64_MAX;
    const uint32_t number = view_.segmentOf(place.slot);
    const Hold hold(locker_, &view_.segments[number]);
    const Entry entry = Index(view_, number, locker_.workerIndex()).findLarge(place.hash, place.slot);
    if (!entry.exists()) return UINT64_MAX;
    record = Record(view_, entry.offset());
  }
  if (record.kind() == RecordKind::TOMBSTONE) *group = Owners::TOMBSTONE;
  if (record.kind() != RecordKind::ITEM) return UINT64_MAX;
  if (record.isExpired(nowMs)) {
    *group = Owners::EXPIRED;
    return UINT64_MAX;
  }
  *group = static_cast<uint8_t>(quotas_.groupOf(record) | (record.isProtected() ? Owners::PROTECTED : 0));
  const uint64_t bytes = uint64_t{record.keyBytes()} + record.valueBytes();
  const uint64_t memoryBytes = std::max<uint64_t>(bytes + record.size() - record.inlineBytes(), 1);
  *payload = static_cast<uint8_t>((255 * bytes + memoryBytes / 2) / memoryBytes);
  return record.expiresAt() == 0 ? UINT64_MAX : record.expiresAt();
}

// Walks to the record that covers a sampled place. `from` is the one that covers the place before it. By now the region
// may be another worker's, and hold any bytes.
uint32_t Occupancy::recordAt(uint32_t region, uint32_t place, uint32_t from) const {
  const RegionMeta& meta = view_.regionMetas[region];
  if (place >= meta.head) return 0;
  const uint32_t checkpoint = meta.checkpoint[place / (view_.geometry.regionBytes / CHECKPOINTS)];
  uint32_t at = checkpoint != 0 && checkpoint <= place ? checkpoint : std::max(from, meta.checkpoint[0]);
  while (at != 0 && at <= place && at <= view_.geometry.regionBytes - HEAD_BYTES_MAX) {
    const uint32_t next = at + Record(view_, view_.offsetOf(view_.region(region) + at)).size();
    if (next > place) return at;
    at = next;
  }
  return 0;
}

const uint32_t* Occupancy::recordsOf(uint32_t region) const {
  const RegionSample& sample = view_.side->regionSamples()[region];
  return sample.tag == tagOf(region) ? sample.records : nullptr;
}

void Occupancy::addUp() {
  totals_ = {};
  uint32_t unknown = 0;
  for (uint32_t number = 0; number < blocks_; number++) {
    const SampleBlock& block = view_.side->sampleBlocks()[number];
    if (block.tag != quotas_.generation() + 1) {
      unknown += CHECKPOINTS * std::min(blockRegions_, view_.regionCount - number * blockRegions_);
      continue;
    }
    totals_.places += block.sums.places;
    for (uint32_t group = 0; group < Quotas::GROUPS; group++) {
      totals_.all[group] += block.sums.all[group];
      totals_.unprotected[group] += block.sums.unprotected[group];
      totals_.payloads[group] += block.sums.payloads[group];
    }
  }
  totals_.places += unknown;
  totals_.all[Quotas::REST] += unknown;
  totals_.unprotected[Quotas::REST] += unknown;
}

uint32_t Occupancy::nextWith(const Quotas::Groups& groups, uint32_t from) const {
  const RegionSample* const samples = view_.side->regionSamples();
  for (uint32_t i = 0, region = from; i < SEARCHED_MAX; i++, region = region + 1 < view_.regionCount ? region + 1 : 0) {
    if ((samples[region].crowded & groups).any() && samples[region].tag == tagOf(region)) return region;
  }
  return from;
}

uint32_t Occupancy::oldestOfTombstones() const {
  const RegionSample* const samples = view_.side->regionSamples();
  uint32_t oldest = NO_REGION;
  uint64_t sequenceMin = UINT64_MAX;
  for (uint32_t i = 0; i < stepped_; i++) {
    const uint32_t from = (steppedFrom_ + i) % blocks_ * blockRegions_;
    for (uint32_t region = from; region < std::min(from + blockRegions_, view_.regionCount); region++) {
      if (samples[region].tombstones < CHECKPOINTS / 4 || samples[region].tag != tagOf(region)) continue;
      const uint64_t sequence = RegionState::sequence(view_.regionStates[region].load(std::memory_order_relaxed));
      if (sequence >= sequenceMin) continue;
      sequenceMin = sequence;
      oldest = region;
    }
  }
  return oldest;
}

}  // namespace henge
