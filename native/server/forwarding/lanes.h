// The requests that wait for room on one forwarding connection. Each client has a lane, which keeps its order.
//
// Half of the bytes go to the lanes in turn, so that none starves. The other half goes to the lane that is expected to
// cost least in all, so that a small request does not wait for one large response to each of a thousand clients.
#pragma once

#include <cstdint>
#include <list>
#include <map>
#include <set>
#include <string>

#include "../../store/spec.h"

namespace henge {

// A forwarded request that has no response yet.
struct Awaited {
  int32_t client = -1;
  uint64_t ticket = 0;  // the request's id, or the batch's ticket
  uint64_t overdueMs = 0;
  size_t bytes = 0;
  uint16_t slot = 0;
  bool isBatch = false;
  bool isWrite = false;
  uint8_t flags = 0;  // of a batch: its write level
  bool hasDeadline = false;
  uint32_t requests = 0;  // of clients: one, or a batch's tasks
  uint32_t writes = 0;    // among them
  protocol::Opcode opcode = protocol::Opcode::NOOP;  // of a client's request
  uint32_t follows = 0;                              // as the client has named it
  uint32_t sequence = 0;                             // on the forwarding connection
  bool hidesValue = false;
  bool isFetch = false;  // a GET for a degraded read, which otherwise counts as a batch
};

struct Queued {
  Awaited awaited;
  std::string bytes;
  size_t cost = 0;  // its bytes, and those expected of its response
};

class Lanes {
 public:
  bool isEmpty() const { return lanes_.empty(); }
  bool has(int32_t client) const { return lanes_.count(client) != 0; }
  void add(Queued request);
  // Takes the request that is next. There must be one.
  Queued take();
  // After take(): what that request is expected to cost by now.
  void charge(size_t cost);
  // Takes all requests of a client, the oldest first.
  std::list<Queued> remove(int32_t client);

 private:
  struct Lane {
    std::list<Queued> requests;
    size_t cost = 0;
    uint64_t sequence = 0;
  };

  void enter(int32_t client, const Lane& lane);
  void leave(int32_t client, const Lane& lane);

  std::map<int32_t, Lane> lanes_;  // by client; none is empty
  std::set<std::pair<uint64_t, int32_t>> bySequence_;
  std::set<std::pair<size_t, int32_t>> byCost_;
  uint64_t lastSequence_ = 0;
  int64_t cheapBytes_ = 0;  // that the cheapest lanes may still take; none: the next lane in turn goes
};

}  // namespace henge
