// Runs batches of tasks (job.h) on the leader, for this worker's own Redis clients and for other nodes. A task's
// status:
//
//   OK                       it ran; its results are those of its commands
//   REFUSED                  it did not run, and never will; its result is the error
//   EXISTS                   it did not run, because a watched key has changed
//   NOT_ENOUGH_REPLICAS      it ran here, but too few replicas confirmed it
//   MOVED, NOT_READY, BUSY   it did not run, and may be sent again; the batch ends here
#pragma once

#include <array>
#include <functional>
#include <unordered_map>

#include "../executor.h"
#include "../key_sample.h"
#include "table.h"

namespace henge::redis {

class TaskRunner final : private Askers {
 public:
  // The connection that waits for a batch, and its name for that batch.
  struct Origin {
    int32_t connection = -1;
    uint64_t ticket = 0;
  };
  using Done = std::function<void(const Origin& origin, std::string_view outcomes)>;

  // `ran` counts the tasks that are answered at once, by kind, for the caller to time them.
  TaskRunner(Executor& executor, KeySample& keySample, std::array<uint32_t, TIMED>& ran, Done done)
      : executor_(executor), worker_(executor.worker()), keySample_(keySample), ran_(ran), done_(std::move(done)) {}

  // False: the outcomes wait for replicas, and `done` gets them later. An invalid task is REFUSED.
  bool run(std::string_view batch, uint8_t level, const Origin& origin, std::string* outcomes);

 private:
  struct Waiting {
    Origin origin;
    std::string outcomes;
    size_t writes = 0;
  };

  protocol::Status runTask(uint16_t slot, std::string_view commands);
  std::optional<protocol::Status> runDirectly();
  protocol::Status runCommands(uint16_t slot, std::string_view commands);
  protocol::Status refuse(std::string_view error);
  void answer(const Asker& asker, const Operation& operation, const Answer& answer, std::string_view value) override;

  Executor& executor_;
  Worker& worker_;
  KeySample& keySample_;
  std::array<uint32_t, TIMED>& ran_;
  const Done done_;
  std::unordered_map<uint64_t, Waiting> waiting_;  // by Asker::ticket
  size_t waitingBytes_ = 0;
  std::unique_ptr<char[]> value_;  // room for the value of a GET

  // The batch that is running.
  uint8_t level_ = 0;
  Asker asker_;  // its requestId is the place of the task's status in the outcomes
  std::string* outcomes_ = nullptr;
  size_t resultsAt_ = 0;
  size_t writes_ = 0;  // that wait for replicas
  uint64_t steps_ = 0;
  Words words_;
};

}  // namespace henge::redis
