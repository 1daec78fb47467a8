// Runs the commands of Redis clients.
//
//   bytes ─▶ parser ─┬─▶ GET, SET, INCR of a slot led here ─▶ Executor ──────────────────────────▶ encoder ─▶ output
//                    └─▶ planner ─▶ Pipeline ─▶ this worker's TaskRunner, or the Forwarder ─▶ Pipeline ─┘
//
// The first way is taken while the connection waits for nothing, in batches of sixteen like Henge's own requests. A
// write that waits for replicas takes the second. When outcomes arrive, the connection is resumed, and its next time
// slice writes the replies. redis_channels.h has the way of messages, and degraded_reads.h that of reads whose leader
// has failed. A client of the cluster port may get MOVED in place of the second way (commands/redis/slot_map.h).
#pragma once

#include <array>
#include <set>

#include "../../commands/redis/scripts/scripts.h"
#include "../../commands/redis/task_runner.h"
#include "../connections/control_queue.h"
#include "../connections/time_slice.h"
#include "../forwarding/forwarder.h"
#include "back_pressure.h"
#include "degraded_reads.h"
#include "redis_channels.h"
#include "request_logger.h"

namespace henge {

class RedisRequests final : private redis::Carrier {
 public:
  struct Parts {
    TimeSlice& slice;
    ConnectionTable& connections;
    Executor& executor;
    Routes& routes;
    redis::TaskRunner& runner;
    Forwarder& forwarder;
    ControlQueue& control;
    KeySample& keySample;
    Outboxes& outboxes;
    Channels& channels;
    RequestLogger& logger;
    BackPressure& backPressure;
  };

  explicit RedisRequests(const Parts& parts);

  redis::Node& node() { return node_; }
  const redis::Node& node() const { return node_; }

  void enableScripts(uint32_t limitMs);

  void open(Connection& connection, bool isOfCluster);
  void close(Connection& connection);
  // Runs the complete commands at the beginning of `bytes` while the time slice may go on; returns their length.
  size_t run(std::string_view bytes);
  // Takes the end of a batch that had to wait, as Pipeline::hear() does.
  void hear(int32_t connection, uint64_t ticket, protocol::Status status, std::string_view outcomes,
            std::string* spare);
  // These two are as in Forwarder::Redis.
  void hearFetch(int32_t connection, uint64_t ticket, std::string_view frame);
  bool recall(int32_t connection, uint64_t ticket);
  const redis::WriteCounts& writeCounts() const { return writeCounts_; }
  uint64_t degradedReads() const { return parts_.runner.degradedReads(); }
  // Takes JavaScript's response to a login. An empty `refusal`: the password is right.
  void endLogin(Connection& connection, std::string_view refusal, std::shared_ptr<const Rights> rights);
  // Gives the connection a last reply, after those that it is owed.
  void refuse(Connection& connection, std::string_view error);

  // When a connection has tasks to repeat; Pipeline::NEVER_MS: none has.
  uint64_t dueMs() const { return timers_.empty() ? redis::Pipeline::NEVER_MS : timers_.begin()->first; }
  void resumeDue(uint64_t nowMs);
  void tick() { channels_.followSlots(); }

 private:
  struct Command {
    redis::Words words;
    std::string key;  // with its prefix, if it needs one
    size_t end = 0;   // in the bytes given to take()
  };

  bool advance(RedisState& conversation);
  bool pump(RedisState& conversation);
  bool flush(RedisState& conversation);
  bool flushFast(RedisState& conversation, uint64_t nowNs);
  bool encode(RedisState& conversation, uint64_t nowNs);
  static void presentError(RedisState& conversation, const redis::Pipeline::Trace& trace);
  void log(const redis::Pipeline::Trace& trace, std::string_view result, uint64_t nowNs);
  void noteError(std::string_view command, std::string_view error);
  size_t take(RedisState& conversation, std::string_view bytes);
  size_t takeRun(RedisState& conversation, std::string_view bytes);
  size_t takeOversized(RedisState& conversation, const resp::Parsed& part);
  resp::Parsed parse(RedisState& conversation, std::string_view bytes, size_t index);
  bool readOperation(const redis::Client& client, size_t index);
  size_t runLeading(size_t operations, uint8_t version);
  bool runDirectly(size_t index, uint8_t version);
  size_t takePart(RedisState& conversation, const resp::Parsed& part);
  void planOperation(RedisState& conversation, size_t index);
  void plan(RedisState& conversation, const redis::Words& words, std::string* packed = nullptr);
  bool publishDirectly(RedisState& conversation, const redis::Words& words);
  Sent publish(uint64_t ticket, std::string_view command, std::string* result) override;
  Sent carry(redis::Batch* batch, std::string* outcomes) override;
  bool readCopies(redis::Batch* batch) override { return degraded_.begin(batch); }
  void setTimer(Connection& connection, uint64_t dueMs);

  const Parts parts_;
  TimeSlice& slice_;
  Worker& worker_;
  redis::WriteCounts writeCounts_;
  DegradedReads degraded_{slice_, parts_.executor, parts_.routes, parts_.runner, parts_.forwarder};
  RedisChannels channels_;
  redis::Node node_;
  std::unique_ptr<redis::Scripts> scripts_;
  std::set<std::pair<uint64_t, int32_t>> timers_;
  std::array<Command, TimeSlice::BATCH> commands_;
  std::array<Operation, TimeSlice::BATCH> operations_;
  std::array<redis::Part::Kind, TimeSlice::BATCH> results_;  // of the operations that ran directly
  bool wereAllLed_ = true;  // the operations of the last batch, by this node
  std::string unquoted_;
  redis::Words published_;
};

}  // namespace henge
