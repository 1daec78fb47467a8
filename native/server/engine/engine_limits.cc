// The engine's side of limits.h: it closes the connections that are too many, hold too much memory, or are overdue.
#include <algorithm>
#include <utility>

#include "engine.h"

namespace henge {

namespace {

// Connections that have not completed their HELLO. If there are more, and also more than clients are allowed, the
// oldest are closed. Many are normal after a node's restart, when all clients come at once.
constexpr uint32_t STRANGERS_MAX = 2'048;
// A connection that holds no more than a name or a few watched keys is not closed for its memory, however silent it is.
constexpr size_t HARMLESS_BYTES = 16 * 1024;
// The part of the connections' budget by which a burst may exceed it until the next tick. As much again may be freed
// and not yet returned to the system.
constexpr size_t SLACK_PARTS = 32;

}  // namespace

bool Engine::isOverBudget() const {
  return connections_.heldBytes() > limits_.heldBytesMax + neededBytes_ + limits_.heldBytesMax / SLACK_PARTS;
}

// Freed memory is used again by ordinary traffic, so it is returned only once a second, unless the budget is at stake.
bool Engine::takeFreed() {
  const size_t freedBytes = connections_.freedBytes();
  const bool isAtStake = connections_.heldBytes() + freedBytes > limits_.heldBytesMax;
  const bool isDue = isAtStake || tick_ - freedAtTick_ >= LOOK_TICKS;
  if (!isDue || freedBytes < limits_.heldBytesMax / SLACK_PARTS) return false;
  connections_.forgetFreed();
  freedAtTick_ = tick_;
  return true;
}

// Memory that closing would not free leaves less for clients, but at least half.
void Engine::shedConnections() {
  size_t excess = 0;
  for (Connection& connection : connections_) {
    connections_.count(connection);
    excess += excessBytes(connection);
  }
  const size_t excessMax = limits_.heldBytesMax - std::min(connections_.heldBytes() - excess, limits_.heldBytesMax / 2);
  neededBytes_ = std::max(connections_.heldBytes() - excess + excessMax, limits_.heldBytesMax) - limits_.heldBytesMax;
  if (excess <= excessMax) return;
  const size_t harmlessBytes = std::min(HARMLESS_BYTES, excessMax / counts_.open);
  std::vector<std::pair<double, int32_t>> ranked;
  for (const Connection& connection : connections_) {
    if (excessBytes(connection) <= harmlessBytes) continue;
    ranked.emplace_back(-closingPriorityOf(connection, tick_), connection.number);
  }
  std::sort(ranked.begin(), ranked.end());
  for (auto next = ranked.begin(); next != ranked.end() && excess > excessMax; ++next) {
    excess -= excessBytes(*connections_.find(next->second));
    counts_.refused++;
    drop(next->second);
  }
}

void Engine::expectHello(int32_t number, uint32_t withinTicks) {
  Connection* connection = connections_.find(number);
  if (connection == nullptr || connection->isEnding() || connection->endsAtTick == NEVER) return;
  connection->endsAtTick = tick_ + withinTicks;
}

// The connection has completed its HELLO, or has ended.
void Engine::makeKnown(Connection& connection) {
  if (!connection.isStranger()) return;
  connection.party = Connection::Party::KNOWN;
  strangers_.erase(std::find(strangers_.begin(), strangers_.end(), connection.number));
}

void Engine::dropOldestStrangers() {
  while (strangers_.size() > std::max(STRANGERS_MAX, limits_.clientsMax)) {
    counts_.refused++;
    drop(strangers_.front());
  }
}

void Engine::dropOverdue() {
  for (Connection& connection : connections_) {
    connection.assertInvariants();
    connection.movedBytesBefore = std::exchange(connection.movedBytes, 0);
    if (connection.number < 0 || !isOverdue(connection, limits_, tick_)) continue;
    if (!connection.isEnding()) counts_.timedOut++;
    drop(connection.number);
  }
}

}  // namespace henge
