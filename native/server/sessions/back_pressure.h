// Pauses a client that has used up its share of the requests that wait for replicas (replication/pending.h), until half
// of its requests have ended. A burst is so slowed down to the replicas' pace, and gets no errors.
//
// A pause also holds up the client's reads, which a replica that stands still must not do
// (docs/internals/replication.md, rule 9). So a pause is short. After one that did not help, the client's further
// requests for replicas are refused, until half have ended after all.
//
// It also keeps the connections whose writes the throttle has paused (replication/throttle.h).
#pragma once

#include <algorithm>
#include <iterator>
#include <unordered_map>
#include <vector>

#include "../../replication/leader.h"
#include "../connections/connection.h"

namespace henge {

class BackPressure {
 public:
  // Many round trips within a region, and a small part of a client's deadline. An idle worker notices the end at its
  // next tick.
  static constexpr uint64_t PAUSE_MS_MAX = 50;

  BackPressure(ConnectionTable& connections, const Leader& leader) : connections_(connections), leader_(leader) {}

  // Called for a request that was found BUSY. True: it is to run again when the connection is resumed.
  bool pause(const Connection& connection, uint64_t nowMs) {
    const size_t waiting = leader_.waitingOf(connection.number);
    // Another node's connection has the requests of many clients.
    if (waiting == 0 || connection.isOfNode()) return false;
    return pauses_.try_emplace(connection.number, Pause{waiting / 2, nowMs + PAUSE_MS_MAX, false}).second;
  }
  // NOT_READY if the connection's earlier requests wait for replicas: clients repeat that until their deadline, as in a
  // failover. BUSY if those of others have taken all room.
  protocol::Status refusalFor(const Connection& connection) const {
    return leader_.waitingOf(connection.number) > 0 ? protocol::Status::NOT_READY : protocol::Status::BUSY;
  }
  bool holds(const Connection& connection) const {
    const auto found = pauses_.find(connection.number);
    return found != pauses_.end() && !found->second.isOver;
  }
  // Called before a write runs. True: it must wait until the connection is resumed.
  bool throttles(const Connection& connection, size_t deleteBytes = 0) {
    if (!leader_.throttle().isActive() || !leader_.throttle().pauses(connection.number, deleteBytes)) return false;
    if (std::find(throttled_.begin(), throttled_.end(), connection.number) == throttled_.end())
      throttled_.push_back(connection.number);
    return true;
  }
  bool isIdle() const { return pauses_.empty() && throttled_.empty(); }

  // Resumes the connections whose pauses have ended.
  void release(uint64_t nowMs) {
    if (!throttled_.empty()) releaseThrottled();
    for (auto next = pauses_.begin(); next != pauses_.end();) {
      auto& [number, pause] = *next;
      const bool hasHelped = leader_.waitingOf(number) <= pause.waitingMax;
      if (!pause.isOver && (hasHelped || nowMs >= pause.endsAtMs)) {
        pause.isOver = true;
        if (Connection* connection = connections_.find(number)) connections_.resume(*connection);
      }
      next = hasHelped ? pauses_.erase(next) : std::next(next);
    }
  }

 private:
  struct Pause {
    size_t waitingMax;
    uint64_t endsAtMs;
    bool isOver;
  };

  // The first one may take all room, so it goes last next time.
  void releaseThrottled() {
    const auto isPaused = [this](int32_t number) { return leader_.throttle().pauses(number); };
    if (std::all_of(throttled_.begin(), throttled_.end(), isPaused)) return;
    std::rotate(throttled_.begin(), throttled_.begin() + 1, throttled_.end());
    for (const int32_t number : std::exchange(throttled_, {})) {
      if (isPaused(number)) throttled_.push_back(number);
      else if (Connection* connection = connections_.find(number)) connections_.resume(*connection);
    }
  }

  ConnectionTable& connections_;
  const Leader& leader_;
  std::unordered_map<int32_t, Pause> pauses_;  // by connection; at most one for each pending request
  std::vector<int32_t> throttled_;
};

}  // namespace henge
