#include "slot_flush.h"

#include <map>

#include "planner.h"
#include "walk_steps.h"

namespace henge::redis {

namespace {

class SlotFlush final : public Job {
 public:
  SlotFlush(const Call& call, int database, std::unique_ptr<Job> whole)
      : routes_(call.node.routes), epoch_(routes_.epoch()),
        slots_(call.node.slotMap.slotsOwnedSince(call.client.visits.opened)), nodes_(routes_.nodes()),
        database_(std::to_string(database)), whole_(std::move(whole)) {}

  size_t bytes() const override { return slots_.size() + listed_.size() + result.size(); }

  void next(std::vector<Task>* tasks) override {
    if (!result.empty()) return;
    isDeleting_ = !keys_.empty();
    if (isDeleting_) return addDeletes(tasks);
    isBlind_ = isBlind_ || routes_.epoch() != epoch_ || routes_.isChanging();
    if (isBlind_) {
      whole_->next(tasks);
      if (tasks->empty()) result = std::move(whole_->result);
      return;
    }
    if (slotAt(position_) >= routes_.slotCount()) {
      position_ = 0;
      if (++asked_ == nodes_.size()) return Results(&result).ok();
    }
    Task& task = tasks->emplace_back();
    task.node = nodes_[asked_];
    const std::string position = std::to_string(position_);
    appendWords(&task.commands, {".held", position, KEYS_PER_STEP, database_, "keys", "*", slots_, ""});
  }

  void take(size_t index, bool hasRun, std::string_view results) override {
    if (isDeleting_) takeDelete(hasRun, results);
    else if (isBlind_) whole_->take(index, hasRun, results);
    else isBlind_ = !hasRun || !takeKeys(results);
  }

 private:
  static constexpr std::string_view KEYS_PER_STEP = "1000";
  // A delete with so many bytes of keys takes no further one, so that it fits into a frame.
  static constexpr size_t DELETE_BYTES_MAX = 16 * 1024;

  // False: the node cannot list its keys, as one of 0.7.0.
  bool takeKeys(std::string_view results) {
    listed_ = results;
    std::string_view rest = listed_;
    Part head[4];
    for (Part& part : head) {
      if (!takePart(&rest, &part)) return false;
    }
    position_ = static_cast<uint64_t>(head[1].number);
    for (Part slot, key; takePart(&rest, &slot) && takePart(&rest, &key);) keys_[slot.number].push_back(key.bytes);
    return true;
  }

  void addDeletes(std::vector<Task>* tasks) {
    while (!keys_.empty() && tasks->size() < TASKS_MAX) {
      Words& keys = keys_.begin()->second;
      Words words{"del"};
      for (size_t bytes = 0; !keys.empty() && words.size() <= Commits::KEYS_MAX && bytes < DELETE_BYTES_MAX;) {
        bytes += words.emplace_back(keys.back()).size();
        keys.pop_back();
      }
      tasks->push_back(taskOf(words, routes_));
      if (keys.empty()) keys_.erase(keys_.begin());
    }
  }

  void takeDelete(bool hasRun, std::string_view results) {
    if (hasRun && firstOf(results).kind == Part::Kind::INTEGER) return;
    result = errorOf("ERR A slot could not be cleared, and the command may have been applied in part");
  }

  Routes& routes_;
  const uint32_t epoch_;
  const std::string slots_;
  const std::vector<uint16_t> nodes_;  // this one first, whose deletes leave little to find on the others
  const std::string database_;
  const std::unique_ptr<Job> whole_;
  size_t asked_ = 0;  // among the nodes
  uint64_t position_ = 0;
  std::string listed_;             // by the last step of the walk
  std::map<int64_t, Words> keys_;  // of these, those that are yet to be deleted, by slot
  bool isDeleting_ = false;
  bool isBlind_ = false;
};

}  // namespace

std::unique_ptr<Job> flushOwnSlots(const Call& call, int database, std::unique_ptr<Job> whole) {
  return std::make_unique<SlotFlush>(call, database, std::move(whole));
}

}  // namespace henge::redis
