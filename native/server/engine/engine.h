// Everything that a worker does with its connections. The engine has no socket, no thread and no clock of its own: it
// takes bytes and ticks, and gives bytes and news.
//
//   a connection's bytes ─▶ receive() ─▶ Session ─▶ Outlet::write()
//                                            └─▶ News for JavaScript: control frames, connections that ended, epochs
//   JavaScript's calls   ─▶ greet(), respond() ... ─▶ settle() ─▶ Outlet::write()
//
// Its driver (loop.h, or the simulator) works in rounds. It hands in all bytes that have arrived, and then calls
// settle(), which sends the frames that requests of one connection, or JavaScript, caused for others. Only receive(),
// writable(), lost(), tick() and settle() use the outlet. Calls of JavaScript are noted, and carried out by the next
// settle(). So the sockets belong to the driver's thread alone, and no descriptor is used after it was closed.
//
// All memory has limits, and the connection that costs most is closed first. Among connections that have not said hello
// that is the oldest. Among clients that do not read, or that begin large values and stop, it is the one that holds the
// most memory compared with the bytes it moves. Connections with long requests take turns, one in each round, so that
// other connections wait for at most one of them. A quantum has one budget of work (commands/budget.h).
#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "../connections/limits.h"
#include "../sessions/session.h"
#include "../streams/streams.h"
#include "grant_wait.h"
#include "transport.h"

namespace henge {

struct Ended {
  int32_t connection;
  uint16_t node;  // 0: a client, or a connection that was never greeted
  bool isLink;    // this node had opened it
};

// Another node has an epoch that is not installed here.
struct Ahead {
  uint32_t epoch;
  uint16_t node;
};

struct News {
  std::vector<Ended> ended;
  std::vector<ControlFrame> frames;
  std::vector<Ahead> ahead;
  std::vector<FeedDial> dials;
};

struct ConnectionCounts {
  uint64_t accepted = 0;
  uint64_t refused = 0;   // closed because there were too many connections, or because they held too much memory
  uint64_t timedOut = 0;
  uint32_t open = 0;
  uint32_t clients = 0;
  uint32_t watchers = 0;
  uint32_t redisClients = 0;  // part of `clients`
  uint32_t forwarders = 0;    // connections on which other nodes forward requests
  uint32_t subscribers = 0;   // of channels
  uint32_t movableSubscribers = 0;
  uint32_t sinks = 0;         // feeds to other workers
  uint64_t published = 0;
  uint64_t delivered = 0;
  uint64_t messageGaps = 0;
  uint64_t redisCommands = 0;
  uint64_t redisRedirects = 0;
  uint64_t redisDegradedReads = 0;
  redis::WriteCounts redisWrites;
  uint64_t forwarded = 0;     // requests and tasks sent to other nodes
  uint64_t forwardsInDoubt = 0;
  uint64_t tooFewCopies = 0;  // requests whose level could not be met
  uint64_t ungranted = 0;     // requests that were refused for lack of grants
  uint64_t slowedWrites = 0;  // that outran a copy (replication/throttle.h)
  size_t unsentBytes = 0;
  size_t heldBytes = 0;  // all memory of connections, with the unsent bytes
};

class Engine final : public Inlet {
 public:
  static constexpr uint64_t TICK_MS = henge::TICK_MS;

  // `outlet` must outlive the engine, or be replaced.
  Engine(Worker& worker, uint32_t valueBytesMax, Clock clock, Outlet& outlet);
  void useOutlet(Outlet& outlet) { outlet_ = &outlet; }
  void limit(const EngineLimits& limits);
  Session& session() { return session_; }
  Streams& streams() { return streams_; }
  Worker& worker() { return worker_; }
  Copies& copies() { return worker().copies(); }

  // ---- for the thread that has the sockets ----

  // Adds a connection that another process opened. -1: there is no room for it, or clients were dismissed.
  int32_t accept(Speaks speaks = Speaks::HENGE);
  void receive(int32_t connection, std::string_view bytes) override;
  void writable(int32_t connection) override;
  void takeBack(int32_t connection, std::string_view bytes) override;
  void finished(int32_t connection) override;
  void lost(int32_t connection) override;
  // Called every TICK_MS. At rest several calls may come together.
  void tick();
  static constexpr uint64_t REST_MS = 5 * TICK_MS;
  // A worker at rest renews its grants only with the regular heartbeats.
  static constexpr uint32_t TICKS_BEFORE_REST = 10;
  // No request has come for a while, and nobody waits for a response.
  bool isAtRest() const {
    const bool hasServed = worker_.counters().requests != requestsAtTick_ || busyTicks_ > 0;
    const bool isWaiting = session_.waiting() > 0 || session_.hasPauses() || grantWait_.isUnderWay();
    return !hasServed && !isWaiting && counts_.unsentBytes == 0 && !session_.forwarder().awaitsResponses();
  }
  // Ends a round. True: there is more to do, so the driver must not wait.
  bool settle();
  // After settle(): how long there is nothing to tell watchers, no task to repeat and no batch to send; UINT64_MAX:
  // until bytes come.
  uint64_t idleNs() const;
  // The same for batches alone.
  uint64_t streamsDueInNs() const;
  // After settle(). True: connections have freed so much memory that the allocator should return it to the system.
  bool takeFreed();
  // Whether other workers of this node may pass connections on to this one.
  void showConnections(bool isServing);

  // ---- for JavaScript ----

  // Adds a connection that this node opened. -1: there is no room for it.
  int32_t dialled();
  bool linkUp(int32_t connection, uint16_t node);
  // Accepts a connection's HELLO with `response`; frames that came after the HELLO run then. False: there are as many
  // clients as allowed.
  bool greet(int32_t connection, uint8_t role, uint16_t node, std::string response,
             std::shared_ptr<const Rights> rights = nullptr);
  // Responds to a Redis client's LOGIN. An empty `refusal`: the password is right.
  void login(int32_t connection, std::string_view refusal, std::shared_ptr<const Rights> rights);
  void respond(int32_t connection, std::string frame);
  void subscribe(int32_t connection, bool isToldOfSlots);
  // Sends a frame to the subscribers that asked to be told of handed-over slots.
  void publishSlots(std::string frame);
  // Closes the connection after all its frames were sent.
  void finish(int32_t connection) { said_.push_back({connection, nullptr}); }
  void hangUp(int32_t connection) { hungUp_.push_back(connection); }
  // If the connection has yet to greet, it has this long from now on.
  void expectHello(int32_t connection, uint32_t withinTicks);
  // Runs no further requests of clients. Redis clients know no farewell: the commands that were read from them are run
  // and get their responses, and then their connections end.
  void dismissClients();
  // Sends a frame to clients that subscribed. All dismissed clients are closed when they have closed their ends.
  void sayFarewell(std::string frame);
  // Whether there are news for JavaScript. Their delay until takeNews() is measured from here on.
  bool tellsNews();
  News takeNews();
  ConnectionCounts counts() const;

 private:
  struct Said {
    int32_t connection;
    Piece frame;
  };

  int32_t open();
  bool isOverBudget() const;
  bool mayRunNow(const Connection& connection);
  bool admit(Connection& connection);
  void leaveChannels();
  void admitRedis(Connection& connection);
  void runDue(Connection& connection);
  void forget(Connection& connection);
  void makeKnown(Connection& connection);
  void run(Connection& connection, std::string_view bytes);
  bool isOwedResponses(const Connection& connection);
  void runLater(Connection& connection);
  void write(Connection& connection, std::string_view bytes);
  void write(Connection& connection, Piece piece);
  void sendOwed();
  void sendBatch(int32_t connection, std::string_view frame);
  void tellWatchers();
  void keep(Connection& connection, Piece piece);
  void end(Connection& connection, uint32_t atTick);
  void watch(Connection& connection);
  void drop(int32_t connection);
  void shedConnections();
  void dropOldestStrangers();
  void dropOverdue();
  bool awaitsGrants(Connection& connection);
  void releaseAwaiting();
  void hearOfEpoch(uint32_t epoch, uint16_t node);

  Worker& worker_;
  const Clock clock_;
  Session session_;
  ConnectionTable& connections_;  // the session's
  Streams streams_{worker_, session_, clock_, [this](auto... batch) { sendBatch(batch...); }};
  GrantWait grantWait_{worker_, session_.heartbeats()};
  Outlet* outlet_;
  EngineLimits limits_;
  std::unique_ptr<char[]> output_;
  std::deque<int32_t> strangers_;   // accepted connections that have not completed their HELLO, the oldest first
  std::vector<int32_t> due_;        // connections whose waiting frames are to be run
  std::vector<Said> said_;          // frames of JavaScript to be sent; a null frame closes the connection
  std::vector<int32_t> hungUp_;     // connections that JavaScript has closed
  News news_;  // without the control frames, which the session has
  ConnectionCounts counts_;
  bool areClientsDismissed_ = false;
  bool areClientsHeld_ = false;  // some wait for grants
  uint32_t dismissedAtTick_ = 0;
  bool isShown_ = false;  // other workers see how many connections this one has, and may pass it more
  uint64_t round_ = 1;
  uint64_t redisRoundNs_ = 0;
  bool wasRedisRoundFull_ = false;  // so new commands queue behind those that were put off
  bool hasRunSlow_ = false;      // a slow connection has run in this round
  int32_t slowOfRound_ = -1;     // the slow connection that runs next; -1: the first one that comes
  int32_t slowOfNextRound_ = -1; // the slow connection that has waited longest
  uint64_t toldAtNs_ = 0;  // since when news wait for JavaScript; 0: there are none
  uint32_t tick_ = 1;
  uint32_t freedAtTick_ = 0;  // of the last takeFreed() that was true
  size_t neededBytes_ = 0;    // above the budget, which the last shedConnections() could not free
  uint64_t requestsAtTick_ = 0;  // that this worker had served at the last tick
  uint32_t busyTicks_ = 0;       // until it may rest
  uint32_t epoch_ = 0;  // the installed epoch that connections were last released for
};

}  // namespace henge
