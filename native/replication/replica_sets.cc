#include "replica_sets.h"

#include "installer.h"

namespace henge {

uint32_t addPeer(View& view, uint32_t workerIndex, uint16_t node) {
  Peers peers(view);
  const uint32_t peer = peers.find(node);
  if (peer != NO_PEER || node == view.nodeNumber) return peer;
  const InstallLock lock(view, workerIndex);
  return peers.add(node, workerIndex);
}

}  // namespace henge
