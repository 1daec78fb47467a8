#include "session.h"

#include <algorithm>
#include <cassert>
#include <utility>

#include "../../protocol/peer/replies.h"
#include "../../protocol/peer/requests.h"
#include "../../protocol/peer/tasks.h"
#include "../../store/bytes.h"

namespace henge {

namespace {

using protocol::Status;
using Input = Connection::Input;
using Party = Connection::Party;
using State = Connection::State;

// Memory of all connections up to which small long tasks run side by side.
constexpr size_t SIDE_BY_SIDE_BYTES_MAX = 32 * 1024 * 1024;
// Room that is reserved for another node's incomplete frame, so that a batch of items is not moved as its parts arrive.
constexpr size_t PEER_RESERVED_BYTES_MAX = 256 * 1024;

// Another node may have a higher --max-value. Its frames must not break the link; the store drops what is too large.
size_t peerFrameBytesMax() {
  return frameBytesMax(protocol::Limit::VALUE_BYTES_MAX);
}

// Whether a connection that this worker opened is still free to become a link or a feed.
bool isUnused(const Connection& connection) {
  return connection.state == State::GREETING && !connection.isStranger() && connection.backlog.isEmpty();
}

Input inputAfter(uint32_t flags) {
  if (flags == 0) return Input::DRAINED;
  return (flags & OutputFlag::WAIT) != 0 ? Input::PAUSED : Input::READY;
}

}  // namespace

Session::Session(Worker& worker, uint32_t valueBytesMax, Clock clock)
    : worker_(worker), slice_(std::move(clock), frameBytesMax(valueBytesMax)) {
  outboxes_.onResponse = [this](const Asker& asker, const Operation& operation, Status status) {
    const uint64_t tookNs = executor_.nowNs() - std::min(executor_.nowNs(), asker.beganNs);
    Connection* connection = logger_.wants(tookNs) ? connections_.find(asker.connection) : nullptr;
    if (connection != nullptr) logger_.log(*connection, operation, status, tookNs);
  };
}

void Session::greet(int32_t number, uint8_t role, uint16_t node, std::shared_ptr<const Rights> rights) {
  Connection* connection = connections_.find(number);
  assert(connection != nullptr);
  if (connection->state != State::WAITING && connection->state != State::CHALLENGED) return;
  if (role == protocol::Role::FEED) return serveFeed(*connection, false);
  connection->state = State::OPEN;
  connection->gate.expects = Gate::Expects::REQUESTS;
  connection->gate.isPeer = role == protocol::Role::PEER;
  connection->gate.frameBytesMax = connection->gate.isPeer ? peerFrameBytesMax() : slice_.frameBytesMax;
  connection->gate.isForwarder = role == protocol::Role::FORWARDER;
  if (connection->gate.isForwarder) connection->gate.frameBytesMax = FORWARDED_BYTES_MAX;
  connection->marksHeard = worker_.store().clears().newest();
  connection->rights = std::move(rights);
  connection->node = connection->gate.isPeer ? node : uint16_t{0};
}

void Session::disconnect(int32_t number) {
  Connection* connection = connections_.find(number);
  if (connection == nullptr) return;
  leader().linkDown(number);
  heartbeats_.disconnect(number);
  if (connection->isLink()) {
    slice_.nowMs = slice_.clock() / NANOSECONDS_PER_MS;
    forwarder_.down(number);
  }
  if (connection->redis != nullptr) redis_.close(*connection);
  forwarder_.forget(*connection);
  channels_.disconnect(*connection);
  watchers_.remove(number);
  control_.forget(*connection);
  connections_.remove(number);
}

bool Session::linkUp(int32_t number, uint16_t node) {
  Connection* connection = connections_.find(number);
  assert(connection != nullptr);
  if (!isUnused(*connection)) return false;
  if (!leader().linkUp(number, node)) return false;
  heartbeats_.linkUp(number, node);
  connection->state = State::LINK;
  connection->party = Party::LINK;
  connection->node = node;
  return true;
}

bool Session::forwardUp(int32_t number, uint16_t node, uint32_t features) {
  Connection* connection = connections_.find(number);
  if (connection == nullptr || !isUnused(*connection)) return false;
  if (!forwarder_.up(number, node, features)) return false;
  connection->state = State::FORWARDING;
  connection->party = Party::LINK;
  return true;
}

bool Session::feedUp(int32_t number, uint32_t source) {
  Connection* connection = connections_.find(number);
  if (connection == nullptr || !isUnused(*connection)) return false;
  if (!channels_.sourceUp(number, source)) return false;
  connection->state = State::FEED;
  connection->party = Party::SOURCE;
  return true;
}

void Session::serveFeed(Connection& connection, bool isSibling) {
  connection.state = State::FEED;
  connection.party = Party::SINK;
  channels_.sinkUp(connection.number, isSibling);
}

// Requests of other nodes are never passed on, so none can go round in circles.
void Session::forward(int32_t number, uint16_t node) {
  Connection* connection = connections_.find(number);
  if (connection == nullptr || connection->gate.isPeer || connection->gate.isForwarder) return;
  connection->forwarding.isOn = node != routes_.self();
  connection->forwarding.target = node;
  if (connection->forwarding.isOn) watchers_.remove(number);
}

void Session::relay(int32_t number, std::string_view frame) {
  Connection* connection = connections_.find(number);
  if (connection == nullptr || frame.size() < protocol::REQUEST_HEADER_BYTES) return;
  const Relayed request{frame, 0, 0, false, false, connection->forwarding.target, 0};
  const Status status = connection->forwarding.hasRoom()
                            ? forwarder_.relay(*connection, request, slice_.clock() / NANOSECONDS_PER_MS)
                            : Status::BUSY;
  if (status != Status::OK)
    appendResponse(outboxes_.of(number), load<uint32_t>(frame.data() + ID_AT), {}, resultWith(status), {});
}

void Session::endBatch(const redis::Origin& origin, std::string* outcomes) {
  const Connection* connection = connections_.find(origin.connection);
  if (connection == nullptr) return;
  if (connection->redis != nullptr) redis_.hear(origin.connection, origin.ticket, Status::OK, *outcomes, outcomes);
  else appendOutcomes(outboxes_.of(origin.connection), static_cast<uint32_t>(origin.ticket), outcomes);
}

uint32_t Session::request(int32_t connection, std::string frame) {
  assert(frame.size() >= protocol::REQUEST_HEADER_BYTES && frame.size() <= peerFrameBytesMax());
  const uint32_t id = leader().beginOwn(connection, frame.size(), handOverEpochOf(frame));
  if (id == 0) return 0;
  store(frame.data() + ID_AT, id);
  outboxes_.of(connection)->append(frame);
  return id;
}

void Session::sendOwed(const std::function<void(int32_t, std::string_view)>& send, Outboxes::Gathered gathered) {
  const auto countAndSend = [&](int32_t number, std::string_view frames) {
    worker_.counters().bytesOut += frames.size();
    send(number, frames);
  };
  outboxes_.take(countAndSend, gathered);
}

void Session::tellWatchers(const Watchers::Send& send) {
  const uint64_t nowNs = slice_.clock();
  slice_.budget.beginQuantum(nowNs);
  watchers_.tell(nowNs, slice_.budget, send);
  forwarder_.tellWatchers(nowNs, slice_.budget, send);
}

void Session::tick() {
  worker_.tick();
  const uint64_t nowNs = slice_.clock();
  slice_.nowMs = nowNs / NANOSECONDS_PER_MS;
  executor_.look(nowNs);
  executor_.notes().tick();
  runner_.tick();
  watchers_.tick();
  redis_.tick();
  outboxes_.trim();
  forwarder_.tick(slice_.nowMs);
  for (const int32_t number : forwarder_.silent(slice_.nowMs)) {
    Connection& connection = *connections_.find(number);
    connection.state = State::BROKEN;
    connections_.resume(connection);
  }
}

void Session::keepCollections() {
  const uint64_t nowNs = slice_.clock();
  slice_.budget.beginQuantum(nowNs);
  worker_.beginTimeSlice();
  executor_.look(nowNs);
  runner_.keepUp();
}

Outcome Session::execute(int32_t number, std::string_view input, Output output) {
  assert(output.bytes >= outputBytesMin());
  slice_.connection = connections_.find(number);
  assert(slice_.connection != nullptr);
  slice_.beganNs = slice_.clock();
  slice_.ran.fill(0);
  worker_.counters().bytesIn += input.size();
  slice_.out = output.at;
  slice_.end = output.at + output.bytes - LAST_WORDS_BYTES;
  slice_.flags = 0;
  slice_.budget.beginQuantum(slice_.beganNs);
  slice_.nowMs = slice_.beganNs / NANOSECONDS_PER_MS;
  if (slice_.connection->state == State::GREETING) slice_.connection->gate.frameBytesMax = helloFrameBytesMax();

  worker_.beginTimeSlice();
  executor_.look(slice_.beganNs);
  const bool hadLongTask = !slice_.connection->longTasks.empty();
  // A Redis client's further commands wait for its long task. Another node's tasks are those of many clients.
  if (hadLongTask && slice_.connection->redis != nullptr) slice_.flags |= OutputFlag::MORE;
  if (!slice_.connection->backlog.isEmpty()) input = runBacklog(input);
  if (slice_.connection->backlog.isEmpty() && slice_.mayGoOn()) input.remove_prefix(run(input));
  follower().acknowledge(&slice_.out);
  keep(input);
  slice_.connection->input = inputAfter(slice_.flags);
  if (hadLongTask && slice_.connection->mayRun()) runLongTask();
  if (!slice_.connection->longTasks.empty()) slice_.flags |= OutputFlag::MORE;

  uint32_t epochAhead = (slice_.flags & OutputFlag::BEHIND) != 0 ? follower().epochAhead() : 0;
  if (slice_.connection->state == State::LINK) epochAhead = leader().takeEpochAhead();
  if (epochAhead != 0) slice_.flags |= OutputFlag::BEHIND;
  if (slice_.connection->state == State::BROKEN) slice_.flags |= OutputFlag::CLOSE;
  const auto outputBytes = static_cast<size_t>(slice_.out - output.at);
  worker_.counters().bytesOut += outputBytes;
  return {outputBytes, slice_.flags, epochAhead};
}

size_t Session::run(std::string_view bytes) {
  const Connection& connection = *slice_.connection;
  if (connection.state == State::LINK || connection.state == State::FORWARDING) return runReplies(bytes);
  if (connection.state == State::FEED) return runFeed(bytes);
  return connection.redis == nullptr ? henge_.run(bytes) : redis_.run(bytes);
}

void Session::runLongTask() {
  Connection& connection = *slice_.connection;
  redis::LongTask& task = connection.longTasks.front();
  const bool hasEnded = connection.isRefusing() || (mayGrow(connection) && runner_.goOn(task));
  if (connection.isRefusing()) runner_.giveUp(task);
  // Even a quantum that only waits is a slow one, so that it comes once a round.
  if (!slice_.budget.isLow()) slice_.budget.spendStep();
  if (!hasEnded && !mayGrow(connection)) task.putAside();
  if (!hasEnded) return;
  connection.longTasks.pop_front();
  connection.hasLargeTask = false;
}

// A task may hold 200 MiB, so large ones run one after the other, and small ones too while connections hold much. A
// client that does not read loses its place.
bool Session::mayGrow(Connection& connection) {
  const bool isCrowded = connections_.heldBytes() > SIDE_BY_SIDE_BYTES_MAX;
  if (connection.hasLargeTask || (!isCrowded && !connection.longTasks.front().isLarge())) return true;
  if (Connection* last = connections_.find(lastLarge_)) {
    if (last->hasLargeTask && !last->isWaiting()) return false;
    last->hasLargeTask = false;
  }
  lastLarge_ = connection.number;
  connection.hasLargeTask = true;
  return true;
}

// Runs the connection's backlog. An incomplete frame gets only the bytes that it lacks, so that the rest of the input
// is run without being copied. Returns the rest.
std::string_view Session::runBacklog(std::string_view input) {
  GrowingBuffer& backlog = slice_.connection->backlog;
  while (slice_.mayGoOn()) {
    slice_.spare = backlog.bytes();
    const size_t used = run(backlog.view());
    slice_.spare = nullptr;
    backlog.consume(used);
    slice_.connection->heldBytes -= std::min(used, slice_.connection->heldBytes);
    if (!slice_.mayGoOn() || backlog.isEmpty() || input.empty()) break;
    const bool isFramed = slice_.connection->redis == nullptr;
    const size_t taken = isFramed ? std::min(missingBytes(backlog.view()), input.size()) : input.size();
    backlog.append(input.substr(0, taken));
    input.remove_prefix(taken);
  }
  return input;
}

// Takes in the responses at the beginning of `bytes`, which came on a link or a forwarding connection; returns their
// length.
size_t Session::runReplies(std::string_view bytes) {
  Connection& connection = *slice_.connection;
  const bool isLink = connection.state == State::LINK;
  if (!isLink && !bytes.empty()) forwarder_.noteBytes(connection.number, slice_.nowMs);
  size_t used = 0;
  Reply reply;
  while (slice_.mayGoOn()) {
    const bool isPossible = parseReply(bytes.substr(used), isLink ? peerFrameBytesMax() : FORWARDED_BYTES_MAX, &reply);
    if (isPossible && reply.frameBytes == 0) break;
    const std::string_view frame = bytes.substr(used, reply.frameBytes);
    used += reply.frameBytes;
    const int32_t number = connection.number;
    if (isPossible && isLink && heartbeats_.hear(number, reply)) continue;
    if (isPossible && (isLink ? leader().hear(number, reply) : forwarder_.hear(number, reply, frame, slice_.nowMs)))
      continue;
    connection.state = State::BROKEN;
    const bool isFarewell = isPossible && !isLink && (reply.hints & protocol::Hint::FAREWELL) != 0;
    if (!isFarewell) worker_.counters().protocolErrors++;
  }
  return used;
}

size_t Session::runFeed(std::string_view bytes) {
  Connection& connection = *slice_.connection;
  if (!bytes.empty()) channels_.noteBytes(connection.number);
  size_t used = 0;
  FeedFrame frame;
  for (size_t frameBytes = 0; slice_.mayGoOn(); used += frameBytes) {
    const bool isValid = parseFeedFrame(bytes.substr(used), &frame, &frameBytes);
    if (isValid && frameBytes == 0) break;
    if (slice_.budget.isLow()) {
      slice_.flags |= OutputFlag::MORE;
      break;
    }
    if (isValid && channels_.hear(connection.number, frame)) continue;
    connection.state = State::BROKEN;
    worker_.counters().protocolErrors++;
  }
  return used;
}

// Keeps the rest of a read in the backlog: an incomplete frame, or frames that must wait.
void Session::keep(std::string_view rest) {
  GrowingBuffer& backlog = slice_.connection->backlog;
  if (slice_.connection->state != State::BROKEN) refuseExcess(backlog.size() + rest.size());
  if (slice_.connection->state == State::BROKEN) {
    backlog.clear();
    slice_.connection->heldBytes = 0;
    return;
  }
  const bool beginsFrame = backlog.isEmpty() && !rest.empty() && slice_.mayGoOn();
  if (beginsFrame && slice_.connection->gate.isPeer)
    backlog.bytes()->reserve(std::min(rest.size() + missingBytes(rest), PEER_RESERVED_BYTES_MAX));
  backlog.append(rest);
  if (!slice_.mayGoOn() && slice_.connection->heldBytes == 0) {
    slice_.connection->heldBytes = backlog.size();
    slice_.connection->heldSinceMs = slice_.nowMs;
  }
}

void Session::hold(int32_t number, std::string_view input) {
  Connection& connection = *connections_.find(number);
  connection.backlog.append(input);
  if (!connection.isPaused()) connection.input = Input::READY;
  worker_.counters().bytesIn += input.size();
}

// Ends the connection if its backlog would exceed its limit.
void Session::refuseExcess(size_t bytes) {
  Connection& connection = *slice_.connection;
  size_t frameBytes = std::max(connection.gate.frameBytesMax, slice_.frameBytesMax);
  if (connection.state == State::LINK) frameBytes = peerFrameBytesMax();
  if (connection.state == State::FORWARDING) frameBytes = FORWARDED_BYTES_MAX;
  if (connection.redis != nullptr || connection.isFeed()) {
    const size_t bytesMax = connection.isFeed() ? feedFrameBytesMax() : redis::COMMAND_BYTES_MAX;
    if (bytes > bytesMax + HELD_BYTES_MAX) connection.state = State::BROKEN;
  } else if (connection.state == State::WAITING && bytes > WAITING_BYTES_MAX) {
    henge_.breakOff(0, Status::PROTOCOL_ERROR, "Wait for the answer to HELLO before sending this much");
  } else if (bytes > frameBytes + HELD_BYTES_MAX) {
    henge_.breakOff(0, Status::BUSY, "Answers are not being read");
  }
}

uint64_t Session::sent() {
  const uint64_t tookNs = slice_.clock() - slice_.beganNs;
  for (uint32_t i = 0; i < TIMED; i++) {
    if (slice_.ran[i] != 0) worker_.counters().durations[i].add(tookNs, slice_.ran[i]);
  }
  return tookNs;
}

}  // namespace henge
