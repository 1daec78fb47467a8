#include "session.h"

#include <algorithm>
#include <cassert>
#include <cstring>
#include <iterator>
#include <utility>

namespace henge {

namespace {

using protocol::Opcode;
using protocol::Status;
using State = Connection::State;

constexpr size_t ROLE_AT = 6;  // offset of the role in HELLO's extras
constexpr uint64_t NANOSECONDS_PER_MS = 1'000'000;

// Another node may have a higher --max-value. Its frames must not break the link; the store drops what is too large.
size_t peerFrameBytesMax() {
  return frameBytesMax(protocol::Limit::VALUE_BYTES_MAX);
}

}  // namespace

Session::Session(Worker& worker, uint32_t valueBytesMax, Clock clock)
    : worker_(worker),
      frameBytesMax_(frameBytesMax(valueBytesMax)),
      clock_(std::move(clock)),
      owed_(connections_),
      leader_(worker, owed_, frameBytesMax_),
      follower_(worker),
      watchers_(worker) {
}

void Session::greet(int32_t number, uint8_t role, uint16_t node, std::shared_ptr<const Rights> rights) {
  Connection* connection = connections_.find(number);
  assert(connection != nullptr);
  if (connection->state != State::WAITING && connection->state != State::CHALLENGED) return;
  connection->state = State::OPEN;
  connection->gate.expects = Gate::Expects::REQUESTS;
  connection->gate.isPeer = role == protocol::Role::PEER;
  connection->gate.frameBytesMax = connection->gate.isPeer ? peerFrameBytesMax() : frameBytesMax_;
  connection->gate.rights = std::move(rights);
  connection->node = connection->gate.isPeer ? node : uint16_t{0};
}

void Session::disconnect(int32_t number) {
  Connection* connection = connections_.find(number);
  if (connection == nullptr) return;
  leader_.linkDown(number);
  watchers_.remove(number);
  backlogBytes_ -= connection->backlog.size();
  if (connection->controlFrames > 0) {
    const auto isItsOwn = [number](const ControlFrame& frame) { return frame.connection == number; };
    control_.erase(std::remove_if(control_.begin(), control_.end(), isItsOwn), control_.end());
  }
  connections_.remove(number);
}

bool Session::linkUp(int32_t number, uint16_t node) {
  Connection* connection = connections_.find(number);
  assert(connection != nullptr);
  if (connection->state != State::GREETING || !connection->backlog.isEmpty()) return false;
  if (!leader_.linkUp(number, node)) return false;
  connection->state = State::LINK;
  connection->node = node;
  return true;
}

void Session::sendOwed(const std::function<void(int32_t, std::string_view)>& send) {
  owed_.take([&](int32_t number, std::string_view frames) {
    worker_.counters().bytesOut += frames.size();
    send(number, frames);
  });
}

size_t Session::backlogBytes(int32_t number) {
  const Connection* connection = connections_.find(number);
  return connection == nullptr ? 0 : connection->backlog.size();
}

void Session::tick() {
  worker_.tick();
  leader_.look(clock_());
  watchers_.tick();
}

std::vector<ControlFrame> Session::takeControl() {
  controlTurn_++;
  std::vector<ControlFrame> taken;
  std::vector<ControlFrame> left;
  for (ControlFrame& frame : control_) {
    Connection& connection = *connections_.find(frame.connection);
    const bool isClients = connection.state == State::OPEN && connection.node == 0;
    if (isClients && connection.controlTurn == controlTurn_) {
      left.push_back(std::move(frame));
      continue;
    }
    connection.controlTurn = controlTurn_;
    connection.controlFrames--;
    taken.push_back(std::move(frame));
  }
  control_ = std::move(left);
  return taken;
}

Outcome Session::execute(int32_t number, std::string_view input, Output output) {
  assert(output.bytes >= outputBytesMin());
  connection_ = connections_.find(number);
  assert(connection_ != nullptr);
  beganNs_ = clock_();
  ran_.fill(0);
  worker_.counters().bytesIn += input.size();
  out_ = output.at;
  end_ = output.at + output.bytes - LAST_WORDS_BYTES;
  flags_ = 0;
  walks_ = 0;
  hiddenBytes_ = 0;
  nowMs_ = beganNs_ / NANOSECONDS_PER_MS;
  if (connection_->state == State::GREETING) connection_->gate.frameBytesMax = helloFrameBytesMax();

  worker_.beginChunk();
  leader_.look(beganNs_);
  if (!connection_->backlog.isEmpty()) input = runBacklog(input);
  if (connection_->backlog.isEmpty() && mayGoOn()) input.remove_prefix(run(input));
  follower_.acknowledge(&out_);
  keep(input);

  uint32_t epochAhead = (flags_ & OutputFlag::BEHIND) != 0 ? follower_.epochAhead() : 0;
  if (connection_->state == State::LINK) epochAhead = leader_.takeEpochAhead();
  if (epochAhead != 0) flags_ |= OutputFlag::BEHIND;
  if (connection_->state == State::BROKEN) flags_ |= OutputFlag::CLOSE;
  const auto outputBytes = static_cast<size_t>(out_ - output.at);
  worker_.counters().bytesOut += outputBytes;
  return {outputBytes, flags_, epochAhead};
}

// Runs the connection's backlog. An incomplete frame gets only the bytes that it lacks, so that the rest of the input
// is run without being copied. Returns the rest.
std::string_view Session::runBacklog(std::string_view input) {
  Waiting& backlog = connection_->backlog;
  while (mayGoOn()) {
    const size_t used = run(backlog.view());
    backlog.consume(used);
    backlogBytes_ -= used;
    connection_->heldBytes -= std::min(used, connection_->heldBytes);
    if (!mayGoOn() || backlog.isEmpty() || input.empty()) break;
    const size_t taken = std::min(missingBytes(backlog.view()), input.size());
    backlog.bytes()->append(input.substr(0, taken));
    backlogBytes_ += taken;
    input.remove_prefix(taken);
  }
  return input;
}

// Runs the complete frames at the beginning of `bytes` while the connection may go on; returns their length.
size_t Session::runRequests(std::string_view bytes) {
  size_t used = 0;
  while (mayGoOn()) {
    Sentence sentence;
    size_t count = 0;
    bool isOther = false;
    for (size_t at = used; count < BATCH && !isOther; at = frameEnds_[count++]) {
      if (!parse(bytes.substr(at), connection_->gate, &requests_[count], &operations_[count], &sentence)) break;
      frameEnds_[count] = at + requests_[count].frameBytes;
      const Request::Kind kind = requests_[count].kind;
      isOther = kind != Request::Kind::OPERATION && kind != Request::Kind::REPLICATE;
    }
    if (count == 0) break;
    if (used > 0 && isSliceOver()) {
      flags_ |= OutputFlag::MORE;
      break;
    }

    const size_t operations = isOther ? count - 1 : count;
    size_t done = runOperations(operations);
    if (connection_->node == 0) {
      connection_->requests += done;
      keySample_.add(operations_.data(), done);
    }
    if (done == operations && isOther && runOther(done, sentence)) done++;
    if (done > 0) used = frameEnds_[done - 1];
  }
  return used;
}

// Takes in the answers at the beginning of `bytes`, which came on a link; returns their length.
size_t Session::runReplies(std::string_view bytes) {
  size_t used = 0;
  Reply reply;
  while (mayGoOn()) {
    const bool isPossible = parseReply(bytes.substr(used), peerFrameBytesMax(), &reply);
    if (isPossible && reply.frameBytes == 0) break;
    used += reply.frameBytes;
    if (isPossible && leader_.hear(connection_->connection, reply)) continue;
    connection_->state = State::BROKEN;
    worker_.counters().protocolErrors++;
  }
  return used;
}

// Runs the first `count` of the parsed operations while the output has room; returns how many were run.
size_t Session::runOperations(size_t count) {
  if (count > 0) worker_.prepare(operations_.data(), count);
  for (size_t i = 0; i < count; i++) {
    if (!hasRoom()) {
      flags_ |= OutputFlag::MORE;
      return i;
    }
    const bool isPeers = requests_[i].kind == Request::Kind::REPLICATE;
    if (isPeers && !runPeers(i)) return i;
    countRequest(operations_[i].opcode);
    if (!isPeers) runOperation(i);
  }
  return count;
}

void Session::runOperation(size_t index) {
  const Request& request = requests_[index];
  Operation& operation = operations_[index];
  operation.acksNeeded = leader_.votesFor(operation);
  if (hasExpired(index)) return answer(request, Status::EXPIRED);
  if (operation.acksNeeded > 0 && leader_.isFull()) return answer(request, Status::BUSY);
  const Answer met = worker_.execute(operation, valuePlace(out_, operation));
  if (operation.opcode == Opcode::APPEND) hiddenBytes_ += static_cast<size_t>(met.number);
  const size_t bytes = encodeAnswer(out_, request.id, operation, met);
  const uint64_t waitMs = request.deadlineMs > 0 ? request.deadlineMs : Leader::WAIT_MS;
  const Timed timed = timedOf(operation.opcode);
  const Asker asker{connection_->connection, request.id, nowMs_ + waitMs, beganNs_, timed};
  bool isPutBy = false;
  if (operation.opcode != Opcode::GET || wantsLease(operation)) {
    isPutBy = leader_.write(asker, operation, {out_, bytes});
  } else if (operation.acksNeeded > 0 && (met.status == Status::OK || met.status == Status::NOT_FOUND)) {
    leader_.read(asker, operation, met, {out_, bytes});
    isPutBy = true;
  }
  if (!isPutBy) {
    out_ += bytes;
    return;
  }
  ran_[static_cast<size_t>(timed)]--;
  hiddenBytes_ += bytes;
}

// Runs a parsed frame of another node. False: it must wait for its epoch (BEHIND), or for the next turn (MORE).
bool Session::runPeers(size_t index) {
  const Request& request = requests_[index];
  Operation& operation = operations_[index];
  const uint16_t node = connection_->node;
  if (node == 0) {
    refuse(request, "Only numbered nodes may send this");
    return true;
  }
  // Only items may exceed this node's own limit. The answers to other frames grow with them, and must fit the output.
  const bool hasItems = operation.opcode == Opcode::REPLICATE || operation.opcode == Opcode::ITEMS;
  if (!hasItems && request.frameBytes > frameBytesMax_) {
    breakOff(request.id, Status::PROTOCOL_ERROR, "Only a frame with items may be this long");
    return true;
  }
  Follower::Ran ran = Follower::Ran::BROKEN;
  if (operation.opcode == Opcode::REPLICATE) ran = follower_.replicate(request, operation, node, &out_);
  else if (operation.opcode == Opcode::ITEMS)
    ran = follower_.items(request, operation.value, node, &connection_->itemsProgress, &out_);
  else if (operation.opcode == Opcode::QUERY) ran = follower_.query(request, &operation, node, &out_);
  else if (operation.opcode == Opcode::USED) ran = follower_.used(request, operation.value, &out_);
  else ran = follower_.slots(request, operation, node, &out_);
  if (ran == Follower::Ran::BROKEN) breakOff(request.id, Status::PROTOCOL_ERROR, "This frame has an invalid record");
  if (ran == Follower::Ran::BEHIND) flags_ |= OutputFlag::BEHIND;
  if (ran == Follower::Ran::UNFINISHED) flags_ |= OutputFlag::MORE;
  return ran != Follower::Ran::BEHIND && ran != Follower::Ran::UNFINISHED;
}

// Runs a parsed request that is not an operation on one key. False: it must wait for the next chunk, or for its epoch.
bool Session::runOther(size_t index, const Sentence& sentence) {
  const Request& request = requests_[index];
  const Operation& operation = operations_[index];
  const bool isWalk = request.kind == Request::Kind::WALK;
  if (!hasRoom() || (isWalk && walks_ == WALKS_MAX)) {
    flags_ |= OutputFlag::MORE;
    return false;
  }
  if (request.kind == Request::Kind::NODES) return runPeers(index);
  if (request.kind == Request::Kind::BROKEN) {
    breakOff(request.id, Status::PROTOCOL_ERROR, sentence.text);
  } else if (request.kind == Request::Kind::REFUSED) {
    refuse(request, sentence.text);
  } else if (hasExpired(index)) {
    answer(request, Status::EXPIRED);
  } else if (isWalk) {
    walks_++;
    countRequest(operation.opcode);
    runWalk(request, operation);
  } else if (request.kind == Request::Kind::CONTROL) {
    queueControl(request, operation);
  } else if (request.kind == Request::Kind::WATCH) {
    runWatch(request, operation.value);
  } else {
    answer(request, Status::OK);
  }
  return true;
}

void Session::runWatch(const Request& request, std::string_view prefixes) {
  uint64_t next = 0;
  if (watchers_.set(connection_->connection, prefixes, &next)) out_ += encodeScan(out_, request.id, next, 0);
  else refuse(request, "Watch fewer or shorter prefixes, or the empty one");
}

void Session::runWalk(const Request& request, const Operation& operation) {
  const std::string_view prefix = operation.key;
  if (operation.opcode == Opcode::SCAN) {
    KeyList list{keysPlace(out_), frameBytesMax_ - SCAN_OVERHEAD_BYTES, request.keysWanted};
    const bool isForValues = (operation.flags & protocol::RequestFlag::FOR_VALUES) != 0;
    if (isForValues) list.valueBytesWanted = protocol::Limit::SCAN_VALUE_BYTES;
    const uint64_t next = worker_.scan(request.cursor, prefix, &list);
    out_ += encodeScan(out_, request.id, next, list.bytes);
    return;
  }
  ClearStep step{0, request.horizon, 0};
  const auto send = [this](const Written& written) { leader_.send(written); };
  const Cleared cleared = worker_.clear(request.cursor, prefix, &step.horizon, &step.next, send);
  if (cleared.status != Status::OK && cleared.deleted == 0) {
    // Not MOVED for a slot that was given away, or the client would ask another node: this node soon drops the key.
    return answer(request, cleared.status == Status::MOVED ? Status::NOT_READY : cleared.status);
  }
  step.deleted = cleared.deleted;
  out_ += encodeClear(out_, request.id, step);
}

// Busy clients must keep out neither new clients nor other nodes: a refused heartbeat ends a link.
bool Session::mayQueueControl() const {
  const bool isFull = control_.size() >= CONTROL_FRAMES_MAX && connection_->node == 0;
  return connection_->controlFrames < (isFull ? 1 : CONTROL_FRAMES_OF_ONE_MAX);
}

void Session::queueControl(const Request& request, const Operation& operation) {
  if (!mayQueueControl()) return answer(request, Status::BUSY);
  if (connection_->node == 0 && operation.value.size() > CONTROL_VALUE_BYTES_MAX)
    return answer(request, Status::TOO_LARGE);
  connection_->controlFrames++;
  if (operation.opcode == Opcode::HELLO) {
    // Nodes must authenticate, and so must clients that name a user.
    const bool mustAuthenticate = request.extras[ROLE_AT] == protocol::Role::PEER || !operation.value.empty();
    connection_->state = mustAuthenticate ? State::CHALLENGED : State::WAITING;
    if (mustAuthenticate) connection_->gate.expects = Gate::Expects::PROOF;
  } else if (operation.opcode == Opcode::AUTHENTICATE) {
    connection_->state = State::WAITING;
  }
  control_.push_back({connection_->connection, connection_->node, request.id, operation.opcode,
                      std::string(request.extras), std::string(operation.key), std::string(operation.value)});
}

// Writes the connection's last answer, and marks it as broken. keep() drops its other bytes, which run() still reads.
void Session::breakOff(uint32_t requestId, Status status, std::string_view sentence) {
  follower_.acknowledge(&out_);
  out_ += encodeSentence(out_, requestId, status, sentence);
  connection_->state = State::BROKEN;
  if (status == Status::PROTOCOL_ERROR) worker_.counters().protocolErrors++;
}

// Keeps the rest of a chunk in the backlog: an incomplete frame, or frames that must wait.
void Session::keep(std::string_view rest) {
  Waiting& backlog = connection_->backlog;
  if (connection_->state != State::BROKEN) refuseExcess(backlog.size() + rest.size());
  if (connection_->state == State::BROKEN) {
    backlogBytes_ -= backlog.size();
    backlog.clear();
    connection_->heldBytes = 0;
    return;
  }
  backlog.bytes()->append(rest);
  backlogBytes_ += rest.size();
  if (!mayGoOn() && connection_->heldBytes == 0) {
    connection_->heldBytes = backlog.size();
    connection_->heldSinceMs = nowMs_;
  }
}

void Session::hold(int32_t number, std::string_view input) {
  connections_.find(number)->backlog.bytes()->append(input);
  backlogBytes_ += input.size();
  worker_.counters().bytesIn += input.size();
}

// Ends the connection if its backlog would exceed its limit.
void Session::refuseExcess(size_t bytes) {
  const bool isPeer = connection_->gate.isPeer || connection_->state == State::LINK;
  if (connection_->state == State::WAITING && bytes > WAITING_BYTES_MAX) {
    breakOff(0, Status::PROTOCOL_ERROR, "Wait for the answer to HELLO before sending this much");
  } else if (bytes > (isPeer ? peerFrameBytesMax() : frameBytesMax_) + HELD_BYTES_MAX) {
    breakOff(0, Status::BUSY, "Answers are not being read");
  }
}

bool Session::hasExpired(size_t index) const {
  const uint16_t deadlineMs = requests_[index].deadlineMs;
  if (deadlineMs == 0 || frameEnds_[index] > connection_->heldBytes) return false;
  return nowMs_ - connection_->heldSinceMs >= deadlineMs;
}

uint64_t Session::sent() {
  const uint64_t tookNs = clock_() - beganNs_;
  for (uint32_t i = 0; i < TIMED; i++) {
    if (ran_[i] != 0) worker_.counters().durations[i].add(tookNs, ran_[i]);
  }
  return tookNs;
}

}  // namespace henge
