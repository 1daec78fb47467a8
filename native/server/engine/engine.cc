#include "engine.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "../../commands/buffers.h"
#include "../../store/bytes.h"

namespace henge {

namespace {

using Input = Connection::Input;
using Remote = Connection::Remote;

// Bytes that wait to be sent, or to be run, above which nothing more is read from a connection. A few responses, or one
// large one, are normal.
constexpr size_t WAITING_BYTES_PAUSE = 64 * 1024;
// A Redis client that has taken no byte for this long is taken to be writing a whole pipeline before it reads.
constexpr uint32_t STUCK_TICKS = ticks(200);
// How often one connection runs in a row, as long as its socket takes all responses, before others may run.
constexpr int SLICES_MAX = 16;
// The most rounds for which a subscriber's messages wait for further ones.
constexpr uint64_t GATHERING_ROUNDS = 8;
// Rounds after which a slow connection of another node goes before slow clients. It carries heartbeats and the requests
// of many, so it cannot wait for thousands of them.
constexpr uint64_t NODE_ROUNDS_MAX = 8;
// The work of Redis clients in one round, besides the slow one. A connection is known to be slow only after its
// quantum, so a thousand that each send a long script would otherwise keep heartbeats waiting for seconds.
constexpr uint64_t REDIS_ROUND_NS_MAX = 4'000'000;
// Unsent bytes above which a connection loses events: about a second's events of a busy node.
constexpr size_t UNSENT_EVENTS_BYTES_MAX = 1024 * 1024;

// A dismissed subscriber may be blocked elsewhere, and has to connect again in any case.
constexpr uint32_t SUBSCRIBER_LEAVE_TICKS = ticks(500);

// When to close a dismissed Redis client that does not close by itself. A client that pipelines may write before it
// reads. If it stands still until the close, that write fails, it drops its unread replies, and it sends their commands
// again. So it gets as long as any blocked reader.
uint32_t leaveTickOf(const Connection& connection) {
  if (connection.subscribedBytes > 0) return connection.heardAtTick + SUBSCRIBER_LEAVE_TICKS;
  if (!connection.unsent.isEmpty()) return NEVER;
  return connection.heardAtTick + (connection.redis->hasPipelined ? BLOCKED_TICKS_MAX : REDIS_LEAVE_TICKS);
}

// A frame with the id 0 is pushed.
bool isResponse(std::string_view frame) {
  uint32_t id = 0;
  if (frame.size() >= ID_AT + sizeof id) memcpy(&id, frame.data() + ID_AT, sizeof id);
  return id != 0;
}

}  // namespace

Engine::Engine(Worker& worker, uint32_t valueBytesMax, Clock clock, Outlet& outlet)
    : worker_(worker),
      clock_(std::move(clock)),
      session_(worker, valueBytesMax, clock_),
      connections_(session_.connections()),
      outlet_(&outlet),
      output_(new char[session_.outputBytesMin()]),
      epoch_(worker.copies().slots.installedEpoch()) {
  limit(limits_);
}

int32_t Engine::open() {
  const int32_t number = session_.connect();
  if (number < 0) return -1;
  Connection& connection = *connections_.find(number);
  connection.heardAtTick = connection.sentAtTick = tick_;
  counts_.open++;
  showConnections(isShown_);
  return number;
}

void Engine::showConnections(bool isServing) {
  isShown_ = isServing;
  worker_.copies().siblings.showConnections(isServing ? counts_.open : NOT_SERVING);
}

int32_t Engine::accept(Speaks speaks) {
  const int32_t number = areClientsDismissed_ ? -1 : open();
  if (number < 0) {
    counts_.refused++;
    return -1;
  }
  Connection& connection = *connections_.find(number);
  if (speaks == Speaks::FEED) {
    session_.serveFeed(connection, true);
    return number;
  }
  counts_.accepted++;
  connection.party = Connection::Party::STRANGER;
  if (isRedis(speaks)) session_.redis().open(connection, speaks == Speaks::REDIS_CLUSTER);
  // Redis clients need not greet.
  const bool mustGreet = speaks == Speaks::HENGE || !connection.redis->client.isAuthenticated;
  if (mustGreet) connection.endsAtTick = tick_ + HELLO_TICKS_MAX;
  strangers_.push_back(number);
  return number;
}

int32_t Engine::dialled() {
  const int32_t number = open();
  if (number >= 0) connections_.find(number)->party = Connection::Party::LINK;
  return number;
}

bool Engine::linkUp(int32_t number, uint16_t node) {
  return connections_.find(number) != nullptr && session_.linkUp(number, node);
}

void Engine::finished(int32_t number) {
  Connection* connection = connections_.find(number);
  if (connection == nullptr) return;
  // The pipeline must learn when its client closed.
  if (!connection->isFinished() && connection->redis && !connection->redis->pipeline.isEmpty()) runLater(*connection);
  connection->advance(Remote::FINISHED);
  if (isOwedResponses(*connection)) return watch(*connection);
  // Requests that wait for responses on this link must fail at once.
  if (connection->isLink() || connection->unsent.isEmpty()) return drop(number);
  end(*connection, tick_ + BLOCKED_TICKS_MAX);
}

// A Redis client's pipeline knows all that it waits for. Requests of Henge's protocol wait in several places.
bool Engine::isOwedResponses(const Connection& connection) {
  if (connection.isOwedResponses()) return true;
  if (connection.redis != nullptr || connection.isOfNode() || connection.isEnding()) return false;
  const bool waitsForChannels = connection.publishing.messages > 0 || connection.listens > 0;
  return connection.controlResponses > 0 || waitsForChannels || !connection.outbox.isEmpty() ||
         session_.leader().waitingOf(connection.number) > 0;
}

// A Redis client that publishes and closes at once resets its connection when the first reply arrives. Its messages may
// still wait for its writes or for other nodes, so its commands run on without a socket.
void Engine::lost(int32_t number) {
  Connection* connection = connections_.find(number);
  if (connection == nullptr) return;
  const bool mayPublish = connection->redis != nullptr && connection->redis->client.hasPublished;
  if (!mayPublish || connection->isEnding() || !connection->isOwedResponses()) return forget(*connection);
  connection->advance(Remote::LOST);
  connection->isHeld = false;
  counts_.unsentBytes -= std::exchange(connection->unsent, {}).bytes();
  runLater(*connection);
}

void Engine::forget(Connection& connection) {
  if (connection.redis) connection.redis->pipeline.countUnfinished();
  connection.assertInvariants();
  news_.ended.push_back({connection.number, connection.node, connection.isLink()});
  counts_.open--;
  showConnections(isShown_);
  counts_.unsentBytes -= connection.unsent.bytes();
  if (connection.isClient()) counts_.clients--;
  if (connection.isClient() && connection.redis != nullptr) session_.redis().node().clients--;
  if (connection.gate.isForwarder) counts_.forwarders--;
  makeKnown(connection);
  session_.disconnect(connection.number);
}

void Engine::drop(int32_t number) {
  Connection* connection = connections_.find(number);
  if (connection == nullptr) return;
  // After a partition, TCP would deliver writes that have long been repeated elsewhere.
  if (session_.forwarder().awaitsResponsesOn(number)) outlet_->discardOnClose(number);
  outlet_->close(number);
  forget(*connection);
}

void Engine::receive(int32_t number, std::string_view bytes) {
  Connection* connection = connections_.find(number);
  if (connection == nullptr) return;
  if (connection->heardAtTick != tick_ && connection->gate.isPeer) {
    worker_.copies().peers.noteBytes(connection->node);
    session_.heartbeats().noteBytes(number);
  }
  connection->heardAtTick = tick_;
  connection->movedBytes += bytes.size();
  if (!connection->takesBytes()) {
    if (areClientsDismissed_ && connection->redis) connection->endsAtTick = NEVER;  // it is not idle, and will close
    return;
  }
  if (connection->isStranger() && connection->redis && connection->redis->client.isAuthenticated)
    admitRedis(*connection);
  // One round may bring requests for large values from thousands of clients. Only settle() can make room for them.
  const bool hasRoom = !isOverBudget() || connection->isOfNode() || connection->isStranger();
  const bool mustQueue =
      awaitsGrants(*connection) || connection->isDue || (connection->redis != nullptr && wasRedisRoundFull_);
  if (!mustQueue && hasRoom && mayRunNow(*connection)) return run(*connection, bytes);
  session_.hold(number, bytes);
  runLater(*connection);
  watch(*connection);
}

// Looks at the grants for the requests that the connection has received. If it must wait, it does so like one for an
// epoch that is installed already, so any release ends its wait.
bool Engine::awaitsGrants(Connection& connection) {
  const bool isClient = connection.isClient() || connection.gate.isForwarder || connection.redis != nullptr;
  if ((!isClient && !connection.isStranger()) || !grantWait_.look() || epoch_ == 0) return false;
  if (!isClient && !grantWait_.holdsStrangers()) return false;
  connection.epochAwaited = epoch_;
  areClientsHeld_ = true;
  return true;
}

bool Engine::mayRunNow(const Connection& connection) {
  if (!connection.isSlow) return connection.redis == nullptr || redisRoundNs_ < REDIS_ROUND_NS_MAX;
  if (connection.isOfNode() && round_ > connection.slowInRound + NODE_ROUNDS_MAX) return true;
  if (!hasRunSlow_ && (slowOfRound_ < 0 || slowOfRound_ == connection.number)) return true;
  const Connection* next = connections_.find(slowOfNextRound_);
  if (next == nullptr || connection.slowInRound < next->slowInRound) slowOfNextRound_ = connection.number;
  return false;
}

void Engine::run(Connection& connection, std::string_view bytes) {
  const bool countsForRound = connection.redis != nullptr && !connection.isSlow;
  if (connection.isSlow) {
    hasRunSlow_ = true;
    connection.slowInRound = round_;
    connection.isSlow = false;
  }
  uint64_t workNs = 0;
  for (int slice = 0; slice < SLICES_MAX && !connection.isSlow; slice++) {
    const bool wasPaused = connection.isPaused();
    const Outcome outcome = session_.execute(connection.number, bytes, {output_.get(), session_.outputBytesMin()});
    bytes = {};
    if (connection.isStranger() && session_.awaitsGreeting(connection.number)) makeKnown(connection);
    if (outcome.bytes > 0) write(connection, std::string_view(output_.get(), outcome.bytes));
    connections_.count(connection);
    workNs += session_.budget().spentNs();
    if (countsForRound) redisRoundNs_ += session_.budget().spentNs();
    connection.isSlow = session_.sent() > TimeSlice::SLICE_NS || workNs >= Budget::LOW_NS;
    if (wasPaused || connection.isPaused()) watch(connection);
    if (outcome.flags == 0) return;
    if ((outcome.flags & OutputFlag::CLOSE) != 0) {
      // Requests that wait for responses on a link must fail at once.
      if (connection.isLink()) return hangUp(connection.number);
      // Many replies may stand before that to a QUIT.
      const bool isBehind = connection.redis != nullptr && !connection.unsent.isEmpty();
      return end(connection, tick_ + (isBehind ? BLOCKED_TICKS_MAX : LAST_WORDS_TICKS));
    }
    if ((outcome.flags & OutputFlag::BEHIND) != 0) {
      hearOfEpoch(outcome.epochAhead, connection.node);
      // On a link only responses name the epoch, and responses need not wait for it.
      if (!connection.isLink()) connection.epochAwaited = outcome.epochAhead;
      return watch(connection);
    }
    if ((outcome.flags & OutputFlag::MORE) == 0) return;
    if (!connection.unsent.isEmpty() && !connection.isFeed()) {
      connection.isHeld = true;
      return watch(connection);
    }
  }
  runLater(connection);
}

// Notes each epoch once: until JavaScript has installed it, every response on a link names it again.
void Engine::hearOfEpoch(uint32_t epoch, uint16_t node) {
  const auto isSame = [&](const Ahead& ahead) { return ahead.epoch == epoch && ahead.node == node; };
  if (std::none_of(news_.ahead.begin(), news_.ahead.end(), isSame)) news_.ahead.push_back({epoch, node});
}

void Engine::runLater(Connection& connection) {
  if (!connection.isDue) due_.push_back(connection.number);
  connection.isDue = true;
}

void Engine::writable(int32_t number) {
  Connection* connection = connections_.find(number);
  if (connection == nullptr) return;
  SendQueue& unsent = connection->unsent;
  while (!unsent.isEmpty()) {
    const std::string_view first = unsent.first();
    const size_t sent = outlet_->write(number, first);
    if (sent > 0) connection->sentAtTick = tick_;
    unsent.consume(sent);
    connection->movedBytes += sent;
    counts_.unsentBytes -= sent;
    if (sent < first.size()) break;
  }
  if (unsent.isEmpty() && connection->isHeld) {
    connection->isHeld = false;
    runLater(*connection);
  }
  if (unsent.isEmpty() && connection->isFinished() && !isOwedResponses(*connection)) return drop(number);
  if (unsent.isEmpty() && connection->isEnding()) outlet_->finish(number);
  watch(*connection);
}

void Engine::takeBack(int32_t number, std::string_view bytes) {
  Connection* connection = connections_.find(number);
  if (connection == nullptr) return;
  if (connection->unsent.isEmpty()) connection->sentAtTick = tick_;
  counts_.unsentBytes += bytes.size();
  connection->unsent.putBack(std::make_shared<const std::string>(bytes));
  watch(*connection);
}

// HOT: once for each time slice. While nothing is queued, responses go straight from the engine's output to the socket.
void Engine::write(Connection& connection, std::string_view bytes) {
  if (connection.remote == Remote::LOST) return;
  const size_t sent = connection.unsent.isEmpty() ? outlet_->write(connection.number, bytes) : 0;
  if (sent < bytes.size()) keep(connection, std::make_shared<const std::string>(bytes.substr(sent)));
}

void Engine::write(Connection& connection, Piece piece) {
  if (connection.remote == Remote::LOST) return;
  const bool isFirst = connection.unsent.isEmpty();
  keep(connection, std::move(piece));
  if (isFirst) writable(connection.number);
}

// Sends the frames that requests of other connections, or responses of other nodes, have caused. A write costs as much
// as some hundred deliveries, so messages gather for a few rounds while a publisher or a feed has more to run.
void Engine::sendOwed() {
  const auto bringsMessages = [this](int32_t number) {
    const Connection* due = connections_.find(number);
    return due != nullptr && (due->isFeed() || (due->redis != nullptr && due->redis->client.hasPublished));
  };
  const bool mayGather = round_ % GATHERING_ROUNDS != 0 && std::any_of(due_.begin(), due_.end(), bringsMessages);
  const auto send = [this](int32_t number, std::string_view frames) {
    Connection* connection = connections_.find(number);
    if (connection == nullptr || connection->isEnding()) return;
    // These may be the last responses that it waits for.
    if (connection->isFinished()) runLater(*connection);
    if (frames.size() < LARGE_BYTES) return write(*connection, frames);
    write(*connection, std::make_shared<const std::string>(takeBytes(frames, connection->outbox.bytes())));
  };
  // A farewell or a close may come next, and no response may follow it.
  session_.sendOwed(send, {mayGather, !areClientsDismissed_ && said_.empty()});
}

void Engine::tellWatchers() {
  session_.tellWatchers([this](int32_t number, std::string frames) {
    Connection* connection = connections_.find(number);
    if (connection == nullptr || connection->isEnding() || connection->isFinished()) return false;
    // Events come to all watchers at once, so those that are behind lose them before memory runs short.
    const bool isShort = connections_.heldBytes() > limits_.heldBytesMax / 2;
    if (connection->unsent.bytes() > (isShort ? 0 : UNSENT_EVENTS_BYTES_MAX)) return false;
    write(*connection, std::make_shared<const std::string>(std::move(frames)));
    return true;
  });
}

void Engine::keep(Connection& connection, Piece piece) {
  if (connection.unsent.isEmpty()) connection.sentAtTick = tick_;
  counts_.unsentBytes += piece->size();
  connection.unsent.append(std::move(piece));
  watch(connection);
}

// Tells the outlet whether to read from the connection, and whether it has bytes to send. A link is always read: if
// both ends stopped reading until the other one reads, neither would go on. Its responses are few and small.
//
// Redis never stops reading, and its blocking clients rely on that. So such a client's commands are read and kept, as
// long as that leaves half of the connections' memory free. So are those of a client that waits for a failover, since
// its close comes behind them.
void Engine::watch(Connection& connection) {
  connections_.count(connection);
  const bool mayRun = !connection.isWaiting() && connection.unsent.bytes() <= WAITING_BYTES_PAUSE;
  const bool hasRequests = connection.isPaused() || (connection.isDue && connection.input == Input::READY);
  const bool isBehind = hasRequests && connection.backlog.size() > WAITING_BYTES_PAUSE;
  const bool isAlwaysRead = connection.isLink() || connection.isFeed() || !connection.takesBytes();
  const bool isStuck = connection.redis && !connection.unsent.isEmpty() && tick_ - connection.sentAtTick >= STUCK_TICKS;
  const bool isStranded = isBehind && connection.redis && connection.redis->pipeline.isStranded();
  const bool isReadAhead = (isStuck || isStranded) && !connection.isStranger() &&
                           connection.backlog.size() < redis::COMMAND_BYTES_MAX &&
                           connections_.heldBytes() < limits_.heldBytesMax / 2;
  const bool isReadable = !connection.isFinished() && (isReadAhead || (!isBehind && (isAlwaysRead || mayRun)));
  const bool isWatched = !connection.unsent.isEmpty();
  if (isReadable == connection.isReadable && isWatched == connection.isWatched) return;
  connection.isReadable = isReadable;
  connection.isWatched = isWatched;
  outlet_->watch(connection.number, isReadable, isWatched);
}

void Engine::end(Connection& connection, uint32_t atTick) {
  if (connection.isEnding()) return;
  connection.advance(Connection::Service::ENDING);
  connection.longTasks.clear();
  connection.hasLargeTask = false;
  connection.endsAtTick = std::min(connection.endsAtTick, atTick);
  if (connection.unsent.isEmpty()) outlet_->finish(connection.number);
  watch(connection);
}

bool Engine::settle() {
  const uint32_t installed = worker_.copies().slots.installedEpoch();
  if ((areClientsHeld_ && !grantWait_.look()) || installed != epoch_) releaseAwaiting();
  session_.lookAtWaiting();
  // Before JavaScript's frames: no response may follow a farewell.
  sendOwed();
  for (const Said& said : std::exchange(said_, {})) {
    Connection* connection = connections_.find(said.connection);
    if (connection == nullptr || connection->isEnding()) continue;
    if (connection->isFinished()) runLater(*connection);
    if (connection->controlResponses > 0 && said.frame != nullptr && isResponse(*said.frame))
      connection->controlResponses--;
    if (said.frame != nullptr) write(*connection, said.frame);
    else end(*connection, connection->isDismissed() ? NEVER : tick_ + LAST_WORDS_TICKS);
  }
  if (session_.redis().dueMs() != redis::Pipeline::NEVER_MS) session_.redis().resumeDue(clock_() / NANOSECONDS_PER_MS);
  connections_.takeResumed([this](Connection& connection) {
    connection.heardAtTick = tick_;  // it was not silent, but waiting
    runLater(connection);
  });
  for (const int32_t number : std::exchange(due_, {})) {
    if (isOverBudget()) shedConnections();
    if (Connection* connection = connections_.find(number)) runDue(*connection);
  }
  for (const int32_t number : std::exchange(hungUp_, {})) drop(number);
  dropOldestStrangers();
  if (connections_.heldBytes() <= limits_.heldBytesMax) neededBytes_ = 0;
  if (isOverBudget()) shedConnections();
  if (areClientsDismissed_) leaveChannels();
  session_.channels().settle();
  if (session_.areCollectionsDue()) session_.keepCollections();
  // The end of a link may have completed requests that waited for it.
  sendOwed();
  session_.endPauses();
  tellWatchers();
  const bool isStreaming = streams_.runRound();
  hasRunSlow_ = false;
  wasRedisRoundFull_ = std::exchange(redisRoundNs_, 0) >= REDIS_ROUND_NS_MAX;
  slowOfRound_ = std::exchange(slowOfNextRound_, -1);
  round_++;
  if (session_.forwarder().isTelling() || session_.areCollectionsDue()) return true;
  return isStreaming || !due_.empty() || connections_.hasResumed() || session_.watchers().isTelling();
}

void Engine::runDue(Connection& connection) {
  connection.isDue = false;
  if (connection.redis != nullptr && connection.redis->hasOverflowed) return drop(connection.number);
  if (!mayRunNow(connection)) return runLater(connection);
  const bool isRedis = connection.redis != nullptr;
  const bool isServed = connection.takesBytes() || (isRedis && connection.isDismissed());
  if (isServed && !awaitsGrants(connection) && !connection.isWaiting()) run(connection, {});
  else if (!connection.takesBytes() && connection.isPaused()) connection.input = Input::READY;
  const bool isDone = !connection.isOwedResponses() || (connection.subscribedBytes > 0 && connection.isHeld);
  if (isRedis && connection.isDismissed() && isDone) end(connection, leaveTickOf(connection));
  if (connection.isFinished()) finished(connection.number);
  else watch(connection);
}

uint64_t Engine::idleNs() const {
  const uint64_t nowNs = clock_();
  const uint64_t eventsNs = std::min({session_.watchers().idleNs(nowNs), session_.forwarder().watchersIdleNs(nowNs),
                                      streamsDueInNs(), session_.owedIdleNs(nowNs)});
  const uint64_t dueMs = std::min(session_.redis().dueMs(), session_.leader().dueMs());
  if (dueMs == redis::Pipeline::NEVER_MS) return eventsNs;
  return std::min(eventsNs, std::max(dueMs * NANOSECONDS_PER_MS, nowNs) - nowNs);
}

void Engine::releaseAwaiting() {
  areClientsHeld_ = false;
  epoch_ = worker_.copies().slots.installedEpoch();
  for (Connection& connection : connections_) {
    if (connection.epochAwaited == 0 || connection.epochAwaited > epoch_) continue;
    connection.epochAwaited = 0;
    runLater(connection);
  }
}

void Engine::tick() {
  tick_++;
  const bool hasServed = std::exchange(requestsAtTick_, worker_.counters().requests) != worker_.counters().requests;
  busyTicks_ = hasServed ? TICKS_BEFORE_REST : busyTicks_ - (busyTicks_ > 0);
  session_.tick();
  for (const int32_t number : session_.heartbeats().tick(busyTicks_ > 0)) hangUp(number);
  grantWait_.tick();
  // Strangers wait less long than clients, who then wait again.
  if (areClientsHeld_ && !grantWait_.holdsStrangers()) releaseAwaiting();
  if (connections_.heldBytes() > limits_.heldBytesMax) shedConnections();
  if (tick_ % LOOK_TICKS == 0) dropOverdue();
  if (counts_.unsentBytes == 0) return;
  for (Connection& connection : connections_) {
    if (connection.redis != nullptr) watch(connection);
  }
}

}  // namespace henge
