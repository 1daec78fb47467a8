// Channels for the whole cluster, as one worker sees them. docs/internals/replication.md, "Channels", has the rules.
//
// A worker that uses channels opens a *feed* to one worker of every other node, and to each other worker of its own
// node, its *siblings*. On a feed it is the sink: it says which topics it wants, and gets their messages. A source
// serves a sink of another node for its whole node, so a message takes at most two hops:
//
//   publisher ─▶ worker ─┬────────────────────────────────────▶ its clients
//                        ├─▶ sink of another node ────────────▶ its clients
//                        └─▶ sibling ─┬───────────────────────▶ its clients
//                                     └─▶ sink of another node ▶ its clients
//
// Sinks acknowledge each message with the number of subscriptions that it has reached, and the publisher gets its
// response when all have. So counts are exact, a message that was acknowledged is ahead of every later one, and
// publishers cannot overrun a feed. A worker that never uses channels opens no feed.
#pragma once

#include <deque>
#include <optional>

#include "../connections/outboxes.h"
#include "sinks.h"
#include "sources.h"
#include "subscribers.h"

namespace henge {

class Channels final : private Sources::Listener {
 public:
  // A client's messages that may wait for sinks. Window::BYTES_MAX bounds their bytes.
  static constexpr size_t OUTSTANDING_MAX = 1'024;
  // Bytes of all such messages of one worker, counted for each sink.
  static constexpr size_t OUTSTANDING_BYTES_MAX = 32 * 1024 * 1024;

  enum class Admission : uint8_t {
    YES,
    WAIT,     // the connection is resumed when it should ask again
    CUT_OFF,  // this node reaches too few others, and has for Sources::SYNC_TIMEOUT_MS
  };

  // `budget` is that of whichever quantum is running.
  Channels(ConnectionTable& connections, Outboxes& outboxes, Worker& worker, Budget& budget, Clock clock);

  // ---- for clients ----

  // Must be YES directly before each publish(), count() and look at topics(): only then this worker knows all
  // subscriptions of the cluster.
  Admission admit(Connection& client);
  // These two return the number of subscriptions, or nothing if Audience::respond() gives it later, with this ticket.
  // Responses may come in any order. Subscribers get one worker's messages in the order of the calls.
  std::optional<uint64_t> publish(Connection& client, Audience& audience, uint64_t ticket, Message message);
  std::optional<uint64_t> count(Connection& client, Audience& audience, uint64_t ticket, TopicKind kind,
                                std::string_view name);
  const Topics& topics() const { return topics_; }

  // Notes a subscription, which the next sync() confirms. A pattern has at most PATTERN_BYTES_MAX bytes. False: this
  // worker has too many subscriptions.
  bool subscribe(Connection& client, Audience& audience, TopicKind kind, std::string_view name);
  // The client gets no further message for it.
  void unsubscribe(Connection& client, TopicKind kind, std::string_view name);
  void unsubscribeAll(Connection& client);
  // Calls Audience::respond() when the cluster knows of the client's earlier subscribe() and unsubscribe(), or after
  // Sources::SYNC_TIMEOUT_MS; never before it returns, and in the order of the calls. New subscriptions get their first
  // message after the response. Messages that were published before the call come before the response.
  void sync(Connection& client, Audience& audience, uint64_t ticket);
  // nullptr: the client has no subscription.
  const Subscriber* subscriberOf(const Connection& client) const { return subscribers_.find(client.number); }

  // ---- for the session and the engine ----

  Sources& sources() { return sources_; }
  const Sources& sources() const { return sources_; }
  Subscribers& subscribers() { return subscribers_; }
  const Subscribers& subscribers() const { return subscribers_; }
  // Makes a connection that this worker opened its feed from this source. False: it needs none.
  bool sourceUp(int32_t connection, uint32_t source);
  // Makes a connection that another worker opened a feed to it.
  void sinkUp(int32_t connection, bool isSibling);
  // Bytes have come on a feed. It is BROKEN afterwards if they have come too late.
  void noteBytes(int32_t connection);
  // Takes a frame of a feed. False: the connection is to be closed.
  bool hear(int32_t connection, const FeedFrame& frame);
  void disconnect(Connection& connection);
  // This worker's clients publish no more. Sinks are told when the last messages have reached them.
  void leave();
  bool isLeaving() const { return isLeaving_; }
  // Sends what this round has made due. Called at least twice a second.
  void settle();
  // Sinks that wait for this worker's last messages.
  size_t sinks() const { return sinks_.count(); }
  // Requests of clients that wait for other workers.
  size_t outstanding() const { return outstanding_; }
  uint64_t published() const { return published_; }

 private:
  // A client or a feed that waits for a response.
  struct Requester {
    int32_t connection;
    Audience* audience;  // nullptr: a feed
    uint64_t ticket;
  };
  // A message or count that sinks have not acknowledged yet.
  struct Receipt {
    Requester requester;
    size_t open;
    uint64_t count;
    size_t bytes;
    size_t copies;  // that may be in this node's outboxes
  };
  struct Sync {
    Requester requester;
    Reach reach;  // the sources that it waits for
    SyncLevel level;
    uint64_t version;
    uint64_t sinceMs;
  };
  // Where a message comes from, which decides where it goes.
  enum class From : uint8_t { CLIENT, SIBLING, NODE };

  // Whether a sink without a feed may lack an acknowledged message of this worker.
  enum class Debt : uint8_t {
    NONE,
    UNTIL_CUT_OFF,  // the last message went to all sinks that are known to want it
    OWED,           // it was acknowledged without a lost sink
  };

  std::optional<uint64_t> route(From from, const Requester& requester, const FeedFrame& frame);
  bool hearSource(int32_t connection, const FeedFrame& frame);
  bool hearSink(Sink& sink, const FeedFrame& frame);
  void acknowledge(uint64_t id, uint64_t count);
  void forgetSink(int32_t connection);
  void review(Topic& topic);
  void endSyncs();
  void respond(const Sync& sync);
  void respondToClient(const Requester& requester, const ChannelResult& result);
  void miss(const Sink& sink);
  void owe();
  uint64_t publishedFor(const Sink& sink) const;
  void announce(bool isPublisher);
  Admission admission();
  void resumeBlocked();
  void sayBye();
  void look();
  bool isUnused() const { return sources_.reach() == Reach::NONE && sinks_.count() == 0; }
  void sourceHasGap(bool isSibling, Gap gap) override;

  ConnectionTable& connections_;
  Budget& budget_;
  const Clock clock_;
  const uint64_t origin_;
  const uint32_t workerBit_;
  LostFeeds& lostFeeds_;
  Feeds feeds_;
  Topics topics_;
  Subscribers subscribers_{connections_};
  Sinks sinks_;
  Sources sources_;
  std::unordered_map<uint64_t, Receipt> receipts_;
  std::deque<std::pair<uint64_t, uint64_t>> strays_;  // receipts of lost sinks: when each ends, and its id
  std::vector<Sync> syncs_;
  std::unordered_set<int32_t> blocked_;  // clients that were told to wait
  std::vector<Topic*> matched_;
  std::vector<Topic*> announced_;  // that name this worker as a publisher
  size_t receiptBytes_ = 0;
  size_t outstanding_ = 0;
  uint64_t lookedAtMs_ = 0;
  uint64_t lastReceipt_ = 0;
  uint64_t published_ = 0;
  uint64_t meeting_ = 0;  // version of the sync by which this worker announced itself as a publisher; 0: it has not
  uint64_t meetingSinceMs_ = 0;
  uint64_t cutOffSinceMs_ = 0;  // 0: it is not
  uint64_t sinkMissedUntilMs_ = 0;  // by then a lost sink has returned, or has reported a loss
  uint64_t redialledAtMs_ = 0;      // by then a sink whose feed was reset is back, if it is running
  Debt debt_ = Debt::NONE;
  bool hasMet_ = false;
  bool hasRoomAgain_ = false;
  bool hasNews_ = false;  // a sync or a waiting client may be able to go on
  bool isLeaving_ = false;
  bool hasLeftSiblings_ = false;
};

}  // namespace henge
