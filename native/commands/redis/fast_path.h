// A run of GETs, SETs and other commands of one operation (direct.h), on their first try at their leaders.
//
// A pipeline that waits for nothing else keeps such commands here, in two buffers, and has no task and no string for
// each. The batches are the same as those of tasks (job.h). The fast path knows only success: at anything else the
// pipeline turns the commands into tasks, in the state that they have reached (pipeline_fast_path.cc).
//
//   add() ... add() ─▶ route() ─▶ takeBatch() ... ─▶ hear() ... ─▶ nextResult(), popResult() ...
//
// HOT: a few allocations for a run, and none for a command.
#pragma once

#include <bitset>

#include "../routes.h"
#include "../window.h"
#include "job.h"

namespace henge::redis {

class FastPath {
 public:
  static constexpr uint16_t NONE = UINT16_MAX;

  struct Command {
    enum class State : uint8_t { WAITING, SENT, DONE };
    uint32_t taskAt = 0;
    uint32_t taskBytes = 0;
    uint32_t resultAt = 0;
    uint32_t resultBytes = 0;
    uint16_t slot = 0;
    uint16_t node = 0;
    uint16_t nextOfSlot = NONE;
    uint16_t nextInBatch = NONE;
    State state = State::WAITING;
    bool isWrite = false;
    bool isFirstOfSlot = true;
    bool isFirstOfBatch = false;
    Version sentAt;  // as in Batch; only the first command of a batch has it
  };

  // The fields that all commands of a run share.
  struct Start {
    uint64_t firstTicket;  // of the first command; the others follow
    size_t commandsMax;
    uint64_t beganNs;
    uint8_t version;  // of RESP
  };

  explicit FastPath(const Start& its);

  // False: the run is under way or full, or the command is too large to share a batch.
  bool add(const Words& words, uint16_t slot, bool isWrite);
  // Finds the leaders, and ends the run's growth. False: a slot has no leader, or one that has failed.
  bool route(Routes& routes, uint64_t nowMs);
  bool isRouted() const { return isRouted_; }
  uint64_t routedAtMs() const { return routedAtMs_; }
  bool hasUnsent() const { return firstUnsent_ < commands_.size(); }
  // Fills *batch with the next commands for one node, of at most so many slots. Needs hasUnsent().
  void takeBatch(Batch* batch, size_t slotsMax);
  void noteSent(const Batch& batch) { commands_[batch.ticket - start.firstTicket].sentAt = batch.sentAt; }
  // Takes the outcomes of a batch. False: a command has no plain result, or they are too large; nothing has changed.
  bool hear(uint64_t ticket, std::string_view outcomes, Window* window);

  // The first command whose result was not taken, and the number of such commands.
  size_t first() const { return first_; }
  size_t size() const { return commands_.size() - first_; }
  bool hasResult() const { return commands_[first_].state == Command::State::DONE; }
  Part nextResult() const { return firstOf(resultOf(commands_[first_])); }
  void popResult() { first_++; }

  const std::vector<Command>& commands() const { return commands_; }
  // As in words.h.
  std::string_view wordsOf(const Command& command) const {
    return taskOf(command).substr(sizeof command.slot + sizeof(uint32_t));
  }
  std::string_view resultOf(const Command& command) const {
    return {outcomes_.data() + command.resultAt, command.resultBytes};
  }
  size_t bytes() const { return sizeof *this + commands_.size() * sizeof(Command) + tasks_.size() + outcomes_.size(); }

  const Start start;

 private:
  std::string_view taskOf(const Command& command) const { return {tasks_.data() + command.taskAt, command.taskBytes}; }
  void joinSlot(Command* command);

  std::vector<Command> commands_;
  std::string tasks_;  // as in a batch, in the order of the commands
  std::string outcomes_;
  std::bitset<1024> slots_;  // a filter: most commands need no search for an earlier one of their slot
  size_t first_ = 0;
  size_t firstUnsent_ = 0;
  bool isRouted_ = false;
  uint64_t routedAtMs_ = 0;
};

}  // namespace henge::redis
