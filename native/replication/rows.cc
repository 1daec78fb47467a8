#include "rows.h"

#include "installer.h"

namespace henge {

uint32_t addPeer(View& view, uint32_t place, uint16_t node) {
  Peers peers(view);
  const uint32_t peer = peers.find(node);
  if (peer != NO_PEER || node == view.nodeNumber) return peer;
  const InstallLock lock(view, place);
  return peers.add(node, place);
}

}  // namespace henge
