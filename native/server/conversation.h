// The part of a connection's state that only Redis clients have.
#pragma once

#include "../commands/redis/pipeline.h"
#include "../protocol/resp/parser.h"
#include "waiting.h"

namespace henge {

struct Conversation {
  explicit Conversation(Routes& routes) : pipeline(routes) {}

  // Every command so far has been answered.
  bool isIdle() const { return pipeline.isEmpty() && replies.isEmpty() && !client.login; }
  bool accepts() const { return pipeline.accepts() && !client.login && !client.isClosing; }
  size_t bytes() const { return pipeline.bytes() + replies.size() + client.queued.size(); }

  redis::Client client;
  resp::Progress progress;
  bool hasSpoken = false;
  bool hasPipelined = false;  // it has sent a command without waiting for the reply to the one before
  redis::Pipeline pipeline;
  Waiting replies{4096};  // that the chunk's output had no room for
  size_t countedBytes = 0;                       // its part of RedisRequests::bytes()
  uint64_t dueMs = redis::Pipeline::NEVER_MS;  // of its timer
};

}  // namespace henge
