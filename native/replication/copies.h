// A worker's access to the replication state in shared memory: the state of every slot on this node, and which writes
// the replicas on other nodes lack. Each part has one job. None of them changes items.
//
// A set of slots is a string of bits (slot_bits.h). Functions that take one lock the segments one after the other, and
// those that return one name the slots that they changed.
#pragma once

#include "catch_up.h"
#include "hand_over.h"
#include "peer_status.h"
#include "replica_links.h"
#include "siblings.h"
#include "slot_states.h"

namespace henge {

struct Copies {
  Copies(View& view, Locker& locker)
      : slots(view, locker), links(view, locker), peers(view, locker), handOver(view, locker),
        catchUp(view, locker, handOver), siblings(view, locker) {}

  SlotStates slots;
  ReplicaLinks links;
  PeerStatus peers;
  HandOver handOver;
  CatchUp catchUp;
  Siblings siblings;
};

}  // namespace henge
