// The pipeline while all its commands are on the fast path (fast_path.h), and its way back to places and errands.
//
// Each of those commands owns the number of a place and of an errand. So a batch has the same ticket on both paths, and
// one that is under way can end on the other.
#include "pipeline.h"

namespace henge::redis {

bool Pipeline::addFast(const Single& single, uint8_t version) {
  if (single.needsLeader) return false;
  if (fast_ == nullptr) {
    if (!places_.empty() || !errands_.empty() || presence_ != Presence::OPEN) return false;
    const size_t commandsMax = std::min(COMMANDS_MAX, window_.requestsMax());
    fast_ = std::make_unique<FastPath>(FastPath::Start{firstErrand_, commandsMax, single.beganNs, version});
  }
  return fast_->add(single.words, single.slot, single.isWrite);
}

// Sends the run's batches, as far as the fast path can. Returns as pump() does.
bool Pipeline::pumpFast(Carrier& carrier, uint64_t nowMs) {
  if (std::exchange(front_, firstErrand_) != firstErrand_) frontSinceMs_ = nowMs;
  if (fast_->isRouted()) return false;
  if (!fast_->route(routes_, nowMs)) leaveFastPath();
  Batch batch;
  batch.bytes.reserve(Batch::BYTES_RESERVED);
  std::string outcomes;
  bool hasEnded = false;
  while (fast_ != nullptr && fast_->hasUnsent() && !budget_.isLow()) {
    fast_->takeBatch(&batch, window_.sharersMax());
    budget_.spendRequest(batch.bytes.size());
    const Carrier::Sent sent = carrier.carry(&batch, &outcomes);
    fast_->noteSent(batch);
    hasEnded = hearAtOnce(batch.ticket, sent, &outcomes, nowMs) || hasEnded;
  }
  if (fast_ != nullptr && fast_->hasUnsent()) leaveFastPath();
  return hasEnded;
}

void Pipeline::popFastResult() {
  firstPlace_++;
  firstErrand_++;
  fast_->popResult();
  if (fast_->size() == 0) fast_.reset();
}

void Pipeline::unfoldFastPath() {
  using State = FastPath::Command::State;
  const std::unique_ptr<FastPath> fast = std::move(fast_);
  const std::vector<FastPath::Command>& commands = fast->commands();
  for (size_t i = fast->first(); i < commands.size(); i++) {
    const FastPath::Command& command = commands[i];
    Task task;
    task.slot = command.slot;
    task.isWrite = command.isWrite;
    task.commands = fast->wordsOf(command);
    addSingleTask(std::move(task), fast->start.beganNs, fast->start.version);
    if (command.state == State::DONE) end(errands_.back(), true, std::string(fast->resultOf(command)));
  }
  for (size_t head = fast->first(); head < commands.size(); head++) {
    if (commands[head].state != State::SENT || !commands[head].isFirstOfBatch) continue;
    OpenBatch batch{{commands[head].node}};
    for (size_t i = head; i != FastPath::NONE; i = commands[i].nextInBatch) {
      const uint64_t number = fast->start.firstTicket + i;
      errandAt(number).deadlineMs = fast->routedAtMs() + routes_.failoverMs();
      enlist(&batch, errandAt(number), number);
      if (commands[i].isFirstOfSlot) underWay_++;
    }
    errandAt(batch.ticket).sentAt = commands[head].sentAt;
  }
}

}  // namespace henge::redis
