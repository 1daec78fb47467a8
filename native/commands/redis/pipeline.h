// The commands of one Redis client that have no reply yet, and their tasks on the way to leaders.
//
// Each command has a place in a queue, and results leave from its front, so replies keep their order. Tasks run in
// order within a slot, and in any order across slots. For that, a slot has at most one batch under way, and the leader
// ends a batch at its first refusal. Otherwise `SET k 1`, refused by a sealed slot and repeated, would overwrite a
// `SET k 2` that came after it.
//
// Small tasks of different slots share a batch at their first try. Repeated ones travel by slot, so a slot that keeps
// refusing holds up no other. While all commands are GETs, SETs and the like on their first try, they need neither
// places nor tasks (fast_path.h).
//
//   a task ...                               is ...
//   was refused, or could not be sent        repeated after 1 to 50 ms, for five seconds
//   only reads, and was lost under way       repeated likewise
//   writes, and was lost under way           repeated where that is safe (repeats.h); otherwise its error says so
//   writes, and its client has gone          dropped if it waits for a leader (pipeline_failures.cc)
//   only reads, and its leader has failed    served from the other copies (degraded_read.h), in its slot's order
//   needs its leader, which has failed       not sent, and so repeated
//
// A PUBLISH runs when all earlier commands have taken effect, so a subscriber that it wakes finds their writes. It does
// not wait for the responses to earlier messages, and later commands do not wait for it. The messages of a script come
// back with its results, and are published before any further reply. A write to an index waits for the connection's
// earlier entries (write_order.h), and the later tasks of its slot wait with it.
#pragma once

#include <deque>
#include <list>

#include "../window.h"
#include "call.h"
#include "fast_path.h"
#include "index_writes.h"
#include "repeats.h"

namespace henge::redis {

// Takes batches to nodes, this one included.
class Carrier {
 public:
  enum class Sent : uint8_t { NO, UNDER_WAY, DONE };
  // DONE: *outcomes has them. UNDER_WAY: Pipeline::hear() gets them later, with the batch's ticket. It may take the
  // batch's bytes.
  virtual Sent carry(Batch* batch, std::string* outcomes) = 0;
  // Begins a degraded read, and may take the batch's bytes. False: too few copies can be asked. Otherwise
  // Pipeline::hear() gets its end, in which MOVED means that only the leader can serve it.
  virtual bool readCopies(Batch* batch) = 0;
  // Runs a PUBLISH or SPUBLISH (words.h). DONE: *result has its result. UNDER_WAY: Pipeline::hearCount() gets it later.
  // NO: it must wait until the connection is resumed.
  virtual Sent publish(uint64_t ticket, std::string_view command, std::string* result) = 0;

 protected:
  ~Carrier() = default;
};

// A worker's writing tasks that met a failure, by their end.
struct WriteCounts {
  uint64_t repeated = 0;
  uint64_t uncertain = 0;
  uint64_t dropped = 0;
};

class Pipeline {
 public:
  static constexpr size_t COMMANDS_MAX = 256;
  static constexpr uint64_t NEVER_MS = UINT64_MAX;

  struct Position {
    uint64_t before;  // the number of a command
    uint8_t version;  // of RESP, at that point
  };

  // What the log of requests and the record of losses need of a command.
  struct Trace {
    uint64_t beganNs = 0;  // 0: it gets no line
    std::string words;     // the first TRACE_BYTES_MAX of its name and key, as in words.h
    IndexWrites indexWrites = {};
  };
  static constexpr size_t TRACE_BYTES_MAX = 192;

  // A command that is one operation (direct.h).
  struct Single {
    const Words& words;
    uint16_t slot;
    bool isWrite;
    bool needsLeader;  // see requireLeader()
    uint64_t beganNs;  // as in Trace
  };

  // `budget` is that of whichever quantum is running.
  Pipeline(Routes& routes, Budget& budget, WriteCounts& counts) : routes_(routes), budget_(budget), counts_(counts) {}

  bool isEmpty() const { return places_.empty() && fast_ == nullptr; }
  bool accepts() const { return size() < COMMANDS_MAX && bytes() < Window::BYTES_MAX && !hasBarrier_; }
  size_t bytes() const {
    if (fast_ != nullptr) return fast_->bytes();
    return bytes_ + places_.size() * sizeof(Place) + errands_.size() * sizeof(Errand);
  }
  // `version` is that of RESP in which the reply is to be.
  void add(Plan plan, uint8_t version);
  // The same for a command that is one operation.
  void addSingle(const Single& single, uint8_t version);
  // Whether further commands can join those on the fast path, as long as pump() is not called.
  bool isFillingFastPath() const { return fast_ != nullptr && !fast_->isRouted(); }
  // The fast path, if the first command is on it and has a result. takeResult() would end the fast path for that.
  const FastPath* fastResults() const { return fast_ != nullptr && fast_->hasResult() ? fast_.get() : nullptr; }
  void popFastResult();
  // Keeps the command that was added last from being a degraded read.
  void requireLeader() { places_.back().needsLeader = true; }
  // Adds a PUBLISH that is under way, with nextNumber() as its ticket.
  void addPublished(uint8_t version);
  // Takes the first command's result, if it has one.
  bool takeResult(std::string* result, uint8_t* version, Trace* trace);
  // Of the command that was added last. Without words it gets those of its task.
  Trace& lastTrace() { return places_.back().trace; }

  // Commands are numbered from the connection's first one on. This is the first whose result was not taken.
  uint64_t firstNumber() const { return firstPlace_; }
  uint64_t nextNumber() const { return firstPlace_ + size(); }
  // The first command that has not taken effect; nextNumber(): all have.
  uint64_t firstOpen();
  // Notes that the running barrier has taken effect, although it has no result yet.
  void noteEffect() { places_.back().hasEffect = true; }
  // Where a message for the client that comes now belongs among its replies. `version` is the client's latest.
  Position position(uint8_t version);

  // Lets jobs go on, and sends the tasks that are due. True: there may be more to do at once, or in the next quantum.
  bool pump(Carrier& carrier, uint64_t nowMs);
  // After pump(): when it has something to repeat.
  uint64_t dueMs() const { return dueMs_; }
  // Takes the end of a batch. `status` is OK with outcomes, IN_DOUBT if it was lost, and else why it did not run.
  // It may take the memory of *spare, if the outcomes lie there (../buffers.h).
  void hear(uint64_t ticket, protocol::Status status, std::string_view outcomes, std::string* spare, uint64_t nowMs);
  // The node of a batch under way has failed. True: the caller is to end the batch, so that other copies serve it.
  bool recall(uint64_t ticket);
  // Whether a task waits because its leader has failed.
  bool isStranded() const { return stranded_ > 0; }
  // The client has closed its side of the connection, or all of it.
  void noteClosed(uint64_t nowMs);
  // Counts the writes that end with the connection.
  void countUnfinished();
  // The databases of the index writes that have failed, or will if the connection ends.
  uint16_t unstoredIndexWrites() const;
  // None of its further writes may run.
  bool isGivenUp() const { return presence_ == Presence::GIVEN_UP; }
  // Takes the response to a PUBLISH.
  void hearCount(uint64_t ticket, uint64_t count);

 private:
  enum class Presence : uint8_t { OPEN, CLOSED, GIVEN_UP };
  struct Place {
    std::string result;  // empty: it has none yet
    std::unique_ptr<Job> job;
    std::string message;  // as in Plan, until it is published
    Trace trace;
    size_t jobBytes = 0;
    size_t openTasks = 0;
    bool isBarrier = false;
    bool needsLeader = false;
    bool hasEffect = false;  // although it has no result yet
    uint8_t version = 2;
  };
  struct Errand {
    enum class State : uint8_t { WAITING, SENT, DONE };
    enum class Source : uint8_t { UNKNOWN, LEADER, ANY_COPY };
    Task task;
    const std::string_view* refusal = nullptr;  // the error of the sets whose keys the task deletes
    uint64_t place = 0;
    size_t index = 0;  // among the tasks of its job's step
    State state = State::WAITING;
    Source source = Source::UNKNOWN;
    bool isDegraded = false;   // its last try
    bool wasNotReady = false;  // the leader's response to its last try
    bool hadResponse = false;  // a batch that had it
    bool wasRecalled = false;
    bool isHeld = false;      // for earlier writes of other slots
    bool isStranded = false;  // it has met a failed leader
    Trust trust = Trust::ALWAYS;
    uint64_t nextInBatch = 0;
    uint16_t sentTo = 0;
    uint16_t lostAt = 0;  // the node that may have run this task; 0: there is none
    uint8_t refusals = 0;
    uint64_t dueMs = 0;
    uint64_t deadlineMs = 0;  // 0: it was not tried yet
    Version sentAt;           // as in Batch; only the first task of a batch has it, and lost ones
  };
  // A batch that is being filled. Its ticket is the number of its first errand.
  struct OpenBatch : Batch {
    Errand* last = nullptr;
    size_t slots = 0;
    bool isDegraded = false;
  };

  size_t size() const { return fast_ == nullptr ? places_.size() : fast_->size(); }
  bool addFast(const Single& single, uint8_t version);
  bool pumpFast(Carrier& carrier, uint64_t nowMs);
  void leaveFastPath() {
    if (fast_ != nullptr) unfoldFastPath();
  }
  void unfoldFastPath();
  void addSingleTask(Task&& task, uint64_t beganNs, uint8_t version);
  Errand& errandAt(uint64_t number) { return errands_[number - firstErrand_]; }
  void addErrand(Task&& task, uint64_t place, size_t index);
  bool step(uint64_t place);
  bool stepJobs();
  bool publish(Carrier& carrier);
  bool publishForScripts(Carrier& carrier);
  void takeMessages(std::string* results);
  void noteResult(const Place& place);
  void weigh(Place& place);
  void forgetEnded();
  void holdIndexWrites();
  bool dispatch(Carrier& carrier, uint64_t first, std::vector<OpenBatch>* open, uint64_t nowMs);
  bool mayDegrade(Errand& errand);
  bool divert(Carrier& carrier, uint64_t first, uint16_t leader, uint64_t nowMs);
  void addSlot(OpenBatch* batch, uint64_t first, uint64_t nowMs);
  static void enlist(OpenBatch* batch, Errand& errand, uint64_t number);
  bool send(Carrier& carrier, OpenBatch* batch, uint64_t nowMs);
  bool hearAtOnce(uint64_t ticket, Carrier::Sent sent, std::string* outcomes, uint64_t nowMs);
  uint64_t hearSlot(uint64_t first, protocol::Status* status, std::string_view* outcomes, std::string* spare,
                    uint64_t nowMs);
  void takeOutcome(Errand& errand, protocol::Status status, std::string results, uint64_t nowMs);
  bool deleteInstead(Errand& errand, std::string_view error);
  void repeat(Errand& errand, uint64_t nowMs);
  void end(Errand& errand, bool hasRun, std::string results);
  void strand(Errand& errand);
  void giveUp(Errand& errand);
  void judgeReads(uint64_t first, uint64_t lastWrite);
  void lose(Errand& errand, uint64_t nowMs);
  bool sendRepeat(Carrier& carrier, uint64_t first, uint16_t leader, uint64_t nowMs);
  void hearRepeat(uint64_t first, protocol::Status status, std::string_view outcome, uint64_t nowMs);
  bool dropAbandoned();

  Routes& routes_;
  Budget& budget_;
  WriteCounts& counts_;
  std::unique_ptr<FastPath> fast_;  // has all commands, or is nullptr
  std::deque<Place> places_;
  uint64_t firstPlace_ = 0;  // the number of the front one
  uint64_t firstOpen_ = 0;   // at most firstOpen()
  size_t messages_ = 0;      // that are not published yet
  std::list<std::string> scriptMessages_;
  std::optional<Position> ownMessage_;  // while one is being published
  std::deque<Errand> errands_;
  uint64_t firstErrand_ = 1;
  uint64_t front_ = 0;  // the first errand at the last pump()
  uint64_t frontSinceMs_ = 0;
  size_t stranded_ = 0;
  uint8_t added_ = 0;     // by the errands since there were none
  bool mayHold_ = false;  // an errand is held, or is new and may have to be
  Presence presence_ = Presence::OPEN;  // of the client
  std::vector<uint64_t> gathering_;  // places of jobs that are no barriers, and whose tasks have ended
  size_t underWay_ = 0;     // slots that have a batch, and batches for named nodes
  size_t bytes_ = 0;        // of tasks, jobs and results
  size_t resultBytes_ = 0;  // of results alone
  uint64_t heardBytes_ = 0;
  bool hasBarrier_ = false;  // the last place is one, and has no result yet
  uint64_t dueMs_ = NEVER_MS;
  Window window_;
};

}  // namespace henge::redis
