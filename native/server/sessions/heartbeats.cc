#include "heartbeats.h"

#include <algorithm>
#include <utility>

#include "../../store/coverage.h"
#include "../../store/slot_bits.h"
#include "../connections/limits.h"

namespace henge {

namespace {

// Half a second, less what a pulse may come early.
constexpr uint64_t INTERVAL_NS = 490 * NANOSECONDS_PER_MS;
// A peer that is silent for longer may be lost.
constexpr uint64_t LATE_NS = 1'000 * NANOSECONDS_PER_MS;
// More than a stall of a busy machine; a member that is silent for longer is about to be declared away.
constexpr uint64_t OUTSTANDING_MS_MAX = 5'000;
// Counted in ticks, which do not pass while the whole process stands still.
constexpr uint32_t PULSELESS_TICKS_MAX = ticks(OUTSTANDING_MS_MAX);
// A worker that serves requests renews a grant of this age.
constexpr uint64_t RENEW_MS = 150;

}  // namespace

void Heartbeats::linkUp(int32_t connection, uint16_t node) {
  BeatResponse& last = outbound_[connection].last;
  last.connection = connection;
  last.node = node;
}

void Heartbeats::disconnect(int32_t connection) {
  outbound_.erase(connection);
  inbound_.erase(connection);
}

// The incarnation changes when the node drops its items, so leaders resync it in full (docs/internals/replication.md,
// rule 16).
Heartbeat Heartbeats::own() const {
  Heartbeat beat;
  beat.epoch = worker_.copies().slots.installedEpoch();
  beat.incarnation = incarnation_.value_or(0) ^ worker_.clearing().drops();
  beat.storeMs = nowMs(worker_.view());
  beat.machineMs = wallMs(worker_.view());
  return beat;
}

Lateness Heartbeats::pulse(bool* hasSent) {
  ticksSincePulse_ = 0;
  Lateness late;
  const uint64_t nowNs = clock_();
  const Heartbeat beat = own();
  for (auto& [connection, link] : outbound_) {
    // On a full link the heartbeat waits behind data, whose responses show that the link lives.
    const bool hasProgressed = std::exchange(link.responsesAtPulse, link.responses) != link.responses;
    if (hasProgressed && link.outstandingSinceNs) link.outstandingSinceNs = nowNs;
    const uint64_t outstandingNs = nowNs - link.outstandingSinceNs.value_or(nowNs);
    // An epoch is announced at once, if the peer has not responded in it and no heartbeat is in flight.
    const bool isEpochNews = !link.outstandingSinceNs && link.last.epoch < beat.epoch;
    if (outstandingNs > LATE_NS) late.isAnyLate = true;
    if (outstandingNs > OUTSTANDING_MS_MAX * NANOSECONDS_PER_MS) {
      late.silent.push_back(link.last.node);
    } else if (nowNs >= link.nextAtNs || isEpochNews) {
      send(link, beat, nowNs);
      *hasSent = true;
    }
  }
  return late;
}

void Heartbeats::sendTo(uint16_t node) {
  for (auto& [connection, link] : outbound_) {
    if (link.last.node == node && link.underWay.empty()) send(link, own(), clock_());
  }
}

bool Heartbeats::sendToAll() {
  if (!hasBegun()) return false;
  for (auto& [connection, link] : outbound_) send(link, own(), clock_());
  return !outbound_.empty();
}

// An outstanding heartbeat shows that the round trip has grown, before its response does.
uint64_t Heartbeats::grantMsFor(const Outbound& link, uint64_t nowNs) const {
  const uint64_t waitedNs = link.underWay.empty() ? 0 : nowNs - link.underWay.front().atNs;
  return std::min(Grants::MS_MIN + 2 * std::max(link.roundTripNs, waitedNs) / NANOSECONDS_PER_MS, Grants::MS_MAX);
}

void Heartbeats::send(Outbound& link, Heartbeat beat, uint64_t nowNs) {
  link.nextAtNs = nowNs + INTERVAL_NS;
  if (!link.outstandingSinceNs) link.outstandingSinceNs = nowNs;
  beat.grantMs = grantMsFor(link, nowNs);
  beat.watermarkMs = worker_.copies().peers.watermarkMs(link.last.node);
  beat.hasAllBefore = worker_.copies().peers.hasAllBefore(link.last.node);
  // After the watermark was read: this sends the clear marks that go first (docs/internals/replication.md, rule 16).
  const uint32_t id = leader_.beginOwn(link.last.connection, Heartbeat::REQUEST_BYTES, 0);
  if (id == 0) return;
  link.underWay.push_back({id, nowNs, worker_.grants().nowMs()});
  appendHeartbeat(outboxes_.of(link.last.connection), id, beat);
}

bool Heartbeats::receive(const Connection& connection, uint32_t id, std::string_view extras, std::string_view key) {
  const std::optional<Heartbeat> beat = parseHeartbeat(extras, key);
  if (!beat) return false;
  const uint16_t node = connection.node;
  PeerStatus& peers = worker_.copies().peers;
  Heartbeat response = own();
  // In a later epoch the sender may lead fewer slots, and its watermark covers only those that it leads.
  const bool isOfThisEpoch = beat->epoch == response.epoch;
  const bool isKnown = peers.knows(node, beat->incarnation);
  peers.heard(node, beat->incarnation, isOfThisEpoch ? beat->watermarkMs : peers.news(node).watermarkMs);
  if (isOfThisEpoch && beat->hasAllBefore) peers.noteProven(node, beat->epoch);

  const auto hasResponded = [node](const auto& one) { return one.second.last.node == node && one.second.hasResponded; };
  const bool isMet = std::any_of(outbound_.begin(), outbound_.end(), hasResponded);
  // A heartbeat precedes the peer's items, so its clock counts until there is a measurement. One that has waited in a
  // cut network looks like a slow clock, so it must not undo what an earlier link has measured.
  const uint64_t aheadMs = beat->storeMs - response.storeMs;
  const uint64_t waitedMsMax = isKnown ? OUTSTANDING_MS_MAX : 0;
  if (!isMet) peers.boundClockAhead(node, static_cast<int64_t>(aheadMs), static_cast<int64_t>(aheadMs + waitedMsMax));

  Inbound& inbound = inbound_[connection.number];
  if (!isMet || beat->epoch != inbound.last.epoch || beat->epoch > response.epoch) inbound.isNews = hasNews_ = true;
  inbound.last = {node, beat->epoch};
  inbound.grantMs = response.grantMs = std::min(beat->grantMs, Grants::MS_MAX);
  noteReady(node, beat->epoch);

  surveySlots();
  const std::string withheld = beat->readsWithheld ? withheldFrom(node) : std::string();
  response.isLacking = isLacking_;
  response.withheld = withheld;
  appendHeartbeatResponse(outboxes_.of(connection.number), id, response);
  pushGrant(connection.number, inbound);
  return true;
}

void Heartbeats::noteBytes(int32_t connection) {
  if (const auto found = inbound_.find(connection); found != inbound_.end()) pushGrant(connection, found->second);
}

void Heartbeats::pushGrant(int32_t connection, const Inbound& inbound) {
  if (inbound.grantMs == 0) return;
  Grants& grants = worker_.grants();
  const uint64_t nowMs = grants.nowMs();
  const bool isGiven = grants.promise(inbound.last.node, inbound.last.epoch, nowMs + inbound.grantMs);
  const auto forMs = static_cast<uint32_t>(isGiven ? inbound.grantMs : 0);
  appendGrant(outboxes_.of(connection), {nowMs, forMs, grants.knownEpoch(), grants.readyEpoch()});
}

// A peer that waits to enter an epoch needs this node to know it, which may have lost the registry.
void Heartbeats::takeGrant(Outbound& link, const Grant& grant) {
  Grants& grants = worker_.grants();
  grants.take(link.last.node, link.grantClock.endOf(grant, grants.nowMs()));
  noteReady(link.last.node, grant.readyEpoch);
  const bool isNew = std::exchange(link.knownEpoch, grant.knownEpoch) != grant.knownEpoch;
  if (isNew && grant.knownEpoch > grants.knownEpoch()) link.isAhead = hasNews_ = true;
}

void Heartbeats::noteReady(uint16_t node, uint32_t epoch) { readyEpochs_[node] = std::max(readyEpochs_[node], epoch); }

uint32_t Heartbeats::readyEpochOf(uint16_t node) const {
  if (node == worker_.view().nodeNumber) return worker_.grants().readyEpoch();
  const auto found = readyEpochs_.find(node);
  return found == readyEpochs_.end() ? 0 : found->second;
}

// SlotStates::slotSets() belongs to JavaScript's thread.
void Heartbeats::surveySlots() {
  const View& view = worker_.view();
  // Read before the slots: a change that is made meanwhile is found by the next call.
  const uint64_t changes = view.header->slotChanges.load(std::memory_order_acquire);
  if (std::exchange(surveyedAt_, changes) == changes) return;
  isLacking_ = false;
  hidden_.clear();
  for (uint32_t slot = 0; slot < view.slotCount(); slot++) {
    const auto state = static_cast<SlotState>(view.slots[slot].state);
    const bool isDetached = state == SlotState::REPLICA && (view.slots[slot].flags & SlotFlag::DETACHED) != 0;
    if (state == SlotState::JOINING || isDetached) isLacking_ = true;
    if (Coverage(view).unsureBefore(static_cast<uint16_t>(slot)) == 0) continue;
    if (hidden_.empty()) hidden_ = noSlots(view);
    addSlot(&hidden_, slot);
  }
}

std::string Heartbeats::withheldFrom(uint16_t node) {
  if (hidden_.empty()) return {};
  std::string slots = worker_.copies().catchUp.peerBits(node).synced;
  for (size_t i = 0; i < slots.size(); i++) slots[i] = static_cast<char>(slots[i] & hidden_[i]);
  return slots;
}

bool Heartbeats::hear(int32_t connection, const Reply& reply) {
  const auto found = outbound_.find(connection);
  if (found == outbound_.end()) return false;
  if (const std::optional<Grant> grant = parseGrant(reply)) {
    takeGrant(found->second, *grant);
    return true;
  }
  std::vector<Sent>& underWay = found->second.underWay;
  const auto sent = std::find_if(underWay.begin(), underWay.end(), [&](const Sent& one) { return one.id == reply.id; });
  if (sent == underWay.end()) {
    found->second.responses++;
    return false;
  }
  const Sent answered = *sent;
  underWay.erase(sent);
  leader_.endOwn(connection, reply.id, (clock_() - answered.atNs) / NANOSECONDS_PER_MS);
  // A refusal counts as no response.
  if (const std::optional<Heartbeat> response = parseHeartbeatResponse(reply))
    noteResponse(found->second, *response, answered);
  return true;
}

void Heartbeats::noteResponse(Outbound& link, const Heartbeat& response, const Sent& sent) {
  PeerStatus& peers = worker_.copies().peers;
  BeatResponse& last = link.last;
  const Heartbeat ours = own();
  link.outstandingSinceNs.reset();
  const uint64_t roundTripNs = clock_() - sent.atNs;
  link.responses++;
  link.roundTrips++;
  link.roundTripNs = roundTripNs;
  link.clock.measure(response, ours, roundTripNs);
  link.grantClock.noteResponse(sent.atGrantMs);
  noteReady(last.node, response.epoch);
  routes_.setEpoch(last.node, response.epoch);
  // A node of 0.7.0 pushes no grants, and promises nothing. Its response shows that it has not deposed this one yet.
  if (response.grantMs == 0 && response.epoch <= ours.epoch)
    worker_.grants().take(last.node, sent.atGrantMs + Grants::MS_MIN + 2 * roundTripNs / NANOSECONDS_PER_MS);
  const auto aheadMs = static_cast<uint64_t>(link.clock.best().storeAheadMs);
  const uint64_t errorMs = link.clock.best().roundTripNs / 2 / NANOSECONDS_PER_MS;
  peers.boundClockAhead(last.node, static_cast<int64_t>(aheadMs - errorMs), static_cast<int64_t>(aheadMs + errorMs));
  if (peers.meet(last.node, response.incarnation)) last.isEmptied = true;

  const bool isSame = link.hasResponded && response.epoch == last.epoch && response.incarnation == last.incarnation &&
                      response.withheld == last.withheld;
  if (!isSame || last.isEmptied || response.isLacking || response.epoch > ours.epoch) link.isNews = hasNews_ = true;
  link.hasResponded = true;
  last.epoch = response.epoch;
  last.incarnation = response.incarnation;
  last.isLacking = response.isLacking;
  last.withheld = response.withheld;
}

BeatNews Heartbeats::takeNews() {
  hasNews_ = false;
  BeatNews news;
  for (auto& [connection, inbound] : inbound_) {
    if (std::exchange(inbound.isNews, false)) news.heard.push_back(inbound.last);
  }
  for (auto& [connection, link] : outbound_) {
    if (std::exchange(link.isNews, false)) news.responses.push_back(link.last);
    if (std::exchange(link.isAhead, false)) news.heard.push_back({link.last.node, link.knownEpoch});
    link.last.isEmptied = false;
  }
  return news;
}

std::vector<ClockOffset> Heartbeats::clockOffsets() const {
  std::vector<ClockOffset> offsets;
  for (const auto& [connection, link] : outbound_) {
    if (link.hasResponded) offsets.push_back({link.last.node, link.clock.provenAheadMs()});
  }
  return offsets;
}

LinkReading Heartbeats::read(uint16_t node) const {
  const PeerStatus& peers = worker_.copies().peers;
  const uint64_t storeMs = nowMs(worker_.view());
  LinkReading reading;
  reading.waitedMs = storeMs - std::min(storeMs, peers.inFlightSinceMs(node));
  reading.owedMs = storeMs - std::min(storeMs, peers.owedSinceMs(node));
  reading.isAhead = lagsBehind(worker_.view(), Peers(worker_.view()).find(node), storeMs);
  for (const auto& [connection, link] : outbound_) {
    if (link.last.node != node) continue;
    reading.connection = connection;
    reading.responses = link.responses;
    reading.roundTrips = link.roundTrips;
    reading.roundTripMs = static_cast<double>(link.roundTripNs) / NANOSECONDS_PER_MS;
    if (link.underWay.empty()) continue;
    reading.waitedMs = std::max(reading.waitedMs, (clock_() - link.underWay.front().atNs) / NANOSECONDS_PER_MS);
  }
  return reading;
}

std::vector<int32_t> Heartbeats::tick(bool isServing) {
  std::vector<int32_t> abandoned;
  if (++ticksSincePulse_ > PULSELESS_TICKS_MAX) {
    for (const auto& [connection, inbound] : inbound_) abandoned.push_back(connection);
  } else if (isServing && hasBegun()) {
    const uint64_t dueMs = worker_.grants().nowMs() + Grants::MS_MIN - RENEW_MS;
    for (auto& [connection, link] : outbound_) {
      if (link.underWay.empty() && worker_.grants().untilMsOf(link.last.node) <= dueMs) send(link, own(), clock_());
    }
  }
  return abandoned;
}

}  // namespace henge
