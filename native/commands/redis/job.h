// The work that a client's command causes on leaders.
//
// A task is a list of commands that the leader of one slot runs as one transaction, or a step of a walk for one node.
// Most commands are one task. Others are a job, which makes tasks step by step and joins their results.
//
// Tasks travel in batches, and so do their outcomes (words.h explains words):
//
//   batch     for each task: u16 slot, a word with its commands
//   outcomes  for each task that was tried: u8 status, a word with its results
//
// The leader ends a batch at its first refusal, or when it has worked long enough. Tasks without an outcome did not
// run.
//
// A job does long work in plan() and gather(), which stop when the quantum's budget is spent and go on in the next
// quantum.
#pragma once

#include <string>
#include <vector>

#include "../../store/spec.h"
#include "../../store/types.h"
#include "refusal_reasons.h"
#include "results.h"
#include "words.h"

namespace henge::redis {

struct Task {
  uint16_t slot = 0;
  uint16_t node = 0;  // 0: the slot's leader
  bool isWrite = false;
  bool isOptional = false;  // it is tried once, and ends without results if its node cannot run it
  uint16_t delayMs = 0;
  std::string commands;
  uint8_t adds = 0;  // write_order.h
};

// Tasks of one client for one node. Those of a slot are next to each other, and in their order.
struct Batch {
  // A batch of this size takes no further slot. Sharing saves little beside the copying of larger ones.
  static constexpr size_t SHARED_BYTES_MAX = 16 * 1024;
  // Room for a pipeline of sixteen short commands, which saves growing the batch five times.
  static constexpr size_t BYTES_RESERVED = 1'000;

  bool takesSlot(size_t slots, size_t slotsMax) const { return slots < slotsMax && bytes.size() < SHARED_BYTES_MAX; }

  uint16_t node = 0;
  uint64_t ticket = 0;  // names it to its sender
  uint32_t tasks = 0;
  uint32_t writes = 0;  // among the tasks
  std::string bytes = {};
  Version sentAt = {};  // set by the carrier of forwarded writes: the epoch, and the time by their node's clock
};

// False: *tasks does not begin with a whole task.
inline bool takeTask(std::string_view* tasks, uint16_t* slot, std::string_view* commands) {
  if (tasks->size() < sizeof *slot) return false;
  *slot = load<uint16_t>(tasks->data());
  tasks->remove_prefix(sizeof *slot);
  return takeWord(tasks, commands);
}

// Whether a task with this status may be sent again.
inline bool isPassing(protocol::Status status) {
  using protocol::Status;
  return status == Status::MOVED || status == Status::NOT_READY || status == Status::BUSY;
}

class Job {
 public:
  // The most tasks of a step.
  static constexpr size_t TASKS_MAX = 128;
  // About the size of a job that holds nothing.
  static constexpr size_t OWN_BYTES = 512;

  virtual ~Job() = default;
  // Called as soon as the command is read, and until it returns true. It must not need earlier commands to have run.
  virtual bool plan(Budget&) { return true; }
  // Called before each next(), until it returns true.
  virtual bool gather(Budget&) { return true; }
  // After gather() has returned false: whether it waits for other workers, which resume its connection.
  virtual bool isWaiting() const { return false; }
  // Whether the job must begin after the connection's earlier commands, and end before its later ones. Every job of
  // several steps must.
  virtual bool isBarrier() const { return true; }
  // Adds the tasks of the next step. None: the job is done, and `result` is ready.
  virtual void next(std::vector<Task>* tasks) = 0;
  // Takes the end of a task of this step. If it has run, `results` has one for each command. Otherwise it is an error,
  // NIL_ARRAY because a watched key changed, or empty because the task's node could not run it.
  virtual void take(size_t index, bool hasRun, std::string_view results) = 0;
  // The same, for a job that would otherwise copy large results.
  // NOLINTNEXTLINE(performance-unnecessary-value-param)
  virtual void keep(size_t index, bool hasRun, std::string results) { take(index, hasRun, results); }
  // The error of a limit that it has met so far; empty: there is none.
  virtual std::string_view limitError() const { return limitErrorIn(result); }
  // About the memory that it holds, besides OWN_BYTES.
  virtual size_t bytes() const { return result.size(); }

  std::string result;
};

}  // namespace henge::redis
