#include "connection.h"

#include <algorithm>
#include <cassert>
#include <utility>

namespace henge {

size_t Connection::bytes() const {
  return backlog.heldBytes() + outbox.heldBytes() + unsent.heldBytes() + prefixBytes + redis::bytesOf(longTasks) +
         forwarding.queuedBytes + subscribedBytes + order.heldBytes() + (redis != nullptr ? redis->bytes() : 0) +
         (deferred != nullptr ? deferred->bytes() : 0);
}

void Connection::assertInvariants() const {
  const bool isBroken = state == State::BROKEN;
  assert((isBroken || (state == State::FEED) == isFeed()) && "only a feed speaks the protocol of feeds");
  assert(((state != State::LINK && state != State::FORWARDING) || party == Party::LINK) && "responses come on links");
  assert((!isStranger() || !isOfNode()) && "a node is greeted or dialled");
  assert((redis == nullptr || ((state == State::OPEN || isBroken) && !isOfNode())) && "a Redis client has no HELLO");
  assert((!isRefusing() || gate.isForwarder) && "other connections are dismissed at once");
  assert((remote != Remote::LOST || redis != nullptr) && "only commands outlive a socket");
  assert((!isHeld || !unsent.isEmpty()) && "nothing but a writable socket releases a held connection");
  assert((epochAwaited == 0 || !isLink()) && "responses wait for no epoch");
  assert((!hasLargeTask || !longTasks.empty()) && "the large task is the first long one");
}

int32_t ConnectionTable::add() {
  if (free_.empty()) {
    if (places_ == CONNECTIONS_MAX) return -1;
    free_.push_back(places_++);
  }
  const auto number = static_cast<int32_t>(free_.back());
  free_.pop_back();
  connections_.add(number);
  return number;
}

void ConnectionTable::remove(int32_t number) {
  const Connection* connection = find(number);
  if (connection == nullptr) return;
  heldBytes_ -= connection->countedBytes;
  freedBytes_ += connection->countedBytes;
  connections_.remove(number);
  free_.push_back((static_cast<uint32_t>(number) + CONNECTIONS_MAX) & INT32_MAX);
}

void ConnectionTable::count(Connection& connection) {
  const size_t bytes = connection.bytes();
  freedBytes_ += connection.countedBytes - std::min(connection.countedBytes, bytes);
  heldBytes_ = heldBytes_ - std::exchange(connection.countedBytes, bytes) + bytes;
}

std::vector<Busy> ConnectionTable::takeBusiest(size_t count) {
  std::vector<Busy> busy;
  for (Connection& connection : connections_) {
    const uint64_t requests = std::exchange(connection.requests, 0);
    if (requests != 0 && connection.node == 0) busy.push_back({connection.number, requests});
  }
  const size_t kept = std::min(count, busy.size());
  const auto isBusier = [](const Busy& a, const Busy& b) { return a.requests > b.requests; };
  std::partial_sort(busy.begin(), busy.begin() + static_cast<std::ptrdiff_t>(kept), busy.end(), isBusier);
  busy.resize(kept);
  return busy;
}

}  // namespace henge
