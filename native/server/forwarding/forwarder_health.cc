// The forwarder's judgement of the other nodes. Routes has the result, and Redis clients' reads go by it.
//
//   a node has failed if ...                                                   until ...
//   it sends no byte for SILENCE_MS and two round trips after a probe          it sends one
//   its connection ends without a farewell                                     there is a new one
//   tasks have found no connection to it for half a failover                   there is one
//
// A node that is only late, or whose responses trickle in, has not failed. Nor has one that has just joined or started.
#include "forwarder.h"

namespace henge {

using protocol::Status;

namespace {

// A longer time between two ticks is a pause of this process, and does not count against other nodes.
constexpr uint64_t TICK_INTERVAL_MS_MAX = 200;
// Batches may wait for replicas or be long tasks, so only a probe without a response shows silence.
constexpr uint64_t BATCH_PROBE_MS = 50;
// A probe waits behind a large request. The link is taken to carry 1 Mbit/s at least, for as long as heartbeats arrive.
constexpr size_t UPLOAD_BYTES_PER_MS = 125;
constexpr uint64_t UPLOAD_MS_MAX = 60'000;
constexpr uint64_t HEARTBEAT_INTERVAL_MS_MAX = 1'000;
// Tasks are repeated far more often. After a longer interval, a missing connection is a new case.
constexpr uint64_t MISSED_INTERVAL_MS_MAX = 1'000;

}  // namespace

void Forwarder::noteBytes(int32_t connection, uint64_t nowMs) {
  Way* way = find(&Way::connection, connection);
  if (way == nullptr) return;
  way->quietSinceMs = nowMs;
  way->ignoredMs = 0;
  routes_.setFailed(way->node, false);
}

// The round trip that ends a silence may be that of a pause, so it is measured again.
void Forwarder::noteRoundTrip(Way& way, uint64_t ms, uint64_t nowMs) {
  const bool isOutlier = ms > SILENCE_MS + 2 * way.roundTripMs;
  way.roundTripMs = ms;
  if (isOutlier) way.probeId = sendOwn(way, protocol::Opcode::NOOP, {}, nowMs);
}

void Forwarder::noteMissing(uint16_t node, uint64_t nowMs) {
  Missed& missed = missed_.try_emplace(node, Missed{nowMs, nowMs}).first->second;
  if (nowMs > std::exchange(missed.lastMs, nowMs) + MISSED_INTERVAL_MS_MAX) missed.firstMs = nowMs;
  if (nowMs >= missed.firstMs + routes_.failoverMs() / 2) routes_.setFailed(node, true);
}

void Forwarder::tick(uint64_t nowMs) {
  const uint64_t passedMs = std::min(nowMs - std::exchange(tickedAtMs_, nowMs), TICK_INTERVAL_MS_MAX);
  for (Way& way : ways_) {
    if (nowMs >= way.quietSinceMs + BATCH_PROBE_MS) judge(way, passedMs, nowMs);
    if (way.watches == nullptr) continue;
    way.watches->tick(nowMs);
    sendWatch(way, nowMs);
  }
}

void Forwarder::judge(Way& way, uint64_t passedMs, uint64_t nowMs) {
  if (way.awaited.count(way.probeId) == 0) {
    const auto isBatch = [](const auto& one) { return one.second.isBatch; };
    const bool isWatchQuiet = isWatched(way) && nowMs >= way.quietSinceMs + PROBE_MS;
    if (isWatchQuiet || std::any_of(way.awaited.begin(), way.awaited.end(), isBatch)) sendProbe(way, nowMs);
    return;
  }
  way.ignoredMs += passedMs;
  if (routes_.hasFailed(way.node) || way.ignoredMs < SILENCE_MS + 2 * way.roundTripMs + uploadMs(way)) return;
  routes_.setFailed(way.node, true);
  recall(way);
}

// The time for which the node may be receiving a request, and so has nothing to respond to.
uint64_t Forwarder::uploadMs(const Way& way) const {
  const uint64_t heardAtMs = worker_.copies().peers.news(way.node).heardAtMs;
  if (heardAtMs == 0 || steadyMs(worker_.view()) > heardAtMs + HEARTBEAT_INTERVAL_MS_MAX + way.roundTripMs) return 0;
  size_t bytes = 0;
  for (const auto& [id, awaited] : way.awaited) bytes = std::max(bytes, awaited.bytes);
  return std::min<uint64_t>(bytes / UPLOAD_BYTES_PER_MS, UPLOAD_MS_MAX);
}

// Ends Redis clients' reads, whose late responses are then dropped, and their batches that were not sent yet.
void Forwarder::recall(Way& way) {
  for (auto& [id, awaited] : way.awaited) {
    if (!awaited.isFetch && !(awaited.isBatch && redis_.recall(awaited.client, awaited.ticket))) continue;
    fail(awaited, Status::NOT_READY);
    awaited.client = -1;
  }
  for (Lanes lanes = std::exchange(way.lanes, {}); !lanes.isEmpty();) {
    Queued request = lanes.take();
    if (request.awaited.isBatch) refuse(way, request);
    else way.lanes.add(std::move(request));
  }
}

// The response to a probe shows that the node lives, and has begun all earlier requests.
void Forwarder::sendProbe(Way& way, uint64_t nowMs) {
  if (way.awaited.count(way.probeId) == 0) way.probeId = sendOwn(way, protocol::Opcode::NOOP, {}, nowMs);
}

std::vector<int32_t> Forwarder::silent(uint64_t nowMs) const {
  std::vector<int32_t> found;
  const auto isOverdue = [nowMs](const auto& one) { return one.second.overdueMs <= nowMs; };
  for (const Way& way : ways_) {
    const uint64_t endMs = way.quietSinceMs + routes_.failoverMs() + SILENCE_MARGIN_MS;
    const bool isSilent = nowMs >= endMs && std::any_of(way.awaited.begin(), way.awaited.end(), isOverdue);
    if (isSilent && nowMs >= endMs + uploadMs(way)) found.push_back(way.connection);
  }
  return found;
}

}  // namespace henge
