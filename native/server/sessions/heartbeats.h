// Every half second, and when an epoch begins, each link carries a heartbeat, which gets a response. JavaScript hears
// only of those that bring news (src/cluster/worker/heartbeats.ts).
//
// The heartbeat tells the receiver
// - that the sender lives;
// - the watermark: "you have every write that I made before W" (docs/internals/replication.md, rule 12);
// - whether it has all that the sender wrote in earlier epochs (docs/internals/replication.md, rule 12).
//
// The response tells the sender
// - that the link lives. A connection can be half open for minutes before TCP notices, and quorum writes would wait;
// - the incarnation of the receiver's arena. A new incarnation needs a full resync (PeerStatus::meet);
// - whether the receiver waits to be declared in sync;
// - the withheld slots: the receiver leads them, and would declare the sender in sync if it had no hidden items there
//   (docs/internals/replication.md, rule 20).
//
// Both carry the epoch, and readings of the nodes' clocks (peer_clock.h).
//
// A heartbeat also asks for grants (replication/grants.h). The receiver pushes one after its response, and for each
// tick in which the link brings any bytes, so they do not wait behind the writes of a full link. A worker that serves
// requests sends further heartbeats on quiet links.
//
// A worker whose JavaScript hangs must not pass for healthy. So JavaScript calls pulse() at each of its ticks. When the
// pulses stop, heartbeats end, and the connections that bring some are closed.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "../../commands/routes.h"
#include "../connections/outboxes.h"
#include "../connections/time_slice.h"
#include "grant_clock.h"
#include "peer_clock.h"

namespace henge {

struct Lateness {
  bool isAnyLate = false;        // some response is overdue
  std::vector<uint16_t> silent;  // nodes whose links are to be hung up
};

struct HeardBeat {
  uint16_t node;
  uint32_t epoch;
};

// The last response on a link.
struct BeatResponse {
  int32_t connection = -1;
  uint16_t node = 0;
  uint32_t epoch = 0;
  uint64_t incarnation = 0;
  bool isLacking = false;
  bool isEmptied = false;  // since the last news, this worker has found that the node lost its items
  std::string withheld;
};

struct BeatNews {
  std::vector<HeardBeat> heard;
  std::vector<BeatResponse> responses;
};

struct ClockOffset {
  uint16_t node;
  int64_t aheadMs;  // of its machine's clock
};

// What is known of the way to a node at this moment (src/store/heartbeats.ts).
struct LinkReading {
  int32_t connection = -1;
  uint64_t responses = 0;
  uint64_t roundTrips = 0;
  double roundTripMs = 0;
  uint64_t waitedMs = 0;
  uint64_t owedMs = 0;
  bool isAhead = false;
};

class Heartbeats {
 public:
  Heartbeats(Executor& executor, Routes& routes, Outboxes& outboxes, const Clock& clock)
      : worker_(executor.worker()), leader_(executor.leader()), routes_(routes), outboxes_(outboxes), clock_(clock) {}

  // ---- for JavaScript ----

  // From now on it sends heartbeats and responds to them, in the name of this incarnation of the arena.
  void begin(uint64_t incarnation) { incarnation_ = incarnation; }
  // Sends the heartbeats that are due. *hasSent: frames wait in the outboxes.
  Lateness pulse(bool* hasSent);
  // Sends one at once, unless the node owes a response to one.
  void sendTo(uint16_t node);
  bool hasNews() const { return hasNews_; }
  // At most one entry for each connection, however long JavaScript was away.
  BeatNews takeNews();
  // Clock offsets of the nodes that have responded on their present links.
  std::vector<ClockOffset> clockOffsets() const;
  LinkReading read(uint16_t node) const;
  // The newest epoch that the node, which may be this one, is known to be ready for.
  uint32_t readyEpochOf(uint16_t node) const;

  // ---- for the session ----

  bool hasBegun() const { return incarnation_.has_value(); }
  // False: there is no link.
  bool sendToAll();
  void linkUp(int32_t connection, uint16_t node);
  void disconnect(int32_t connection);
  // The shortest round trip of the link's last few heartbeats; 0: none got a response.
  uint64_t shortestRoundTripNs(int32_t connection) const {
    const auto found = outbound_.find(connection);
    return found == outbound_.end() || !found->second.hasResponded ? 0 : found->second.clock.best().roundTripNs;
  }
  // Takes a node's heartbeat, and responds to it. False: it is malformed.
  bool receive(const Connection& connection, uint32_t id, std::string_view extras, std::string_view key);
  // Called once for each tick in which a node's link brings bytes.
  void noteBytes(int32_t connection);
  // False: the reply is neither for a heartbeat, nor a grant. HOT: once for each batch of writes.
  bool hear(int32_t connection, const Reply& reply);
  // Called every TICK_MS. Returns the connections to close because JavaScript hangs.
  std::vector<int32_t> tick(bool isServing);

 private:
  struct Sent {
    uint32_t id;
    uint64_t atNs;
    uint64_t atGrantMs;  // by the clock of grants
  };

  // A link of this worker.
  struct Outbound {
    BeatResponse last;
    bool hasResponded = false;
    bool isNews = false;
    uint64_t nextAtNs = 0;
    std::optional<uint64_t> outstandingSinceNs;
    std::vector<Sent> underWay;
    PeerClock clock;
    uint64_t responses = 0;  // to requests of any kind
    uint64_t responsesAtPulse = 0;
    uint64_t roundTrips = 0;
    uint64_t roundTripNs = 0;
    GrantClock grantClock;
    uint32_t knownEpoch = 0;  // of its last grant
    bool isAhead = false;     // that is news
  };

  // Another node's link to this worker.
  struct Inbound {
    HeardBeat last = {};
    uint64_t grantMs = 0;  // that it asks for
    bool isNews = false;
  };

  Heartbeat own() const;
  void send(Outbound& link, Heartbeat beat, uint64_t nowNs);
  void noteResponse(Outbound& link, const Heartbeat& response, const Sent& sent);
  uint64_t grantMsFor(const Outbound& link, uint64_t nowNs) const;
  void pushGrant(int32_t connection, const Inbound& inbound);
  void takeGrant(Outbound& link, const Grant& grant);
  void noteReady(uint16_t node, uint32_t epoch);
  void surveySlots();
  std::string withheldFrom(uint16_t node);

  Worker& worker_;
  Leader& leader_;
  Routes& routes_;
  Outboxes& outboxes_;
  const Clock& clock_;
  std::optional<uint64_t> incarnation_;
  std::map<int32_t, Outbound> outbound_;  // by connection
  std::map<int32_t, Inbound> inbound_;
  std::map<uint16_t, uint32_t> readyEpochs_;  // by node number
  bool hasNews_ = false;
  uint32_t ticksSincePulse_ = 0;
  // All peers ask for the slots' states, which seldom change in between.
  std::optional<uint64_t> surveyedAt_;  // the header's slotChanges
  bool isLacking_ = false;
  std::string hidden_;  // empty: no slot has hidden items
};

}  // namespace henge
