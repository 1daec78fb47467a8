#include "task_runner.h"

#include <algorithm>

#include "../buffers.h"
#include "../window.h"
#include "direct.h"
#include "job.h"
#include "keys.h"
#include "scripts/scripts.h"
#include "walk_steps.h"

namespace henge::redis {

namespace {

using protocol::Status;

// How often a transaction runs at once if other workers change its keys. Then the forwarder tries again after a pause.
constexpr uint32_t TRIES_MAX = 4;
// A command with more words is a long task from the start: reading them takes much of a quantum.
constexpr size_t SHORT_WORDS_MAX = 16 * 1024;
// Long tasks of one connection, above which further ones are BUSY. Only another node's connection has several.
constexpr size_t LONG_TASKS_MAX = 1024;
constexpr size_t LONG_TASKS_BYTES_MAX = 32 * 1024 * 1024;
// Reading ahead stops after so many bytes: it scans values that the quantum may not come to.
constexpr size_t AHEAD_BYTES_MAX = 16 * 1024;
// The words of SET KEY VALUE NX EX SECONDS.
constexpr size_t OPERATION_WORDS_MAX = 6;
constexpr size_t OUTCOME_HEAD_BYTES = 1 + sizeof(uint32_t);
constexpr std::string_view INVALID_TASK = "ERR the key's leader cannot read the command: is it of another release?";
constexpr std::string_view SCRIPTS_OFF =
    "ERR Henge does not offer Lua scripts while the key's leader has them off (--scripts): 'eval'";

bool hasManyWords(std::string_view commands) { return takeCount(&commands) > SHORT_WORDS_MAX; }

bool isFull(const LongTasks& tasks) {
  return !tasks.empty() &&
         (tasks.size() >= LONG_TASKS_MAX || bytesOf(tasks) - tasks.front().bytes() >= LONG_TASKS_BYTES_MAX);
}

}  // namespace

bool TaskRunner::run(const Batch& batch, std::string* outcomes) {
  outcomes->clear();
  beginBatch(batch.level, batch.origin, outcomes);
  fetched_ = batch.fetched.get();
  std::string_view rest = batch.tasks;
  size_t prepared = 0;
  size_t next = 0;  // of the prepared operations
  for (bool goesOn = true; goesOn && !rest.empty();) {
    if (next == prepared && fetched_ == nullptr) {
      prepared = prepare(rest);
      next = 0;
    }
    Operation* const operation = next < prepared ? &operations_[next++] : nullptr;
    beginOutcome();
    uint16_t slot = 0;
    std::string_view commands;
    const bool isValid = takeTask(&rest, &slot, &commands) && slot < worker_.view().slotCount();
    const size_t writesBefore = writes_;
    const std::optional<Status> ended = isValid ? runTask(slot, commands, operation) : refuse(INVALID_TASK);
    if (!ended && asker_.requestId > 0) {
      outcomes->resize(asker_.requestId);
      break;
    }
    if (!ended && !isFull(batch.longTasks)) {
      LongTask& task = batch.longTasks.emplace_back();
      task.origin = batch.origin;
      task.level = batch.level;
      task.slot = slot;
      task.commands = takeBytes(commands, batch.spare);
      task.fetched = batch.fetched;
      if (fetched_ != nullptr) {
        for (const auto& [key, item] : *fetched_) task.fetchedBytes += key.size() + item.value.size();
      }
      budget_.spendStep();
      return false;
    }
    const Status status = ended.value_or(Status::BUSY);
    endOutcome(status, writesBefore);
    goesOn = isValid && !isPassing(status) && outcomes->size() < Window::BYTES_MAX && !budget_.isLow();
  }
  return endBatch(batch.origin);
}

bool TaskRunner::goOn(LongTask& task) {
  beginBatch(task.level, task.origin, &task.outcomes);
  if (!task.attempt) {
    task.outcomes.assign(OUTCOME_HEAD_BYTES, 0);
    task.attempt.emplace(worker_, task.slot, budget_, task.commands);
    task.attempt->keys.fetched = task.fetched.get();
    if (task.tries >= LongTask::PAUSING_TRIES) budget_.lengthenQuantum();
  }
  Attempt& attempt = *task.attempt;
  const bool hadRun = attempt.rest.empty() && !attempt.keys.isPaused();
  // A commit cannot pause, so it does not begin at the end of a quantum.
  // A script is the exception: a pause would let a hot key change under each of its attempts.
  if (!runCommands(attempt, task.words)) return false;
  if (!hadRun && attempt.keys.status() == Status::OK && !attempt.command->needsLua() && budget_.isSpent()) return false;
  const Status status = isCrowded() ? Status::BUSY : commit(attempt);
  task.attempt.reset();
  if (status == Status::VERSION_MISMATCH && ++task.tries < TRIES_MAX) return false;
  endLongTask(task, status == Status::VERSION_MISMATCH ? Status::BUSY : status);
  return true;
}

void TaskRunner::giveUp(LongTask& task) {
  beginBatch(task.level, task.origin, &task.outcomes);
  endLongTask(task, Status::NOT_READY);
}

void TaskRunner::tick() {
  spills_.tick();
  sweeper_.tick();
}

// Either may have work for many quanta, so they take turns at being first.
void TaskRunner::keepUp() {
  isSweepersTurn_ = !isSweepersTurn_;
  if (isSweepersTurn_) sweeper_.run();
  spills_.run();
  sweeper_.run();
}

void TaskRunner::endLongTask(LongTask& task, Status status) {
  endOutcome(status, 0);
  if (endBatch(task.origin)) done_(task.origin, &task.outcomes);
}

// Results go behind the head of the first outcome.
void TaskRunner::beginBatch(uint8_t level, const Origin& origin, std::string* outcomes) {
  const uint64_t nowNs = executor_.nowNs();
  level_ = level;
  asker_ = {this, asker_.ticket + 1, origin.connection, 0, nowNs / 1'000'000 + waitMs_, nowNs, Timed::GET};
  asker_.flow = origin.flow;
  outcomes_ = outcomes;
  resultsAt_ = OUTCOME_HEAD_BYTES;
  writes_ = 0;
}

void TaskRunner::beginOutcome() {
  asker_.requestId = static_cast<uint32_t>(outcomes_->size());
  asker_.timed = Timed::GET;
  outcomes_->append(OUTCOME_HEAD_BYTES, 0);
  resultsAt_ = outcomes_->size();
}

void TaskRunner::endOutcome(Status status, size_t writesBefore) {
  if (status == Status::TOO_LARGE) status = refuse(Error::TOO_LARGE);
  if (status == Status::OUT_OF_MEMORY) status = refuse(Error::NO_MEMORY);
  if (status == Status::PROTECTED_FULL) status = refuse("OOM the key is protected from eviction, and may not grow");
  if (writes_ == writesBefore) ran_[static_cast<size_t>(asker_.timed)]++;
  if (status != Status::OK && status != Status::REFUSED) outcomes_->resize(resultsAt_);
  char* const head = store(outcomes_->data() + asker_.requestId, static_cast<uint8_t>(status));
  store(head, static_cast<uint32_t>(outcomes_->size() - resultsAt_));
}

// False: the outcomes wait for replicas.
bool TaskRunner::endBatch(const Origin& origin) {
  if (writes_ == 0) return true;
  waitingBytes_ += outcomes_->size();
  waiting_.emplace(asker_.ticket, Waiting{origin, std::move(*outcomes_), writes_});
  return false;
}

// Too many outcomes wait for replicas.
bool TaskRunner::isCrowded() const { return waitingBytes_ >= PendingTable::BYTES_MAX; }

// Prepares the operations at the beginning of `tasks`, up to the first other task. Returns their number.
size_t TaskRunner::prepare(std::string_view tasks) {
  const size_t bytes = tasks.size();
  size_t count = 0;
  uint16_t slot = 0;
  std::string_view commands;
  while (count < operations_.size() && bytes - tasks.size() < AHEAD_BYTES_MAX && takeTask(&tasks, &slot, &commands) &&
         readOperation(commands, &operations_[count]))
    count++;
  if (count > 0) worker_.prepare(operations_.data(), count);
  return count;
}

// False: the commands are not one operation.
bool TaskRunner::readOperation(std::string_view commands, Operation* operation) {
  std::string_view head = commands;
  if (takeCount(&head) > OPERATION_WORDS_MAX || !takeWords(&commands, &words_) || !commands.empty()) return false;
  *operation = {};
  if (!asOperation(words_, operation)) return false;
  operation->key = words_[1];
  operation->isShortcut = true;
  if (isWrite(operation->opcode)) operation->flags |= level_;
  return !operation->key.empty() && operation->key.size() <= protocol::Limit::KEY_BYTES_MAX;
}

// `operation` is the prepared one, if the task is one. None: the task is too much for this quantum, and has changed
// nothing.
std::optional<Status> TaskRunner::runTask(uint16_t slot, std::string_view commands, Operation* operation) {
  if (isCrowded()) return Status::BUSY;
  worker_.counters().requests++;
  if (operation != nullptr) {
    budget_.spendRequest(0);
    keySample_.add(operation, 1);
    const std::optional<Status> status = runDirectly(operation);
    return status ? status : runTransaction(slot, commands);
  }
  if (hasManyWords(commands)) return std::nullopt;
  std::string_view rest = commands;
  if (!takeWords(&rest, &words_)) return refuse(INVALID_TASK);
  budget_.spendRequest(0);
  if (words_[0] == ".scan" || words_[0] == ".held") {
    asker_.timed = Timed::SCAN;
    const Status status = scanStep(worker_, words_, Results(outcomes_));
    budget_.spendStep();
    return status;
  }
  if (words_[0] == ".clear") {
    asker_.timed = Timed::CLEAR;
    const std::optional<Status> status = clearStep(executor_, words_, level_, asker_, Results(outcomes_));
    if (!status) writes_++;
    budget_.spendStep();
    return status.value_or(Status::OK);
  }
  if (words_.size() > 1 && !words_[1].empty() && words_[0] != ".script") {
    Operation sampled;
    sampled.key = words_[1];
    sampled.slot = slot;
    keySample_.add(&sampled, 1);
  }
  return runTransaction(slot, commands);
}

// None: as for runTask().
std::optional<Status> TaskRunner::runTransaction(uint16_t slot, std::string_view commands) {
  Status status = Status::VERSION_MISMATCH;
  for (uint32_t tries = 0; status == Status::VERSION_MISMATCH; tries++) {
    if (tries == TRIES_MAX) return Status::BUSY;
    if (tries > 0 && budget_.isSpent()) return std::nullopt;
    outcomes_->resize(resultsAt_);
    Attempt attempt(worker_, slot, budget_, commands);
    attempt.keys.fetched = fetched_;
    Words words = std::move(words_);  // keeps its memory for the next task, unless it grows large
    const bool hasRun = runCommands(attempt, words);
    if (words.capacity() <= 2 * SHORT_WORDS_MAX) words_ = std::move(words);
    if (!hasRun) return std::nullopt;
    status = commit(attempt);
  }
  return status;
}

// None: the command needs a transaction.
std::optional<Status> TaskRunner::runDirectly(Operation* operation) {
  if (value_ == nullptr) value_.reset(new char[worker_.view().valueBytesMax]);
  asker_.timed = traitsOf(operation->opcode).timed;
  OperationResult met;
  if (!executor_.run(operation, asker_, value_.get(), &met)) writes_++;
  budget_.spendBytes(operation->key.size() + operation->value.size());
  if ((met.hints & protocol::Hint::LACKING) != 0) return refuse(Error::COPIES_AWAY);
  if (isPassing(met.status)) return met.status;
  Digits digits;
  const std::optional<Part> result =
      resultOf(*operation, met, {value_.get(), met.valueBytes}, worker_.view(), &digits);
  if (!result) return std::nullopt;
  Results(outcomes_, &budget_).add(*result);
  return Status::OK;
}

// False: the budget is spent, and commands are left. `words` are those of a command that has paused.
bool TaskRunner::runCommands(Attempt& attempt, Words& words) {
  Results results(outcomes_, &budget_);
  Transaction& keys = attempt.keys;
  const auto hasMore = [&] { return keys.status() == Status::OK && (keys.isPaused() || !attempt.rest.empty()); };
  while (hasMore()) {
    const size_t resultAt = outcomes_->size();
    if (!keys.isPaused() && !beginCommand(attempt, words)) keys.fail(INVALID_TASK);
    else if (!attempt.command->needsLua()) attempt.command->run(keys, words, results);
    else if (scripts_ != nullptr) scripts_->run(keys, words, results);
    else keys.fail(SCRIPTS_OFF);
    if (keys.status() == Status::OK && !attempt.command->needsLua())
      keys.failAtLimit(attempt.command->name, std::string_view(*outcomes_).substr(resultAt));
    if (results.isTooLarge()) keys.fail(Error::LONG_RESULT);
    if (!keys.isPaused()) keys.endCommand();
    if (hasMore() && budget_.isSpent()) return false;
  }
  return true;
}

// False: the next command is invalid.
bool TaskRunner::beginCommand(Attempt& attempt, Words& words) {
  const Command* command = takeWords(&attempt.rest, &words) ? findCommand(words[0]) : nullptr;
  if (command == nullptr || command->plan != nullptr || !command->takes(words.size())) return false;
  budget_.spendRequest(0);
  budget_.spendWords(words.size());
  attempt.command = command;
  attempt.keys.beginCommand(readingOf(*command));
  attempt.keys.beginIndependent(command->isBlind(words));
  attempt.keys.setWriting(command->isWrite() || command->has(CommandFlag::BEGINS_WRITE));
  attempt.keys.setDeleting(command->has(CommandFlag::DELETES));
  if (command->isWrite() && level_ != WriteLevel::ONE) attempt.keys.requireVotes();
  if (command->isWrite()) attempt.timed = command->has(CommandFlag::DELETES) ? Timed::DELETE : Timed::SET;
  return true;
}

// VERSION_MISMATCH: somebody changed a key meanwhile.
Status TaskRunner::commit(Attempt& attempt) {
  Transaction& keys = attempt.keys;
  asker_.timed = attempt.timed;
  if (keys.status() == Status::REFUSED) {
    // A script may have gone wrong only because it saw keys of different moments.
    std::vector<Change> checks = keys.checks();
    const bool mayBeMixed = checks.size() > 1 && attempt.command->needsLua();
    const bool mustCheck = mayBeMixed || std::any_of(checks.begin(), checks.end(), needsVotes);
    const Status checked = mustCheck ? commitChanges(&checks) : Status::OK;
    return checked == Status::OK ? refuse(keys.error()) : checked;
  }
  if (const auto& hindrance = keys.hindrance()) {
    if (keys.status() == Status::BUSY) spills_.begin(hindrance->key);
    else upkeep_.drop(hindrance->key, hindrance->seen);
  }
  if (keys.status() != Status::OK) return keys.status();
  if (!keys.messages().empty()) {
    std::string messages;
    Results(&messages).add({Part::Kind::MESSAGES, 0, keys.messages()});
    if (outcomes_->size() + messages.size() > RESULT_BYTES_MAX) return refuse(Error::LONG_RESULT);
    outcomes_->insert(resultsAt_, messages);
  }
  std::vector<Change> changes = keys.changes();
  const Status status = changes.empty() ? Status::OK : commitChanges(&changes);
  if (status == Status::OK) keys.reportReads();
  for (const Change& change : changes) {
    const Operation& operation = change.operation;
    const bool isRoot = operation.opcode == protocol::Opcode::SET && operation.encoding == protocol::Encoding::ROOT;
    if (isRoot && status == Status::OK) spills_.notice(operation.key, operation.value);
  }
  if (keys.fetched != nullptr) degradedReads_++;
  return status;
}

Status TaskRunner::commitChanges(std::vector<Change>* changes) {
  const Status status = executor_.commit(changes, level_, asker_, &writes_);
  return status == Status::NOT_IN_SYNC ? refuse(Error::COPIES_AWAY) : status;
}

Status TaskRunner::refuse(std::string_view error) {
  outcomes_->resize(resultsAt_);
  Results(outcomes_).error(error);
  return Status::REFUSED;
}

void TaskRunner::respond(const Asker& asker, const Operation&, const OperationResult& result, std::string_view) {
  const auto found = waiting_.find(asker.ticket);
  Waiting& waiting = found->second;
  if (result.status == Status::NOT_ENOUGH_REPLICAS || result.status == Status::NOT_READY)
    waiting.outcomes[asker.requestId] = static_cast<char>(result.status);
  if (--waiting.writes > 0) return;
  waitingBytes_ -= waiting.outcomes.size();
  done_(waiting.origin, &waiting.outcomes);
  waiting_.erase(found);
}

}  // namespace henge::redis
