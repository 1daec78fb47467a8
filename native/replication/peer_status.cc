#include "peer_status.h"

#include <algorithm>

#include "installer.h"

namespace henge {

namespace {

// Whether some replica's state rests on the word of the peer's former arena. meet() detaches those that the peer leads,
// until it declares them again. The target of a hand-over may have led unnoticed.
bool needsOldWatermark(const View& view, uint32_t peer) {
  for (uint32_t slot = 0; slot < view.slotCount(); slot++) {
    if (static_cast<SlotState>(view.slots[slot].state) != SlotState::REPLICA) continue;
    const ReplicaSet& replicaSet = view.replicaSet(static_cast<uint16_t>(slot));
    const int rank = replicaSet.rankOf(static_cast<uint8_t>(peer));
    if (rank == 0 ? (view.slots[slot].flags & SlotFlag::DETACHED) != 0 : isGoal(replicaSet, rank)) return true;
  }
  return false;
}

}  // namespace

// An item's expiry is a moment of its node's clock, so it must be converted. Versions need no conversion: each leader
// stamps above every version that it has seen (docs/internals/replication.md, rule 1).
uint64_t PeerStatus::inOwnTime(uint64_t theirMs, uint16_t node) const {
  const uint32_t peer = peers_.find(node);
  if (peer == NO_PEER) return theirMs;
  const int64_t ms = static_cast<int64_t>(theirMs) - view_.peers[peer].clockAheadMs.load(std::memory_order_relaxed);
  return ms > 0 ? static_cast<uint64_t>(ms) : 1;
}

void PeerStatus::heard(uint16_t node, uint64_t incarnation, uint64_t watermarkMs) {
  const uint32_t found = addPeer(view_, workerIndex_, node);
  if (found == NO_PEER) return;
  Peer& peer = view_.peers[found];
  // First contact: adopt the sender's incarnation.
  uint64_t known = 0;
  const bool isKnown = peer.incarnation.compare_exchange_strong(known, incarnation) || known == incarnation;
  // Another worker may detect a new incarnation at the same time, and freeze the watermark (WATERMARK_STANDS).
  uint64_t before = peer.watermark.load();
  if (isKnown && (before & WATERMARK_STANDS) != 0 && !needsOldWatermark(view_, found))
    peer.watermark.compare_exchange_strong(before, watermarkMs);
  while (isKnown && (before & WATERMARK_STANDS) == 0 && !peer.watermark.compare_exchange_weak(before, watermarkMs)) {
  }
  peer.heardAtMs.store(steadyMs(view_), std::memory_order_release);
}

void PeerStatus::noteBytes(uint16_t node) {
  const uint32_t peer = peers_.find(node);
  if (peer != NO_PEER) view_.peers[peer].heardAtMs.store(steadyMs(view_), std::memory_order_release);
}

void PeerStatus::setClockAhead(uint16_t node, int64_t ms) {
  const uint32_t peer = addPeer(view_, workerIndex_, node);
  if (peer != NO_PEER) view_.peers[peer].clockAheadMs.store(ms, std::memory_order_relaxed);
}

void PeerStatus::boundClockAhead(uint16_t node, int64_t msMin, int64_t msMax) {
  const uint32_t peer = peers_.find(node);
  const int64_t knownMs = peer == NO_PEER ? 0 : view_.peers[peer].clockAheadMs.load(std::memory_order_relaxed);
  setClockAhead(node, std::max(msMin, std::min(knownMs, msMax)));
}

bool PeerStatus::knows(uint16_t node, uint64_t incarnation) const {
  const uint32_t peer = peers_.find(node);
  return peer != NO_PEER && view_.peers[peer].incarnation.load() == incarnation;
}

// The slots are marked before the new incarnation is stored: if this process dies in between, the next one marks them
// again. So are slots that the peer itself leads, or that are to be handed to this node: if this node leads them next,
// it must not consider the peer in sync.
bool PeerStatus::meet(uint16_t node, uint64_t incarnation) {
  const uint32_t peer = addPeer(view_, workerIndex_, node);
  if (peer == NO_PEER) return false;
  std::atomic<uint64_t>& known = view_.peers[peer].incarnation;
  const uint64_t before = known.load(std::memory_order_acquire);
  if (before == incarnation) return false;
  for (uint32_t slot = 0; slot < view_.slotCount() && before != 0; slot++) {
    const auto local = static_cast<uint16_t>(slot);
    const Hold hold(locker_, &view_.segments[view_.segmentOf(local)]);
    if (peers_.rankOf(local, peer) < 0) continue;
    abandonIfGiven(local, peer);
    if (peers_.isLedHere(local)) peers_.forget(local, peer);
    const SlotMoment moment = momentOf(view_, local);
    const bool isComing = isGoal(view_.replicaSet(local), view_.replicaSet(local).rankOf(THIS_NODE));
    if (peers_.isLedHere(local) || moment.leader == node || isComing) peers_.missWhole(local, peer);
    if (moment.leader == node && moment.state == SlotState::REPLICA) changeFlags(view_, local, 0, SlotFlag::DETACHED);
  }
  if (before != 0) view_.peers[peer].watermark.fetch_or(WATERMARK_STANDS);
  known.store(incarnation, std::memory_order_release);
  return before != 0;
}

void PeerStatus::noteProven(uint16_t leader, uint32_t epoch) {
  const uint32_t peer = addPeer(view_, workerIndex_, leader);
  if (peer != NO_PEER) view_.peers[peer].provenEpoch.store(epoch, std::memory_order_release);
}

PeerNews PeerStatus::news(uint16_t node) const {
  const uint32_t peer = peers_.find(node);
  if (peer == NO_PEER) return {};
  return {view_.peers[peer].heardAtMs.load(std::memory_order_acquire),
          view_.peers[peer].watermark.load(std::memory_order_relaxed) & ~WATERMARK_STANDS};
}

// The workers' clocks are read before the rings. A worker that begins its next time slice in between has put all writes
// of the last one into a ring by then.
uint64_t PeerStatus::watermarkMs(uint16_t node) const {
  const uint64_t stampedMs = stampedBeforeMs();
  return std::min(stampedMs, owedSinceMs(node));
}

uint64_t PeerStatus::stampedBeforeMs() const {
  uint64_t lowest = nowMs(view_);
  for (uint32_t i = 1; i < WORKER_INDEXES_MAX; i++) {
    const WorkerInfo& worker = view_.workers[i];
    if (worker.state.load(std::memory_order_acquire) == static_cast<uint32_t>(WorkerState::FREE)) continue;
    const uint64_t ms = worker.stampMs.load(std::memory_order_acquire);
    if (ms < lowest) lowest = ms;
  }
  return lowest;
}

// Installing an epoch takes every segment's lock, so every write of earlier epochs is in a ring or marked as missed.
bool PeerStatus::hasAllBefore(uint16_t node) const {
  return owedSinceMs(node) > view_.header->epochClockMs.load(std::memory_order_acquire);
}

uint64_t PeerStatus::owedSinceMs(uint16_t node) const {
  uint64_t lowest = SINCE_NOTHING;
  const auto lowerBy = [&](uint64_t ms) { lowest = ms < lowest ? ms : lowest; };
  for (uint32_t i = 0; i < PEERS_MAX; i++) {
    const uint32_t its = view_.peers[i].node.load(std::memory_order_acquire);
    if (its == 0 || (node != 0 && its != node)) continue;
    // Only slots that the node believes to be in sync count: if it takes over others, it asks for all their items.
    for (uint32_t s = 0; s < view_.geometry.segments; s++) {
      const PeerSlots& slots = *view_.peerSlotsOf(s, i);
      const uint32_t told = __atomic_load_n(&slots.told, __ATOMIC_ACQUIRE);
      if ((told & __atomic_load_n(&slots.missed, __ATOMIC_ACQUIRE)) != 0) lowerBy(peers_.sinceMs(i));
      if ((told & __atomic_load_n(&slots.sending, __ATOMIC_ACQUIRE)) != 0)
        lowerBy(view_.peers[i].sendingSinceMs.load());
    }
    lowerBy(rings_.lowestMs(i));
  }
  return lowest;
}

// The slot was given to this peer, which has since lost its arena: it may have led, and cannot say so. Nobody leads the
// slot until the next epoch, whose failover asks all replicas (docs/internals/replication.md, rule 34).
void PeerStatus::abandonIfGiven(uint16_t slot, uint32_t peer) {
  const SlotMoment moment = momentOf(view_, slot);
  const int rank = peers_.rankOf(slot, peer);
  if (!isGiven(moment)) return;
  if (isGoal(view_.replicaSet(slot), rank)) changeFlags(view_, slot, 0, SlotFlag::DEPOSED);
}

}  // namespace henge
