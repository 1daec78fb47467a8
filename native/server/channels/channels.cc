#include "channels.h"

#include <algorithm>

namespace henge {

namespace {

using Type = FeedFrame::Type;

// How often silence is looked for: less than a tick, so that every tick does it.
constexpr uint64_t LOOK_MS = 40;
// Publishers wait so long for a sink whose feed was reset. If this node went on without it and then died, nobody
// could tell the sink of the loss. They get as long before the next wait, so that a feed which keeps breaking cannot
// stop them.
constexpr uint64_t REDIAL_WAIT_MS = 150;
// About the memory of a receipt, besides its message.
constexpr size_t RECEIPT_BYTES = 128;

// Tells this worker from all others, also from an earlier one with its worker index.
uint64_t originOf(Worker& worker, uint64_t nowNs) {
  constexpr uint64_t ODD = 0x9e3779b97f4a7c15;
  return (worker.view().seed.first ^ nowNs * ODD) + uint64_t{worker.view().nodeNumber} * WORKER_INDEXES_MAX +
         worker.store().workerIndex();
}

bool isValidTopic(const FeedFrame& frame) {
  const auto kind = static_cast<TopicKind>(frame.detail);
  if (kind == TopicKind::PATTERN) return frame.name.size() <= redis::PATTERN_BYTES_MAX;
  return kind == TopicKind::PUBLISHER ? publisherOf(frame.name) != 0 : frame.detail < TOPIC_KINDS;
}

uint64_t confirmedIn(const Topic& topic) {
  const auto isConfirmed = [](const Topic::Subscription& one) { return one.isConfirmed; };
  return static_cast<uint64_t>(std::count_if(topic.subscriptions.begin(), topic.subscriptions.end(), isConfirmed));
}

}  // namespace

Channels::Channels(ConnectionTable& connections, Outboxes& outboxes, Worker& worker, Budget& budget, Clock clock)
    : connections_(connections),
      budget_(budget),
      clock_(std::move(clock)),
      origin_(originOf(worker, clock_())),
      workerBit_(1U << worker.store().workerIndex()),
      lostFeeds_(worker.store().side().header().lostFeeds),
      feeds_(connections, outboxes),
      sources_(worker, feeds_, topics_, *this) {
  // The feeds of this worker's predecessor have ended with it.
  if ((lostFeeds_.feedingWorkers.fetch_and(~workerBit_) & workerBit_) != 0)
    lostFeeds_.missedUntilMs.store(clock_() / NANOSECONDS_PER_MS + Sources::DOUBT_MS);
}

Channels::Admission Channels::admit(Connection& client) {
  look();
  Admission admitted = admission();
  const bool isFull = client.publishing.messages >= OUTSTANDING_MAX || client.publishing.bytes >= Window::BYTES_MAX;
  // Clients with nothing under way have as much room again, so that a frozen sink does not stop all channels.
  const size_t bytesMax = OUTSTANDING_BYTES_MAX * (client.publishing.messages == 0 ? 2 : 1);
  if (admitted == Admission::YES && (isFull || receiptBytes_ >= bytesMax)) admitted = Admission::WAIT;
  if (admitted == Admission::WAIT) blocked_.insert(client.number);
  return admitted;
}

Channels::Admission Channels::admission() {
  if (isLeaving_) return Admission::CUT_OFF;
  if (meeting_ == 0) {
    sources_.widen(Reach::ALL);
    announce(true);
    meeting_ = sources_.sync(Reach::ALL, SyncLevel::MEETING);
    meetingSinceMs_ = feeds_.nowMs;
  }
  if (!sources_.isInMajority()) {
    if (debt_ == Debt::UNTIL_CUT_OFF) debt_ = Debt::NONE;
    if (cutOffSinceMs_ == 0) cutOffSinceMs_ = feeds_.nowMs + 1;
    return feeds_.nowMs < cutOffSinceMs_ + Sources::SYNC_TIMEOUT_MS ? Admission::WAIT : Admission::CUT_OFF;
  }
  // The others may have given this node up meanwhile, so it meets them again.
  if (std::exchange(cutOffSinceMs_, 0) != 0) {
    meeting_ = sources_.sync(Reach::ALL, SyncLevel::MEETING);
    meetingSinceMs_ = feeds_.nowMs;
    hasMet_ = false;
  }
  hasMet_ = hasMet_ || sources_.synced(Reach::ALL, SyncLevel::MEETING) >= meeting_ ||
            feeds_.nowMs >= meetingSinceMs_ + Sources::SYNC_TIMEOUT_MS;
  return hasMet_ && feeds_.nowMs >= redialledAtMs_ ? Admission::YES : Admission::WAIT;
}

// Tells all other workers to keep a feed from this one, or that they need none.
void Channels::announce(bool isPublisher) {
  if (isPublisher) {
    announced_ = {&topics_.findOrAdd(TopicKind::PUBLISHER, publisherName(sources_.ownNode(), sources_.ownAddress())),
                  &topics_.findOrAdd(TopicKind::PUBLISHER, publisherName(sources_.ownSourceId(), {}))};
  }
  for (Topic* topic : announced_) {
    topic->isOwn = isPublisher;
    review(*topic);
  }
  if (!isPublisher) announced_.clear();
}

std::optional<uint64_t> Channels::publish(Connection& client, Audience& audience, uint64_t ticket, Message message) {
  if (feeds_.nowMs < std::max(sinkMissedUntilMs_, lostFeeds_.missedUntilMs.load())) owe();
  else debt_ = Debt::UNTIL_CUT_OFF;
  const Type type = message.isSharded ? Type::SHARD_MESSAGE : Type::MESSAGE;
  return route(From::CLIENT, {client.number, &audience, ticket},
               {type, message.encoding, 0, message.channel, message.value, origin_, ++published_});
}

std::optional<uint64_t> Channels::count(Connection& client, Audience& audience, uint64_t ticket, TopicKind kind,
                                        std::string_view name) {
  return route(From::CLIENT, {client.number, &audience, ticket}, {Type::COUNT, static_cast<uint8_t>(kind), 0, name});
}

// Gives a MESSAGE or COUNT to this worker's subscribers, and to the sinks that have not got it another way. Returns the
// number of subscriptions, unless sinks have to respond first. HOT: allocates only for a message that goes to a sink.
std::optional<uint64_t> Channels::route(From from, const Requester& requester, const FeedFrame& frame) {
  uint64_t reached = 0;
  if (frame.type == Type::COUNT) {
    Topic* topic = topics_.find(static_cast<TopicKind>(frame.detail), frame.name);
    if (topic == nullptr) return 0;
    matched_.assign(1, topic);
    reached = confirmedIn(*topic);
    budget_.spendWords(topic->subscriptions.size());
  } else {
    const bool isSharded = frame.type == Type::SHARD_MESSAGE;
    topics_.match(frame.name, isSharded, budget_, &matched_);
    const Message message{frame.name, frame.value, frame.detail, isSharded, frame.origin, frame.number};
    reached = subscribers_.deliver(message, matched_, budget_);
  }
  if (from == From::NODE) return reached;
  FeedFrame passed = frame;
  passed.id = ++lastReceipt_;
  const size_t bytes = RECEIPT_BYTES + frame.name.size() + frame.value.size();
  size_t open = 0;
  size_t copies = 0;
  for (const Topic* topic : matched_) {
    for (Sink* sink : topic->sinks) {
      if ((from == From::SIBLING && sink->isSibling) || std::exchange(sink->lastReceipt, passed.id) == passed.id)
        continue;
      feeds_.send(sink->connection, passed);
      sink->receipts.insert(passed.id);
      budget_.spendRequest(bytes);
      open++;
      // A sibling may pass it on to a sink of every other node.
      copies += sink->isSibling ? sources_.nodes() : 1;
    }
  }
  if (open == 0) return reached;
  receipts_.emplace(passed.id, Receipt{requester, open, reached, bytes, copies});
  if (from == From::SIBLING) return std::nullopt;
  Connection& client = *connections_.find(requester.connection);
  client.publishing.messages++;
  client.publishing.bytes += bytes;
  receiptBytes_ += bytes * copies;
  outstanding_++;
  return std::nullopt;
}

void Channels::acknowledge(uint64_t id, uint64_t count) {
  const auto found = receipts_.find(id);
  found->second.count += count;
  if (--found->second.open > 0) return;
  const Receipt receipt = found->second;
  receipts_.erase(found);
  const Requester& requester = receipt.requester;
  if (requester.audience == nullptr)
    return feeds_.send(requester.connection, {Type::ACK, 0, requester.ticket, {}, {}, 0, receipt.count});
  receiptBytes_ -= receipt.bytes * receipt.copies;
  hasRoomAgain_ = true;
  if (Connection* client = connections_.find(requester.connection)) {
    client->publishing.messages--;
    client->publishing.bytes -= receipt.bytes;
  }
  respondToClient(requester, {receipt.count, false});
}

void Channels::respondToClient(const Requester& requester, const ChannelResult& result) {
  outstanding_--;
  if (Connection* client = connections_.find(requester.connection))
    requester.audience->respond(*client, requester.ticket, result);
}

bool Channels::subscribe(Connection& client, Audience& audience, TopicKind kind, std::string_view name) {
  const Subscriber* subscriber = subscriberOf(client);
  Topic* known = topics_.find(kind, name);
  if (subscriber != nullptr && subscriber->topics.count(known) != 0) return true;
  if (!subscribers_.hasRoomFor(known, kind, name)) return false;
  budget_.spendKey(name.size());
  Topic& topic = topics_.findOrAdd(kind, name);
  subscribers_.add(client, audience, topic, sources_.version());
  review(topic);
  return true;
}

void Channels::unsubscribe(Connection& client, TopicKind kind, std::string_view name) {
  budget_.spendKey(name.size());
  Topic* topic = topics_.find(kind, name);
  if (topic == nullptr) return;
  subscribers_.remove(client, *topic);
  review(*topic);
}

void Channels::unsubscribeAll(Connection& client) {
  const Subscriber* subscriber = subscriberOf(client);
  if (subscriber == nullptr) return;
  for (Topic* topic : std::vector<Topic*>(subscriber->topics.begin(), subscriber->topics.end())) {
    subscribers_.remove(client, *topic);
    review(*topic);
  }
}

// Tells the sources if this worker has begun or ceased to want a topic, and forgets a topic that nobody wants.
void Channels::review(Topic& topic) {
  const bool isThisWorker = topic.isOwn && publisherOf(topic.name) >= SIBLING;
  const bool hasNodes = std::any_of(topic.sinks.begin(), topic.sinks.end(), [](Sink* one) { return !one->isSibling; });
  const auto tell = [&](bool toSiblings, bool* isTold, bool isWanted) {
    if (std::exchange(*isTold, isWanted) == isWanted) return;
    sources_.tell(toSiblings, {isWanted ? Type::ADD : Type::REMOVE, static_cast<uint8_t>(topic.kind), 0, topic.name});
  };
  tell(false, &topic.isToldNodes, !topic.subscriptions.empty() || (topic.isOwn && !isThisWorker));
  tell(true, &topic.isToldSiblings, !topic.subscriptions.empty() || hasNodes || isThisWorker);
  if (topic.kind == TopicKind::PUBLISHER) sources_.notePublishers();
  if (topic.subscriptions.empty() && topic.sinks.empty() && !topic.isOwn) topics_.remove(topic);
}

void Channels::sync(Connection& client, Audience& audience, uint64_t ticket) {
  look();
  sources_.widen(Reach::ALL);
  const uint64_t version = sources_.sync(Reach::ALL, SyncLevel::TOPICS);
  syncs_.push_back({{client.number, &audience, ticket}, Reach::ALL, SyncLevel::TOPICS, version, feeds_.nowMs});
  outstanding_++;
  hasNews_ = true;
}

void Channels::endSyncs() {
  const uint64_t all = sources_.synced(Reach::ALL, SyncLevel::TOPICS);
  const uint64_t siblings = sources_.synced(Reach::SIBLINGS, SyncLevel::TOPICS);
  const uint64_t siblingsMet = sources_.synced(Reach::SIBLINGS, SyncLevel::MEETING);
  const bool hasMetPublishers = sources_.hasMetPublishers();
  const auto isDone = [&](const Sync& sync) {
    if (feeds_.nowMs >= sync.sinceMs + Sources::SYNC_TIMEOUT_MS) return true;
    if (sync.reach == Reach::ALL) return sync.version <= all;
    if (sync.level == SyncLevel::TOPICS) return sync.reach == Reach::NONE || sync.version <= siblings;
    return hasMetPublishers && (sync.reach == Reach::NONE || sync.version <= siblingsMet);
  };
  for (const Sync& sync : std::exchange(syncs_, {})) {
    if (isDone(sync)) respond(sync);
    else syncs_.push_back(sync);
  }
}

void Channels::respond(const Sync& sync) {
  const Requester& requester = sync.requester;
  const bool isInDoubt = sync.level == SyncLevel::TOPICS && sources_.relyOn(sync.reach, sync.version);
  if (requester.audience != nullptr) {
    subscribers_.confirm(requester.connection, sync.version);
    // A client that moves to another node closes at this response, and would miss a gap that comes later.
    const Subscriber* subscriber = subscribers_.find(requester.connection);
    return respondToClient(requester, {0, isInDoubt || (subscriber != nullptr && subscriber->isOverflowing)});
  }
  Sink* sink = sinks_.find(requester.connection);
  if (sink == nullptr) return;
  const bool isFirst = sync.level == SyncLevel::TOPICS && !std::exchange(sink->isSynced, true);
  const std::string publishers = isFirst && !sink->isSibling ? sources_.unlistedPublishers() : "";
  FeedFrame synced{Type::SYNCED, static_cast<uint8_t>(sync.level), requester.ticket, {}, publishers};
  synced.origin = isInDoubt ? 1 : 0;
  synced.number = publishedFor(*sink);
  feeds_.send(sink->connection, synced);
}

// Notes that the feed of a sink has ended.
void Channels::miss(const Sink& sink) {
  if (!sink.isLeaving) {
    sinkMissedUntilMs_ = feeds_.nowMs + Sources::DOUBT_MS;
    if (!sink.isSibling) lostFeeds_.missedUntilMs.store(sinkMissedUntilMs_);
  }
  if (!sink.receipts.empty()) owe();
}

// Notes that a message is acknowledged without a sink. Another node's sink learns it even if this worker dies.
void Channels::owe() {
  debt_ = Debt::OWED;
  lostFeeds_.owedUntilMs.store(lostFeeds_.missedUntilMs.load());
}

// A Published, for the messages that such a sink would get.
uint64_t Channels::publishedFor(const Sink& sink) const {
  if (!sink.isSibling && feeds_.nowMs < lostFeeds_.owedUntilMs.load()) return static_cast<uint64_t>(Published::YES);
  const Published bySiblings = sink.isSibling ? Published::NEVER : sources_.publishedBySiblings();
  if (published_ == 0 && bySiblings == Published::NEVER) return static_cast<uint64_t>(Published::NEVER);
  const bool mayLack = bySiblings == Published::YES || debt_ != Debt::NONE || !receipts_.empty();
  return static_cast<uint64_t>(mayLack ? Published::YES : Published::BEFORE_CUT_OFF);
}

bool Channels::sourceUp(int32_t connection, uint32_t source) {
  look();
  return sources_.up(connection, source);
}

void Channels::sinkUp(int32_t connection, bool isSibling) {
  look();
  Sink& sink = sinks_.add(connection);
  sink.connection = connection;
  sink.heardAtMs = sink.pingedAtMs = feeds_.nowMs;
  sink.isSibling = isSibling;
  if (isSibling) return;
  lostFeeds_.feedingWorkers.fetch_or(workerBit_);
  sources_.widen(Reach::SIBLINGS);
}

void Channels::noteBytes(int32_t connection) {
  look();
  if (Sink* sink = sinks_.find(connection)) sink->heardAtMs = feeds_.nowMs;
  else sources_.noteBytes(connection);
}

bool Channels::hear(int32_t connection, const FeedFrame& frame) {
  budget_.spendRequest(frame.name.size());
  Sink* sink = sinks_.find(connection);
  return sink != nullptr ? hearSink(*sink, frame) : hearSource(connection, frame);
}

bool Channels::hearSource(int32_t connection, const FeedFrame& frame) {
  if (frame.type == Type::SYNCED || frame.type == Type::GAP || frame.type == Type::BYE) {
    sources_.hear(connection, frame);
    hasNews_ = true;
    return true;
  }
  if (frame.type != Type::MESSAGE && frame.type != Type::SHARD_MESSAGE && frame.type != Type::COUNT) return true;
  if (frame.type == Type::COUNT && frame.detail >= TOPIC_KINDS) return false;
  const From from = sources_.isSibling(connection) ? From::SIBLING : From::NODE;
  if (const std::optional<uint64_t> reached = route(from, {connection, nullptr, frame.id}, frame))
    feeds_.send(connection, {Type::ACK, 0, frame.id, {}, {}, 0, *reached});
  return true;
}

bool Channels::hearSink(Sink& sink, const FeedFrame& frame) {
  if (frame.type == Type::ACK) {
    if (sink.receipts.erase(frame.id) == 0) return false;
    acknowledge(frame.id, frame.number);
  } else if (frame.type == Type::BYE) {
    sink.isLeaving = true;
  } else if (frame.type == Type::SYNC) {
    if (frame.detail > static_cast<uint8_t>(SyncLevel::MEETING)) return false;
    const auto level = static_cast<SyncLevel>(frame.detail);
    const Reach reach = sink.isSibling ? Reach::NONE : Reach::SIBLINGS;
    syncs_.push_back({{sink.connection, nullptr, frame.id}, reach, level, sources_.sync(reach, level), feeds_.nowMs});
    hasNews_ = true;
  } else if (frame.type == Type::ADD || frame.type == Type::REMOVE) {
    if (!isValidTopic(frame)) return false;
    budget_.spendKey(frame.name.size());
    Topic& topic = topics_.findOrAdd(static_cast<TopicKind>(frame.detail), frame.name);
    if (frame.type == Type::ADD && sink.topics.insert(&topic).second) topic.sinks.push_back(&sink);
    if (frame.type == Type::REMOVE && sink.topics.erase(&topic) != 0)
      topic.sinks.erase(std::find(topic.sinks.begin(), topic.sinks.end(), &sink));
    review(topic);
  }
  return true;
}

void Channels::disconnect(Connection& connection) {
  unsubscribeAll(connection);
  blocked_.erase(connection.number);
  if (!connection.isFeed()) return;
  feeds_.nowMs = clock_() / NANOSECONDS_PER_MS;
  sources_.down(connection.number);
  // A message may still be on its way, if the network broke the feed, or a sibling had passed it on before it died.
  // Its publisher waits until no sink can read it any more, so that no later message overtakes it.
  Sink* sink = sinks_.find(connection.number);
  if (sink != nullptr && !sink->isLeaving && (sink->isSibling || !connection.isFinished())) {
    miss(*sink);
    for (const uint64_t id : std::exchange(sink->receipts, {}))
      strays_.emplace_back(feeds_.nowMs + Feeds::SINK_SILENCE_MS, id);
    const bool mayWait = !sink->isSibling && feeds_.nowMs >= redialledAtMs_ + REDIAL_WAIT_MS;
    if (mayWait) redialledAtMs_ = feeds_.nowMs + REDIAL_WAIT_MS;
  }
  forgetSink(connection.number);
}

// The sink notices the end of its feed, and reports a gap.
void Channels::forgetSink(int32_t connection) {
  Sink* sink = sinks_.find(connection);
  if (sink == nullptr) return;
  for (Topic* topic : sink->topics) {
    topic->sinks.erase(std::find(topic->sinks.begin(), topic->sinks.end(), sink));
    review(*topic);
  }
  miss(*sink);
  for (const uint64_t id : sink->receipts) acknowledge(id, 0);
  sinks_.remove(connection);
  feeds_.close(connection);
}

void Channels::sourceHasGap(bool isSibling, Gap gap) {
  subscribers_.reportGap(gap);
  if (!isSibling) return;
  for (auto& [connection, sink] : sinks_) {
    if (!sink.isSibling && sink.isSynced) feeds_.send(connection, {Type::GAP, static_cast<uint8_t>(gap)});
  }
}

void Channels::leave() {
  isLeaving_ = hasNews_ = true;
  announce(false);
  sources_.tell(false, {Type::BYE});
}

// BYE follows the last message on a feed. A sink of another node also gets the messages of the siblings.
void Channels::sayBye() {
  for (auto& [connection, sink] : sinks_) {
    const bool isDue = sink.isSibling || sources_.haveSiblingsLeft();
    if (isDue && !std::exchange(sink.hasBye, true))
      feeds_.send(connection, {Type::BYE, 0, 0, {}, {}, 0, publishedFor(sink)});
  }
}

void Channels::settle() {
  if (isUnused()) return;
  look();
  if (sources_.settle()) hasNews_ = true;
  if (hasNews_) endSyncs();
  const auto isOfNode = [](const auto& one) { return !one.second.isSibling; };
  if (isLeaving_ && std::none_of(sinks_.begin(), sinks_.end(), isOfNode) && !std::exchange(hasLeftSiblings_, true))
    sources_.tell(true, {Type::BYE});
  // Messages that are under way must be acknowledged first: their publishers wait for the counts.
  if (isLeaving_ && receipts_.empty()) sayBye();
  const bool mayGoOn = std::exchange(hasRoomAgain_, false) || hasNews_;
  // With nobody waiting too, so that a short loss of the majority is forgotten.
  if (mayGoOn && meeting_ != 0 && admission() != Admission::WAIT) resumeBlocked();
  hasNews_ = false;
  // admission() may have asked for a sync.
  if (sources_.settle()) hasNews_ = true;
}

void Channels::resumeBlocked() {
  for (const int32_t number : std::exchange(blocked_, {})) connections_.resume(*connections_.find(number));
}

// Every way into this class begins here, so a worker that has stood still gives up its feeds before it uses them.
void Channels::look() {
  feeds_.nowMs = clock_() / NANOSECONDS_PER_MS;
  if (feeds_.nowMs < lookedAtMs_ + LOOK_MS) return;
  lookedAtMs_ = feeds_.nowMs;
  hasNews_ = true;
  sources_.look();
  // A sink's feed may end at a sibling, so a publisher also judges by its own feeds whether it goes on without a sink.
  if (hasMet_ && sources_.isAnyMissing()) {
    sinkMissedUntilMs_ = feeds_.nowMs + Sources::DOUBT_MS;
    if (!receipts_.empty()) owe();
  }
  subscribers_.tick();
  for (; !strays_.empty() && strays_.front().first <= feeds_.nowMs; strays_.pop_front())
    acknowledge(strays_.front().second, 0);
  std::vector<int32_t> silent;
  for (auto& [connection, sink] : sinks_) {
    if (!feeds_.keepAlive(sink, Feeds::SINK_SILENCE_MS)) silent.push_back(connection);
  }
  for (const int32_t connection : silent) forgetSink(connection);
}

}  // namespace henge
