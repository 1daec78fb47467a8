#include "multi.h"

#include <algorithm>

#include "databases.h"
#include "planner.h"

namespace henge::redis {

namespace {

constexpr size_t WATCHED_BYTES_MAX = 1024 * 1024;

// Runs jobs one after the other, and gives their results as one array.
class Exec final : public Job {
 public:
  explicit Exec(size_t commands) {
    Results(&result).array(commands);
    beginGroup();
  }

  Group& group() { return *group_; }
  bool isOneGroup() const { return stages_.size() == 1; }
  void add(Plan plan) {
    if (plan.task) group_->addTask(*plan.task);
    if (!plan.result.empty()) group_->addResult(std::move(plan.result));
    if (plan.job == nullptr) return;
    plannedBytes_ += group_->bytes() + plan.job->bytes();
    stages_.push_back(std::move(plan.job));
    beginGroup();
  }
  bool isTooLarge() const { return plannedBytes_ > 2 * RESULT_BYTES_MAX; }

  // The client becomes as it was before if a watched key has changed. Its later commands then wait for this job.
  void undoIfAborted(Client& client, Client before) {
    client_ = &client;
    before_ = std::make_unique<Client>(std::move(before));
  }

  bool isBarrier() const override { return !isOneGroup() || group_->isBarrier() || client_ != nullptr; }
  size_t bytes() const override {
    return plannedBytes_ + result.size() + (stage_ < stages_.size() ? stages_[stage_]->bytes() : 0);
  }
  void take(size_t index, bool hasRun, std::string_view results) override {
    stages_[stage_]->take(index, hasRun, results);
  }
  void next(std::vector<Task>* tasks) override {
    for (; stage_ < stages_.size(); stage_++) {
      stages_[stage_]->next(tasks);
      if (!tasks->empty()) return;
      const std::string done = std::move(stages_[stage_]->result);
      if (result.size() <= RESULT_BYTES_MAX) result += done;
      if (stages_[stage_].get() != group_) stages_[stage_].reset();
    }
    if (result.size() > RESULT_BYTES_MAX && !isOneGroup()) result = errorOf(Error::LONG_RESULT);
    if (!group_->isAborted()) return;
    if (client_ != nullptr) *client_ = std::move(*before_);
    result.clear();
    Results(&result).nilArray();
  }

 private:
  void beginGroup() {
    auto group = std::make_unique<Group>();
    group_ = group.get();
    stages_.push_back(std::move(group));
  }

  std::vector<std::unique_ptr<Job>> stages_;
  Group* group_ = nullptr;  // the last stage
  size_t stage_ = 0;
  size_t plannedBytes_ = 0;  // of the stages before the last
  Client* client_ = nullptr;
  std::unique_ptr<Client> before_;
};

// Fetches the versions of the client's watched keys from `first` on.
class Watch final : public Job {
 public:
  Watch(Client& client, size_t first, const Routes& routes) : client_(client), first_(first) {
    for (size_t i = first; i < client.watched.size(); i++)
      group_.addTask(taskOf({".watch", client.watched[i].key}, routes));
  }

  void take(size_t index, bool hasRun, std::string_view results) override { group_.take(index, hasRun, results); }
  void next(std::vector<Task>* tasks) override {
    group_.next(tasks);
    if (!tasks->empty()) return;
    std::string_view versions = group_.result;
    for (size_t i = first_; i < client_.watched.size(); i++) {
      const Part version = firstOf(takeResult(&versions));
      client_.watched[i].version = version.bytes;
      if (version.kind != Part::Kind::ERROR) continue;
      client_.isWatchSpoilt = true;
      return Results(&result).add(version);
    }
    Results(&result).ok();
  }

 private:
  Client& client_;  // its later commands wait for this job
  const size_t first_;
  Group group_;
};

}  // namespace

void endMulti(Client& client) {
  client.isInMulti = client.isMultiSpoilt = client.isWatchSpoilt = false;
  std::string().swap(client.queued);
  client.queuedCount = 0;
  client.watched.clear();
}

void discardBecause(Call& call, std::string_view refusal) {
  endMulti(call.client);
  if (refusal.substr(0, 4) == "ERR ") refusal.remove_prefix(4);
  call.error("EXECABORT Transaction discarded because of: " + std::string(refusal));
}

void planMulti(Call& call) {
  if (std::exchange(call.client.isInMulti, true)) call.error("ERR MULTI calls can not be nested");
  else call.results().ok();
}

void planDiscard(Call& call) {
  if (!call.client.isInMulti) return call.error("ERR DISCARD without MULTI");
  endMulti(call.client);
  call.results().ok();
}

void planExec(Call& call) {
  Client& client = call.client;
  if (!client.isInMulti) return call.error("ERR EXEC without MULTI");
  const bool isSpoilt = client.isMultiSpoilt;
  const bool isWatchSpoilt = client.isWatchSpoilt;
  const std::string queued = std::move(client.queued);
  const std::vector<Watched> watched = std::move(client.watched);
  auto exec = std::make_unique<Exec>(client.queuedCount);
  endMulti(client);
  if (isSpoilt) return call.error("EXECABORT Transaction discarded because of previous errors.");
  if (isWatchSpoilt) return call.results().nilArray();
  for (const Watched& one : watched) exec->group().addWatched(one, call.node.routes);
  // SELECT and CLIENT take effect when they are planned.
  Client before = client;
  bool changesClient = false;
  const auto refuse = [&](std::string_view error) {
    client = std::move(before);
    call.error(error);
  };
  Words words;
  for (std::string_view rest = queued; takeWords(&rest, &words);) {
    changesClient = changesClient || isWord(words[0], "select") || isWord(words[0], "client");
    Call inner{client, call.node, words};
    planChecked(*findCommand(words[0]), inner, &exec->group());
    exec->add(std::move(inner.plan));
    if (exec->isTooLarge()) return refuse(Error::LONG_RESULT);
  }
  if (!watched.empty() && !(exec->isOneGroup() && exec->group().isInOneSlot())) return refuse(Error::CROSS_SLOT);
  if (!watched.empty() && exec->group().taskCount() > 1) return refuse(Error::MANY_KEYS);
  if (!watched.empty() && changesClient) exec->undoIfAborted(client, std::move(before));
  call.plan.job = std::move(exec);
}

void planWatch(Call& call) {
  Client& client = call.client;
  if (client.isInMulti) return call.error("ERR WATCH inside MULTI is not allowed");
  const size_t first = client.watched.size();
  size_t bytes = 0;
  for (const Watched& one : client.watched) bytes += one.key.size();
  std::string scratch;
  for (size_t i = 1; i < call.words.size(); i++) {
    const std::string_view key = storedKey(client.database, call.words[i], &scratch);
    const auto isSame = [key](const Watched& one) { return one.key == key; };
    if (std::any_of(client.watched.begin(), client.watched.end(), isSame)) continue;
    bytes += key.size();
    if (client.watched.size() == Commits::KEYS_MAX || bytes > WATCHED_BYTES_MAX) {
      client.isWatchSpoilt = true;
      return call.error("ERR at most 1024 keys of 1 MiB together can be watched");
    }
    client.watched.push_back({std::string(key), {}});
  }
  call.plan.job = std::make_unique<Watch>(client, first, call.node.routes);
}

void planUnwatch(Call& call) {
  call.client.watched.clear();
  call.client.isWatchSpoilt = false;
  call.results().ok();
}

}  // namespace henge::redis
