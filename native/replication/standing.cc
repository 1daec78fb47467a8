#include "standing.h"

#include <utility>

#include "../store/visit.h"

namespace henge {

namespace {

Standing standingOf(uint8_t role) {
  return roleOf(role) == ReplicaRole::RECEIVER ? Standing::RECEIVER : Standing::MEMBER;
}

}  // namespace

Standing standingIn(const Installation& installation, uint16_t node) {
  Standing standing = Standing::OUTSIDE;
  for (size_t i = 0; i < installation.replicaSetCount * REPLICAS_MAX && standing != Standing::MEMBER; i++) {
    if (installation.replicaSets[i] == node) standing = standingOf(installation.roles[i]);
  }
  return standing;
}

Standing installedStanding(const View& view) {
  Standing standing = Standing::OUTSIDE;
  for (uint32_t slot = 0; slot < view.slotCount() && standing != Standing::MEMBER; slot++) {
    const ReplicaSet& replicaSet = view.replicaSet(slot);
    const int rank = replicaSet.rankOf(THIS_NODE);
    if (rank >= 0) standing = standingOf(replicaSet.replicas[rank].role);
  }
  return standing;
}

bool isCountedOn(const View& view) {
  for (uint32_t slot = 0; slot < view.slotCount(); slot++) {
    const ReplicaSet& replicaSet = view.replicaSet(slot);
    const int rank = replicaSet.rankOf(THIS_NODE);
    if (rank < 0) continue;
    const uint8_t role = replicaSet.replicas[rank].role;
    const bool isChanging = (replicaSet.replicas[0].role & ~ReplicaMark::ROLE) != 0;
    const bool stays = !isChanging || (role & ReplicaMark::NEXT) != 0 || roleOf(role) != ReplicaRole::MEMBER;
    if (isLed(static_cast<SlotState>(view.slots[slot].state)) || (stays && roleOf(role) != ReplicaRole::RECEIVER))
      return true;
  }
  return false;
}

bool hasOneCopy(const View& view) { return view.header->rf.load() == 1 && view.header->settledRf.load() <= 1; }

bool isKeptCopy(const View& view, uint16_t slot) {
  const SlotCoverage* coverage = Coverage(view).find(slot);
  return coverage != nullptr && coverage->completeIn != 0 && coverage->completeIn < coverage->keptSince;
}

std::string LeftOvers::kept() const {
  std::string slots = noSlots(view_);
  if (!hasOneCopy(view_)) return slots;
  for (uint32_t slot = 0; slot < view_.slotCount(); slot++) {
    const SlotCoverage* coverage = Coverage(view_).find(static_cast<uint16_t>(slot));
    if (coverage != nullptr && coverage->completeIn != 0) addSlot(&slots, slot);
  }
  return slots;
}

std::string LeftOvers::due() const {
  std::string slots = noSlots(view_);
  if (installedStanding(view_) != Standing::OUTSIDE) return slots;
  const std::string spared = kept();
  for (uint32_t slot = 0; slot < view_.slotCount(); slot++) {
    const SlotCoverage* coverage = Coverage(view_).find(static_cast<uint16_t>(slot));
    if (coverage != nullptr && coverage->firstHeldIn != 0 && !hasSlot(spared, slot)) addSlot(&slots, slot);
  }
  return slots;
}

uint32_t LeftOvers::maskIn(std::string_view slots, uint32_t segment) const {
  const uint32_t perSegment = view_.geometry.slotsPerSegment;
  return slotsFrom(slots, segment * perSegment, perSegment);
}

// As Store::visitHomes(), which the primary process cannot call: it has no Store.
template <typename Visit>
void LeftOvers::visitEntries(uint32_t segment, uint32_t mask, Visit visit) {
  uint32_t order = 0;
  for (uint64_t rank = 0; mask != 0 && rank < HomeRun::RANKS;) {
    const Hold hold(locker_, &view_.segments[segment]);
    Index index(view_, segment, locker_.workerIndex());
    if (index.segment().entries == 0) return;
    if (std::exchange(order, index.segment().order) != index.segment().order) rank = 0;
    const HomeRun run(view_, index, rank, HOMES_PER_LOCK, mask);
    for (const HomeRun::Met& one : run) visit(index, Entry{one.bucket, one.at});
    rank = run.rankEnd();
  }
}

// A segment has a count of its items, so only one that the slots split is walked through.
uint64_t LeftOvers::countItems(std::string_view slots) {
  const uint32_t whole = (1U << view_.geometry.slotsPerSegment) - 1;
  uint64_t items = 0;
  for (uint32_t segment = 0; segment < view_.geometry.segments; segment++) {
    const uint32_t mask = maskIn(slots, segment);
    if (mask == whole) {
      const Hold hold(locker_, &view_.segments[segment]);
      items += view_.segments[segment].items;
      continue;
    }
    visitEntries(segment, mask, [&](Index&, const Entry& entry) {
      if (Record(view_, entry.offset()).kind() == RecordKind::ITEM) items++;
    });
  }
  return items;
}

void LeftOvers::remove(std::string_view slots, uint32_t epoch) {
  for (uint32_t segment = 0; segment < view_.geometry.segments; segment++)
    visitEntries(segment, maskIn(slots, segment), [](Index& index, const Entry& entry) { index.remove(entry); });
  for (uint32_t slot = 0; slot < view_.slotCount(); slot++) {
    if (hasSlot(slots, slot)) reset(static_cast<uint16_t>(slot), epoch);
  }
}

void LeftOvers::reset(uint16_t slot, uint32_t epoch) {
  const uint32_t segment = view_.segmentOf(slot);
  const Hold hold(locker_, &view_.segments[segment]);
  view_.versionGhostsOf(segment).forgetSlot(slot, Version{UINT32_MAX, UINT64_MAX, UINT16_MAX});
  Slot& word = view_.slots[slot];
  word.floorTime = word.floorEpoch = word.floorNode = 0;
  if (SlotCoverage* coverage = Coverage(view_).find(slot)) *coverage = {0, epoch, 0, 0};
  if (SlotDoubt* doubt = Coverage(view_).findDoubt(slot)) *doubt = {};
}

}  // namespace henge
