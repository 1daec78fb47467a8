#include "pipeline.h"

#include <algorithm>
#include <bitset>
#include <cassert>
#include <set>

#include "../buffers.h"
#include "degraded_read.h"
#include "refused_sets.h"

namespace henge::redis {

namespace {

using protocol::Status;

constexpr uint64_t PAUSE_MS_MAX = 50;
// The work of looking at a task in the queue.
constexpr uint64_t ERRAND_NS = 4;
// The ticket of a message whose response nobody waits for. No command has this number.
constexpr uint64_t UNISSUED_TICKET = uint64_t{1} << 61;
constexpr std::string_view UNCONFIRMED = "ERR Too few replicas confirmed the write; the command may have been applied";

}  // namespace

void Pipeline::add(Plan plan, uint8_t version) {
  leaveFastPath();
  const uint64_t number = nextNumber();
  Place& place = places_.emplace_back();
  place.version = version;
  place.result = std::move(plan.result);
  noteResult(place);
  budget_.spendBytes(place.result.size());
  place.message = std::move(plan.message);
  bytes_ += place.message.size();
  if (!place.message.empty()) messages_++;
  if (plan.task) addErrand(std::move(*plan.task), number, 0);
  if (plan.job == nullptr) return;
  place.job = std::move(plan.job);
  hasBarrier_ = place.isBarrier = !place.job->plan(budget_) || place.job->isBarrier();
  if (place.isBarrier) weigh(place);
  else if (!step(number)) gathering_.push_back(number);
}

void Pipeline::addSingle(const Single& single, uint8_t version) {
  if (addFast(single, version)) return;
  leaveFastPath();
  Task task;
  task.slot = single.slot;
  task.isWrite = single.isWrite;
  appendWords(&task.commands, single.words);
  addSingleTask(std::move(task), single.beganNs, version);
  if (single.needsLeader) requireLeader();
}

void Pipeline::addSingleTask(Task&& task, uint64_t beganNs, uint8_t version) {
  const uint64_t number = nextNumber();
  Place& place = places_.emplace_back();
  place.version = version;
  place.trace.beganNs = beganNs;
  if (task.isWrite) task.adds = Adds::VALUE;
  addErrand(std::move(task), number, 0);
}

void Pipeline::addPublished(uint8_t version) {
  leaveFastPath();
  Place& place = places_.emplace_back();
  place.version = version;
  place.hasEffect = true;
}

void Pipeline::noteResult(const Place& place) {
  bytes_ += place.result.size();
  resultBytes_ += place.result.size();
}

uint64_t Pipeline::firstOpen() {
  leaveFastPath();
  for (firstOpen_ = std::max(firstOpen_, firstPlace_); firstOpen_ < nextNumber(); firstOpen_++) {
    const Place& place = places_[firstOpen_ - firstPlace_];
    if (place.result.empty() && !place.hasEffect) break;
  }
  return firstOpen_;
}

Pipeline::Position Pipeline::position(uint8_t version) {
  if (ownMessage_) return *ownMessage_;
  const uint64_t number = firstOpen();
  return {number, number == nextNumber() ? version : places_[number - firstPlace_].version};
}

// Publishes the messages whose earlier commands have taken effect. True: there may be more to do.
bool Pipeline::publish(Carrier& carrier) {
  bool hasPublished = publishForScripts(carrier);
  while (messages_ > 0 && scriptMessages_.empty()) {
    const uint64_t number = firstOpen();
    Place& place = places_[number - firstPlace_];
    if (place.message.empty()) break;
    if (budget_.isLow()) return true;
    // A client's own message follows the reply to its PUBLISH.
    ownMessage_ = Position{number + 1, place.version};
    place.hasEffect = carrier.publish(number, place.message, &place.result) != Carrier::Sent::NO;
    ownMessage_.reset();
    if (!place.hasEffect) break;
    budget_.spendRequest(place.message.size());
    bytes_ -= std::exchange(place.message, {}).size();
    noteResult(place);
    messages_--;
    hasPublished = true;
  }
  return hasPublished;
}

// True: there may be more to do.
bool Pipeline::publishForScripts(Carrier& carrier) {
  if (scriptMessages_.empty()) return false;
  for (; !scriptMessages_.empty() && !budget_.isLow(); scriptMessages_.pop_front()) {
    const std::string& message = scriptMessages_.front();
    std::string unheard;
    if (carrier.publish(UNISSUED_TICKET, message, &unheard) == Carrier::Sent::NO) return false;
    budget_.spendRequest(message.size());
    bytes_ -= message.size();
  }
  return true;
}

void Pipeline::takeMessages(std::string* results) {
  std::string_view rest = *results;
  Part messages;
  if (!takePart(&rest, &messages) || messages.kind != Part::Kind::MESSAGES) return;
  Words words;
  for (std::string_view message; takeWord(&messages.bytes, &message);) {
    std::string_view packed = message;
    if (takeWords(&packed, &words) && words.size() == 3) bytes_ += scriptMessages_.emplace_back(message).size();
  }
  results->erase(0, results->size() - rest.size());
}

void Pipeline::hearCount(uint64_t ticket, uint64_t count) {
  if (ticket == UNISSUED_TICKET) return;
  Place& place = places_[ticket - firstPlace_];
  Results(&place.result).count(count);
  noteResult(place);
}

void Pipeline::addErrand(Task&& task, uint64_t place, size_t index) {
  bytes_ += task.commands.size();
  places_[place - firstPlace_].openTasks++;
  Errand& errand = errands_.emplace_back();
  errand.task = std::move(task);
  if (errands_.size() == 1) added_ = 0;
  mayHold_ = mayHold_ || WriteOrder::mayWait(added_, errand.task.adds);
  added_ |= errand.task.adds;
  errand.place = place;
  errand.index = index;
}

void Pipeline::weigh(Place& place) {
  const size_t bytes = place.job == nullptr ? 0 : Job::OWN_BYTES + place.job->bytes();
  bytes_ = bytes_ - std::exchange(place.jobBytes, bytes) + bytes;
}

// Begins the next step of a job, or takes its result. False: the budget was spent before that.
bool Pipeline::step(uint64_t number) {
  Place& place = places_[number - firstPlace_];
  if (!place.job->plan(budget_) || !place.job->gather(budget_)) {
    weigh(place);
    return false;
  }
  std::vector<Task> tasks;
  place.job->next(&tasks);
  for (size_t i = 0; i < tasks.size(); i++) addErrand(std::move(tasks[i]), number, i);
  if (tasks.empty()) {
    place.result = std::move(std::exchange(place.job, nullptr)->result);
    noteResult(place);
    if (place.isBarrier) hasBarrier_ = false;
  }
  weigh(place);
  return true;
}

// True: a job has ended, or has more to do in the next quantum.
bool Pipeline::stepJobs() {
  const bool hadGathering = !gathering_.empty();
  while (!gathering_.empty() && !budget_.isLow() && step(gathering_.front())) gathering_.erase(gathering_.begin());
  if (!hasBarrier_ || !errands_.empty() || !gathering_.empty() || messages_ > 0) return hadGathering;
  if (!step(nextNumber() - 1)) return !places_.back().job->isWaiting() || hadGathering;
  return !hasBarrier_ || hadGathering;
}

bool Pipeline::takeResult(std::string* result, uint8_t* version, Trace* trace) {
  if (fastResults() != nullptr) leaveFastPath();
  if (places_.empty() || places_.front().result.empty() || !scriptMessages_.empty()) return false;
  *result = std::move(places_.front().result);
  *version = places_.front().version;
  *trace = std::move(places_.front().trace);
  bytes_ -= result->size();
  resultBytes_ -= result->size();
  places_.pop_front();
  firstPlace_++;
  forgetEnded();
  return true;
}

void Pipeline::forgetEnded() {
  for (; !errands_.empty() && errands_.front().state == Errand::State::DONE; firstErrand_++) errands_.pop_front();
}

void Pipeline::holdIndexWrites() {
  WriteOrder order;
  mayHold_ = false;
  for (Errand& errand : errands_) {
    errand.isHeld = errand.state != Errand::State::DONE && order.add(errand.task.slot, errand.task.adds);
    mayHold_ = mayHold_ || errand.isHeld;
  }
  budget_.spend(errands_.size() * ERRAND_NS);
}

bool Pipeline::pump(Carrier& carrier, uint64_t nowMs) {
  dueMs_ = NEVER_MS;
  bool hasEnded = fast_ != nullptr && pumpFast(carrier, nowMs);
  if (fast_ != nullptr) return hasEnded;
  forgetEnded();
  hasEnded = publish(carrier) || hasEnded;
  hasEnded = stepJobs() || hasEnded;
  if (errands_.empty() || !scriptMessages_.empty()) return hasEnded;
  if (std::exchange(front_, firstErrand_) != firstErrand_) frontSinceMs_ = nowMs;
  if (presence_ != Presence::OPEN) hasEnded = dropAbandoned() || hasEnded;
  if (mayHold_) holdIndexWrites();
  std::bitset<protocol::SLOTS> isTaken;
  const uint64_t heardBefore = heardBytes_;
  budget_.spend(errands_.size() * ERRAND_NS);
  std::vector<OpenBatch> open;  // at most one for each node
  uint64_t number = firstErrand_;
  for (auto errand = errands_.begin(); errand != errands_.end(); ++errand, number++) {
    if (errand->state == Errand::State::DONE) continue;
    if (errand->task.node == 0 && isTaken.test(errand->task.slot)) continue;
    if (errand->task.node == 0) isTaken.set(errand->task.slot);
    if (errand->state == Errand::State::SENT || errand->isHeld) continue;
    if (errand->dueMs == 0) errand->dueMs = nowMs + errand->task.delayMs;
    if (errand->dueMs <= nowMs) {
      // The first command always goes on, since its reply makes room.
      if (errand->place != firstPlace_ && resultBytes_ >= Window::BYTES_MAX) break;
      if (underWay_ >= window_.requestsMax() || heardBytes_ - heardBefore >= Window::BYTES_MAX) break;
      hasEnded = hasEnded || budget_.isLow();
      if (budget_.isLow()) break;
      hasEnded = dispatch(carrier, number, &open, nowMs) || hasEnded;
    }
    if (errand->state == Errand::State::WAITING) dueMs_ = std::min(dueMs_, errand->dueMs);
  }
  for (OpenBatch& batch : open) hasEnded = send(carrier, &batch, nowMs) || hasEnded;
  return hasEnded;
}

// Sends a task and the later ones of its slot, or adds them to their node's open batch. True: a batch has ended.
bool Pipeline::dispatch(Carrier& carrier, uint64_t first, std::vector<OpenBatch>* open, uint64_t nowMs) {
  Errand& head = errandAt(first);
  const Task& task = head.task;
  const uint16_t node = task.node != 0 ? task.node : routes_.leaderOf(task.slot);
  if (head.lostAt != 0) return sendRepeat(carrier, first, node, nowMs);
  const bool awaitsFailover = head.wasNotReady && mayDegrade(head) && routes_.isFailingOver(task.slot);
  if (awaitsFailover || (task.node == 0 && routes_.hasFailed(node))) return divert(carrier, first, node, nowMs);
  const bool mayShare = task.node == 0 && head.deadlineMs == 0 && task.commands.size() < Batch::SHARED_BYTES_MAX;
  const bool mayBeJoined = mayShare && &head != &errands_.back();
  bool hasEnded = false;
  auto batch = std::find_if(open->begin(), open->end(), [node](const Batch& one) { return one.node == node; });
  if (batch == open->end()) batch = open->insert(batch, {{node}});
  if (!mayShare) hasEnded = send(carrier, &*batch, nowMs);
  if (mayBeJoined && batch->tasks == 0) batch->bytes.reserve(Batch::BYTES_RESERVED);
  addSlot(&*batch, first, nowMs);
  const bool hasRoom = batch->takesSlot(batch->slots, window_.sharersMax());
  return (!(mayBeJoined && hasRoom) && send(carrier, &*batch, nowMs)) || hasEnded;
}

bool Pipeline::mayDegrade(Errand& errand) {
  const Task& task = errand.task;
  if (errand.lostAt != 0) return false;
  if (task.isWrite || task.node != 0 || places_[errand.place - firstPlace_].needsLeader) return false;
  if (errand.source == Errand::Source::UNKNOWN) {
    errand.source = isPlainRead(task.commands) ? Errand::Source::ANY_COPY : Errand::Source::LEADER;
    budget_.spendKey(task.commands.size());
  }
  return errand.source == Errand::Source::ANY_COPY;
}

// Gives a slot's first reads to its other copies. Other tasks wait here, so that a write does not end in doubt. Returns
// as send() does.
bool Pipeline::divert(Carrier& carrier, uint64_t first, uint16_t leader, uint64_t nowMs) {
  OpenBatch batch{{leader}};
  batch.isDegraded = mayDegrade(errandAt(first));
  addSlot(&batch, first, nowMs);
  if (batch.isDegraded && carrier.readCopies(&batch)) return false;
  hear(first, Status::NOT_READY, {}, nullptr, nowMs);
  return true;
}

// A task is recalled once, because its own work may be what silences the leader.
bool Pipeline::recall(uint64_t ticket) {
  leaveFastPath();
  strand(errandAt(ticket));
  bool isNew = false;
  for (uint64_t number = ticket; number != 0; number = errandAt(number).nextInBatch) {
    if (!mayDegrade(errandAt(number))) return false;
    isNew = !std::exchange(errandAt(number).wasRecalled, true) || isNew;
  }
  return isNew;
}

// Adds a task together with the later ones of its slot.
void Pipeline::addSlot(OpenBatch* batch, uint64_t first, uint64_t nowMs) {
  auto errand = errands_.begin() + static_cast<ptrdiff_t>(first - firstErrand_);
  const Task& task = errand->task;
  std::string& bytes = batch->bytes;
  const size_t bytesBefore = bytes.size();
  for (uint64_t number = first; errand != errands_.end(); ++errand, number++) {
    if (errand->task.slot != task.slot || errand->task.node != task.node) continue;
    if (errand->state == Errand::State::DONE) continue;
    assert((task.node != 0 || errand->state != Errand::State::SENT) && "rule 3: a slot has one batch under way");
    const std::string& commands = errand->task.commands;
    if (number != first && bytes.size() + commands.size() > Window::BYTES_MAX) break;
    if (errand->isHeld || (batch->isDegraded && !mayDegrade(*errand))) break;
    char head[sizeof task.slot + sizeof(uint32_t)];
    store(store(head, task.slot), static_cast<uint32_t>(commands.size()));
    if (bytes.capacity() < sizeof head + commands.size()) bytes.reserve(bytes.size() + sizeof head + commands.size());
    bytes.append(head, sizeof head).append(commands);
    assert(errand->lostAt == 0 && "rule 3: a write in doubt is repeated only with its guard");
    if (errand->deadlineMs == 0) errand->deadlineMs = nowMs + routes_.failoverMs();
    enlist(batch, *errand, number);
  }
  batch->slots++;
  underWay_++;
  budget_.spend((firstErrand_ + errands_.size() - first) * ERRAND_NS);
  budget_.spendRequest(bytes.size() - bytesBefore);
}

void Pipeline::enlist(OpenBatch* batch, Errand& errand, uint64_t number) {
  errand.state = Errand::State::SENT;
  errand.sentTo = batch->node;
  errand.isDegraded = batch->isDegraded;
  errand.wasNotReady = false;
  errand.nextInBatch = 0;
  (batch->last == nullptr ? batch->ticket : batch->last->nextInBatch) = number;
  batch->last = &errand;
  batch->tasks++;
  if (errand.task.isWrite) batch->writes++;
}

// Sends a batch unless it is empty, and leaves it empty. True: it has ended already, so pump() must look at its tasks
// again.
bool Pipeline::send(Carrier& carrier, OpenBatch* batch, uint64_t nowMs) {
  if (batch->tasks == 0) return false;
  OpenBatch full = std::exchange(*batch, {{batch->node}});
  std::string outcomes;
  const Carrier::Sent sent = full.node == 0 ? Carrier::Sent::NO : carrier.carry(&full, &outcomes);
  if (full.writes > 0 && full.last->lostAt == 0) errandAt(full.ticket).sentAt = full.sentAt;
  return hearAtOnce(full.ticket, sent, &outcomes, nowMs);
}

// Takes the end of a batch that the carrier has just got. False: it is under way.
bool Pipeline::hearAtOnce(uint64_t ticket, Carrier::Sent sent, std::string* outcomes, uint64_t nowMs) {
  if (sent == Carrier::Sent::UNDER_WAY) return false;
  if (sent == Carrier::Sent::NO) hear(ticket, Status::NOT_READY, {}, nullptr, nowMs);
  else hear(ticket, Status::OK, *outcomes, outcomes, nowMs);
  return true;
}

void Pipeline::hear(uint64_t ticket, Status status, std::string_view outcomes, std::string* spare, uint64_t nowMs) {
  if (fast_ != nullptr && status == Status::OK && fast_->hear(ticket, outcomes, &window_)) return;
  leaveFastPath();
  heardBytes_ += outcomes.size();
  if (status == Status::OK && outcomes.empty()) status = Status::IN_DOUBT;
  const Errand& head = errandAt(ticket);
  if (head.lostAt != 0) return hearRepeat(ticket, status, outcomes, nowMs);
  for (uint64_t number = ticket; status == Status::IN_DOUBT && number != 0; number = errandAt(number).nextInBatch)
    errandAt(number).sentAt = head.sentAt;
  for (uint64_t number = ticket; number != 0;) number = hearSlot(number, &status, &outcomes, spare, nowMs);
}

// Takes the end of one slot's tasks in a batch. Returns the first errand of the next slot; 0: there is none.
uint64_t Pipeline::hearSlot(uint64_t first, Status* status, std::string_view* outcomes, std::string* spare,
                            uint64_t nowMs) {
  const Errand& head = errandAt(first);
  assert(underWay_ > 0 && head.state == Errand::State::SENT && "rule 3: a batch ends once");
  underWay_--;
  uint64_t lastWrite = 0;
  uint64_t next = first;
  for (const Errand* errand = &head; errand->task.slot == head.task.slot; errand = &errandAt(next)) {
    if (errand->task.isWrite) lastWrite = next;
    next = errand->nextInBatch;
    if (next == 0) break;
  }
  // A node that cannot be reached may have handed the slot over, and cannot say so.
  if (*status != Status::OK && head.task.node == 0 && head.sentTo != 0) routes_.reroute(head.task.slot, head.sentTo);
  if (*status == Status::MOVED) errandAt(first).source = Errand::Source::LEADER;
  const size_t bytesBefore = outcomes->size();
  const bool hasProgress = bytesBefore > 0 && !isPassing(static_cast<Status>(outcomes->front()));
  bool areReadsJudged = false;
  for (uint64_t number = first; number != next;) {
    Errand& errand = errandAt(number);
    errand.state = Errand::State::WAITING;
    // The way to a slow leader, and its work on earlier tasks, are no time without a leader.
    if (*status == Status::OK && (!std::exchange(errand.hadResponse, true) || hasProgress))
      errand.deadlineMs = nowMs + routes_.failoverMs();
    if (*status == Status::OK && !outcomes->empty()) {
      const auto its = static_cast<Status>(outcomes->front());
      std::string_view results;
      outcomes->remove_prefix(1);
      if (takeWord(outcomes, &results)) takeOutcome(errand, its, takeBytes(results, spare), nowMs);
      else *status = Status::IN_DOUBT;
      if (isPassing(its)) *outcomes = {};
    }
    const bool isLost = *status == Status::IN_DOUBT && number <= lastWrite;
    if (isLost && !std::exchange(areReadsJudged, true)) judgeReads(number, lastWrite);
    if (isLost) lose(errand, nowMs);
    else if (*status != Status::OK) repeat(errand, nowMs);
    number = errand.nextInBatch;
  }
  if (bytesBefore > 0) window_.noteResponse(bytesBefore - outcomes->size());
  return next;
}

void Pipeline::takeOutcome(Errand& errand, Status status, std::string results, uint64_t nowMs) {
  if (status == Status::MOVED && errand.task.node == 0) routes_.reroute(errand.task.slot, errand.sentTo);
  if (status == Status::MOVED && errand.isDegraded) errand.source = Errand::Source::LEADER;
  errand.wasNotReady = status == Status::NOT_READY;
  if (isPassing(status)) return repeat(errand, nowMs);
  takeMessages(&results);
  if (status == Status::OK) return end(errand, true, std::move(results));
  if (status == Status::REFUSED && deleteInstead(errand, firstOf(results).bytes)) return;
  if (status == Status::NOT_ENOUGH_REPLICAS) counts_.uncertain++;
  std::string result;
  if (status == Status::EXISTS) Results(&result).nilArray();
  else if (status == Status::NOT_ENOUGH_REPLICAS) Results(&result).error(UNCONFIRMED);
  else if (firstOf(results).kind == Part::Kind::ERROR) Results(&result).add(firstOf(results));
  else Results(&result).error(Error::BAD_RESPONSE);
  end(errand, false, std::move(result));
}

// Turns sets that the leader had no room for into a delete (refused_sets.h). False: the task is unchanged.
bool Pipeline::deleteInstead(Errand& errand, std::string_view error) {
  Place& place = places_[errand.place - firstPlace_];
  if (error != Error::TOO_LARGE && error != Error::NO_MEMORY) return false;
  std::string& commands = errand.task.commands;
  const Words replaced = replacedKeysOfTask(commands);
  // Several writes that find no memory together change nothing.
  if (error == Error::NO_MEMORY && (replaced.size() > 1 || place.job != nullptr)) return false;
  std::set<std::string_view> keys(replaced.begin(), replaced.end());
  // Later sets of the batch may have run, and must not be undone.
  for (uint64_t later = errand.nextInBatch; later != 0 && !keys.empty(); later = errandAt(later).nextInBatch) {
    if (errandAt(later).task.slot != errand.task.slot) break;
    for (const std::string_view key : replacedKeysOfTask(errandAt(later).task.commands)) keys.erase(key);
  }
  if (keys.empty()) return false;
  if (place.trace.words.empty()) place.trace.words = commands.substr(0, TRACE_BYTES_MAX);
  bytes_ -= std::exchange(commands, deleteOf({keys.begin(), keys.end()})).size();
  bytes_ += commands.size();
  errand.refusal = error == Error::TOO_LARGE ? &Error::TOO_LARGE : &Error::NO_MEMORY;
  if (place.job != nullptr) errand.refusal = &TOO_LARGE_DELETED;
  return true;
}

void Pipeline::repeat(Errand& errand, uint64_t nowMs) {
  const uint16_t node = errand.task.node;
  const bool isAway = node != 0 && !routes_.isPresent(node);
  if (errand.task.isOptional || isAway) return end(errand, false, {});
  const bool mayTryCopies = !errand.isDegraded && routes_.hasFailed(errand.sentTo) && mayDegrade(errand);
  if (nowMs >= errand.deadlineMs && !mayTryCopies) return giveUp(errand);
  const bool awaitsFailover = node == 0 && errand.wasNotReady && routes_.isFailingOver(errand.task.slot);
  if (awaitsFailover || routes_.hasFailed(errand.sentTo)) strand(errand);
  errand.dueMs = nowMs + std::min(uint64_t{1} << errand.refusals, PAUSE_MS_MAX);
  if (uint64_t{1} << errand.refusals < PAUSE_MS_MAX) errand.refusals++;
}

void Pipeline::end(Errand& errand, bool hasRun, std::string results) {
  if (errand.refusal == &TOO_LARGE_DELETED && !hasRun) errand.refusal = &TOO_LARGE_MAYBE_DELETED;
  if (errand.refusal != nullptr) return end(errand, false, errorOf(*std::exchange(errand.refusal, nullptr)));
  errand.state = Errand::State::DONE;
  if (errand.isStranded) stranded_--;
  std::string commands = std::exchange(errand.task.commands, {});
  bytes_ -= commands.size();
  Place& place = places_[errand.place - firstPlace_];
  if (place.trace.words.empty())
    place.trace.words = commands.size() <= TRACE_BYTES_MAX ? std::move(commands) : commands.substr(0, TRACE_BYTES_MAX);
  place.openTasks--;
  if (place.job != nullptr) {
    place.job->keep(errand.index, hasRun, std::move(results));
    // pump() begins the next step, in a quantum of this connection.
    if (place.openTasks == 0 && !place.isBarrier) gathering_.push_back(errand.place);
    return weigh(place);
  }
  std::string_view rest = results;
  results.resize(redis::takeResult(&rest).size());
  place.result = std::move(results);
  if (place.result.empty()) place.result = errorOf(Error::BAD_RESPONSE);
  noteResult(place);
}

}  // namespace henge::redis
