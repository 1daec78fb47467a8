#include "stand_in.h"

#include "memory.h"

namespace henge {

namespace {

// The interval of heartbeats, and as much for a late link.
constexpr uint64_t WATERMARK_LAG_MS = 1'000;
// Above the longest failover with default leases, 22 s.
constexpr uint64_t ASKED_WITHIN_MS = 30'000;

bool standsIn(const ReplicaSet& replicaSet) {
  const int rank = replicaSet.rankOf(THIS_NODE);
  return rank > 0 && roleOf(replicaSet.replicas[rank].role) == ReplicaRole::STAND_IN;
}

}  // namespace

// The duty outlasts the role, because the other replicas are unproven for a while after a stand-in has left.
void StandIn::review() {
  const uint32_t epoch = view_.header->epoch.load(std::memory_order_acquire);
  if (epoch != epoch_) {
    epoch_ = epoch;
    hasSlots_ = false;
    for (uint32_t slot = 0; slot < view_.slotCount() && !hasSlots_; slot++)
      hasSlots_ = standsIn(view_.replicaSet(static_cast<uint16_t>(slot)));
  }
  if (hasSlots_) untilMs_ = steadyMs(view_) + ASKED_WITHIN_MS;
  isOnDuty_ = steadyMs(view_) < untilMs_;
}

bool StandIn::mayBeAskedFor(const Record& record) const {
  if (record.kind() != RecordKind::ITEM) return false;
  const Version version = record.version();
  const uint32_t leader = Peers(view_).find(version.node);
  if (leader == NO_PEER) return false;
  const uint64_t watermarkMs = view_.peers[leader].watermark.load(std::memory_order_relaxed) & SINCE_NOTHING;
  if (watermarkMs == 0 || (version.time >> 16) + WATERMARK_LAG_MS < watermarkMs) return false;
  const auto state = static_cast<SlotState>(view_.slots[record.place().slot].state);
  return state == SlotState::JOINING || state == SlotState::NONE;
}

}  // namespace henge
