// Joins Redis clients to the cluster's channels: it publishes their messages, and gives them those of others.
//
// A client sees messages and replies in the order in which things happened: a message follows the replies to all
// commands that had taken effect when it came, and precedes the others. So it never overtakes the confirmation of its
// subscription, and never follows that of the subscription's end.
//
//   message ─┬─▶ the client waits for no reply ─▶ its outbox
//            └─▶ RedisState::pushes ─▶ between its replies
//
// Redis has no way to report a gap, but to disconnect. That loses further messages, so only a Gap::LOSS does it.
#pragma once

#include "../../commands/redis/broker.h"
#include "../channels/channels.h"
#include "../connections/time_slice.h"

namespace henge {

class RedisChannels final : public redis::Broker, public Audience {
 public:
  // Marks the tickets of a connection's job. The other tickets are the numbers of commands in its pipeline.
  static constexpr uint64_t JOB_TICKET = uint64_t{1} << 62;
  static constexpr std::string_view CUT_OFF = "ERR This node reaches too few other nodes; the command was not applied";

  RedisChannels(Channels& channels, TimeSlice& slice, ConnectionTable& connections, Outboxes& outboxes,
                redis::Node& node)
      : channels_(channels), slice_(slice), connections_(connections), outboxes_(outboxes), node_(node) {}

  // Runs a PUBLISH or SPUBLISH of the running connection. DONE: *result has its result. NO: it must wait, and the
  // connection is resumed.
  redis::Carrier::Sent publish(uint64_t ticket, const redis::Words& words, std::string* result);
  // Whether the client's user may have all its subscriptions.
  bool areCovered(const Connection& client) const;
  // Ends all subscriptions of a client that is about to be closed.
  void dismiss(Connection& client);
  // Ends the cluster port's subscriptions of shard channels whose slots have moved, as Redis does. Their clients then
  // subscribe at the new owner, and would otherwise get each message twice.
  void followSlots();

  std::unique_ptr<redis::ChannelJob> jobFor(redis::Client& client, std::string commands) override;
  Counts counts() const override;

  void deliver(Connection& client, const Delivery& delivery) override;
  size_t unreadBytes(const Connection& client) const override;
  bool wants(Gap gap) const override { return gap == Gap::LOSS; }
  void reportGap(Connection& client) override;
  void reportOverflow(Connection& client) override;
  void respond(Connection& client, uint64_t ticket, const ChannelResult& result) override;

 private:
  friend class RedisChannelJob;

  struct Encoded {
    uint64_t serial = UINT64_MAX;  // of its delivery
    std::string bytes;
  };

  std::string_view encode(const Delivery& delivery, uint8_t version);
  bool endMoved(Connection& client);

  Channels& channels_;
  TimeSlice& slice_;
  ConnectionTable& connections_;
  Outboxes& outboxes_;
  redis::Node& node_;
  std::array<Encoded, 2> encoded_;  // the last message in RESP2, and in RESP3
  std::vector<int32_t> unreviewed_;  // connections whose shard channels may have moved
};

// Whether a user may see this topic. nullptr: everything is allowed.
bool covers(const Rights* rights, const Topic& topic);

}  // namespace henge
