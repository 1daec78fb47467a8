// Runs the received bytes of a worker's connections, by the protocol that each one speaks. A block of bytes goes in,
// and responses come out, in the order of the requests.
//
//   bytes ─┬─▶ HengeRequests ─▶ Executor ─▶ output
//          │                        └─▶ Leader ─▶ outboxes of links
//          ├─▶ RedisRequests ─▶ Executor, TaskRunner or Forwarder ─▶ output
//          ├─▶ a forwarding connection's responses ─▶ Forwarder ─▶ outboxes of clients, or RedisRequests
//          ├─▶ a feed's frames ─▶ Channels ─▶ outboxes of subscribers and of other feeds
//          └─▶ a link's responses ─▶ Leader ─▶ Executor ─▶ outboxes of the clients that wait for them
//
// It has no socket, no event loop and no clock of its own: the same code runs in the addon, in tests and in the fuzzer.
// A time slice ends early, with MORE, when the output has no room for the largest response, or when the quantum's
// budget is used up. A task that needs several quanta gets what the connection's requests leave of each.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "../channels/channels.h"
#include "../connections/outboxes.h"
#include "henge_requests.h"
#include "redis_requests.h"

namespace henge {

struct Outcome {
  size_t bytes;         // written to the output
  uint32_t flags;       // OutputFlag
  uint32_t epochAhead;  // with BEHIND: the other node's epoch
};

class Session {
 public:
  // Room in the output for small responses, besides the largest one.
  static constexpr size_t RESPONSES_BYTES = 256 * 1024;
  // Room in the output for a time slice's last acknowledgement, and for the sentence with which a connection is closed.
  static constexpr size_t LAST_WORDS_BYTES = 2 * protocol::RESPONSE_HEADER_BYTES + sizeof(Sentence::text);
  // Bytes that a connection may send after its HELLO and before the response to it: some reads of a socket.
  static constexpr size_t WAITING_BYTES_MAX = 256 * 1024;
  // Bytes that may arrive while a connection's frames wait. A paused socket delivers only what was under way.
  static constexpr size_t HELD_BYTES_MAX = 4 * 1024 * 1024;

  Session(Worker& worker, uint32_t valueBytesMax, Clock clock);
  Session(const Session&) = delete;
  Session& operator=(const Session&) = delete;

  // The number of a new connection; -1: the table is full.
  int32_t connect() { return connections_.add(); }
  // Whether the connection has sent HELLO, and AUTHENTICATE if need be, and waits for greet().
  bool awaitsGreeting(int32_t connection) {
    const Connection* found = connections_.find(connection);
    return found != nullptr && found->state == Connection::State::WAITING;
  }
  // Accepts the connection's HELLO. `node` is a peer's number, if it gave one. `rights` are a user's; nullptr:
  // everything is allowed. To run frames that came after the HELLO, call execute() without bytes.
  void greet(int32_t connection, uint8_t role, uint16_t node = 0, std::shared_ptr<const Rights> rights = nullptr);
  // Forgets the connection, its backlog and its control frames. If it was a link, clients that waited for its responses
  // may be owed a response: see sendOwed().
  void disconnect(int32_t connection);

  // Makes a connection that this worker opened, and that the other node has accepted, the link to that node. False:
  // the node has a link already, there is no room for one, or the connection has received bytes before.
  bool linkUp(int32_t connection, uint16_t node);
  // Sends a request of JavaScript on a link; fills in and returns its id. 0: there is no link, or it has too many under
  // way.
  uint32_t request(int32_t connection, std::string frame);
  // Makes such a connection the one on which requests are forwarded to that node. False: as for linkUp().
  // `features`: the bits of protocol::Feature that both nodes have.
  bool forwardUp(int32_t connection, uint16_t node, uint32_t features);
  // Makes such a connection the feed from this source. False: as for linkUp(), or the feed is no longer needed.
  bool feedUp(int32_t connection, uint32_t source);
  // Makes a connection that another worker opened a feed to that worker.
  void serveFeed(Connection& connection, bool isSibling);
  void setFailoverMs(uint32_t ms) {
    routes_.setFailoverMs(ms);
    runner_.setFailoverMs(ms);
  }
  void setThrottling(uint16_t node, uint8_t bits) { leader().throttle().setRule(node, bits); }
  // From now on a client's requests go to this node; 0: to their keys' leaders.
  void forward(int32_t connection, uint16_t node);
  // Sends a client's control frame to the node that its requests go to.
  void relay(int32_t connection, std::string_view frame);
  // Requests of Henge's protocol that have run or were forwarded, and wait for other nodes.
  size_t waiting() const { return leader().waiting() + forwarder_.relayed() + channels_.outstanding(); }
  size_t requestBytesMax() const { return slice_.frameBytesMax; }

  ConnectionTable& connections() { return connections_; }
  RegionNotes& regionNotes() { return executor_.notes(); }
  Leader& leader() { return executor_.leader(); }
  const Leader& leader() const { return executor_.leader(); }
  Follower& follower() { return henge_.follower(); }
  Heartbeats& heartbeats() { return heartbeats_; }
  const Forwarder& forwarder() const { return forwarder_; }
  RedisRequests& redis() { return redis_; }
  const RedisRequests& redis() const { return redis_; }
  Channels& channels() { return channels_; }
  const Channels& channels() const { return channels_; }
  Watchers& watchers() { return watchers_; }
  const Watchers& watchers() const { return watchers_; }
  std::vector<Busy> takeBusiest(size_t count) { return connections_.takeBusiest(count); }
  KeySample& keySample() { return keySample_; }
  RequestLogger& logger() { return logger_; }
  // That of the last execute().
  const Budget& budget() const { return slice_.budget; }

  // The least size of the output for execute().
  size_t outputBytesMin() const { return RESPONSES_BYTES + slice_.frameBytesMax + LAST_WORDS_BYTES; }

  // Takes `input` as the connection's next bytes, and runs every complete frame. The connection must exist.
  // HOT: 16 operations at a time; allocates only to keep an incomplete frame at the end of the bytes.
  Outcome execute(int32_t connection, std::string_view input, Output output);
  // Keeps bytes of a connection that may not run now. The next execute() runs them.
  void hold(int32_t connection, std::string_view input);
  // Notes that the responses of the last execute() were sent. Returns the nanoseconds since execute() began.
  uint64_t sent();

  std::vector<ControlFrame> takeControl() { return control_.take(); }
  bool hasControl() const { return !control_.isEmpty(); }
  // Whether JavaScript has control frames, responses of other nodes or news of heartbeats to take.
  bool hasNews() const { return hasControl() || leader().hasReplies() || heartbeats_.hasNews(); }

  // Calls send(connection, frames) for every connection that is sent frames besides the responses of its own time
  // slices. `gathered` is as in Outboxes::take().
  void sendOwed(const std::function<void(int32_t, std::string_view)>& send, Outboxes::Gathered gathered = {});
  uint64_t owedIdleNs(uint64_t nowNs) const { return outboxes_.idleNs(nowNs); }

  // An epoch or the time may have decided on requests that wait for replicas, although no bytes have come.
  void lookAtWaiting() {
    if (leader().waiting() > 0) executor_.look(slice_.clock());
  }
  bool hasPauses() const { return !backPressure_.isIdle(); }
  void limitHeldBytes(size_t bytesMax) { backPressure_.limit(bytesMax); }
  // Resumes the clients that have waited for their share of the replicas.
  void endPauses() {
    if (!backPressure_.isIdle()) backPressure_.release(slice_.clock() / NANOSECONDS_PER_MS);
  }

  // Works on large collections, in a quantum of its own.
  void keepCollections();
  bool areCollectionsDue() const { return runner_.isUpkeepDue(); }
  // Gives watchers their events, in a quantum of their own.
  void tellWatchers(const Watchers::Send& send);

  // Called about every 100 ms: does the store's background work, and ends requests that have waited too long.
  void tick();

 private:
  std::string_view runBacklog(std::string_view input);
  size_t run(std::string_view bytes);
  size_t runReplies(std::string_view bytes);
  size_t runFeed(std::string_view bytes);
  void runLongTask();
  bool mayGrow(Connection& connection);
  void endBatch(const redis::Origin& origin, std::string* outcomes);
  void keep(std::string_view rest);
  void refuseExcess(size_t bytes);

  Worker& worker_;
  TimeSlice slice_;  // that execute() is running
  ConnectionTable connections_;
  Outboxes outboxes_{connections_, slice_.clock};
  ControlQueue control_{connections_};
  Executor executor_{worker_, outboxes_};
  Watchers watchers_{worker_};
  KeySample keySample_;
  RequestLogger logger_{worker_.store()};
  Routes routes_{worker_.view()};
  redis::TaskRunner runner_{executor_, slice_.budget, keySample_, slice_.ran,
                            [this](auto&&... done) { endBatch(done...); }};
  Forwarder forwarder_{worker_, connections_, outboxes_, routes_, slice_.frameBytesMax,
                       {[this](auto&&... ended) { redis_.hear(ended..., slice_.spare); },
                        [this](auto&&... ended) { redis_.hearFetch(ended...); },
                        [this](auto&&... batch) -> bool { return redis_.recall(batch...); }}};
  Channels channels_{connections_, outboxes_, worker_, slice_.budget, slice_.clock};
  HengeChannels hengeChannels_{slice_, channels_, outboxes_, worker_.view()};
  Heartbeats heartbeats_{executor_, routes_, outboxes_, slice_.clock};
  BackPressure backPressure_{connections_, executor_.leader()};
  HengeRequests henge_{{slice_, executor_, control_, watchers_, keySample_, routes_, forwarder_, runner_, outboxes_,
                        hengeChannels_, heartbeats_, logger_, backPressure_}};
  RedisRequests redis_{{slice_, connections_, executor_, routes_, runner_, forwarder_, control_, keySample_, outboxes_,
                        channels_, logger_, backPressure_}};
  int32_t lastLarge_ = -1;  // the last connection that got Connection::hasLargeTask
};

}  // namespace henge
