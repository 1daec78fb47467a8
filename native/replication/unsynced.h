// The slots in which a peer needs catch-up. A maintenance worker asks this for every peer in every tick, and mostly
// there are none.
#pragma once

#include <string>
#include <string_view>

#include "../store/peers.h"
#include "../store/slot_bits.h"

namespace henge {

// The slots of `led` in which `node` should be in sync and is not declared so; an empty string if there are none. It
// should be in sync in `held`, and wherever it is `told`: what it misses there holds back its watermark for all slots
// (docs/internals/replication.md, rule 12). Takes no lock.
inline std::string unsyncedSlots(View& view, uint16_t node, std::string_view led, std::string_view held) {
  const Peers peers(view);
  const uint32_t peer = peers.find(node);
  const uint32_t perSegment = view.geometry.slotsPerSegment;
  std::string unsynced;
  for (uint32_t segment = 0, first = 0; segment < view.geometry.segments; segment++, first += perSegment) {
    const uint32_t ledHere = slotsFrom(led, first, perSegment);
    if (ledHere == 0) continue;
    uint32_t wanted = slotsFrom(held, first, perSegment);
    if (peer != NO_PEER) {
      const PeerSlots& slots = *view.peerSlotsOf(segment, peer);
      wanted |= __atomic_load_n(&slots.told, __ATOMIC_ACQUIRE);
      wanted &= ~uint32_t{__atomic_load_n(&slots.synced, __ATOMIC_ACQUIRE)};
    }
    if ((ledHere & wanted) == 0) continue;
    if (unsynced.empty()) unsynced = noSlots(view);
    addSlots(&unsynced, first, ledHere & wanted);
  }
  return unsynced;
}

}  // namespace henge
