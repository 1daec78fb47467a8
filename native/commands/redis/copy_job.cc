#include "copy_job.h"

#include "databases.h"
#include "keys.h"
#include "planner.h"

namespace henge::redis {

namespace {

constexpr std::string_view SAME_KEY = "ERR source and destination objects are the same";

class CopyJob final : public Job {
 public:
  CopyJob(std::string_view from, std::string_view to, char mode, const Routes& routes)
      : from_(from), to_(to), mode_(mode), routes_(routes) {}

  size_t bytes() const override { return from_.size() + to_.size() + dumped_.size(); }

  void next(std::vector<Task>* tasks) override {
    if (!result.empty()) return;
    const std::string_view version = std::string_view(dumped_).substr(0, protocol::VERSION_BYTES);
    const std::string_view item = std::string_view(dumped_).substr(version.size());
    if (step_ == Step::DUMP) tasks->push_back(taskOf({".dump", from_}, routes_));
    else if (step_ == Step::RESTORE) tasks->push_back(taskOf({".restore", to_, item, {&mode_, 1}}, routes_));
    else tasks->push_back(taskOf({".unlink", from_, version}, routes_));
  }

  void take(size_t, bool, std::string_view results) override {
    const Part part = firstOf(results);
    if (part.kind == Part::Kind::ERROR && step_ == Step::UNLINK) {
      Results(&result).error("ERR The new key was written, and the deletion of the old one may have been applied");
    } else if (part.kind == Part::Kind::ERROR) {
      Results(&result).add(part);
    } else if (step_ == Step::DUMP && part.kind == Part::Kind::BYTES) {
      dumped_ = part.bytes;
      step_ = Step::RESTORE;
    } else if (step_ == Step::RESTORE && part.number == 1 && (mode_ & CopyMode::MOVES) != 0) {
      step_ = Step::UNLINK;
    } else {
      giveCopied(mode_, step_ != Step::DUMP, part.number == 1, Results(&result));
    }
  }

 private:
  enum class Step : uint8_t { DUMP, RESTORE, UNLINK };

  const std::string from_;
  const std::string to_;
  const char mode_;
  const Routes& routes_;
  Step step_ = Step::DUMP;
  std::string dumped_;
};

// The first key of the command goes to `key` in `database`.
void plan(Call& call, int database, std::string_view key, int modes) {
  const auto mode = static_cast<char>(modes);
  std::string scratch[2];
  const std::string_view from = storedKey(call.client.database, call.words[1], &scratch[0]);
  const std::string_view to = storedKey(database, key, &scratch[1]);
  const Routes& routes = call.node.routes;
  const bool isInOneSlot = routes.slotOfKey(from) == routes.slotOfKey(to);
  if (from == to && (mode & CopyMode::RENAMES) == 0) call.error(SAME_KEY);
  else if (isInOneSlot) call.plan.task = taskOf({".copy", from, to, {&mode, 1}}, routes);
  else call.plan.job = std::make_unique<CopyJob>(from, to, mode, routes);
}

}  // namespace

void planRename(Call& call) {
  const int replaces = isWord(call.words[0], "rename") ? CopyMode::REPLACES : 0;
  plan(call, call.client.database, call.words[2], CopyMode::MOVES | CopyMode::RENAMES | replaces);
}

void planCopy(Call& call) {
  const Words& words = call.words;
  int database = call.client.database;
  int mode = 0;
  for (size_t i = 3; i < words.size(); i++) {
    if (isWord(words[i], "replace")) mode = CopyMode::REPLACES;
    else if (!isWord(words[i], "db") || ++i == words.size()) return call.error(Error::SYNTAX);
    else if (!readDatabase(words[i], &database, call.results())) return;
  }
  plan(call, database, words[2], mode);
}

void planMove(Call& call) {
  int database = 0;
  if (readDatabase(call.words[2], &database, call.results())) plan(call, database, call.words[1], CopyMode::MOVES);
}

}  // namespace henge::redis
