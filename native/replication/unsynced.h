// Whether a peer needs catch-up at all. A maintenance worker asks this for every peer in every tick, and mostly it
// needs none. CatchUp::peerBits() would tell too, but reads the notes of all slots and copies three sets.
#pragma once

#include <string_view>

#include "../store/peers.h"
#include "../store/slot_bits.h"

namespace henge {

// The number of slots that are in both sets and in which `node` is not declared in sync. Takes no lock, and reads only
// the notes of those slots.
inline uint32_t countUnsynced(View& view, uint16_t node, std::string_view led, std::string_view held) {
  const Peers peers(view);
  const uint32_t peer = peers.find(node);
  const uint32_t perSegment = view.geometry.slotsPerSegment;
  uint32_t count = 0;
  for (uint32_t segment = 0, first = 0; segment < view.geometry.segments; segment++, first += perSegment) {
    uint32_t slots = slotsFrom(led, first, perSegment) & slotsFrom(held, first, perSegment);
    if (slots != 0 && peer != NO_PEER)
      slots &= ~uint32_t{__atomic_load_n(&view.peerSlotsOf(segment, peer)->synced, __ATOMIC_ACQUIRE)};
    count += static_cast<uint32_t>(__builtin_popcount(slots));
  }
  return count;
}

}  // namespace henge
