// A worker's links to other nodes. For the store a link is a ring of frames in flight and whether it has room; the
// sockets belong to the engine.
#include <algorithm>

#include "copies.h"
#include "installer.h"

namespace henge {

// Returns the peer's place in the table, and adds the peer if it has none. NO_PEER: there is no room for it.
uint32_t Copies::addPeer(uint16_t node) {
  const uint32_t peer = peers_.find(node);
  if (peer != NO_PEER || node == view_.nodeNumber) return peer;
  const InstallLock lock(view_, place_);
  return peers_.add(node, place_);
}

int Copies::openLink(uint16_t node) {
  const uint32_t peer = addPeer(node);
  if (peer == NO_PEER || links_[peer].ring >= 0) return -1;
  const int ring = rings_.claim(place_, locker_.word(), peer);
  if (ring < 0) return -1;
  links_[peer] = LinkState{ring, false};
  return static_cast<int>(peer);
}

void Copies::closeLink(int link) {
  if (links_[link].ring < 0) return;
  rings_.lose(static_cast<uint32_t>(links_[link].ring), locker_);
  links_[link] = LinkState{};
}

void Copies::acknowledge(int link, uint32_t count) {
  if (links_[link].ring >= 0) rings_.pop(static_cast<uint32_t>(links_[link].ring), count);
}

void Copies::refuseOldest(int link, bool isDeposed, uint32_t epoch) {
  if (links_[link].ring < 0) return;
  const auto ring = static_cast<uint32_t>(links_[link].ring);
  if (rings_.used(ring) == 0) return;
  const InFlight frame = rings_.oldest(ring);
  if (!isDeposed) view_.counters[place_].refusals++;
  {
    const Hold hold(locker_, &view_.segments[view_.segmentOf(frame.slot)]);
    peers_.miss(frame.slot, static_cast<uint32_t>(link), frame.ms);
    const SlotMoment moment = momentOf(view_, frame.slot);
    // Another node leads in a newer epoch.
    const bool isDeposedHere = isDeposed && epoch > moment.epoch && isLed(moment.state);
    if (isDeposedHere) changeFlags(view_, frame.slot, 0, SlotFlag::DEPOSED);
  }
  rings_.pop(ring, 1);
}

bool Copies::canSend(uint32_t link) const {
  const LinkState& its = links_[link];
  return its.ring >= 0 && !its.isFull && rings_.room(static_cast<uint32_t>(its.ring)) > 0;
}

// Whether an acknowledgement of the row's entry with this role counts towards a level. While the list of members
// changes, the old row counts until the slot is handed over or settled, and the new row from then on
// (docs/replication.md, rule 28).
bool Copies::isVoter(uint16_t slot, uint8_t role) const {
  const uint8_t leaders = view_.row(slot).entries[0].role;
  const bool isSettled = (view_.slots[slot].flags & SlotFlag::SETTLED) != 0;
  if ((leaders & RowMark::HOME) != 0 && !isSettled) return roleOf(role) != RowRole::RECEIVER;
  const bool isChanging = (leaders & (RowMark::HOME | RowMark::FORMER | RowMark::GOAL)) != 0;
  return !isChanging || (role & RowMark::NEXT) != 0;
}

bool Copies::hasVote(uint16_t slot, uint32_t peer) const {
  const int rank = peers_.rankOf(slot, peer);
  return rank >= 0 && isVoter(slot, view_.row(slot).entries[rank].role);
}

uint32_t Copies::linksUp(uint16_t slot, uint8_t* links) const {
  uint32_t count = 0;
  eachPeer(view_.row(slot), [&](uint32_t peer, const RowEntry& entry) {
    const bool isUp = roleOf(entry.role) != RowRole::AWAY && canSend(peer) && count < ROW_MAX - 1;
    if (isUp && isVoter(slot, entry.role)) links[count++] = entry.peer;
  });
  return count;
}

uint32_t Copies::acksFor(uint8_t level) const {
  const uint32_t rf = view_.header->rf.load(std::memory_order_relaxed);
  if (level == WriteLevel::QUORUM) return rf / 2;
  return level == WriteLevel::ALL && rf > 0 ? rf - 1 : 0;
}

// Called before the write is published. For each replica the write is in flight or missed (docs/replication.md, rules 5
// and 6).
void Copies::noteWrite(uint16_t slot, uint64_t ms, Written* written) {
  written->linkCount = 0;
  written->voters = 0;
  eachPeer(view_.row(slot), [&](uint32_t peer, const RowEntry& entry) {
    const bool isAway = roleOf(entry.role) == RowRole::AWAY;
    const bool isSent = !isAway && canSend(peer) && written->linkCount < ROW_MAX - 1;
    if (!isSent) return peers_.miss(slot, peer, ms);
    rings_.push(static_cast<uint32_t>(links_[peer].ring), slot, ms);
    if (isVoter(slot, entry.role)) written->voters |= 1u << written->linkCount;
    written->links[written->linkCount++] = entry.peer;
  });
}

void Copies::notePassedOn(uint16_t slot, uint16_t sender, uint64_t ms) {
  if (sender == 0 || !peers_.isLedHere(slot)) return;
  eachPeer(view_.row(slot), [&](uint32_t peer, const RowEntry& entry) {
    if (view_.nodeOf(entry) != sender) peers_.miss(slot, peer, ms);
  });
}

bool Copies::isFromLeader(uint16_t slot, const Arrival& arrival) const {
  if (arrival.sender == 0) return !arrival.isMerge;
  const SlotMoment moment = momentOf(view_, slot);
  return isCopy(moment.state) && moment.leader == arrival.sender && arrival.epoch >= moment.leaderEpoch;
}

bool Copies::hasSay(uint16_t slot, const Arrival& arrival) {
  if (arrival.sender != 0) {
    const Row& row = view_.row(slot);
    const bool isKnown = view_.nodeOf(row.entries[0]) == arrival.sender && (row.entries[0].role & RowMark::GOAL) == 0;
    if (!isKnown) follow(slot, arrival);
  }
  return arrival.sender == 0 || isFromLeader(slot, arrival) || (arrival.isMerge && peers_.isLedHere(slot));
}

// An item's expiry is a moment of its node's clock, so it must be converted. Versions need no conversion: each leader
// stamps above every version that it has seen (docs/replication.md, rule 2).
uint64_t Copies::inOwnTime(uint64_t theirMs, uint16_t node) const {
  const uint32_t peer = peers_.find(node);
  if (peer == NO_PEER) return theirMs;
  const int64_t ms = static_cast<int64_t>(theirMs) - view_.peers[peer].clockAheadMs.load(std::memory_order_relaxed);
  return ms > 0 ? static_cast<uint64_t>(ms) : 1;
}

void Copies::heard(uint16_t node, uint64_t incarnation, uint64_t watermarkMs) {
  const uint32_t found = addPeer(node);
  if (found == NO_PEER) return;
  Peer& peer = view_.peers[found];
  // First contact: adopt the sender's incarnation.
  uint64_t known = 0;
  const bool isKnown = peer.incarnation.compare_exchange_strong(known, incarnation) || known == incarnation;
  // Another worker may notice at the same time that the peer's memory is new. The watermark is then left as it stands.
  uint64_t before = peer.watermark.load();
  while (isKnown && (before & WATERMARK_STANDS) == 0 && !peer.watermark.compare_exchange_weak(before, watermarkMs)) {
  }
  peer.heardAtMs.store(steadyMs(view_), std::memory_order_release);
}

void Copies::setClockAhead(uint16_t node, int64_t ms) {
  const uint32_t peer = addPeer(node);
  if (peer != NO_PEER) view_.peers[peer].clockAheadMs.store(ms, std::memory_order_relaxed);
}

// The slots are marked before the new incarnation is stored: if this process dies in between, the next one marks them
// again. Slots that the peer itself leads are marked too: if this node leads them next, it must not take the peer for
// in sync.
bool Copies::meet(uint16_t node, uint64_t incarnation) {
  const uint32_t peer = addPeer(node);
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
    if (peers_.isLedHere(local) || momentOf(view_, local).leader == node) peers_.missWhole(local, peer);
  }
  if (before != 0) view_.peers[peer].watermark.fetch_or(WATERMARK_STANDS);
  known.store(incarnation, std::memory_order_release);
  return before != 0;
}

void Copies::noteProven(uint16_t leader, uint32_t epoch) {
  const uint32_t peer = addPeer(leader);
  if (peer != NO_PEER) view_.peers[peer].provenEpoch.store(epoch, std::memory_order_release);
}

PeerNews Copies::peerNews(uint16_t node) const {
  const uint32_t peer = peers_.find(node);
  if (peer == NO_PEER) return {};
  return {view_.peers[peer].heardAtMs.load(std::memory_order_acquire),
          view_.peers[peer].watermark.load(std::memory_order_relaxed) & ~WATERMARK_STANDS};
}

// The workers' places are read before the rings. A worker that begins its next chunk in between has put all writes of
// the last one into a ring by then.
uint64_t Copies::watermarkMs(uint16_t node) const {
  uint64_t lowest = nowMs(view_);
  for (uint32_t i = 1; i < PLACES_MAX; i++) {
    const Place& place = view_.places[i];
    if (place.state.load(std::memory_order_acquire) == static_cast<uint32_t>(PlaceState::FREE)) continue;
    const uint64_t ms = place.stampMs.load(std::memory_order_acquire);
    if (ms < lowest) lowest = ms;
  }
  return std::min(lowest, owedSinceMs(node));
}

// Installing an epoch takes every segment's lock, so every write of earlier epochs is in a ring or marked as missed.
bool Copies::hasAllBefore(uint16_t node) const {
  return owedSinceMs(node) > view_.header->epochClockMs.load(std::memory_order_acquire);
}

// The oldest write, in milliseconds, that `node` has not acknowledged. Node 0: any node.
uint64_t Copies::owedSinceMs(uint16_t node) const {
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

uint32_t Copies::idlest() const {
  // Workers at rest write their heartbeat twice a second, so one that is this late may have stopped.
  constexpr uint64_t SILENCE_MS_MAX = 700;
  const uint64_t now = monotonicMs();
  uint32_t idlest = place_;
  for (uint32_t i = 0; i < PLACES_MAX; i++) {
    const Place& place = view_.places[i];
    const bool isLive = place.state.load() == static_cast<uint32_t>(PlaceState::LIVE);
    if (!isLive || place.heartbeatMs.load(std::memory_order_relaxed) + SILENCE_MS_MAX < now) continue;
    if (place.connections.load() < view_.places[idlest].connections.load()) idlest = i;
  }
  return idlest;
}

bool Copies::isSteward() const {
  const Place& mine = view_.places[place_];
  // placeIsDead() reads /proc. Workers of this very process, as in tests, need no such look.
  const auto isOfThisProcess = [&](const Place& place) {
    return place.pid.load() == mine.pid.load() && place.startTime.load() == mine.startTime.load();
  };
  for (uint32_t i = 1; i < place_; i++) {
    const Place& place = view_.places[i];
    const bool isLive = place.state.load(std::memory_order_acquire) == static_cast<uint32_t>(PlaceState::LIVE);
    if (isLive && (isOfThisProcess(place) || !placeIsDead(place))) return false;
  }
  return true;
}

}  // namespace henge
