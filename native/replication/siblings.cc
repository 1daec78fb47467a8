#include "siblings.h"

#include "../store/memory.h"

namespace henge {

uint32_t Siblings::idlest() const {
  // Workers at rest write their heartbeat twice a second, so one that is this late may have stopped.
  constexpr uint64_t SILENCE_MS_MAX = 700;
  const uint64_t now = monotonicMs();
  uint32_t idlest = workerIndex_;
  for (uint32_t i = 0; i < WORKER_INDEXES_MAX; i++) {
    const WorkerInfo& worker = view_.workers[i];
    const bool isLive = worker.state.load() == static_cast<uint32_t>(WorkerState::LIVE);
    if (!isLive || worker.heartbeatMs.load(std::memory_order_relaxed) + SILENCE_MS_MAX < now) continue;
    if (worker.connections.load() < view_.workers[idlest].connections.load()) idlest = i;
  }
  return idlest;
}

bool Siblings::isMaintenanceWorker() const {
  const WorkerInfo& mine = view_.workers[workerIndex_];
  // workerIsDead() reads /proc. Workers of this very process, as in tests, need no such look.
  const auto isOfThisProcess = [&](const WorkerInfo& worker) {
    return worker.pid.load() == mine.pid.load() && worker.startTime.load() == mine.startTime.load();
  };
  for (uint32_t i = 1; i < workerIndex_; i++) {
    const WorkerInfo& worker = view_.workers[i];
    const bool isLive = worker.state.load(std::memory_order_acquire) == static_cast<uint32_t>(WorkerState::LIVE);
    if (isLive && (isOfThisProcess(worker) || !workerIsDead(worker))) return false;
  }
  return true;
}

}  // namespace henge
