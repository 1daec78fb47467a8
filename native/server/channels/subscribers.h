// The clients of this worker that have subscribed, and the delivery of messages to them.
//
// A subscription is first noted, and gets messages once it is confirmed. A client that does not read loses messages,
// and is told of the gap: it delays nobody, and holds a bounded amount of memory.
#pragma once

#include <unordered_map>
#include <unordered_set>

#include "../connections/connection.h"
#include "topics.h"

namespace henge {

struct Message {
  std::string_view channel;
  std::string_view value;
  uint8_t encoding = 0;
  bool isSharded = false;
  // The worker that took it from its publisher, and its number there. Channels::publish() fills them in.
  uint64_t origin = 0;
  uint64_t number = 0;
};

// A message for the subscribers of one topic.
struct Delivery {
  const Message& message;
  const Topic& topic;
  uint64_t serial;  // the same for all of them, and another one for the next delivery: a frame can be encoded once
  bool isRepeat;    // this client has just got the message for another topic
};

// The end of a request that had to wait for other workers.
struct ChannelResult {
  uint64_t count = 0;      // of publish() and count(): subscriptions in the cluster
  bool isInDoubt = false;  // of sync(): some source has not confirmed, so messages may be missing
};

// Speaks to the clients of one protocol. Its methods may be called in any connection's quantum, also in the client's
// own, and must not call Channels back.
class Audience {
 public:
  // HOT: once for each message and subscription. The bytes that it queues must count in Connection::bytes().
  virtual void deliver(Connection& client, const Delivery& delivery) = 0;
  // Bytes that the client has yet to read.
  virtual size_t unreadBytes(const Connection& client) const = 0;
  // Whether its clients are told of such a gap of a source.
  virtual bool wants(Gap) const { return true; }
  // The client may have missed messages.
  virtual void reportGap(Connection& client) = 0;
  // The client reads too slowly, and loses messages from now on. reportGap() follows when it has caught up.
  virtual void reportOverflow(Connection& client) = 0;
  virtual void respond(Connection& client, uint64_t ticket, const ChannelResult& result) = 0;

 protected:
  ~Audience() = default;
};

struct Subscriber {
  int32_t connection = -1;
  Audience* audience = nullptr;
  std::unordered_set<Topic*> topics;
  std::array<size_t, TOPIC_KINDS> counts = {};       // of `topics`, by kind
  std::unordered_map<Topic*, uint64_t> unconfirmed;  // with the version of the sync that confirms each
  uint64_t confirmedVersion = 0;
  uint64_t lastMessage = 0;
  bool isOverflowing = false;
  bool canMove = false;  // to another node, when this one is about to stop; a Redis client cannot

  bool hasConfirmed() const { return topics.size() > unconfirmed.size(); }
};

class Subscribers {
 public:
  // Unread bytes above which a client loses messages. It is Redis' hard limit for subscribers.
  static constexpr size_t UNREAD_BYTES_MAX = 32 * 1024 * 1024;
  // The same while connections hold more than half of the memory that they may.
  static constexpr size_t UNREAD_BYTES_SHORT = 256 * 1024;
  // Memory of all subscriptions of one worker, with each topic counted once. Every worker that publishes needs as much
  // for their topics.
  static constexpr size_t BYTES_MAX = 64 * 1024 * 1024;

  explicit Subscribers(ConnectionTable& connections) : connections_(connections) {}

  void limit(size_t heldBytesMax) { heldBytesMax_ = heldBytesMax; }
  // nullptr: the client has no subscription.
  const Subscriber* find(int32_t connection) const;
  // `topic`: nullptr if this worker does not know it yet.
  bool hasRoomFor(const Topic* topic, TopicKind kind, std::string_view name) const;
  // Does nothing if the client has this subscription.
  void add(Connection& client, Audience& audience, Topic& topic, uint64_t version);
  void remove(Connection& client, Topic& topic);
  // Confirms the client's subscriptions up to this version.
  void confirm(int32_t connection, uint64_t version);

  // Returns the number of subscriptions that got the message.
  uint64_t deliver(const Message& message, const std::vector<Topic*>& topics, Budget& budget);
  void reportGap(Gap gap);
  // Reports the gaps of clients that have caught up.
  void tick();

  size_t count() const { return subscribers_.size(); }
  size_t movable() const { return movable_; }
  uint64_t delivered() const { return delivered_; }
  uint64_t gaps() const { return gaps_; }

 private:
  static constexpr size_t COUNTED_BYTES_MIN = 1'024;

  bool hasRoom(Subscriber& subscriber, Connection& client);

  ConnectionTable& connections_;
  std::unordered_map<int32_t, Subscriber> subscribers_;
  size_t heldBytesMax_ = SIZE_MAX;
  size_t bytes_ = 0;
  size_t movable_ = 0;
  uint64_t messages_ = 0;
  uint64_t serial_ = 0;
  uint64_t delivered_ = 0;
  uint64_t gaps_ = 0;
  bool mayOverflow_ = false;  // some subscriber may be overflowing
};

}  // namespace henge
