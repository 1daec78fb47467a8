// The pipeline's writes when their leader fails: it repeats lost ones (repeats.h), and drops those of a client that has
// gone, which may have sent them again.
//
// A client that pipes commands in and closes at once looks like one that gave up, except for the time that it waited.
//
//   the client has closed ...                        and loses its unsent writes ...
//   after a long wait, or before a batch was lost    all of them
//   otherwise                                        only where the leader has failed, so none in a planned change
#include "pipeline.h"
#include "repeats.h"

namespace henge::redis {

namespace {

using protocol::Status;

// A client has given up if it closes when its first task has waited so long. Hand-overs are much shorter.
constexpr uint64_t GIVEN_UP_MS = 1'000;
// The same when a leader is known to have failed. It leaves time to read a long pipe to its end.
constexpr uint64_t GIVEN_UP_STRANDED_MS = 250;
constexpr std::string_view LOST = "ERR The connection to the key's leader was lost; the command may have been applied";

bool changesKeys(const Task& task) {
  std::string_view rest = task.commands;
  std::string_view name;
  return task.isWrite || (takeCount(&rest) > 0 && takeWord(&rest, &name) && name == ".clear");
}

}  // namespace

void Pipeline::strand(Errand& errand) {
  if (!std::exchange(errand.isStranded, true)) stranded_++;
}

void Pipeline::giveUp(Errand& errand) {
  if (changesKeys(errand.task)) (errand.lostAt != 0 ? counts_.uncertain : counts_.dropped)++;
  end(errand, false, errorOf(errand.lostAt == 0 ? Error::NO_LEADER : errand.task.isWrite ? LOST : READ_LOST));
}

void Pipeline::countUnfinished() {
  leaveFastPath();
  for (const Errand& errand : errands_) {
    if (errand.state == Errand::State::DONE || !changesKeys(errand.task)) continue;
    (errand.lostAt != 0 || errand.state == Errand::State::SENT ? counts_.uncertain : counts_.dropped)++;
  }
}

// A write that is under way needs its client no more, unless it has been lost before.
uint16_t Pipeline::unstoredIndexWrites() const {
  uint16_t databases = 0;
  for (const Errand& errand : errands_) {
    if (errand.state == Errand::State::DONE || (errand.state == Errand::State::SENT && errand.lostAt == 0)) continue;
    databases |= places_[errand.place - firstPlace_].trace.indexWrites.members;
  }
  for (const Place& place : places_) {
    const bool hasFailed = !place.result.empty() && firstOf(place.result).kind == Part::Kind::ERROR;
    if (hasFailed || (place.job != nullptr && place.isBarrier)) databases |= place.trace.indexWrites.members;
  }
  return databases;
}

void Pipeline::judgeReads(uint64_t first, uint64_t lastWrite) {
  std::vector<Errand*> lost{&errandAt(first)};
  while (lost.back() != &errandAt(lastWrite)) lost.push_back(&errandAt(lost.back()->nextInBatch));
  LaterWrites later;
  for (; !lost.empty(); lost.pop_back()) lost.back()->trust = later.add(lost.back()->task.commands);
}

// Takes the loss of a write, or of a read before one.
void Pipeline::lose(Errand& errand, uint64_t nowMs) {
  if (presence_ == Presence::CLOSED) presence_ = Presence::GIVEN_UP;
  errand.lostAt = errand.sentTo;
  const bool isUseless = !errand.task.isWrite && errand.trust == Trust::NEVER;
  if (isUseless || !keysOfRepeat(errand.task.commands)) return giveUp(errand);
  errand.deadlineMs = nowMs + routes_.failoverMs();
  strand(errand);
}

// Sends the lost tasks of a slot, which are its first ones, as one task. Returns as send() does.
bool Pipeline::sendRepeat(Carrier& carrier, uint64_t first, uint16_t leader, uint64_t nowMs) {
  const Errand& head = errandAt(first);
  OpenBatch batch{{leader}};
  std::string commands;
  size_t keys = 0;
  for (uint64_t number = first; number < firstErrand_ + errands_.size(); number++) {
    Errand& errand = errandAt(number);
    if (errand.lostAt == 0 || errand.state == Errand::State::DONE || errand.task.slot != head.task.slot) continue;
    keys += keysOfRepeat(errand.task.commands).value_or(0);
    if (number != first && keys > Commits::KEYS_MAX) break;
    commands += errand.task.commands;
    enlist(&batch, errand, number);
  }
  underWay_++;
  budget_.spendRequest(commands.size());
  budget_.spendWords(keys);
  if (routes_.hasFailed(leader)) {
    hearRepeat(first, Status::NOT_READY, {}, nowMs);
    return true;
  }
  appendGuard(&commands, head.sentAt);
  batch.bytes.resize(sizeof head.task.slot);
  store(batch.bytes.data(), head.task.slot);
  appendWord(&batch.bytes, commands);
  return send(carrier, &batch, nowMs);
}

void Pipeline::hearRepeat(uint64_t first, Status status, std::string_view outcome, uint64_t nowMs) {
  underWay_--;
  const Errand& head = errandAt(first);
  const bool hasResponse = status == Status::OK;
  std::string_view results;
  if (hasResponse) {
    status = static_cast<Status>(outcome.front());
    outcome.remove_prefix(1);
    if (!takeWord(&outcome, &results)) status = Status::IN_DOUBT;
  }
  if (!hasResponse || status == Status::MOVED) routes_.reroute(head.task.slot, head.sentTo);
  // A node that still leads may yet run the lost try, after later writes. So the client cannot be told that it is over.
  const bool isOver = head.sentTo != head.lostAt;
  const bool isComplete = status == Status::OK && isRepeatComplete(results);
  // Reads may be the cause of a refusal, as by their size. The writes then go on without them.
  bool shedsReads = false;
  for (uint64_t number = first; status == Status::REFUSED && number != 0; number = errandAt(number).nextInBatch)
    shedsReads = shedsReads || !errandAt(number).task.isWrite;
  for (uint64_t number = first; number != 0; number = errandAt(number).nextInBatch) {
    Errand& errand = errandAt(number);
    errand.state = Errand::State::WAITING;
    if (status == Status::IN_DOUBT) errand.lostAt = errand.sentTo;
    const Task& task = errand.task;
    std::string own = isComplete ? takeRepeatedResults(task.commands, errand.trust, &results) : std::string();
    if (!hasResponse || isPassing(status) || (shedsReads && task.isWrite)) {
      repeat(errand, nowMs);
    } else if (isComplete && (isOver || !task.isWrite)) {
      if (task.isWrite) counts_.repeated++;
      end(errand, true, std::move(own));
    } else {
      giveUp(errand);
    }
  }
}

void Pipeline::noteClosed(uint64_t nowMs) {
  if (presence_ != Presence::OPEN) return;
  leaveFastPath();
  forgetEnded();
  const uint64_t waitedMs = front_ == firstErrand_ ? nowMs - frontSinceMs_ : 0;
  presence_ = waitedMs >= (isStranded() ? GIVEN_UP_STRANDED_MS : GIVEN_UP_MS) ? Presence::GIVEN_UP : Presence::CLOSED;
}

// True: it has ended a task.
bool Pipeline::dropAbandoned() {
  bool hasEnded = false;
  for (Errand& errand : errands_) {
    const Task& task = errand.task;
    if (errand.state != Errand::State::WAITING || !changesKeys(task)) continue;
    const bool lacksLeader = errand.isStranded || (task.node == 0 && routes_.hasFailed(routes_.leaderOf(task.slot)));
    if (presence_ != Presence::GIVEN_UP && !lacksLeader) continue;
    giveUp(errand);
    hasEnded = true;
  }
  return hasEnded;
}

}  // namespace henge::redis
