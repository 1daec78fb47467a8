#include "task_runner.h"

#include "../window.h"
#include "direct.h"
#include "job.h"
#include "keys.h"
#include "walk_steps.h"

namespace henge::redis {

namespace {

using protocol::Status;

// How often a transaction runs at once if other workers change its keys. Then the entry tries again after a pause.
constexpr uint32_t TRIES_MAX = 4;
// The work after which a batch ends (Transaction::spend): about half a millisecond.
constexpr uint64_t STEPS_MAX = 100'000;
constexpr size_t OUTCOME_HEAD_BYTES = 1 + sizeof(uint32_t);
constexpr std::string_view INVALID_TASK = "ERR the key's leader cannot read the command: is it of another release?";

}  // namespace

bool TaskRunner::run(std::string_view batch, uint8_t level, const Origin& origin, std::string* outcomes) {
  const uint64_t nowNs = executor_.nowNs();
  level_ = level;
  asker_ = {this, asker_.ticket + 1, origin.connection, 0, nowNs / 1'000'000 + Leader::WAIT_MS, nowNs, Timed::SET};
  outcomes_ = outcomes;
  outcomes->clear();
  writes_ = 0;
  steps_ = 0;
  for (bool goesOn = true; goesOn && !batch.empty();) {
    asker_.requestId = static_cast<uint32_t>(outcomes->size());
    outcomes->append(OUTCOME_HEAD_BYTES, 0);
    resultsAt_ = outcomes->size();
    const uint16_t slot = batch.size() < sizeof slot ? UINT16_MAX : load<uint16_t>(batch.data());
    batch.remove_prefix(std::min(sizeof slot, batch.size()));
    std::string_view commands;
    const bool isValid = slot < worker_.view().slotCount() && takeWord(&batch, &commands);
    const size_t writesBefore = writes_;
    asker_.timed = Timed::GET;
    const Status status = isValid ? runTask(slot, commands) : refuse(INVALID_TASK);
    if (writes_ == writesBefore) ran_[static_cast<size_t>(asker_.timed)]++;
    if (status != Status::OK && status != Status::REFUSED) outcomes->resize(resultsAt_);
    char* const head = store(outcomes->data() + asker_.requestId, static_cast<uint8_t>(status));
    store(head, static_cast<uint32_t>(outcomes->size() - resultsAt_));
    goesOn = isValid && !isPassing(status) && outcomes->size() < Window::BYTES_MAX && steps_ < STEPS_MAX;
  }
  if (writes_ == 0) return true;
  waitingBytes_ += outcomes->size();
  waiting_.emplace(asker_.ticket, Waiting{origin, std::move(*outcomes), writes_});
  return false;
}

Status TaskRunner::runTask(uint16_t slot, std::string_view commands) {
  std::string_view rest = commands;
  if (!takeWords(&rest, &words_)) return refuse(INVALID_TASK);
  if (level_ != WriteLevel::ONE && waitingBytes_ >= PendingTable::BYTES_MAX) return Status::BUSY;
  worker_.counters().requests++;
  Status status = Status::VERSION_MISMATCH;
  if (words_[0] == ".scan") {
    asker_.timed = Timed::SCAN;
    status = scanStep(worker_, words_, Results(outcomes_));
  } else if (words_[0] == ".clear") {
    asker_.timed = Timed::CLEAR;
    status = clearStep(worker_, executor_.leader(), words_, Results(outcomes_));
  } else if (words_.size() > 1) {
    Operation sampled;
    sampled.key = words_[1];
    sampled.slot = slot;
    keySample_.add(&sampled, 1);
    if (rest.empty()) status = runDirectly().value_or(status);
  }
  for (uint32_t tries = 0; status == Status::VERSION_MISMATCH; tries++)
    status = tries < TRIES_MAX ? runCommands(slot, commands) : Status::BUSY;
  if (status == Status::TOO_LARGE) return refuse(Error::TOO_LARGE);
  if (status == Status::OUT_OF_MEMORY) return refuse("OOM command not allowed when used memory > 'maxmemory'.");
  if (status == Status::PROTECTED_FULL) return refuse("OOM the key is protected from eviction, and may not grow");
  return status;
}

// None: the command needs a transaction.
std::optional<Status> TaskRunner::runDirectly() {
  Operation operation;
  operation.key = words_[1];
  if (operation.key.empty() || operation.key.size() > protocol::Limit::KEY_BYTES_MAX) return std::nullopt;
  if (!asOperation(words_, &operation)) return std::nullopt;
  if (operation.opcode != protocol::Opcode::GET) operation.flags |= level_;
  if (value_ == nullptr) value_.reset(new char[worker_.view().valueBytesMax]);
  worker_.prepare(&operation, 1);
  asker_.timed = timedOf(operation.opcode);
  Answer met;
  if (!executor_.run(&operation, asker_, value_.get(), &met)) writes_++;
  if (isPassing(met.status)) return met.status;
  Digits digits;
  const std::optional<Part> result =
      resultOf(operation, met, {value_.get(), met.valueBytes}, worker_.store().chunkMs(), &digits);
  if (!result) return std::nullopt;
  Results(outcomes_).add(*result);
  return Status::OK;
}

// VERSION_MISMATCH: another worker changed a key meanwhile.
Status TaskRunner::runCommands(uint16_t slot, std::string_view commands) {
  outcomes_->resize(resultsAt_);
  Results results(outcomes_);
  Transaction keys(worker_, slot);
  while (!commands.empty() && keys.status() == Status::OK) {
    const Command* command = takeWords(&commands, &words_) ? findCommand(words_[0]) : nullptr;
    if (command == nullptr || command->run == nullptr || !command->takes(words_.size())) return refuse(INVALID_TASK);
    keys.countReads((command->roles & protocol::UserRole::READ) != 0);
    if (command->isWrite()) asker_.timed = command->run == del ? Timed::DELETE : Timed::SET;
    command->run(keys, words_, results);
    if (results.isTooLarge()) keys.fail(Error::LONG_RESULT);
  }
  steps_ += keys.steps();
  if (keys.status() != Status::OK) return keys.status() == Status::REFUSED ? refuse(keys.error()) : keys.status();
  std::vector<Change> changes = keys.changes();
  return changes.empty() ? Status::OK : executor_.commit(&changes, level_, asker_, &writes_);
}

Status TaskRunner::refuse(std::string_view error) {
  outcomes_->resize(resultsAt_);
  Results(outcomes_).error(error);
  return Status::REFUSED;
}

void TaskRunner::answer(const Asker& asker, const Operation&, const Answer& answer, std::string_view) {
  const auto found = waiting_.find(asker.ticket);
  Waiting& waiting = found->second;
  if (answer.status == Status::NOT_ENOUGH_REPLICAS)
    waiting.outcomes[asker.requestId] = static_cast<char>(answer.status);
  if (--waiting.writes > 0) return;
  waitingBytes_ -= waiting.outcomes.size();
  done_(waiting.origin, waiting.outcomes);
  waiting_.erase(found);
}

}  // namespace henge::redis
