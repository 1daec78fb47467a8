// Runs a Redis client's commands on channels: one command, or all those of a transaction.
//
// A command may name a million channels, so the job works in steps of one channel, and pauses when the quantum's budget
// is spent. Messages and counts do not wait for each other: each leaves a number in the result, which its response
// fills in. A change of subscriptions ends when the cluster knows of it.
#pragma once

#include "redis_channels.h"

namespace henge {

class RedisChannelJob final : public redis::ChannelJob {
 public:
  RedisChannelJob(RedisChannels& port, redis::Client& client, std::string commands)
      : port_(port), channels_(port.channels_), client_(client), commands_(std::move(commands)), rest_(commands_) {}

  bool gather(Budget& budget) override;
  bool isWaiting() const override { return isWaiting_; }
  size_t bytes() const override { return commands_.size() + result.size() + ends.size() * sizeof(size_t); }
  // Takes a response of the cluster.
  void hear(RedisState& conversation, uint64_t ticket, const ChannelResult& response);

 private:
  enum class Step : uint8_t { NEXT, PUBLISH, SUBSCRIBE, UNSUBSCRIBE, UNSUBSCRIBE_ALL, RESET, COUNT, LIST, SYNC, END };
  // A walk over the topics of one kind, which may change between its steps.
  struct Walk {
    size_t bucket = 0;
    size_t buckets = 0;
    size_t found = 0;
    size_t foundBefore = 0;  // among the topics of the kind before
  };

  Connection& connection() { return *port_.slice_.connection; }
  redis::Results results() { return redis::Results(&result, &port_.slice_.budget); }
  bool goOn(Budget& budget);
  void begin();
  void beginSubscription();
  void beginPubSub();
  std::string_view takeName(Budget& budget);
  bool publish();
  void subscribe(std::string_view name);
  void unsubscribe(std::string_view name);
  void unsubscribeNext(Budget& budget);
  void confirm(std::optional<std::string_view> name);
  void sync();
  bool admit();
  void count(std::string_view name);
  void list(Budget& budget);
  void end();
  void fillIn(size_t at, uint64_t number);

  RedisChannels& port_;
  Channels& channels_;
  redis::Client& client_;  // its later commands wait for this job
  const std::string commands_;
  std::string_view rest_;
  size_t outstanding_ = 0;
  bool isWaiting_ = false;

  // --- of the running command ---
  Step step_ = Step::NEXT;
  std::string name_;  // in lower case
  redis::Words words_;  // all, unless it may have any number
  size_t namesLeft_ = 0;  // at the front of `rest_`
  size_t resultAt_ = 0;
  TopicKind kind_ = TopicKind::CHANNEL;
  bool isSyncing_ = false;
  Topic* nextTopic_ = nullptr;  // of the client's own
  std::optional<redis::Pattern> pattern_;
  Walk walk_;
};

}  // namespace henge
