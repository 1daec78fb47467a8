#include "redis_requests.h"

#include <algorithm>

#include "../../commands/redis/channel_commands.h"
#include "../../commands/redis/cluster_commands.h"
#include "../../commands/redis/connection_commands.h"
#include "../../commands/redis/databases.h"
#include "../../commands/redis/direct.h"
#include "../../commands/redis/planner.h"
#include "../../commands/redis/scripts/commands.h"
#include "../../commands/redis/refusal_counts.h"
#include "../../protocol/resp/encoder.h"

namespace henge {

namespace {

using Kind = resp::Parsed::Kind;

// Bytes of a large command that are read between two looks at the budget.
constexpr size_t PART_BYTES = 128 * 1024;
// Bytes of a reply that are encoded between two looks at the budget.
constexpr size_t ENCODED_BYTES = 32 * 1024;

std::string_view resultName(std::string_view command, redis::Part::Kind kind) {
  using Result = redis::Part::Kind;
  if (kind == Result::ERROR) return "error";
  if (command == "get") return kind == Result::NIL ? "miss" : "hit";
  return kind == Result::NIL || kind == Result::NIL_ARRAY ? "nil" : "ok";
}

// A command's name and its first key. Its other words may be values or passwords.
std::string traceOf(const redis::Words& words) {
  const redis::Command* command = redis::findCommand(words[0]);
  const bool isScript = command != nullptr && command->plan == redis::planEval && redis::declaredKeys(words) > 0;
  const bool hasKey = command != nullptr && command->keys.first == 1 && words.size() > 1;
  const std::string_view key = isScript ? words[3] : hasKey ? words[1] : "";
  std::string trace;
  redis::appendCount(&trace, 2);
  redis::appendWord(&trace, command == nullptr ? "(unknown)" : command->name);
  redis::appendCount(&trace, key.size());
  trace += key.substr(0, redis::Pipeline::TRACE_BYTES_MAX - trace.size());
  return trace;
}

// What the store's clock of another node shows at the beginning of this time slice.
uint64_t clockMsOf(Worker& worker, uint16_t node) {
  const uint64_t ownMs = worker.store().cachedNowMs();
  return ownMs + (ownMs - worker.copies().peers.inOwnTime(ownMs, node));
}

// A replica may have an older value than the one that WATCH has seen, and EXEC would not notice.
bool needsLeader(const redis::Client& client) { return !client.watched.empty(); }

}  // namespace

RedisRequests::RedisRequests(const Parts& parts)
    : parts_(parts),
      slice_(parts.slice),
      worker_(parts.executor.worker()),
      channels_(parts.channels, slice_, parts.connections, parts.outboxes, node_),
      node_{worker_, parts.routes, channels_} {
  node_.random = worker_.view().seed.first ^ worker_.store().workerIndex();
}

void RedisRequests::enableScripts(uint32_t limitMs) {
  if (scripts_ == nullptr) scripts_ = std::make_unique<redis::Scripts>(node_, slice_.budget, limitMs);
  node_.scripts = scripts_.get();
  parts_.runner.useScripts(node_.scripts);
}

void RedisRequests::open(Connection& connection, bool isOfCluster) {
  connection.state = Connection::State::OPEN;
  connection.redis = std::make_unique<RedisState>(parts_.routes, slice_.budget, writeCounts_);
  connection.redis->client.id = ++node_.opened * WORKER_INDEXES_MAX + worker_.store().workerIndex();
  connection.redis->client.isOfCluster = isOfCluster;
  const uint32_t map = isOfCluster ? node_.slotMap.number() : 0;
  connection.redis->client.visits = {map, map, map};
  connection.redis->client.isAuthenticated = !node_.settings.needsUser;
}

void RedisRequests::close(Connection& connection) {
  setTimer(connection, redis::Pipeline::NEVER_MS);
  redis::noteUnstoredIndexWrites(worker_, connection.redis->pipeline.unstoredIndexWrites());
}

size_t RedisRequests::run(std::string_view bytes) {
  Connection& connection = *slice_.connection;
  RedisState& conversation = *connection.redis;
  // Messages that came while the client waited for no reply go first.
  if (!connection.outbox.isEmpty()) {
    conversation.replies.append(connection.outbox.view());
    connection.outbox.clear(0);
  }
  if (connection.isFinished()) conversation.pipeline.noteClosed(slice_.nowMs);
  size_t used = 0;
  while (advance(conversation)) {
    if (conversation.client.isClosing && conversation.isIdle()) {
      channels_.dismiss(connection);
      connection.state = Connection::State::BROKEN;
    }
    if (conversation.client.isClosing || used == bytes.size()) break;
    const bool isCrowding = parts_.forwarder.isCrowdedBy(conversation.pipeline.bytes());
    if (!conversation.accepts() || isCrowding || parts_.backPressure.throttles(connection, slice_.nowMs))
      slice_.flags |= OutputFlag::WAIT;
    else if (!slice_.hasRoom() || (used > 0 && slice_.isSliceOver())) slice_.flags |= OutputFlag::MORE;
    const size_t taken = slice_.flags == 0 ? takeRun(conversation, bytes.substr(used)) : 0;
    if (taken == 0) break;
    used += taken;
  }
  setTimer(connection, conversation.pipeline.isEmpty() ? redis::Pipeline::NEVER_MS : conversation.pipeline.dueMs());
  return conversation.client.isClosing ? bytes.size() : used;
}

// Sends the tasks that are due, and writes the replies that are ready. False: the time slice must end.
bool RedisRequests::advance(RedisState& conversation) {
  if (slice_.connection->unsent.bytes() > Window::BYTES_MAX) slice_.flags |= OutputFlag::MORE;
  if (!conversation.isIdle() && slice_.budget.isLow()) slice_.flags |= OutputFlag::MORE;
  while (slice_.flags == 0 && !conversation.isIdle()) {
    const bool hasEnded = !conversation.hasReplies() && pump(conversation);
    if (!flush(conversation) && !hasEnded) break;
    if (!conversation.isIdle() && slice_.isSliceOver()) slice_.flags |= OutputFlag::MORE;
  }
  return slice_.flags == 0;
}

// Degraded reads go first, so that new ones cannot take their budget. Returns as Pipeline::pump() does.
bool RedisRequests::pump(RedisState& conversation) {
  const redis::OpenDegradedReads& open = conversation.degraded;
  const uint32_t lastBefore = open.lastNumber;
  const bool hasEnded = !open.byNumber.empty() && degraded_.goOn();
  return conversation.pipeline.pump(*this, slice_.nowMs) || hasEnded || open.lastNumber != lastBefore;
}

// True: it has written something.
bool RedisRequests::flush(RedisState& conversation) {
  GrowingBuffer& replies = conversation.replies;
  const uint64_t nowNs = slice_.clock();
  const bool hasWritten = flushFast(conversation, nowNs);
  const auto room = static_cast<size_t>(slice_.end - slice_.out);
  while (replies.size() <= room && encode(conversation, nowNs) && !slice_.budget.isSpent()) continue;
  if (replies.isEmpty()) return hasWritten;
  const size_t bytes = replies.view().copy(slice_.out, room);
  slice_.out += bytes;
  replies.consume(bytes);
  if (conversation.hasReplies()) slice_.flags |= OutputFlag::MORE;
  return true;
}

// Writes the replies of the fast path straight to the output. True: it has written some. HOT: no allocation.
bool RedisRequests::flushFast(RedisState& conversation, uint64_t nowNs) {
  redis::Pipeline& pipeline = conversation.pipeline;
  const redis::FastPath* fast = pipeline.fastResults();
  if (fast == nullptr || conversation.hasReplies() || !conversation.pushes.isEmpty()) return false;
  if (parts_.logger.wants(nowNs - fast->start.beganNs)) return false;
  const char* const before = slice_.out;
  for (; fast != nullptr; fast = pipeline.fastResults()) {
    const redis::Part result = fast->nextResult();
    if (resp::PART_HEAD_BYTES + result.bytes.size() > static_cast<size_t>(slice_.end - slice_.out)) break;
    slice_.out = resp::encodePart(slice_.out, result, fast->start.version);
    slice_.budget.spendWords(1);
    pipeline.popFastResult();
  }
  slice_.budget.spendBytes(static_cast<size_t>(slice_.out - before));
  return slice_.out != before;
}

// Encodes the next part of the replies. False: no result is ready.
bool RedisRequests::encode(RedisState& conversation, uint64_t nowNs) {
  std::string& result = conversation.result;
  const auto found = [this](std::string_view command, std::string_view error) { noteError(command, error); };
  if (result.empty() && !conversation.pushes.isEmpty()) {
    const uint64_t next = conversation.pipeline.firstNumber();
    const size_t bytes = conversation.pushes.take(next, ENCODED_BYTES, &conversation.replies);
    slice_.budget.spendBytes(bytes);
    if (bytes > 0) return true;
  }
  if (result.empty()) {
    redis::Pipeline::Trace trace;
    if (!conversation.pipeline.takeResult(&result, &conversation.resultVersion, &trace)) return false;
    if (trace.beganNs != 0 && parts_.logger.wants(nowNs - trace.beganNs)) log(trace, result, nowNs);
    if (static_cast<redis::Part::Kind>(result.front()) == redis::Part::Kind::ERROR)
      redis::noteFailedIndexWrites(worker_, trace.indexWrites, redis::firstOf(result).bytes);
    if (conversation.errors.wants(result)) conversation.errors.begin(trace.words, result, found);
    if (static_cast<redis::Part::Kind>(result.front()) == redis::Part::Kind::ERROR) presentError(conversation, trace);
  }
  std::string_view rest = std::string_view(result).substr(conversation.encodedBytes);
  const std::string_view before = rest;
  slice_.budget.spendWords(
      resp::appendParts(conversation.replies.bytes(), &rest, ENCODED_BYTES, conversation.resultVersion));
  slice_.budget.spendBytes(before.size() - rest.size());
  if (conversation.errors.wantsParts()) conversation.errors.take(before, before.size() - rest.size(), found);
  conversation.encodedBytes = rest.empty() ? 0 : result.size() - rest.size();
  if (rest.empty()) std::string().swap(result);
  return true;
}

// Makes sure that the client notices the error that it is about to get.
void RedisRequests::presentError(RedisState& conversation, const redis::Pipeline::Trace& trace) {
  std::string_view words = trace.words;
  std::string_view name;
  if (redis::takeCount(&words) > 0) redis::takeWord(&words, &name);
  redis::Client& client = conversation.client;
  const bool mayBePhp = client.version == 2 && client.libraryName.empty() && !conversation.isPipelining;
  if (mayBePhp && redis::derailsClient(name, redis::firstOf(conversation.result).bytes)) client.isClosing = true;
  redis::giveRefusalCode(name, &conversation.result);
}

void RedisRequests::log(const redis::Pipeline::Trace& trace, std::string_view result, uint64_t nowNs) {
  std::string_view rest = trace.words;
  std::string_view name;
  if (redis::takeCount(&rest) == 0 || !redis::takeWord(&rest, &name)) return;
  const size_t keyBytes = rest.size() < sizeof(uint32_t) ? 0 : load<uint32_t>(rest.data());
  const std::string_view key = keyBytes == 0 ? std::string_view() : rest.substr(sizeof(uint32_t), keyBytes);
  const std::string command = redis::lowercaseOf(name);
  const redis::Part first = redis::firstOf(result);
  const bool isQueued = first.kind == redis::Part::Kind::STATUS && first.bytes == "QUEUED";
  const std::string_view outcome = isQueued ? "queued" : resultName(command, first.kind);
  parts_.logger.log(*slice_.connection, {command, key, keyBytes, outcome}, nowNs - trace.beganNs);
}

void RedisRequests::noteError(std::string_view command, std::string_view error) {
  Connection& connection = *slice_.connection;
  slice_.budget.spendRequest(0);
  const std::string client = redis::labelOf(connection.redis->client);
  redis::noteRefusal(worker_, command, error, client, parts_.logger.address(connection));
}

// Takes a batch of commands, and further ones that can travel with it on the fast path. Returns the bytes that it used.
size_t RedisRequests::takeRun(RedisState& conversation, std::string_view bytes) {
  size_t used = 0;
  size_t taken = 0;
  do {
    used += taken = take(conversation, bytes.substr(used));
  } while (taken > 0 && used < bytes.size() && conversation.pipeline.isFillingFastPath() && conversation.accepts() &&
           slice_.hasRoom());
  return used;
}

// Takes a batch of commands, which ends with the first one that is not an operation. Returns the bytes that it used.
size_t RedisRequests::take(RedisState& conversation, std::string_view bytes) {
  redis::Client& client = conversation.client;
  const resp::Parsed first = parse(conversation, bytes, 0);
  if (first.kind == Kind::PART) return takePart(conversation, first);
  if (first.kind == Kind::TOO_LARGE || first.kind == Kind::REST) return takeOversized(conversation, first);
  if (first.kind == Kind::BROKEN) {
    std::exchange(conversation.large, {});
    conversation.oversized.reset();
    worker_.counters().protocolErrors++;
    refuse(*slice_.connection, first.error);
    return bytes.size();
  }
  if (first.kind != Kind::COMMAND && first.kind != Kind::LINE) return first.bytes;
  conversation.hasSpoken = true;
  conversation.isPipelining = first.bytes < bytes.size() || !conversation.isIdle();
  if (conversation.isPipelining) conversation.hasPipelined = true;
  if (!conversation.large.isEmpty()) return takePart(conversation, first);
  size_t count = 1;
  size_t operations = 0;
  commands_[0].end = first.bytes;
  while (readOperation(client, count - 1) && ++operations < TimeSlice::BATCH && first.kind == Kind::COMMAND) {
    const size_t at = commands_[count - 1].end;
    const resp::Parsed next = parse(conversation, bytes.substr(at), count);
    if (next.kind != Kind::COMMAND) break;
    commands_[count++].end = at + next.bytes;
  }
  const bool mayBypass = conversation.isIdle() && !conversation.pipeline.isGivenUp();
  size_t done = operations > 0 && mayBypass ? runLeading(operations, client.version) : 0;
  for (; done < count && conversation.accepts() && slice_.hasRoom(); done++) {
    slice_.budget.spendRequest(commands_[done].end - (done == 0 ? 0 : commands_[done - 1].end));
    const redis::Words& words = commands_[done].words;
    if (done < operations && redis::targetOf(client, node_, words[1]) == nullptr) planOperation(conversation, done);
    else plan(conversation, words);
  }
  node_.commands += done;
  slice_.connection->requests += done;
  return commands_[done - 1].end;
}

// Takes a part of a command that is too large. A set is refused after its last word, which may be a condition, and any
// other command at once. Returns the bytes that it used.
size_t RedisRequests::takeOversized(RedisState& conversation, const resp::Parsed& part) {
  std::unique_ptr<redis::OversizedSet>& oversized = conversation.oversized;
  slice_.budget.spendWords(conversation.large.words().size() + commands_[0].words.size());
  if (part.kind == Kind::TOO_LARGE) {
    oversized = std::make_unique<redis::OversizedSet>(part.error);
    oversized->add(conversation.large.words());
    std::exchange(conversation.large, {});
  }
  if (oversized == nullptr) return part.bytes;
  oversized->add(commands_[0].words);
  if (oversized->mayReplace() && conversation.progress.isDropping) return part.bytes;
  redis::Client& client = conversation.client;
  const redis::IndexWrites indexWrites = conversation.indexWrites.take(client, nullptr, oversized->words());
  conversation.pipeline.add(redis::planTooLarge(client, node_, *oversized), client.version);
  conversation.pipeline.lastTrace().indexWrites = indexWrites;
  if (client.isAuthenticated) conversation.pipeline.lastTrace().words = traceOf({oversized->words()[0]});
  oversized.reset();
  return part.bytes;
}

// Takes a part of a large command, and plans the command after its last one. Returns the bytes that it used.
size_t RedisRequests::takePart(RedisState& conversation, const resp::Parsed& part) {
  const redis::Words& words = commands_[0].words;
  conversation.large.add(words, static_cast<size_t>(conversation.progress.wordsLeft));
  slice_.budget.spendRequest(part.bytes);
  slice_.budget.spendWords(words.size());
  if (part.kind == Kind::PART) return part.bytes;
  resp::LargeCommand whole = std::exchange(conversation.large, {});
  plan(conversation, whole.words(), whole.packed());
  node_.commands++;
  slice_.connection->requests++;
  return part.bytes;
}

// Only the first command of a batch may be left half read.
resp::Parsed RedisRequests::parse(RedisState& conversation, std::string_view bytes, size_t index) {
  const size_t wordBytesMax = std::max(worker_.view().redisValueBytesMax(), protocol::Limit::KEY_BYTES_MAX);
  const resp::Limits limits{wordBytesMax, redis::COMMAND_BYTES_MAX, !conversation.client.isAuthenticated,
                            !conversation.hasSpoken, PART_BYTES};
  resp::Progress ahead;
  return resp::parse(bytes, limits, index == 0 ? &conversation.progress : &ahead, &commands_[index].words, &unquoted_);
}

bool RedisRequests::readOperation(const redis::Client& client, size_t index) {
  Command& command = commands_[index];
  Operation& operation = operations_[index];
  if (!redis::asOperation(command.words, &operation)) return false;
  if (!redis::mayRunDirectly(client, operation.opcode, command.words[1])) return false;
  operation.key = redis::storedKey(client.database, command.words[1], &command.key);
  operation.isShortcut = true;
  return true;
}

// Runs the batch's operations up to the first one that must be planned. Returns how many have run.
size_t RedisRequests::runLeading(size_t operations, uint8_t version) {
  // Prefetching is wasted on other nodes' keys, and looking for those is wasted on a node that gets none.
  size_t led = wereAllLed_ ? operations : 0;
  while (led < operations && worker_.store().leads(parts_.routes.slotOfKey(operations_[led].key))) led++;
  worker_.prepare(operations_.data(), led);
  size_t done = 0;
  while (done < led && slice_.hasRoom() && runDirectly(done, version)) done++;
  parts_.keySample.add(operations_.data(), done);
  wereAllLed_ = done == operations;
  const uint64_t tookNs = slice_.clock() - slice_.beganNs;
  if (!parts_.logger.wants(tookNs)) return done;
  for (size_t i = 0; i < done; i++) {
    const std::string command = redis::lowercaseOf(commands_[i].words[0]);
    const std::string_view key = operations_[i].key;
    parts_.logger.log(*slice_.connection, {command, key, key.size(), resultName(command, results_[i])}, tookNs);
  }
  return done;
}

// False: nothing has changed, and the command must be planned. HOT: no allocation.
bool RedisRequests::runDirectly(size_t index, uint8_t version) {
  Operation& operation = operations_[index];
  const bool waits = isWrite(operation.opcode) &&
                     (node_.settings.level != WriteLevel::ONE || parts_.executor.leader().throttle().isActive() ||
                      worker_.copies().links.acksFor(WriteLevel::ONE, operation.slot) > 0);
  if (waits || !worker_.store().leads(operation.slot) || worker_.shared().crosses(operation)) return false;
  char* const value = slice_.out + resp::PART_HEAD_BYTES;
  OperationResult executed;
  parts_.executor.runAtOnce(&operation, {}, value, &executed);
  redis::Digits digits;
  const std::optional<redis::Part> result =
      redis::resultOf(operation, executed, {value, executed.valueBytes}, worker_.view(), &digits);
  if (!result) return false;
  results_[index] = result->kind;
  slice_.budget.spendRequest(operation.key.size() + operation.value.size() + executed.valueBytes);
  slice_.out = resp::encodePart(slice_.out, *result, version);
  worker_.counters().requests++;
  slice_.ran[static_cast<size_t>(traitsOf(operation.opcode).timed)]++;
  return true;
}

// readOperation() has checked the command and the client's rights.
void RedisRequests::planOperation(RedisState& conversation, size_t index) {
  redis::Words& words = commands_[index].words;
  words[1] = operations_[index].key;
  slice_.budget.spendWords(words.size());
  const uint16_t slot = parts_.routes.slotOfKey(words[1]);
  // The pipeline looks for the slot's leader when it has all commands of the time slice.
  __builtin_prefetch(&worker_.view().slots[slot]);
  __builtin_prefetch(&worker_.view().replicaSet(slot));
  const redis::Client& client = conversation.client;
  const bool writes = isWrite(operations_[index].opcode);
  conversation.pipeline.addSingle({words, slot, writes, needsLeader(client), slice_.beganNs}, client.version);
}

void RedisRequests::plan(RedisState& conversation, const redis::Words& words, std::string* packed) {
  redis::Client& client = conversation.client;
  slice_.budget.spendWords(words.size());
  if (publishDirectly(conversation, words)) return;
  // Planning may take the memory of the words.
  redis::Pipeline::Trace trace{slice_.beganNs, traceOf(words)};
  trace.indexWrites = conversation.indexWrites.take(client, node_.scripts, words);
  redis::Plan plan = redis::planFor(client, node_, words, packed);
  if (!client.login) {
    conversation.pipeline.add(std::move(plan), client.version);
    if (needsLeader(client)) conversation.pipeline.requireLeader();
    if (client.isAuthenticated) conversation.pipeline.lastTrace() = std::move(trace);
    return;
  }
  Connection& connection = *slice_.connection;
  parts_.control.add(connection, {connection.number, 0, 0, protocol::Opcode::LOGIN, "", client.login->user,
                                  std::exchange(client.login->password, {})});
}

// False: nothing has changed, and the command must be planned. HOT: no allocation, unless its response must wait.
bool RedisRequests::publishDirectly(RedisState& conversation, const redis::Words& words) {
  redis::Client& client = conversation.client;
  redis::Pipeline& pipeline = conversation.pipeline;
  if (!redis::mayPublishDirectly(client, node_, words) || pipeline.firstOpen() != pipeline.nextNumber()) return false;
  client.hasPublished = true;
  std::string result;
  const Sent sent = channels_.publish(pipeline.nextNumber(), words, &result);
  if (sent == Sent::NO) return false;
  if (sent == Sent::UNDER_WAY) pipeline.addPublished(client.version);
  else if (conversation.isIdle()) slice_.out = resp::encodePart(slice_.out, redis::firstOf(result), client.version);
  else pipeline.add({std::move(result), std::nullopt, nullptr}, client.version);
  return true;
}

redis::Carrier::Sent RedisRequests::publish(uint64_t ticket, std::string_view command, std::string* result) {
  redis::takeWords(&command, &published_);
  return channels_.publish(ticket, published_, result);
}

redis::Carrier::Sent RedisRequests::carry(redis::Batch* batch, std::string* outcomes) {
  const int32_t client = slice_.connection->number;
  const uint8_t level = node_.settings.level;
  if (batch->node != parts_.routes.self()) {
    if (batch->writes > 0) batch->sentAt = {parts_.routes.epoch(), clockMsOf(worker_, batch->node) << 16, 0};
    return parts_.forwarder.sendTasks(client, *batch, level, slice_.nowMs) ? Sent::UNDER_WAY : Sent::NO;
  }
  std::string* const tasks = &batch->bytes;
  const redis::TaskRunner::Batch own{*tasks, level, {client, batch->ticket}, slice_.connection->longTasks, tasks};
  return parts_.runner.run(own, outcomes) ? Sent::DONE : Sent::UNDER_WAY;
}

void RedisRequests::hear(int32_t number, uint64_t ticket, protocol::Status status, std::string_view outcomes,
                         std::string* spare) {
  Connection* connection = parts_.connections.find(number);
  if (connection == nullptr) return;
  connection->redis->pipeline.hear(ticket, status, outcomes, spare, slice_.nowMs);
  parts_.connections.count(*connection);
  parts_.connections.resume(*connection);
}

void RedisRequests::hearFetch(int32_t number, uint64_t ticket, std::string_view frame) {
  Connection* connection = parts_.connections.find(number);
  if (connection == nullptr) return;
  degraded_.hear(*connection->redis, ticket, frame);
  parts_.connections.count(*connection);
  parts_.connections.resume(*connection);
}

bool RedisRequests::recall(int32_t number, uint64_t ticket) {
  Connection* connection = parts_.connections.find(number);
  const bool hasReplicas = worker_.view().header->rf.load(std::memory_order_relaxed) > 1;
  if (connection == nullptr) return false;
  parts_.connections.resume(*connection);
  return connection->redis->pipeline.recall(ticket) && hasReplicas;
}

void RedisRequests::endLogin(Connection& connection, std::string_view refusal, std::shared_ptr<const Rights> rights) {
  redis::Client& client = connection.redis->client;
  redis::Plan plan;
  plan.result = redis::endLogin(client, refusal, std::move(rights));
  connection.redis->pipeline.add(std::move(plan), client.version);
  if (!channels_.areCovered(connection)) client.isClosing = true;
  parts_.connections.resume(connection);
}

void RedisRequests::refuse(Connection& connection, std::string_view error) {
  redis::Client& client = connection.redis->client;
  connection.redis->pipeline.add({redis::errorOf(error), std::nullopt, nullptr}, client.version);
  client.login.reset();
  client.isClosing = true;
  parts_.connections.resume(connection);
}

void RedisRequests::setTimer(Connection& connection, uint64_t dueMs) {
  const uint64_t beforeMs = std::exchange(connection.redis->dueMs, dueMs);
  if (beforeMs == dueMs) return;
  timers_.erase({beforeMs, connection.number});
  if (dueMs != redis::Pipeline::NEVER_MS) timers_.emplace(dueMs, connection.number);
}

void RedisRequests::resumeDue(uint64_t nowMs) {
  while (dueMs() <= nowMs) {
    Connection& connection = *parts_.connections.find(timers_.begin()->second);
    setTimer(connection, redis::Pipeline::NEVER_MS);
    parts_.connections.resume(connection);
  }
}

}  // namespace henge
