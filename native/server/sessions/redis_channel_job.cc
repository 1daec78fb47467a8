#include "redis_channel_job.h"

#include "../../commands/redis/connection_commands.h"
#include "../../commands/redis/planner.h"
#include "../../store/bytes.h"

namespace henge {

namespace {

using redis::isWord;

// The tickets of messages and counts are the positions of their numbers in the result.
constexpr uint64_t SYNC_TICKET = RedisChannels::JOB_TICKET / 2;
// The work of adding or ending a subscription: some allocations, and a frame for each source.
constexpr uint64_t SUBSCRIPTION_NS = 1'000;

size_t countOf(const Subscriber* subscriber, TopicKind kind) {
  return subscriber == nullptr ? 0 : subscriber->counts[static_cast<size_t>(kind)];
}

}  // namespace

bool RedisChannelJob::gather(Budget& budget) {
  connection().redis->channelJob = this;
  isWaiting_ = false;
  while (step_ != Step::NEXT || !rest_.empty()) {
    isWaiting_ = !goOn(budget);
    if (isWaiting_ || budget.isSpent()) return false;
  }
  isWaiting_ = outstanding_ > 0;
  if (!isWaiting_) connection().redis->channelJob = nullptr;
  return !isWaiting_;
}

// Takes one step. False: it must wait, and the connection is resumed.
bool RedisChannelJob::goOn(Budget& budget) {
  budget.spendRequest(0);
  switch (step_) {
    case Step::NEXT:
      begin();
      break;
    case Step::PUBLISH:
      return publish();
    case Step::SUBSCRIBE:
    case Step::UNSUBSCRIBE:
      budget.spend(SUBSCRIPTION_NS);
      if (namesLeft_ == 0) sync();
      else if (step_ == Step::SUBSCRIBE) subscribe(takeName(budget));
      else unsubscribe(takeName(budget));
      break;
    case Step::UNSUBSCRIBE_ALL:
    case Step::RESET:
      unsubscribeNext(budget);
      break;
    case Step::COUNT:
    case Step::LIST:
      if (!admit()) return false;
      if (step_ == Step::LIST) list(budget);
      else if (step_ == Step::COUNT && namesLeft_ > 0) count(takeName(budget));
      else step_ = Step::END;
      break;
    case Step::SYNC:
      if (isSyncing_) return false;
      step_ = Step::END;
      break;
    case Step::END:
      if (namesLeft_ > 0) takeName(budget);
      else end();
  }
  return true;
}

void RedisChannelJob::begin() {
  constexpr size_t WORDS_MAX = 4;
  std::string_view word;
  namesLeft_ = redis::takeCount(&rest_) - 1;
  redis::takeWord(&rest_, &word);
  name_ = redis::lowercaseOf(word);
  resultAt_ = result.size();
  words_.assign(1, word);
  std::string_view ahead = rest_;
  while (words_.size() < std::min(namesLeft_ + 1, WORDS_MAX) && redis::takeWord(&ahead, &word)) words_.push_back(word);
  if (name_ == "publish" || name_ == "spublish") {
    step_ = Step::PUBLISH;
  } else if (name_ == "pubsub") {
    beginPubSub();
  } else if (name_ == "ping") {
    redis::Call call{client_, port_.node_, words_};
    redis::planPing(call);
    result += call.plan.result;
    step_ = Step::END;
  } else {
    beginSubscription();
  }
}

void RedisChannelJob::beginSubscription() {
  const bool isSharded = name_ == "ssubscribe" || name_ == "sunsubscribe";
  kind_ = isSharded ? TopicKind::SHARD : name_[0] == 'p' ? TopicKind::PATTERN : TopicKind::CHANNEL;
  const Subscriber* subscriber = channels_.subscriberOf(connection());
  nextTopic_ = subscriber == nullptr || subscriber->topics.empty() ? nullptr : *subscriber->topics.begin();
  if (name_ == "reset") step_ = Step::RESET;
  else if (name_.find("unsubscribe") == std::string::npos) step_ = Step::SUBSCRIBE;
  else step_ = namesLeft_ > 0 ? Step::UNSUBSCRIBE : Step::UNSUBSCRIBE_ALL;
}

void RedisChannelJob::beginPubSub() {
  const std::string_view subcommand = words_[1];
  takeName(port_.slice_.budget);
  name_ = redis::lowercaseOf(subcommand);
  kind_ = name_ == "numpat" ? TopicKind::PATTERN : beginsWith(name_, "shard") ? TopicKind::SHARD : TopicKind::CHANNEL;
  step_ = name_ == "numsub" || name_ == "shardnumsub" ? Step::COUNT : Step::LIST;
  walk_ = {};
  pattern_.reset();
  if (step_ == Step::LIST && namesLeft_ > 0) pattern_.emplace(words_[2]);
  if (step_ == Step::COUNT) results().array(2 * namesLeft_);
  else if (kind_ == TopicKind::PATTERN) results().count(0);
  else results().array(0);
}

std::string_view RedisChannelJob::takeName(Budget& budget) {
  std::string_view name;
  redis::takeWord(&rest_, &name);
  namesLeft_--;
  budget.spendRequest(name.size());
  return name;
}

// A client's own message follows the reply to its PUBLISH.
bool RedisChannelJob::publish() {
  using Sent = redis::Carrier::Sent;
  connection().redis->pipeline.noteEffect();
  const Sent sent = port_.publish(RedisChannels::JOB_TICKET | result.size(), words_, &result);
  if (sent == Sent::NO) return false;
  if (sent == Sent::UNDER_WAY) {
    results().count(0);
    outstanding_++;
  }
  step_ = Step::END;
  return true;
}

void RedisChannelJob::subscribe(std::string_view name) {
  if (channels_.subscribe(connection(), port_, kind_, name)) confirm(name);
  else results().error("ERR this worker has too many subscriptions");
}

void RedisChannelJob::unsubscribe(std::string_view name) {
  channels_.unsubscribe(connection(), kind_, name);
  confirm(name);
}

// The client's other topics keep their order when one is removed, and none is added meanwhile.
void RedisChannelJob::unsubscribeNext(Budget& budget) {
  if (nextTopic_ == nullptr) {
    if (step_ == Step::UNSUBSCRIBE_ALL && result.size() == resultAt_) confirm(std::nullopt);
    return sync();
  }
  const auto& topics = channels_.subscriberOf(connection())->topics;
  const auto after = std::next(topics.find(nextTopic_));
  const Topic& topic = *std::exchange(nextTopic_, after == topics.end() ? nullptr : *after);
  if (step_ != Step::RESET && topic.kind != kind_) return;
  const std::string name = topic.name;  // the topic may end with the subscription
  budget.spend(SUBSCRIPTION_NS);
  budget.spendBytes(name.size());
  if (step_ == Step::RESET) channels_.unsubscribe(connection(), topic.kind, name);
  else unsubscribe(name);
}

// Shard channels are counted apart from channels and patterns.
void RedisChannelJob::confirm(std::optional<std::string_view> name) {
  const Subscriber* subscriber = channels_.subscriberOf(connection());
  const size_t shards = countOf(subscriber, TopicKind::SHARD);
  const size_t others = countOf(subscriber, TopicKind::CHANNEL) + countOf(subscriber, TopicKind::PATTERN);
  client_.subscriptions = shards + others;
  client_.patterns = countOf(subscriber, TopicKind::PATTERN);
  client_.shardChannels = shards;
  redis::Results push = results();
  push.push(3);
  push.bytes(name_);
  if (name) push.bytes(*name);
  else push.nil();
  push.count(kind_ == TopicKind::SHARD ? shards : others);
}

// The end of a subscription waits too, so that no node lists its channel afterwards.
void RedisChannelJob::sync() {
  channels_.sync(connection(), port_, RedisChannels::JOB_TICKET | SYNC_TICKET);
  step_ = Step::SYNC;
  isSyncing_ = true;
}

// False: the command must wait. If it cannot run, its result becomes an error.
bool RedisChannelJob::admit() {
  const Channels::Admission admission = channels_.admit(connection());
  if (admission != Channels::Admission::CUT_OFF) return admission == Channels::Admission::YES;
  if (outstanding_ > 0) return false;  // responses write into the result
  result.resize(resultAt_);
  results().error(RedisChannels::CUT_OFF);
  step_ = Step::END;
  return true;
}

void RedisChannelJob::count(std::string_view name) {
  results().bytes(name);
  const uint64_t ticket = RedisChannels::JOB_TICKET | result.size();
  const std::optional<uint64_t> count = channels_.count(connection(), port_, ticket, kind_, name);
  results().count(count.value_or(0));
  if (!count) outstanding_++;
}

// Takes one bucket of the topics: lists its channels, or counts its patterns and prefixes. The walk begins again if the
// table has grown, which it does by doubling.
void RedisChannelJob::list(Budget& budget) {
  const Topics::ByName& topics = channels_.topics().of(kind_);
  const bool isCounting = name_ == "numpat";
  if (std::exchange(walk_.buckets, topics.bucket_count()) != topics.bucket_count()) {
    walk_.bucket = walk_.found = 0;
    result.resize(resultAt_ + redis::NUMBER_PART_BYTES);
  }
  for (auto next = topics.begin(walk_.bucket); next != topics.end(walk_.bucket); ++next) {
    const Topic& topic = *next->second;
    budget.spendRequest(topic.name.size());
    if (pattern_) budget.spend(pattern_->costNs(topic.name.size()));
    if (!covers(client_.rights.get(), topic) || (pattern_ && !pattern_->matches(topic.name))) continue;
    walk_.found++;
    if (!isCounting) results().bytes(topic.name);
  }
  if (results().isTooLarge()) {
    result.resize(resultAt_);
    results().error(redis::Error::LONG_RESULT);
    step_ = Step::END;
  } else if (++walk_.bucket == walk_.buckets && kind_ == TopicKind::PATTERN) {
    kind_ = TopicKind::PREFIX;
    walk_ = {0, 0, 0, walk_.found};
  } else if (walk_.bucket == walk_.buckets) {
    fillIn(resultAt_, walk_.foundBefore + walk_.found);
    step_ = Step::END;
  }
}

void RedisChannelJob::end() {
  if (name_ == "reset") result += redis::reset(client_, port_.node_);
  ends.push_back(result.size());
  step_ = Step::NEXT;
}

void RedisChannelJob::hear(RedisState& conversation, uint64_t ticket, const ChannelResult& response) {
  if (ticket != SYNC_TICKET) {
    outstanding_--;
    return fillIn(ticket, response.count);
  }
  isSyncing_ = false;
  // From here on, messages follow the confirmation. If it is in doubt and they go missing, a gap follows.
  conversation.pipeline.noteEffect();
}

// Sets the number of the part at this position of the result.
void RedisChannelJob::fillIn(size_t at, uint64_t number) { store(result.data() + at + 1, number); }

}  // namespace henge
