// This worker's forwarding connections to other nodes, and the requests under way on them: single requests of Henge's
// clients, which pass as they are but for their ids, and batches of Redis clients' tasks. The other node runs them like
// a client's and never passes them on.
//
// Links cannot do this work: their responses come in order, one OK covers many, and a full link makes replicas miss
// writes.
//
// All clients share a connection, and its responses come one after the other. So only a few megabytes of requests and
// expected responses are ahead on it; further requests wait in their clients' lanes (lanes.h).
// A request's id names its client, so that a leader with a full link slows only that client's writes.
//
// The forwarder repeats nothing. Every request ends once: with its response, with NOT_READY if it certainly did not
// run, or with IN_DOUBT. It also judges which nodes have failed (forwarder_health.cc).
#pragma once

#include <algorithm>
#include <deque>
#include <functional>
#include <memory>
#include <unordered_map>
#include <vector>

#include "../../commands/redis/job.h"
#include "../../commands/redis/long_task.h"
#include "../../commands/routes.h"
#include "../../replication/queue_meter.h"
#include "../connections/outboxes.h"
#include "lanes.h"
#include "relayed_watches.h"

namespace henge {

// A request of a client of Henge's protocol.
struct Relayed {
  std::string_view frame;
  uint8_t flags = 0;
  uint16_t deadlineMs = 0;
  bool isWrite = false;
  bool hidesValue = false;  // the target does not know that the user may not read the item's wrapper
  uint16_t node = 0;
  uint16_t slot = 0;
  uint32_t feature = 0;  // the bit of protocol::Feature that the node needs
  uint32_t follows = 0;
};

class Forwarder {
 public:
  // A connection with overdue requests is closed when its silence is this much longer than a failover. So a node that
  // is lost is usually given up before.
  static constexpr uint64_t SILENCE_MARGIN_MS = 1'000;
  // A node has failed if it ignores a probe for so long, besides two round trips. That outlasts a retransmission by
  // TCP, and the longest quantum of a sound node.
  static constexpr uint64_t SILENCE_MS = 500;
  // A watched node that sends nothing for so long gets a probe.
  static constexpr uint64_t PROBE_MS = 2'000;
  // Bytes of requests that wait for one node or are under way to it, above which further ones are BUSY.
  static constexpr size_t BYTES_MAX = 64 * 1024 * 1024;
  // Cost of the requests that the other node has not come to yet, above which further ones wait here.
  static constexpr size_t AHEAD_BYTES_MAX = 8 * 1024 * 1024;
  // The least cost of a request, since any response may be larger than expected. It allows 512 requests ahead.
  static constexpr size_t COST_MIN = 16 * 1024;
  // A client with less under way goes on although the connection is crowded.
  static constexpr size_t CROWDING_BYTES = 128 * 1024;

  // The side of Redis clients. The client may be gone.
  struct Redis {
    std::function<void(int32_t client, uint64_t ticket, protocol::Status status, std::string_view outcomes)> tasksEnded;
    // An empty frame: there is no response.
    std::function<void(int32_t client, uint64_t ticket, std::string_view frame)> fetchEnded;
    // As Pipeline::recall().
    std::function<bool(int32_t client, uint64_t ticket)> recall;
  };

  Forwarder(Worker& worker, ConnectionTable& connections, Outboxes& outboxes, Routes& routes, size_t responseBytesMax,
            Redis redis)
      : worker_(worker), connections_(connections), outboxes_(outboxes), routes_(routes),
        responseBytesMax_(responseBytesMax), redis_(std::move(redis)) {}

  // `features`: those that both nodes have. False: there is a connection to this node already.
  bool up(int32_t connection, uint16_t node, uint32_t features);
  void down(int32_t connection) { close(connection, protocol::Status::IN_DOUBT); }
  // Drops the waiting requests and the watch of a client that is gone.
  void forget(const Connection& client);
  // Bytes have arrived, which may be only a part of a response.
  void noteBytes(int32_t connection, uint64_t nowMs);
  // Takes a response; `frame` is all of it. False: the connection is to be closed.
  bool hear(int32_t connection, const Reply& reply, std::string_view frame, uint64_t nowMs);
  // Called about every 100 ms.
  void tick(uint64_t nowMs);
  bool awaitsResponses() const {
    return std::any_of(ways_.begin(), ways_.end(), [](const Way& way) { return !way.awaited.empty(); });
  }
  bool awaitsResponsesOn(int32_t connection) const {
    const auto awaits = [connection](const Way& way) { return way.connection == connection && !way.awaited.empty(); };
    return std::any_of(ways_.begin(), ways_.end(), awaits);
  }
  // The connections that are to be closed for their silence.
  std::vector<int32_t> silent(uint64_t nowMs) const;

  // Whether a client with so many bytes under way must wait for a response before it is read again. Writes that their
  // leader has deferred are not ahead, so only this bounds them.
  bool isCrowdedBy(size_t clientBytes) const {
    const auto isCrowded = [this](const Way& way) {
      return way.bytes > AHEAD_BYTES_MAX && !routes_.hasFailed(way.node);
    };
    return clientBytes >= CROWDING_BYTES && std::any_of(ways_.begin(), ways_.end(), isCrowded);
  }

  // OK: the client gets its response later. Otherwise the caller responds with this status.
  protocol::Status relay(Connection& client, const Relayed& request, uint64_t nowMs);
  // False: it was not sent.
  bool sendTasks(int32_t client, const redis::Batch& batch, uint8_t level, uint64_t nowMs);
  // The same for a GET of a degraded read.
  bool fetch(const redis::Origin& origin, uint16_t node, const Operation& get, uint64_t nowMs);

  // Takes the WATCH of a client that has a target. Returns as relay() does; REFUSED: the list is not valid.
  protocol::Status watch(Connection& client, uint32_t requestId, std::string_view prefixes, uint64_t nowMs);
  // As in Watchers, for the clients of all targets.
  void tellWatchers(uint64_t nowNs, Budget& budget, const Watchers::Send& send);
  uint64_t watchersIdleNs(uint64_t nowNs) const;
  bool isTelling() const;
  size_t watchers() const;

  // Requests of Henge's clients that are under way.
  size_t relayed() const { return relayed_; }
  uint64_t sent() const { return sent_; }
  uint64_t inDoubt() const { return inDoubt_; }

 private:
  struct Ahead {
    uint32_t sequence;
    size_t bytes;
    uint64_t sentAtMs;
    bool wasAlone;
    size_t cost() const { return std::max(bytes, COST_MIN); }
  };
  // When tasks have found no connection to a node.
  struct Missed {
    uint64_t firstMs;
    uint64_t lastMs;
  };
  struct Way {
    int32_t connection = -1;
    uint16_t node = 0;
    uint32_t features = 0;
    uint32_t lastSequence = 0;
    size_t bytes = 0;
    uint64_t quietSinceMs = 0;
    uint32_t probeId = 0;  // of the last NOOP
    uint64_t ignoredMs = 0;    // for which a probe has waited, and no byte has come
    uint64_t roundTripMs = 0;  // of the last probe or read
    std::unordered_map<uint32_t, Awaited> awaited;
    std::deque<Ahead> ahead;  // requests after the last one that got a response
    size_t aheadBytes = 0;
    size_t aheadPlainBytes = 0;  // the same without COST_MIN for each request
    QueueMeter meter;          // of the requests ahead
    size_t responseBytes = 0;  // the largest of the recent responses
    Lanes lanes;
    std::unique_ptr<RelayedWatches> watches;  // nullptr until a client watches
    uint32_t watchId = 0;                     // of the WATCH that is under way
  };

  static bool hasRoom(const Way& way, uint64_t nowMs);
  static void passAhead(Way& way, uint32_t sequence, uint64_t nowMs);
  static bool isWatched(const Way& way) { return way.watches != nullptr && way.watches->watchers().count() > 0; }
  // A linear search will do: there are as many ways as other nodes.
  template <typename Field>
  Way* find(Field Way::*field, Field value) {
    const auto found = std::find_if(ways_.begin(), ways_.end(), [&](const Way& way) { return way.*field == value; });
    return found == ways_.end() ? nullptr : &*found;
  }
  uint32_t begin(Way& way, const Awaited& awaited, uint64_t nowMs);
  void submit(Way& way, Connection& client, const Awaited& awaited, std::string_view bytes, uint64_t nowMs);
  void send(Way& way, const Awaited& awaited, std::string_view bytes, size_t cost, uint64_t nowMs);
  void sendQueued(Way& way, uint64_t nowMs);
  void noteRoundTrip(Way& way, uint64_t ms, uint64_t nowMs);
  void noteMissing(uint16_t node, uint64_t nowMs);
  void judge(Way& way, uint64_t passedMs, uint64_t nowMs);
  uint64_t uploadMs(const Way& way) const;
  void recall(Way& way);
  void sendProbe(Way& way, uint64_t nowMs);
  uint32_t sendOwn(Way& way, protocol::Opcode opcode, std::string_view value, uint64_t nowMs);
  void sendWatch(Way& way, uint64_t nowMs);
  void confirmWatches(Way& way, const Reply& reply, uint64_t nowMs);
  void endWatches(RelayedWatches& watches);
  Connection& unqueue(Way& way, const Queued& request);
  void refuse(Way& way, const Queued& request);
  void close(int32_t connection, protocol::Status ofWrites);
  void fail(const Awaited& awaited, protocol::Status status);
  std::string* end(const Awaited& awaited, size_t responseBytes, const WriteResponse& response);

  Worker& worker_;
  ConnectionTable& connections_;
  Outboxes& outboxes_;
  Routes& routes_;
  const size_t responseBytesMax_;
  const Redis redis_;
  std::vector<Way> ways_;
  std::unordered_map<uint16_t, Missed> missed_;  // by node
  uint64_t tickedAtMs_ = 0;
  size_t relayed_ = 0;
  uint64_t sent_ = 0;
  uint64_t inDoubt_ = 0;
};

}  // namespace henge
