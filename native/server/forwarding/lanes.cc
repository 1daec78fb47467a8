#include "lanes.h"

#include <cassert>
#include <utility>

namespace henge {

void Lanes::enter(int32_t client, const Lane& lane) {
  bySequence_.emplace(lane.sequence, client);
  byCost_.emplace(lane.cost, client);
}

void Lanes::leave(int32_t client, const Lane& lane) {
  bySequence_.erase({lane.sequence, client});
  byCost_.erase({lane.cost, client});
}

void Lanes::add(Queued request) {
  const int32_t client = request.awaited.client;
  Lane& lane = lanes_[client];
  if (lane.requests.empty()) lane.sequence = ++lastSequence_;
  else leave(client, lane);
  lane.cost += request.cost;
  lane.requests.push_back(std::move(request));
  enter(client, lane);
}

Queued Lanes::take() {
  assert(!isEmpty());
  const int32_t client = cheapBytes_ > 0 ? byCost_.begin()->second : bySequence_.begin()->second;
  Lane& lane = lanes_[client];
  leave(client, lane);
  Queued request = std::move(lane.requests.front());
  lane.requests.pop_front();
  lane.cost -= request.cost;
  lane.sequence = ++lastSequence_;
  if (lane.requests.empty()) lanes_.erase(client);
  else enter(client, lane);
  return request;
}

void Lanes::charge(size_t cost) {
  const auto bytes = static_cast<int64_t>(cost);
  cheapBytes_ = cheapBytes_ > 0 ? cheapBytes_ - bytes : bytes;
}

std::list<Queued> Lanes::remove(int32_t client) {
  auto found = lanes_.extract(client);
  if (found.empty()) return {};
  leave(client, found.mapped());
  return std::move(found.mapped().requests);
}

}  // namespace henge
