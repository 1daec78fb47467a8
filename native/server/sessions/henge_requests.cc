#include "henge_requests.h"

#include <algorithm>
#include <cstdio>

#include "../../commands/repeats.h"
#include "../../protocol/peer/tasks.h"
#include "../../store/databases.h"

namespace henge {

namespace {

using protocol::Opcode;
using protocol::Status;
using State = Connection::State;

// Offsets in HELLO's extras.
constexpr size_t ROLE_AT = 6;

ClearScope scopeOf(const Operation& clear) {
  const uint8_t spares = clear.key.empty() ? Spares::DATABASES : 0;
  ClearScope scope{clear.key, spares, (clear.flags & protocol::RequestFlag::LOCAL) != 0};
  if ((clear.flags & protocol::RequestFlag::REPLAYED) != 0)
    scope.spares = hasDatabasePrefix(clear.key) ? Spares::LOCAL : Spares::ALL;
  return scope;
}

// Without a target, a forwarder may send two writes of one key to different nodes.
bool isUntargetedFollower(const Connection& connection, const Request& request) {
  return request.isFollower && connection.forwarding.isOn && connection.forwarding.target == 0;
}

}  // namespace

size_t HengeRequests::run(std::string_view bytes) {
  if (slice_.connection->isPaused() && backPressure_.holds(*slice_.connection)) slice_.flags |= OutputFlag::WAIT;
  if (slice_.connection->deferred != nullptr) runDeferred();
  bytes_ = bytes;
  size_t used = 0;
  while (slice_.mayGoOn()) {
    Sentence sentence;
    size_t count = 0;
    bool isOther = false;
    for (size_t at = used; count < TimeSlice::BATCH && !isOther; at = frameEnds_[count++]) {
      if (!parseNext(bytes.substr(at), count, &sentence)) break;
      frameEnds_[count] = at + requests_[count].frameBytes;
      const Request::Kind kind = requests_[count].kind;
      isOther = kind != Request::Kind::OPERATION && kind != Request::Kind::REPLICATE;
    }
    if (count == 0) break;
    if (slice_.connection->deferred != nullptr) slice_.connection->deferred->arrivals += count;
    // A message for many subscribers takes long. Short quanta would cost each of them a system call for a few messages.
    const bool isMessage = requests_[0].kind == Request::Kind::CHANNEL;
    if (used > 0 && !isMessage && slice_.isSliceOver()) {
      slice_.flags |= OutputFlag::MORE;
      break;
    }

    const size_t operations = isOther ? count - 1 : count;
    size_t done = runOperations(operations);
    if (slice_.connection->node == 0) {
      slice_.connection->requests += done;
      if (done > 0) logOperations(done);
      if (!slice_.connection->forwarding.isOn) keySample_.add(operations_.data(), done);
    }
    if (done == operations && isOther && runOther(done, sentence)) done++;
    if (done > 0) used = frameEnds_[done - 1];
  }
  return used;
}

// Parses a frame, and checks the user's rights to it. False: it is incomplete.
bool HengeRequests::parseNext(std::string_view bytes, size_t index, Sentence* sentence) {
  Request& request = requests_[index];
  if (!parse(bytes, slice_.connection->gate, &request, &operations_[index], sentence)) return false;
  const Rights* rights = slice_.connection->rights.get();
  if (rights == nullptr || request.kind == Request::Kind::BROKEN || request.kind == Request::Kind::REFUSED) return true;
  if (rights->admit(&operations_[index])) return true;
  request.kind = Request::Kind::REFUSED;
  snprintf(sentence->text, sizeof sentence->text,
           "This user may not do that: it lacks the role, or the key begins with none of its prefixes");
  return true;
}

// Runs the first `count` of the parsed operations while the output has room; returns how many were run.
size_t HengeRequests::runOperations(size_t count) {
  if (count > 0) worker_.prepare(operations_.data(), count);
  noted_ = count > 1 && worker_.shared().isFollowed() ? noteTogether(count) : 0;
  for (size_t i = 0; i < count; i++) {
    if (!slice_.hasRoom()) {
      slice_.flags |= OutputFlag::MORE;
      return i;
    }
    slice_.budget.spendRequest(requests_[i].frameBytes);
    statuses_[i].reset();
    if (slice_.connection->forwarding.isOn) {
      if (!mayForward()) return i;
      if (forward(i)) continue;
      keySample_.add(&operations_[i], 1);  // a key is sampled only where it is run
    }
    const bool isPeers = requests_[i].kind == Request::Kind::REPLICATE;
    if (isPeers && !runPeers(i)) return i;
    if (!isPeers && mayHaveToWait() && deferOperation(i)) {
      if (slice_.flags != 0) return i;
      continue;
    }
    if (!isPeers) statuses_[i] = runOperation(i);
    if (statuses_[i] == Status::BUSY && (slice_.flags & OutputFlag::WAIT) != 0) return i;
    if (!isReport(operations_[i])) countRequest(operations_[i].opcode);
  }
  return count;
}

// With the time that the frame has waited to run.
uint64_t HengeRequests::tookNs(size_t index) const {
  return slice_.clock() - slice_.beganNs + waitedMs(index) * 1'000'000;
}

uint64_t HengeRequests::waitedMs(size_t index) const {
  if (resumed_ != nullptr) return slice_.nowMs - resumed_->sinceMs;
  return frameEnds_[index] <= slice_.connection->heldBytes ? slice_.nowMs - slice_.connection->heldSinceMs : 0;
}

void HengeRequests::logOperations(size_t count) {
  const uint64_t took = tookNs(0);
  if (!logger_.wants(took)) return;
  for (size_t i = 0; i < count; i++) {
    const std::optional<Status> status = statuses_[i];
    if (status) logger_.log(*slice_.connection, operations_[i], *status, took);
  }
}

// The writes of a batch share one note, which is cheaper than a note each. It has the longest wait of any of them.
uint32_t HengeRequests::noteTogether(size_t count) {
  static_assert(TimeSlice::BATCH <= 32, "a bit for each operation");
  if (slice_.connection->isRefusing() || slice_.connection->forwarding.target != 0) return 0;
  uint64_t waitMs = 0;
  for (size_t i = 0; i < count; i++) {
    if (hasExpired(i)) return 0;
    waitMs = std::max(waitMs, Leader::waitMsFor(requests_[i].deadlineMs));
  }
  Asker asker;
  asker.deadlineMs = slice_.nowMs + waitMs;
  return executor_.noteTogether(operations_.data(), count, asker, &note_);
}

// None: the response waits for other nodes. BUSY with the flag WAIT: the request has no response, and is to run again.
std::optional<Status> HengeRequests::runOperation(size_t index) {
  const Request& request = requests_[index];
  Operation& operation = operations_[index];
  if (const std::optional<Status> refusal = refusalOf(index)) {
    noteOrder(index, {*refusal});
    respond(request, *refusal);
    return refusal;
  }
  const Asker asker = askerOf(index);
  const uint64_t busyBefore = worker_.counters().busy;
  OperationResult met;
  char* const value = valuePlace(slice_.out, operation);
  const bool isFinished = (noted_ >> index & 1) != 0 ? executor_.runNoted(note_, &operation, asker, value, &met)
                                                     : executor_.run(&operation, asker, value, &met);
  const bool isLength = traitsOf(operation.opcode).result == protocol::Result::LENGTH;
  slice_.budget.spendBytes(isLength ? static_cast<size_t>(met.number) : met.valueBytes);
  if (met.status == Status::MOVED && slice_.connection->forwarding.isOn) {
    routes_.reroute(operation.slot, routes_.self());
    met.status = Status::NOT_READY;
  }
  if (isFinished && met.status == Status::BUSY && backPressure_.pause(*slice_.connection, slice_.nowMs)) {
    slice_.flags |= OutputFlag::WAIT;
    return met.status;
  }
  noteOrder(index, {met.status, met.hints, met.encoding, {value, met.valueBytes}});
  if (isFinished) {
    // The store has counted its own refusals. This one is for lack of room to wait for replicas.
    if (met.status == Status::BUSY && worker_.counters().busy == busyBefore) {
      worker_.counters().busy++;
      met.status = backPressure_.refusalFor(*slice_.connection);
    }
    if (asker.isSlowed) met.hints |= protocol::Hint::SERVER_BUSY;
    slice_.out += encodeResponse(slice_.out, request.id, operation, met);
    return met.status;
  }
  if (asker.ticket != NO_TICKET) slice_.connection->gathering.beginWrite(asker.ticket);
  slice_.ran[static_cast<size_t>(asker.timed)]--;
  return std::nullopt;
}

Asker HengeRequests::askerOf(size_t index) const {
  const Request& request = requests_[index];
  const Opcode opcode = operations_[index].opcode;
  const uint64_t beganMs = resumed_ == nullptr || request.deadlineMs == 0 ? slice_.nowMs : resumed_->sinceMs;
  const uint64_t deadlineMs = beganMs + Leader::waitMsFor(request.deadlineMs);
  const uint32_t flow = flowOf(originOf(request), opcode == Opcode::DELETE, request.frameBytes);
  const Timed timed = traitsOf(opcode).timed;
  const bool isSlowed = resumed_ != nullptr && resumed_->asker.isSlowed;
  // A forwarder's writes are those of many clients, which must not wait for each other.
  const uint64_t batch = isWrite(opcode) && !slice_.connection->isOfNode() ? outboxes_.batch() : NO_TICKET;
  return {&outboxes_, batch, slice_.connection->number, request.id, deadlineMs, slice_.beganNs, timed, flow, isSlowed};
}

std::optional<Status> HengeRequests::refusalOf(size_t index) const {
  const Connection& connection = *slice_.connection;
  if (isUntargetedFollower(connection, requests_[index])) return Status::UNSUPPORTED;
  const bool isHalted = resumed_ == nullptr ? connection.order.halts(requests_[index].follows) : resumed_->isHalted;
  if (isHalted) return Status::OUT_OF_TURN;
  if (hasExpired(index)) return Status::EXPIRED;
  if (connection.isRefusing()) return Status::NOT_READY;
  return std::nullopt;
}

void HengeRequests::noteOrder(size_t index, const WriteResponse& response) {
  const Opcode opcode = operations_[index].opcode;
  if (!isWrite(opcode)) return;
  const bool halts = haltsFollower(opcode, response);
  if (resumed_ == nullptr) slice_.connection->order.note(requests_[index].id, halts);
  else noteResumedOrder(halts);
}

// False: the client has too much under way, or too much to read.
bool HengeRequests::mayForward() {
  const Forwarding& forwarding = slice_.connection->forwarding;
  if (slice_.connection->unsent.bytes() > Window::BYTES_MAX) slice_.flags |= OutputFlag::MORE;
  else if (!forwarding.hasRoom() || forwarder_.isCrowdedBy(forwarding.bytes)) slice_.flags |= OutputFlag::WAIT;
  return slice_.flags == 0;
}

// Sends a client's request to its target, or to the leader of its key. False: it is for this node.
bool HengeRequests::forward(size_t index) {
  const Request& request = requests_[index];
  const Operation& operation = operations_[index];
  Connection& connection = *slice_.connection;
  const bool isKeyed = request.kind == Request::Kind::OPERATION;
  uint16_t node = connection.forwarding.target;
  if (node == 0) node = isKeyed ? routes_.leaderOf(operation.slot) : routes_.self();
  if (node == routes_.self() || hasExpired(index) || isUntargetedFollower(connection, request)) return false;
  // The target sees only this node's connection, and cannot tell that the write may have been repeated elsewhere.
  const uint32_t epoch = worker_.copies().slots.installedEpoch();
  if (isWrite(operation.opcode) && operation.sendersEpoch != 0 && operation.sendersEpoch < epoch) {
    OperationResult moved = resultWith(Status::MOVED);
    moved.epoch = epoch;
    noteOrder(index, {Status::MOVED});
    slice_.out += encodeResponse(slice_.out, request.id, operation, moved);
    return true;
  }
  Relayed relayed;
  relayed.frame = frameOf(index);
  relayed.flags = operation.flags;
  if (operation.hasMoment && operation.opcode == Opcode::GET) relayed.flags |= protocol::RequestFlag::WANT_MOMENT;
  if (request.deadlineMs != 0) relayed.deadlineMs = static_cast<uint16_t>(request.deadlineMs - waitedMs(index));
  relayed.isWrite = isWrite(operation.opcode);
  const protocol::Traits& traits = traitsOf(operation.opcode);
  relayed.feature = protocol::holds(traits.needsFeatureIf, operation.flags) ? traits.feature : 0;
  if (request.isFollower) relayed.feature |= protocol::Feature::ORDER;
  if (operation.firstTry.earliestMs != 0) relayed.feature |= protocol::Feature::REPEATS;
  relayed.follows = request.follows;
  const bool hasResult = traits.result != protocol::Result::NONE;
  relayed.hidesValue = isKeyed && operation.detail == Detail::ENCODING && !hasResult;
  relayed.node = node;
  relayed.slot = isKeyed ? operation.slot : uint16_t{0};
  const Status status = forwarder_.relay(connection, relayed, slice_.nowMs);
  // A node that cannot be reached may have handed the slot over, and cannot say so.
  if (status == Status::NOT_READY && connection.forwarding.target == 0 && node != 0)
    routes_.reroute(relayed.slot, node);
  if (status == Status::OK) return true;
  noteOrder(index, {status});
  respond(request, status);
  return true;
}

void HengeRequests::runTasks(const Request& request, std::string_view batch) {
  const int32_t connection = slice_.connection->number;
  const uint8_t level = std::min(static_cast<uint8_t>(request.extras[0]), WriteLevel::ALL);
  const redis::Origin origin{connection, request.id, flowOf(originOf(request), false, request.frameBytes)};
  if (!runner_.run({batch, level, origin, slice_.connection->longTasks, slice_.spare}, &outcomes_)) return;
  if (protocol::RESPONSE_HEADER_BYTES + outcomes_.size() <= slice_.frameBytesMax) {
    slice_.out += encodeRecords(slice_.out, request.id, Status::OK, outcomes_);
    return;
  }
  appendOutcomes(outboxes_.of(connection), request.id, &outcomes_);
  std::string().swap(outcomes_);
  slice_.budget.spendStep();
}

// Runs a parsed frame of another node. False: it must wait for its epoch (BEHIND), or for the next quantum (MORE).
bool HengeRequests::runPeers(size_t index) {
  const Request& request = requests_[index];
  Operation& operation = operations_[index];
  if (slice_.connection->node == 0) {
    refuse(request, "Only numbered nodes may send this");
    return true;
  }
  // Only items may exceed this node's own limit. The responses to other frames grow with them, and must fit the output.
  const bool hasItems = operation.opcode == Opcode::REPLICATE || operation.opcode == Opcode::ITEMS;
  if (!hasItems && request.frameBytes > slice_.frameBytesMax) {
    breakOff(request.id, Status::PROTOCOL_ERROR, "Only a frame with items may be this long");
    return true;
  }
  const Follower::Ran ran = follower_.run(request, &operation, *slice_.connection, &slice_.out);
  if (ran == Follower::Ran::BROKEN) breakOff(request.id, Status::PROTOCOL_ERROR, "This frame has an invalid record");
  if (ran == Follower::Ran::OUTDATED) breakOff(request.id, Status::BUSY, "This frame is older than forgotten clears");
  if (ran == Follower::Ran::BEHIND) slice_.flags |= OutputFlag::BEHIND;
  if (ran == Follower::Ran::UNFINISHED) slice_.flags |= OutputFlag::MORE;
  return ran != Follower::Ran::BEHIND && ran != Follower::Ran::UNFINISHED;
}

// Runs a parsed request that is not an operation on one key. False: it must wait for the next time slice, or for its
// epoch.
bool HengeRequests::runOther(size_t index, const Sentence& sentence) {
  const Request& request = requests_[index];
  const Operation& operation = operations_[index];
  const bool isWalk = request.kind == Request::Kind::WALK;
  if (!slice_.hasRoom()) {
    slice_.flags |= OutputFlag::MORE;
    return false;
  }
  if (resumed_ == nullptr && mayHaveToWait() && deferOther(index)) return slice_.flags == 0;
  // Tasks count their own work.
  slice_.budget.spendRequest(request.kind == Request::Kind::TASKS ? 0 : request.frameBytes);
  if (request.kind == Request::Kind::NODES) return runPeers(index);
  if (request.kind == Request::Kind::CHANNEL) return channels_.run(request, operation, hasExpired(index));
  const bool isClock = request.kind == Request::Kind::NOOP && operation.opcode == Opcode::CLOCK;
  Gate& gate = slice_.connection->gate;
  if (isClock && !gate.isForwarder) gate.epoch = std::max(gate.epoch, load<uint32_t>(request.extras.data()));
  const bool isForwarding = slice_.connection->forwarding.isOn;
  if (isForwarding && (isWalk || request.kind == Request::Kind::NOOP)) {
    if (!mayForward()) return false;
    if (forward(index)) return true;
  }
  if (isForwarding && request.kind == Request::Kind::WATCH && !mayForward()) return false;
  if (request.kind == Request::Kind::BROKEN) {
    breakOff(request.id, Status::PROTOCOL_ERROR, sentence.text);
  } else if (request.kind == Request::Kind::REFUSED) {
    noteOrder(index, {Status::REFUSED});
    refuse(request, sentence.text);
  } else if (hasExpired(index)) {
    respond(request, Status::EXPIRED);
  } else if (slice_.connection->isRefusing()) {
    respond(request, Status::NOT_READY);
  } else if (request.kind == Request::Kind::TASKS) {
    runTasks(request, operation.value);
  } else if (isForwarding && request.kind == Request::Kind::WATCH && slice_.connection->forwarding.target == 0) {
    refuse(request, "A connection that forwards gets events only from a target");
  } else if (isWalk) {
    slice_.budget.spendStep();
    countRequest(operation.opcode);
    runWalk(request, operation);
  } else if (request.kind == Request::Kind::CONTROL) {
    queueControl(request, operation);
  } else if (request.kind == Request::Kind::WATCH) {
    runWatch(request, operation.value);
  } else if (isClock) {
    const ClockReading reading = readClock(worker_.view());
    slice_.out += encodeClock(slice_.out, request.id, reading.nowMs, reading.name);
  } else {
    respond(request, Status::OK);
  }
  return true;
}

void HengeRequests::runWatch(const Request& request, std::string_view prefixes) {
  constexpr std::string_view TOO_MANY = "Watch fewer or shorter prefixes, or the empty one";
  Connection& connection = *slice_.connection;
  if (connection.forwarding.isOn) {
    const Status status = forwarder_.watch(connection, request.id, prefixes, slice_.nowMs);
    if (status == Status::REFUSED) refuse(request, TOO_MANY);
    else if (status != Status::OK) respond(request, status);
    return;
  }
  uint64_t next = 0;
  if (!watchers_.set(connection.number, prefixes, &next, connection.gate.isForwarder)) return refuse(request, TOO_MANY);
  connection.prefixBytes = prefixes.size();
  // Other clients' responses can keep a forwarding connection too full for the frame that reports a loss.
  if (connection.gate.isForwarder && watchers_.hasLost(connection.number)) next++;
  slice_.out += encodeScan(slice_.out, request.id, next, 0);
}

// Only the first step of a walk gets a line in the log.
void HengeRequests::runWalk(const Request& request, const Operation& operation) {
  const std::string_view prefix = operation.key;
  const auto log = [&](Status status) {
    const uint64_t took = slice_.clock() - slice_.beganNs;
    const bool isFirst = request.cursor == 0 && (operation.opcode == Opcode::SCAN || request.horizon == 0);
    if (isFirst && logger_.wants(took)) logger_.log(*slice_.connection, operation, status, took);
  };
  if (operation.opcode == Opcode::SCAN) {
    // The response may pass through a member that stores only values of the usual size.
    const size_t bytesMax = std::min(slice_.frameBytesMax, frameBytesMax(worker_.view().valueBytesUsual));
    KeyList list{keysPlace(slice_.out), bytesMax - SCAN_OVERHEAD_BYTES, request.keysWanted};
    const bool isForValues = (operation.flags & protocol::RequestFlag::FOR_VALUES) != 0;
    if (isForValues) list.valueBytesWanted = protocol::Limit::SCAN_VALUE_BYTES;
    list.marksWrapped = (operation.flags & protocol::RequestFlag::WANT_WRAPPER) != 0;
    const uint64_t next = worker_.walks().scan(request.cursor, prefix, &list);
    slice_.out += encodeScan(slice_.out, request.id, next, list.bytes);
    return log(Status::OK);
  }
  ClearStep step{request.cursor, request.horizon, 0};
  const uint64_t waitMs = request.deadlineMs > 0 ? request.deadlineMs : Leader::WAIT_MS;
  const Asker asker{&outboxes_, 0, slice_.connection->number, request.id, slice_.nowMs + waitMs, slice_.beganNs,
                    Timed::CLEAR};
  const auto level = std::min<uint8_t>(operation.flags & protocol::RequestFlag::LEVEL_MASK, WriteLevel::ALL);
  const std::optional<Status> status = runClearStep(executor_, scopeOf(operation), level, asker, &step);
  if (!status) slice_.ran[static_cast<size_t>(Timed::CLEAR)]--;
  else if (*status != Status::OK) respond(request, *status);
  else slice_.out += encodeClear(slice_.out, request.id, step);
  if (status) log(*status);
}

void HengeRequests::queueControl(const Request& request, const Operation& operation) {
  Connection& connection = *slice_.connection;
  if (operation.opcode == Opcode::HEARTBEAT && connection.node != 0 && heartbeats_.hasBegun()) {
    if (!heartbeats_.receive(connection, request.id, request.extras, operation.key))
      refuse(request, "the heartbeat is malformed");
    return;
  }
  if (!control_.hasRoomFor(connection)) return respond(request, Status::BUSY);
  if (connection.node == 0 && operation.value.size() > ControlQueue::VALUE_BYTES_MAX) {
    if (operation.opcode != Opcode::OPERATE || operation.value.size() > ControlQueue::COMMAND_BYTES_MAX)
      return respond(request, Status::TOO_LARGE);
    if (!control_.hasFew()) return respond(request, Status::BUSY);
  }
  if (operation.opcode == Opcode::HELLO) {
    connection.name = operation.key.substr(0, sizeof RequestLine().client.bytes);
    // Nodes must authenticate, and so must clients that name a user.
    const bool mustAuthenticate = request.extras[ROLE_AT] == protocol::Role::PEER || !operation.value.empty();
    connection.state = mustAuthenticate ? State::CHALLENGED : State::WAITING;
    if (mustAuthenticate) connection.gate.expects = Gate::Expects::PROOF;
  } else if (operation.opcode == Opcode::AUTHENTICATE) {
    connection.state = State::WAITING;
  }
  control_.add(connection, {connection.number, connection.node, request.id, operation.opcode,
                            std::string(request.extras), std::string(operation.key), std::string(operation.value)});
}

void HengeRequests::breakOff(uint32_t requestId, Status status, std::string_view sentence) {
  follower_.acknowledge(&slice_.out);
  slice_.out += encodeSentence(slice_.out, requestId, status, sentence);
  slice_.connection->state = State::BROKEN;
  if (status == Status::PROTOCOL_ERROR) worker_.counters().protocolErrors++;
}

bool HengeRequests::hasExpired(size_t index) const {
  return requests_[index].deadlineMs != 0 && waitedMs(index) >= requests_[index].deadlineMs;
}

}  // namespace henge
