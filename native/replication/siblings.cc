#include "siblings.h"

#include "../store/memory.h"

namespace henge {

uint32_t Siblings::idlest() const {
  // Workers at rest write their heartbeat twice a second, so one that is this late may have stopped.
  constexpr uint64_t SILENCE_MS_MAX = 700;
  const uint64_t now = monotonicMs();
  uint32_t idlest = place_;
  for (uint32_t i = 0; i < PLACES_MAX; i++) {
    const Place& place = view_.places[i];
    const bool isLive = place.state.load() == static_cast<uint32_t>(PlaceState::LIVE);
    if (!isLive || place.heartbeatMs.load(std::memory_order_relaxed) + SILENCE_MS_MAX < now) continue;
    if (place.connections.load() < view_.places[idlest].connections.load()) idlest = i;
  }
  return idlest;
}

bool Siblings::isSteward() const {
  const Place& mine = view_.places[place_];
  // placeIsDead() reads /proc. Workers of this very process, as in tests, need no such look.
  const auto isOfThisProcess = [&](const Place& place) {
    return place.pid.load() == mine.pid.load() && place.startTime.load() == mine.startTime.load();
  };
  for (uint32_t i = 1; i < place_; i++) {
    const Place& place = view_.places[i];
    const bool isLive = place.state.load(std::memory_order_acquire) == static_cast<uint32_t>(PlaceState::LIVE);
    if (isLive && (isOfThisProcess(place) || !placeIsDead(place))) return false;
  }
  return true;
}

}  // namespace henge
