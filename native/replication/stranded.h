// Slots with *stranded* writes: this node acknowledged them as the leader, and lost the slot before any replica had
// them (docs/internals/replication.md, rule 22). Only this node can know, and only at that moment: a former leader
// keeps no notes of what its replicas lack.
//
//   stops leading, every replica lacks a write ─▶ stranded ─▶ another node fetches the slot, or it is in sync again
//                                                        └─▶ its items are dropped ─▶ discarded ─▶ a recorded loss
//
// The mark is in the arena, so it outlives a restart. The primary process takes the discarded slots
// (src/daemon/membership/loss-recorder.ts).
#pragma once

#include <string>
#include <vector>

#include "../store/record.h"
#include "../store/rings.h"
#include "peer_status.h"

namespace henge {

// The caller of these four holds the lock of the slot's segment.
void setStranded(const View& view, uint16_t slot, bool isStranded);
bool isStranded(const View& view, uint16_t slot);
// Notes a stranded slot as discarded. Call this when a slot's items are dropped.
void noteDrop(const View& view, uint16_t slot);
// Notes the slot as discarded if this node's write loses against an earlier write of a later epoch. The other leader
// cannot have had it, or its own stamp would be later. A difference within the clock skew does not count.
void noteReplaced(const View& view, uint16_t slot, const Record& record, const Version& by, const PeerStatus& peers);

// Decides, for a walk through the slots, in which of them no replica has all writes.
class UnsharedWrites {
 public:
  explicit UnsharedWrites(View& view) : view_(view), seen_(view.ringCount, 0), isSeen_(view.ringCount, false) {}

  // Marks a slot that this node has led so far, and is about to lead no more. The caller holds its segment's lock.
  void strand(uint16_t slot);

 private:
  void readRings();

  View& view_;
  uint32_t readIn_ = UINT32_MAX;     // the segment for which the rings were read last
  std::vector<uint32_t> seen_;       // by ring: the number of its first entry that was not read yet
  std::vector<bool> isSeen_;
  std::string inFlight_[PEERS_MAX];  // sets of slots; empty: none
};

}  // namespace henge
