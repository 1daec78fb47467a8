#include "executor.h"

#include <utility>

namespace henge {

namespace {

using protocol::Status;

bool wasRead(const Answer& answer) { return answer.status == Status::OK || answer.status == Status::NOT_FOUND; }

Pending pendingOf(const Operation& operation, const Asker& asker) {
  Pending pending;
  pending.needed = operation.acksNeeded;
  pending.level = operation.level;
  pending.slot = operation.slot;
  pending.asker = asker;
  pending.opcode = operation.opcode;
  pending.flags = operation.flags;
  pending.key = operation.key;
  return pending;
}

}  // namespace

Executor::Executor(Worker& worker, LinkOutlet& links)
    : worker_(worker),
      leader_(worker.store(), worker.copies(), worker.intake(), worker.collector(), worker.clearing(), links, *this) {}

bool Executor::runWithVotes(const Operation& operation, const Asker& asker, char* out, Answer* answer) {
  *answer = leader_.isFull() ? answerOf(Status::BUSY) : worker_.execute(operation, out);
  const bool isRead = operation.opcode == protocol::Opcode::GET;
  if (answer->status == Status::BUSY || (isRead ? !wasRead(*answer) : worker_.written().linkCount == 0)) return true;
  Pending pending = pendingOf(operation, asker);
  pending.answer = *answer;
  if (answer->valueBytes > 0) pending.value.assign(out, answer->valueBytes);
  if (isRead) leader_.read(std::move(pending));
  else leader_.write(std::move(pending), worker_.written());
  return false;
}

Status Executor::commit(std::vector<Change>* changes, uint8_t level, const Asker& asker, size_t* waiting) {
  const auto acksNeeded = static_cast<uint8_t>(worker_.copies().links.acksFor(level, changes->front().operation.slot));
  size_t keyBytes = 0;
  for (const Change& change : *changes) keyBytes += change.operation.key.size();
  if (acksNeeded > 0 && !leader_.hasRoomFor(changes->size(), keyBytes)) return Status::BUSY;
  const Status status = worker_.commits().commit(changes, level, acksNeeded);
  if (status != Status::OK) return status;
  for (Change& change : *changes) {
    change.operation.level = level;
    change.operation.acksNeeded = acksNeeded;
    if (acksNeeded == 0) {
      leader_.send(change.written);
    } else if (change.operation.opcode != protocol::Opcode::NOOP) {
      leader_.write(pendingOf(change.operation, asker), change.written);
      ++*waiting;
    }
  }
  return status;
}

void Executor::confirmed(const Pending& pending) { tell(pending, pending.answer, pending.value); }

// A read or a clear may be repeated. A write may have been applied.
void Executor::failed(const Pending& pending) {
  const bool isWrite = pending.kind == Pending::Kind::WRITE;
  tell(pending, answerOf(isWrite ? Status::NOT_ENOUGH_REPLICAS : Status::NOT_READY), {});
}

void Executor::outdated(Pending pending) {
  if (scratch_ == nullptr) scratch_ = std::make_unique<char[]>(worker_.view().valueBytesMax);
  Operation operation;
  operation.opcode = pending.opcode;
  operation.flags = pending.flags;
  operation.key = pending.key;
  worker_.prepare(&operation, 1);
  leader_.countVotes(&operation);
  pending.needed = operation.acksNeeded;
  pending.answer = worker_.execute(operation, scratch_.get());
  pending.value.assign(scratch_.get(), pending.answer.valueBytes);
  if (wasRead(pending.answer) && pending.needed > 0) leader_.read(std::move(pending));
  else confirmed(pending);
}

void Executor::tell(const Pending& pending, const Answer& answer, std::string_view value) {
  worker_.counters().durations[static_cast<size_t>(pending.asker.timed)].add(nowNs_ - pending.asker.beganNs);
  Operation operation;
  operation.opcode = pending.opcode;
  operation.flags = pending.flags;
  pending.asker.askers->answer(pending.asker, operation, answer, value);
}

}  // namespace henge
