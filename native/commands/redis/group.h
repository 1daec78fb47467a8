// A job for commands whose keys are in any slots: one MGET, say, or the commands of a MULTI. Commands are cut into
// pieces by slot. The pieces of a slot make one task, and so are atomic. Different slots run, and fail, on their own.
#pragma once

#include <unordered_map>
#include <unordered_set>

#include "call.h"

namespace henge::redis {

class Group final : public Job {
 public:
  // These add a command: one that has its result already, one that is a task, and one that may be split by slot.
  void addResult(std::string result);
  void addTask(const Task& task);
  void addSplit(const Command& command, const Words& stored, const Routes& routes);
  // Adds a condition to the task of the key's slot.
  void addWatched(const Watched& watched, const Routes& routes);

  size_t taskCount() const { return shares_.size(); }
  bool isInOneSlot() const { return lastShares_.size() <= 1; }
  // A watched key had changed, so nothing ran.
  bool isAborted() const { return isAborted_; }

  bool isBarrier() const override { return shares_.size() > TASKS_MAX; }
  // The result is that of each command, one after the other.
  void next(std::vector<Task>* tasks) override;
  void take(size_t index, bool hasRun, std::string_view results) override;
  size_t bytes() const override { return commandBytes_ + std::min(resultBytes_, RESULT_BYTES_MAX); }

 private:
  static constexpr uint32_t NO_MEMBER = UINT32_MAX;

  struct Member {
    Split split = Split::NONE;
    std::string result;  // with a split: the first error, if any
    int64_t sum = 0;
    std::vector<std::string> items;
  };
  struct Piece {
    uint32_t member = NO_MEMBER;
    std::vector<uint32_t> places;  // of its keys among those of the command
  };
  struct Share {
    Task task;
    std::vector<Piece> pieces;
    std::unordered_set<size_t> keys;  // their hashes
  };

  void add(uint16_t slot, const Command& command, const Words& words, Piece piece);
  void give(const Piece& piece, std::string_view result);
  void finish();

  std::vector<Member> members_;
  std::vector<Share> shares_;
  std::unordered_map<uint16_t, size_t> lastShares_;  // by slot
  size_t stepBegin_ = 0;
  size_t stepEnd_ = 0;
  size_t commandBytes_ = 0;
  size_t resultBytes_ = 0;
  bool isAborted_ = false;
};

}  // namespace henge::redis
