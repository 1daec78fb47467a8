#include "redis_channels.h"

#include <algorithm>

#include "../../commands/redis/cluster_commands.h"
#include "../../commands/redis/values.h"
#include "../../protocol/resp/encoder.h"
#include "redis_channel_job.h"

namespace henge {

namespace {

// Subscriptions of one client that end in a tick, which takes about a millisecond.
constexpr size_t MOVED_MAX = 1'000;

// A number comes as its digits, as from GET. A value that GET would refuse comes as it was sent: a push has no error.
std::string_view payloadOf(const Message& message, redis::Digits* digits) {
  const redis::Visible visible = redis::visibleOf(message.encoding, message.value, 0, digits);
  return visible.type == redis::Type::STRING ? visible.bytes : message.value;
}

}  // namespace

bool covers(const Rights* rights, const Topic& topic) {
  if (rights == nullptr) return true;
  const std::string_view name = topic.name;
  return rights->coverKey(topic.kind == TopicKind::PATTERN ? redis::literalPartOf(name) : name);
}

// HOT: no allocation.
redis::Carrier::Sent RedisChannels::publish(uint64_t ticket, const redis::Words& words, std::string* result) {
  using Sent = redis::Carrier::Sent;
  Connection& client = *slice_.connection;
  const Channels::Admission admission = channels_.admit(client);
  if (admission == Channels::Admission::WAIT) return Sent::NO;
  if (admission == Channels::Admission::CUT_OFF) {
    redis::Results(result).error(CUT_OFF);
    return Sent::DONE;
  }
  const Message message{words[1], words[2], redis::encodingOf(words[2]), redis::isWord(words[0], "spublish")};
  const std::optional<uint64_t> count = channels_.publish(client, *this, ticket, message);
  if (count) redis::Results(result).count(*count);
  return count ? Sent::DONE : Sent::UNDER_WAY;
}

bool RedisChannels::areCovered(const Connection& client) const {
  const Subscriber* subscriber = channels_.subscriberOf(client);
  const auto isCovered = [&](const Topic* topic) { return covers(client.redis->client.rights.get(), *topic); };
  if (subscriber == nullptr || client.redis->client.rights == nullptr) return true;
  return client.redis->client.rights->has(protocol::UserRole::READ) &&
         std::all_of(subscriber->topics.begin(), subscriber->topics.end(), isCovered);
}

void RedisChannels::dismiss(Connection& client) {
  if (std::exchange(client.redis->client.subscriptions, 0) > 0) channels_.unsubscribeAll(client);
}

void RedisChannels::followSlots() {
  if (node_.slotMap.members().empty()) return;
  // The map remembers the slots of every epoch, also of one in which no client asks for it.
  node_.slotMap.number();
  if (channels_.topics().of(TopicKind::SHARD).size() == 0) return;
  if (node_.slotMap.takeChange()) {
    unreviewed_.clear();
    for (const Connection& one : connections_) {
      if (one.redis != nullptr && one.redis->client.followsShards) unreviewed_.push_back(one.number);
    }
  }
  const auto isDone = [this](int32_t number) {
    Connection* client = connections_.find(number);
    return client == nullptr || client->redis == nullptr || (client->redis->isIdle() && endMoved(*client));
  };
  unreviewed_.erase(std::remove_if(unreviewed_.begin(), unreviewed_.end(), isDone), unreviewed_.end());
}

// False: there may be more.
bool RedisChannels::endMoved(Connection& client) {
  redis::Client& state = client.redis->client;
  const Subscriber* subscriber = channels_.subscriberOf(client);
  if (subscriber == nullptr || state.isClosing) return true;
  std::vector<std::string> moved;
  for (const Topic* topic : subscriber->topics) {
    const bool hasMoved = topic->kind == TopicKind::SHARD && redis::targetOf(state, node_, topic->name) != nullptr;
    if (hasMoved) moved.push_back(topic->name);
    if (moved.size() == MOVED_MAX) break;
  }
  std::string pushes;
  redis::Results push(&pushes);
  for (const std::string& name : moved) {
    channels_.unsubscribe(client, TopicKind::SHARD, name);
    state.subscriptions--;
    push.push(3);
    push.bytes("sunsubscribe");
    push.bytes(name);
    push.count(--state.shardChannels);
  }
  for (std::string_view rest = pushes; !rest.empty();)
    resp::appendParts(outboxes_.of(client.number), &rest, pushes.size(), state.version);
  return moved.size() < MOVED_MAX;
}

std::unique_ptr<redis::ChannelJob> RedisChannels::jobFor(redis::Client& client, std::string commands) {
  return std::make_unique<RedisChannelJob>(*this, client, std::move(commands));
}

redis::Broker::Counts RedisChannels::counts() const {
  const auto countOf = [this](TopicKind kind) { return channels_.topics().of(kind).size(); };
  return {channels_.subscribers().count(), countOf(TopicKind::CHANNEL),
          countOf(TopicKind::PATTERN) + countOf(TopicKind::PREFIX), countOf(TopicKind::SHARD)};
}

// HOT: one copy of the encoded message.
void RedisChannels::deliver(Connection& client, const Delivery& delivery) {
  RedisState& conversation = *client.redis;
  if (conversation.client.isClosing) return;
  if (conversation.isIdle()) {
    outboxes_.of(client.number)->append(encode(delivery, conversation.client.version));
    return;
  }
  const auto [before, version] = conversation.pipeline.position(conversation.client.version);
  conversation.pushes.add(before, encode(delivery, version));
  connections_.resume(client);
}

std::string_view RedisChannels::encode(const Delivery& delivery, uint8_t version) {
  Encoded& encoded = encoded_[version - 2];
  if (std::exchange(encoded.serial, delivery.serial) == delivery.serial) return encoded.bytes;
  const Message& message = delivery.message;
  redis::Digits digits;
  const std::string_view payload = payloadOf(message, &digits);
  encoded.bytes.clear();
  if (delivery.topic.kind == TopicKind::PATTERN)
    resp::appendPush(&encoded.bytes, {"pmessage", delivery.topic.name, message.channel, payload}, version);
  else
    resp::appendPush(&encoded.bytes, {message.isSharded ? "smessage" : "message", message.channel, payload}, version);
  return encoded.bytes;
}

size_t RedisChannels::unreadBytes(const Connection& client) const {
  return client.unsent.bytes() + client.outbox.size() + client.redis->pushes.size();
}

// The client still gets the replies that it is owed, and the messages from before the gap.
void RedisChannels::reportGap(Connection& client) {
  client.redis->client.isClosing = true;
  connections_.resume(client);
}

void RedisChannels::reportOverflow(Connection& client) {
  client.redis->hasOverflowed = true;
  reportGap(client);
}

void RedisChannels::respond(Connection& client, uint64_t ticket, const ChannelResult& result) {
  RedisState& conversation = *client.redis;
  if ((ticket & JOB_TICKET) != 0) conversation.channelJob->hear(conversation, ticket & ~JOB_TICKET, result);
  else conversation.pipeline.hearCount(ticket, result.count);
  connections_.resume(client);
}

}  // namespace henge
