// The other workers of this node: which of them does the background work, and which takes the next connection.
#pragma once

#include "../store/lock.h"

namespace henge {

class Siblings {
 public:
  Siblings(View& view, Locker& locker) : view_(view), workerIndex_(locker.workerIndex()) {}
  Siblings(const Siblings&) = delete;
  Siblings& operator=(const Siblings&) = delete;

  // Whether this worker does the node's background work: the live worker with the lowest worker index does.
  bool isMaintenanceWorker() const;
  // The live worker that serves the fewest connections; this one if none serves fewer.
  uint32_t idlest() const;
  // Publishes how many connections this worker serves. NOT_SERVING: other workers pass it none.
  void showConnections(uint32_t count) { view_.workers[workerIndex_].connections.store(count); }

 private:
  View& view_;
  uint32_t workerIndex_;
};

}  // namespace henge
