// Whether a peer needs catch-up at all. A maintenance worker asks this for every peer in every tick, and mostly it
// needs none. CatchUp::peerBits() would tell too, but reads the notes of all slots and copies three sets.
#pragma once

#include <algorithm>
#include <cstring>
#include <string_view>

#include "../store/peers.h"

namespace henge {

// The number of slots that are in both sets and in which `node` is not declared in sync. Takes no lock, and reads only
// the notes of those slots.
inline uint32_t countUnsynced(View& view, uint16_t node, std::string_view led, std::string_view held) {
  const Peers peers(view);
  const uint32_t peer = peers.find(node);
  const size_t bytes = std::min({led.size(), held.size(), size_t{(view.slotCount() + 7) / 8}});
  const auto isSynced = [&](uint16_t slot) {
    return (__atomic_load_n(&peers.slotsOf(slot, peer).synced, __ATOMIC_ACQUIRE) & peers.bitOf(slot)) != 0;
  };
  const auto wordAt = [&](std::string_view set, size_t at) {
    uint64_t word = 0;
    // A copy of constant length compiles to one load.
    if (at + sizeof word <= bytes) memcpy(&word, set.data() + at, sizeof word);
    else memcpy(&word, set.data() + at, bytes - at);
    return word;
  };
  uint32_t count = 0;
  for (size_t at = 0; at < bytes; at += sizeof(uint64_t)) {
    for (uint64_t left = wordAt(led, at) & wordAt(held, at); left != 0; left &= left - 1) {
      const auto slot = static_cast<uint16_t>(at * 8 + static_cast<uint32_t>(__builtin_ctzll(left)));
      if (slot >= view.slotCount()) break;
      if (peer == NO_PEER || !isSynced(slot)) count++;
    }
  }
  return count;
}

}  // namespace henge
