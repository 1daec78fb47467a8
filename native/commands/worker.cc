#include "worker.h"

namespace henge {

namespace {

// The answer for a key whose region lags: a miss without a fill lease. A token would promise that the key is unchanged,
// and callers would share a load that began before an invalidation which has not arrived.
Answer hidden(const Operation& operation, Answer answer) {
  answer.status = protocol::Status::NOT_FOUND;
  answer.encoding = 0;
  answer.valueBytes = 0;
  answer.ttlMs = wantsLease(operation) ? NO_LEASE_MS : 0;
  return answer;
}

}  // namespace

std::unique_ptr<Worker> Worker::open(Memory& memory, Failure* failure) {
  const int place = memory.takePlace();
  if (place < 0) {
    *failure = Failure{"WORKERS_EXHAUSTED", "All 16 places for workers are taken."};
    return nullptr;
  }
  return std::unique_ptr<Worker>(new Worker(memory, static_cast<uint32_t>(place)));
}

Answer Worker::execute(const Operation& operation, char* out) {
  writes_.forgetWritten();
  using protocol::KeyOpcode;
  switch (static_cast<KeyOpcode>(operation.opcode)) {
    case KeyOpcode::GET:
      return read(operation, out);
    case KeyOpcode::SET:
    case KeyOpcode::LOCK:
      return writes_.set(operation, out);
    case KeyOpcode::DELETE:
    case KeyOpcode::UNLOCK:
      return writes_.remove(operation, out);
    case KeyOpcode::TOUCH:
      return writes_.touch(operation, out);
    case KeyOpcode::INCREMENT:
      return writes_.increment(operation);
    case KeyOpcode::APPEND:
      return writes_.append(operation);
  }
  return answerOf(protocol::Status::REFUSED);
}

Answer Worker::read(const Operation& operation, char* out) {
  using protocol::Status;
  if (isReport(operation) && !ReadCounter::isOfSharers(operation)) {
    readCounter_.countReport(operation);
    return {};
  }
  Answer answer = reads_.get(operation, out);
  if (answer.status == Status::OK && shared_.hides(operation.key, answer.encoding, {out, answer.valueBytes})) {
    if (purposeOf(operation) != protocol::Purpose::OWN) readCounter_.countMiss(operation, Cause::INVALIDATED);
    return hidden(operation, answer);
  }
  if (answer.status == Status::NOT_FOUND && wantsLease(operation)) {
    answer = shared_.hides(operation.key) ? hidden(operation, answer) : writes_.leaseMissing(operation, answer);
    // EXISTS: the key was written between the two locks.
    if (answer.status == Status::EXISTS) return execute(operation, out);
  }
  if (answer.status == Status::OK || answer.status == Status::NOT_FOUND) readCounter_.count(operation, answer, out);
  if (isReport(operation)) answer = {};
  return answer;
}

void Worker::tick() {
  copies_.handOver.openForgotten();
  store_.tick();
  shared_.tick();
  readCounter_.tick();
}

}  // namespace henge
