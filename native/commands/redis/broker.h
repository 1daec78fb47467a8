// What the commands of a Redis client need of the cluster's channels. server/sessions/redis_channels.h provides it.
#pragma once

#include <memory>

#include "job.h"

namespace henge::redis {

struct Client;

// Runs commands on channels, in their order. `result` has their results, one after the other.
class ChannelJob : public Job {
 public:
  void next(std::vector<Task>*) override {}
  void take(size_t, bool, std::string_view) override {}

  // Where the result of each command ends. A command may give several results, one for each of its channels.
  std::vector<size_t> ends;
};

class Broker {
 public:
  struct Counts {
    size_t subscribers = 0;
    size_t channels = 0;
    size_t patterns = 0;
    size_t shardChannels = 0;
  };

  // `commands` are checked ones (words.h). The job must run in the client's own quanta.
  virtual std::unique_ptr<ChannelJob> jobFor(Client& client, std::string commands) = 0;
  // As far as this worker knows them.
  virtual Counts counts() const = 0;

 protected:
  ~Broker() = default;
};

}  // namespace henge::redis
