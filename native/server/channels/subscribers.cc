#include "subscribers.h"

#include <algorithm>

namespace henge {

namespace {

// Work of one delivery, besides its bytes. Writing to the sockets costs far more, and less for each message if a
// quantum has many.
constexpr uint64_t DELIVERY_NS = 10;
constexpr size_t BYTES_PER_NS = 8;
// A subscription's entries in the two tables of its subscriber, and in the list of its topic.
constexpr size_t SUBSCRIPTION_BYTES = 128;

// What one more subscription adds to the worker's memory. Only the first pays for the topic.
size_t addedBytesOf(const Topic& topic) {
  return topic.subscriptions.empty() ? Topic::bytesOf(topic.kind, topic.name) : SUBSCRIPTION_BYTES;
}

auto subscriptionOf(Topic& topic, const Subscriber& subscriber) {
  return std::find_if(topic.subscriptions.rbegin(), topic.subscriptions.rend(),
                      [&](const Topic::Subscription& one) { return one.subscriber == &subscriber; });
}

}  // namespace

const Subscriber* Subscribers::find(int32_t connection) const {
  const auto found = subscribers_.find(connection);
  return found == subscribers_.end() ? nullptr : &found->second;
}

bool Subscribers::hasRoomFor(const Topic* topic, TopicKind kind, std::string_view name) const {
  return bytes_ + (topic == nullptr ? Topic::bytesOf(kind, name) : addedBytesOf(*topic)) <= BYTES_MAX;
}

void Subscribers::add(Connection& client, Audience& audience, Topic& topic, uint64_t version) {
  Subscriber& subscriber = subscribers_[client.number];
  if (subscriber.topics.empty() && client.redis == nullptr) {
    subscriber.canMove = true;
    movable_++;
  }
  subscriber.connection = client.number;
  subscriber.audience = &audience;
  if (!subscriber.topics.insert(&topic).second) return;
  subscriber.counts[static_cast<size_t>(topic.kind)]++;
  subscriber.unconfirmed.emplace(&topic, version);
  client.subscribedBytes += addedBytesOf(topic);
  bytes_ += addedBytesOf(topic);
  topic.subscriptions.push_back({&subscriber, false});
}

void Subscribers::remove(Connection& client, Topic& topic) {
  const auto found = subscribers_.find(client.number);
  if (found == subscribers_.end() || found->second.topics.erase(&topic) == 0) return;
  Subscriber& subscriber = found->second;
  subscriber.counts[static_cast<size_t>(topic.kind)]--;
  subscriber.unconfirmed.erase(&topic);
  const bool hasPaid = topic.subscriptions.front().subscriber == &subscriber;
  *subscriptionOf(topic, subscriber) = topic.subscriptions.back();
  topic.subscriptions.pop_back();
  // Nobody pays for the room of subscribers that have left.
  if (topic.subscriptions.size() < topic.subscriptions.capacity() / 4) topic.subscriptions.shrink_to_fit();
  const size_t topicBytes = Topic::bytesOf(topic.kind, topic.name);
  client.subscribedBytes -= hasPaid ? topicBytes : SUBSCRIPTION_BYTES;
  if (hasPaid && !topic.subscriptions.empty()) {
    Connection& payer = *connections_.find(topic.subscriptions.front().subscriber->connection);
    payer.subscribedBytes += topicBytes - SUBSCRIPTION_BYTES;
    connections_.count(payer);
  }
  bytes_ -= addedBytesOf(topic);
  if (!subscriber.topics.empty()) return;
  if (subscriber.isOverflowing) subscriber.audience->reportGap(client);
  if (subscriber.canMove) movable_--;
  subscribers_.erase(found);
}

void Subscribers::confirm(int32_t connection, uint64_t version) {
  const auto found = subscribers_.find(connection);
  if (found == subscribers_.end()) return;
  Subscriber& subscriber = found->second;
  // A thousand syncs of one round have the same version.
  if (std::exchange(subscriber.confirmedVersion, version) == version) return;
  for (auto one = subscriber.unconfirmed.begin(); one != subscriber.unconfirmed.end();) {
    const bool isDue = one->second <= version;
    if (isDue) subscriptionOf(*one->first, subscriber)->isConfirmed = true;
    one = isDue ? subscriber.unconfirmed.erase(one) : std::next(one);
  }
}

// HOT: one copy of the message for each subscription, and no allocation but that of growing outboxes.
uint64_t Subscribers::deliver(const Message& message, const std::vector<Topic*>& topics, Budget& budget) {
  uint64_t reached = 0;
  messages_++;
  for (const Topic* topic : topics) {
    Delivery delivery{message, *topic, ++serial_, false};
    for (const auto& [subscriber, isConfirmed] : topic->subscriptions) {
      if (!isConfirmed) continue;
      reached++;
      Connection& client = *connections_.find(subscriber->connection);
      if (!hasRoom(*subscriber, client)) continue;
      delivery.isRepeat = std::exchange(subscriber->lastMessage, messages_) == messages_;
      subscriber->audience->deliver(client, delivery);
      // Small messages are counted when their outbox is sent.
      if (message.value.size() >= COUNTED_BYTES_MIN) connections_.count(client);
      delivered_++;
    }
  }
  budget.spend(reached * (DELIVERY_NS + (message.channel.size() + message.value.size()) / BYTES_PER_NS));
  return reached;
}

// A client that has begun to lose messages gets further ones when it has read half of what it may have unread. So it
// has one long gap, and not many short ones.
bool Subscribers::hasRoom(Subscriber& subscriber, Connection& client) {
  const size_t heldBytes = connections_.heldBytes();
  const size_t bytesMax = heldBytes > heldBytesMax_ / 2 ? UNREAD_BYTES_SHORT : UNREAD_BYTES_MAX;
  const size_t unreadBytes = subscriber.audience->unreadBytes(client);
  if (!subscriber.isOverflowing) {
    if (unreadBytes <= bytesMax && heldBytes <= heldBytesMax_) return true;
    subscriber.isOverflowing = mayOverflow_ = true;
    gaps_++;
    subscriber.audience->reportOverflow(client);
    return false;
  }
  if (unreadBytes > bytesMax / 2 || heldBytes > heldBytesMax_) return false;
  subscriber.isOverflowing = false;
  subscriber.audience->reportGap(client);
  return true;
}

void Subscribers::reportGap(Gap gap) {
  for (auto& [connection, subscriber] : subscribers_) {
    if (!subscriber.hasConfirmed() || subscriber.isOverflowing || !subscriber.audience->wants(gap)) continue;
    gaps_++;
    subscriber.audience->reportGap(*connections_.find(connection));
  }
}

void Subscribers::tick() {
  if (!std::exchange(mayOverflow_, false)) return;
  for (auto& [connection, subscriber] : subscribers_) {
    if (subscriber.isOverflowing && !hasRoom(subscriber, *connections_.find(connection))) mayOverflow_ = true;
  }
}

}  // namespace henge
