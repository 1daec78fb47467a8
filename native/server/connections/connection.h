// Everything that a worker knows of one connection: its state, the received bytes that wait to be run (backlog), the
// frames that wait to be sent besides the responses of its own time slices (outbox), and the bytes that its socket has
// not taken yet.
//
//   GREETING ──HELLO──▶ WAITING ──greet()──▶ OPEN        any state ──invalid bytes──▶ BROKEN
//      │  └──HELLO of a node or user──▶ CHALLENGED ──AUTHENTICATE──▶ WAITING
//      ├──linkUp()──▶ LINK: this worker opened the connection, and receives responses
//      ├──forwardUp()──▶ FORWARDING: likewise, for the requests that it forwards
//      └──feedUp()──▶ FEED: messages of channels. The other end of a feed gets there by greet()
//
// In WAITING frames may arrive, but none is run before JavaScript has responded to the HELLO. In BROKEN all bytes are
// dropped: the socket is about to be closed. A Redis client is OPEN from the start.
//
// That is the state of its protocol. Beside it, the engine knows who is at the other end, and how far each end has
// got with closing. These only move forward:
//
//   Party    accept() ──▶ STRANGER ──▶ KNOWN ──▶ CLIENT, NODE or SINK       dialled() ──▶ LINK ──▶ SOURCE
//   Service  SERVING ──▶ REFUSING ──▶ DISMISSED ──▶ ENDING; any step may be skipped
//   Remote   OPEN ──▶ FINISHED ──▶ LOST
//
// assertInvariants() has the rules that tie them together.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "../../commands/redis/long_task.h"
#include "../../commands/rights.h"
#include "../../commands/window.h"
#include "../../protocol/henge/parser.h"
#include "../../store/replication.h"
#include "deferred_requests.h"
#include "gathering.h"
#include "growing_buffer.h"
#include "redis_state.h"
#include "send_queue.h"
#include "write_order.h"

namespace henge {

// The buffer for bytes that are to be sent.
struct Output {
  char* at;
  size_t bytes;
};

// How far an ITEMS frame has run. A floor makes a replica drop a slot's older items, which may be millions.
struct ItemsProgress {
  size_t doneBytes = 0;
  uint64_t floorCursor = 0;
  Applied worst = Applied::APPLIED;
};

// A client of Henge's protocol whose requests go to other nodes.
struct Forwarding {
  bool isOn = false;
  uint16_t target = 0;  // the node that gets them all; 0: each key's leader
  size_t requests = 0;  // under way
  size_t bytes = 0;
  Window window;
  // The ids of its writes that are under way, and their sequence numbers on the forwarding connection.
  std::unordered_map<uint32_t, uint32_t> relayedIds;
  // These two are for Redis clients too.
  size_t queuedBytes = 0;             // that wait in the forwarder's lanes
  size_t responseBytes = 256 * 1024;  // expected of its next response; a new client may ask for anything

  bool hasRoom() const { return requests < window.requestsMax() && bytes < Window::BYTES_MAX; }
};

// A client's messages that wait for other workers (channels/channels.h).
struct Publishing {
  size_t messages = 0;
  size_t bytes = 0;
  bool isRefused = false;  // Henge's protocol: one was refused, and so are all later ones
};

constexpr uint32_t NEVER = UINT32_MAX;  // a tick

struct Connection {
  enum class State : uint8_t { GREETING, CHALLENGED, WAITING, OPEN, LINK, FORWARDING, FEED, BROKEN };
  enum class Party : uint8_t {
    STRANGER,  // accepted, and has not completed its HELLO: it is in the engine's list of strangers
    KNOWN,     // neither a stranger nor admitted: it waits for greet(), or was refused
    CLIENT,    // counts towards the limit of clients
    NODE,      // another node's link or forwarding connection
    SINK,      // a feed that another worker opened
    LINK,      // this worker opened it
    SOURCE,    // likewise, as a feed
  };
  enum class Service : uint8_t {
    SERVING,
    REFUSING,   // a forwarder at a node that stops: its requests are refused with NOT_READY
    DISMISSED,  // the node stops: further bytes are dropped
    ENDING,     // to be closed when all was sent and the other end has closed
  };
  enum class Remote : uint8_t {
    OPEN,
    FINISHED,  // the other end has closed its side; requests that came before still run
    LOST,      // the socket is gone; a Redis client's commands still run, for their messages
  };
  // What keeps the backlog from running.
  enum class Input : uint8_t {
    READY,    // nothing: it may have complete requests
    DRAINED,  // it has no complete request
    PAUSED,   // its last time slice ended with WAIT
  };
  // The frames of Engine::publish() and publishSlots() that it has asked for.
  enum class Notices : uint8_t { NONE, TOPOLOGY, TOPOLOGY_AND_SLOTS };

  int32_t number = -1;
  State state = State::GREETING;
  Party party = Party::KNOWN;
  Service service = Service::SERVING;
  Remote remote = Remote::OPEN;
  Gate gate;
  std::shared_ptr<const Rights> rights;  // a user's; nullptr: everything is allowed
  uint16_t node = 0;  // number of the node at the other end; 0: a client, or not known yet
  // For the log of requests: the beginning of the name in its HELLO, and its address once a line has needed that.
  std::string name;
  std::optional<std::string> address;
  uint16_t controlFrames = 0;  // frames that wait for JavaScript
  uint32_t controlResponses = 0;  // that JavaScript owes a client of Henge's protocol
  uint64_t controlRound = 0;   // the last takeControl() that took a frame of this connection
  bool isOwed = false;         // it is in the queue of Outboxes
  uint64_t requests = 0;       // run since the last takeBusiest()
  // Received bytes: an incomplete frame, or frames that are held back. An idle connection keeps enough memory for cut
  // frames of ordinary traffic, and little for 10,000 connections.
  GrowingBuffer backlog{4096};
  // Whole frames to be sent besides the responses of the connection's own time slices: requests on a link, and
  // responses that waited for other nodes. Link::OUTSTANDING_BYTES_MAX and the limits of PendingTable bound them. A
  // link fills this once or twice a time slice; a client only while its writes wait for copies.
  GrowingBuffer outbox{256 * 1024};
  Gathering gathering;
  // The first `heldBytes` of the backlog are frames that wait since `heldSinceMs`. Their deadlines count from then.
  size_t heldBytes = 0;
  uint64_t heldSinceMs = 0;
  ItemsProgress itemsProgress;  // of the first frame of the backlog
  Version marksHeard;           // of a peer: it had the clear marks up to here when it sent its next frame
  WriteOrder order;
  std::unique_ptr<DeferredRequests> deferred;  // nullptr: there are none
  Forwarding forwarding;
  std::unique_ptr<RedisState> redis;  // nullptr: it speaks Henge's protocol
  size_t prefixBytes = 0;              // that Watchers keeps for it
  size_t subscribedBytes = 0;          // that Channels keeps for it; 0: it has no subscription
  uint16_t listens = 0;                // that wait for their responses
  Publishing publishing;
  redis::LongTasks longTasks;
  bool hasLargeTask = false;  // its first long task is the one of this worker that may grow large
  size_t countedBytes = 0;    // its part of ConnectionTable::heldBytes()

  // --- its socket, and its quanta ---
  Input input = Input::READY;
  Notices notices = Notices::NONE;
  bool isHeld = false;      // further frames wait until the responses so far have been sent
  bool isDue = false;       // in the engine's list of connections to run
  bool isResumed = false;   // in the table's list
  bool isSlow = false;      // its last time slice took long
  bool isReadable = true;   // the last isReadable that the outlet was given
  bool isWatched = false;   // the last isWritable that the outlet was given
  uint32_t epochAwaited = 0;
  uint32_t heardAtTick = 0;
  uint32_t sentAtTick = 0;
  uint32_t endsAtTick = NEVER;  // closed then at the latest: when it has not been greeted, or is ending
  // Received bytes, and sent ones that had to wait: since the last dropOverdue(), and between the two before.
  size_t movedBytes = 0;
  size_t movedBytesBefore = 0;
  uint64_t slowInRound = 0;  // the last round in which it ran as a slow connection
  SendQueue unsent;

  // All memory that it holds beyond that of an idle connection. Whatever it gets to keep must be added here.
  size_t bytes() const;
  // Too slow for each time slice. The engine calls it once a second, and at the connection's end.
  void assertInvariants() const;
  void advance(Service next) { service = std::max(service, next); }
  void advance(Remote next) { remote = std::max(remote, next); }

  bool isStranger() const { return party == Party::STRANGER; }
  bool isClient() const { return party == Party::CLIENT; }
  bool isLink() const { return party == Party::LINK || party == Party::SOURCE; }
  bool isFeed() const { return party == Party::SINK || party == Party::SOURCE; }
  bool isOfNode() const { return node != 0 || gate.isForwarder || isLink() || isFeed(); }
  bool isRefusing() const { return service == Service::REFUSING; }
  bool isDismissed() const { return service == Service::DISMISSED; }
  bool isEnding() const { return service == Service::ENDING; }
  bool takesBytes() const { return service < Service::DISMISSED; }
  bool isFinished() const { return remote != Remote::OPEN; }
  bool isPaused() const { return input == Input::PAUSED; }
  bool isWaiting() const { return isHeld || epochAwaited != 0; }
  // Whether requests that it has sent are still to be run or lack a response.
  bool isOwedResponses() const {
    const bool isForwarded = forwarding.isOn && (forwarding.requests > 0 || !outbox.isEmpty());
    const bool isWaitingToRun = isDue || isWaiting() || isPaused() || (deferred != nullptr && takesBytes());
    return isWaitingToRun || isForwarded || (redis != nullptr && !redis->isIdle());
  }
  bool mayRun() const { return state != State::WAITING && state != State::BROKEN; }
};

// A client's connection, and the requests that it has sent lately.
struct Busy {
  int32_t connection;
  uint64_t requests;
};

// More than a worker's file descriptors. A power of two, which keeps a connection's number within 31 bits.
constexpr uint32_t CONNECTIONS_MAX = 65'536;

// Things by the number of their connection, which they have in `Number`; -1: the place is free. The low 16 bits of
// a number are its place. The others change with each connection there, so the number of a closed connection never
// finds the connection that took its place.
template <typename Thing, int32_t Thing::*Number = &Thing::connection>
class ByConnection {
 public:
  Thing& add(int32_t connection) {
    const size_t at = placeOf(connection);
    if (at >= things_.size()) things_.resize(at + 1);
    things_[at] = Thing();
    things_[at].*Number = connection;
    return things_[at];
  }
  // nullptr: there is no such connection.
  Thing* find(int32_t connection) {
    const size_t at = placeOf(connection);
    return connection >= 0 && at < things_.size() && things_[at].*Number == connection ? &things_[at] : nullptr;
  }
  void remove(int32_t connection) {
    // An assignment alone would keep the memory of strings.
    if (Thing* thing = find(connection)) std::exchange(*thing, Thing());
  }
  auto begin() { return things_.begin(); }
  auto end() { return things_.end(); }

 private:
  static size_t placeOf(int32_t connection) { return static_cast<uint32_t>(connection) & (CONNECTIONS_MAX - 1); }

  std::vector<Thing> things_;
};

// The connections of one worker. It gives them their numbers.
class ConnectionTable {
 public:
  // The new connection's number; -1 when CONNECTIONS_MAX are open.
  int32_t add();
  void remove(int32_t number);
  // nullptr if there is no such connection.
  Connection* find(int32_t number) { return connections_.find(number); }
  // Free places are among them, with the number -1.
  auto begin() { return connections_.begin(); }
  auto end() { return connections_.end(); }
  // Notes that the connection can go on without new bytes.
  void resume(Connection& connection) {
    if (!std::exchange(connection.isResumed, true)) resumed_.push_back(connection.number);
  }
  bool hasResumed() const { return !resumed_.empty(); }
  template <typename Take>
  void takeResumed(Take take) {
    for (const int32_t number : resumed_) {
      Connection* connection = find(number);
      if (connection == nullptr) continue;
      connection->isResumed = false;
      take(*connection);
    }
    resumed_.clear();
  }
  // The sum of Connection::bytes(), as of each connection's last count().
  size_t heldBytes() const { return heldBytes_; }
  void count(Connection& connection);
  // The sum of all that heldBytes() has lost since the last forgetFreed().
  size_t freedBytes() const { return freedBytes_; }
  void forgetFreed() { freedBytes_ = 0; }
  // The clients that have sent most requests since the last call, at most `count` of them.
  std::vector<Busy> takeBusiest(size_t count);

 private:
  ByConnection<Connection, &Connection::number> connections_;
  std::vector<int32_t> resumed_;
  size_t heldBytes_ = 0;
  size_t freedBytes_ = 0;
  uint32_t places_ = 0;
  std::vector<uint32_t> free_;  // the next number of each free place
};

}  // namespace henge
