// The engine's side of JavaScript's calls: admitting and dismissing clients, frames and streams to send, and news. They
// are noted here, and carried out by the next settle().
#include <utility>

#include "../../protocol/peer/tasks.h"
#include "engine.h"

namespace henge {

namespace {

using Notices = Connection::Notices;
using Party = Connection::Party;
using Service = Connection::Service;

}  // namespace

void Engine::limit(const EngineLimits& limits) {
  limits_ = limits;
  session_.limitHeldBytes(limits.heldBytesMax);
  session_.channels().subscribers().limit(limits.heldBytesMax);
}

// Counts a connection as a client. False: there are as many as allowed.
bool Engine::admit(Connection& connection) {
  if (counts_.clients >= limits_.clientsMax) {
    counts_.refused++;
    return false;
  }
  makeKnown(connection);
  connection.party = Party::CLIENT;
  counts_.clients++;
  return true;
}

bool Engine::greet(int32_t number, uint8_t role, uint16_t node, std::string frame,
                   std::shared_ptr<const Rights> rights) {
  Connection* connection = connections_.find(number);
  if (connection == nullptr || connection->isEnding() || connection->redis) return true;
  if (connection->party != Party::STRANGER && connection->party != Party::KNOWN) return true;
  if (role != protocol::Role::CLIENT) {
    makeKnown(*connection);
    connection->party = Party::NODE;
  } else if (!admit(*connection)) {
    return false;
  }
  session_.greet(number, role, node, std::move(rights));
  connection->endsAtTick = NEVER;
  connection->controlResponses = 0;  // it is due until the greeting is sent
  if (connection->gate.isForwarder) counts_.forwarders++;
  respond(number, std::move(frame));
  runLater(*connection);
  return true;
}

// A Redis client counts from its first bytes on, or from its first login if it needs one.
void Engine::admitRedis(Connection& connection) {
  makeKnown(connection);
  if (!admit(connection)) return session_.redis().refuse(connection, "ERR max number of clients reached");
  session_.redis().node().clients++;
  connection.endsAtTick = NEVER;
}

void Engine::login(int32_t number, std::string_view refusal, std::shared_ptr<const Rights> rights) {
  Connection* connection = connections_.find(number);
  if (connection == nullptr || connection->redis == nullptr || !connection->redis->client.login) return;
  if (refusal.empty() && connection->isStranger()) admitRedis(*connection);
  if (connection->redis->client.login) session_.redis().endLogin(*connection, refusal, std::move(rights));
}

void Engine::respond(int32_t number, std::string frame) {
  said_.push_back({number, std::make_shared<const std::string>(std::move(frame))});
}

void Engine::subscribe(int32_t number, bool isToldOfSlots) {
  Connection* connection = connections_.find(number);
  if (connection != nullptr) connection->notices = isToldOfSlots ? Notices::TOPOLOGY_AND_SLOTS : Notices::TOPOLOGY;
}

// The frame is only a hint, so a client that is behind with reading does without it.
void Engine::publishSlots(std::string frame) {
  const auto piece = std::make_shared<const std::string>(std::move(frame));
  for (const Connection& connection : connections_) {
    const bool isMeant = connection.notices == Notices::TOPOLOGY_AND_SLOTS && !connection.forwarding.isOn;
    if (isMeant && connection.takesBytes() && connection.unsent.isEmpty()) said_.push_back({connection.number, piece});
  }
}

void Engine::dismissClients() {
  areClientsDismissed_ = true;
  dismissedAtTick_ = tick_;
  for (Connection& connection : connections_) {
    if (connection.number < 0 || connection.isLink() || connection.isFeed() || connection.node != 0) continue;
    // A forwarder is served until the farewell: its node may be stopping too, and waiting for these responses.
    connection.advance(connection.gate.isForwarder ? Service::REFUSING : Service::DISMISSED);
    if (connection.redis != nullptr) runLater(connection);
  }
}

// Dismissed Redis clients may still publish, by the commands that were read from them. One that is stuck must not keep
// the feeds from ending gracefully.
void Engine::leaveChannels() {
  if (session_.channels().isLeaving()) return;
  const auto mayPublish = [](const Connection& one) { return one.redis != nullptr && one.isOwedResponses(); };
  const bool isOverdue = tick_ >= dismissedAtTick_ + LAST_WORDS_TICKS;
  if (isOverdue || std::none_of(connections_.begin(), connections_.end(), mayPublish)) session_.channels().leave();
}

void Engine::sayFarewell(std::string frame) {
  const auto piece = frame.empty() ? nullptr : std::make_shared<const std::string>(std::move(frame));
  for (Connection& connection : connections_) {
    if (connection.isRefusing()) connection.advance(Service::DISMISSED);
    if (!connection.isDismissed() || connection.redis != nullptr) continue;
    if (connection.gate.isForwarder && piece != nullptr) respond(connection.number, farewellFrame());
    else if (connection.notices != Notices::NONE && piece != nullptr) said_.push_back({connection.number, piece});
    finish(connection.number);
  }
}

// The outbox has the clear marks that must go ahead (docs/internals/replication.md, rule 16).
void Engine::sendBatch(int32_t number, std::string_view frame) {
  sendOwed();
  Connection* connection = connections_.find(number);
  if (connection == nullptr || connection->isEnding()) return;
  worker_.counters().bytesOut += frame.size();
  write(*connection, frame);
}

uint64_t Engine::streamsDueInNs() const {
  const uint64_t dueNs = streams_.dueAtNs();
  return dueNs == UINT64_MAX ? dueNs : dueNs - std::min(dueNs, clock_());
}

bool Engine::tellsNews() {
  const bool hasOwn = !news_.ended.empty() || !news_.ahead.empty() || session_.channels().sources().hasDials();
  const bool hasOfCopies =
      session_.follower().hasSlotNews() || streams_.hasResponses() || worker_.copies().links.hasLoneNews();
  if (!hasOwn && !hasOfCopies && !session_.hasNews()) return false;
  if (toldAtNs_ == 0) toldAtNs_ = clock_();
  return true;
}

ConnectionCounts Engine::counts() const {
  ConnectionCounts counts = counts_;
  counts.heldBytes = connections_.heldBytes();
  counts.watchers = static_cast<uint32_t>(session_.watchers().count() + session_.forwarder().watchers());
  const Channels& channels = session_.channels();
  counts.subscribers = static_cast<uint32_t>(channels.subscribers().count());
  counts.movableSubscribers = static_cast<uint32_t>(channels.subscribers().movable());
  counts.sinks = static_cast<uint32_t>(channels.sinks());
  counts.published = channels.published();
  counts.delivered = channels.subscribers().delivered();
  counts.messageGaps = channels.subscribers().gaps();
  counts.redisClients = session_.redis().node().clients;
  counts.redisCommands = session_.redis().node().commands;
  counts.redisRedirects = session_.redis().node().redirects;
  counts.redisDegradedReads = session_.redis().degradedReads();
  counts.redisWrites = session_.redis().writeCounts();
  counts.forwarded = session_.forwarder().sent();
  counts.forwardsInDoubt = session_.forwarder().inDoubt();
  counts.slowedWrites = session_.leader().throttle().slowedWrites();
  counts.ungranted = worker_.admission().ungranted();
  counts.tooFewCopies = worker_.admission().tooFewCopies();
  return counts;
}

News Engine::takeNews() {
  if (toldAtNs_ != 0) worker_.counters().durations[static_cast<size_t>(Timed::JAVASCRIPT)].add(clock_() - toldAtNs_);
  toldAtNs_ = 0;
  session_.follower().clearSlotNews();
  worker_.copies().links.clearLoneNews();
  news_.frames = session_.takeControl();
  news_.dials = session_.channels().sources().takeDials();
  return std::exchange(news_, {});
}

}  // namespace henge
