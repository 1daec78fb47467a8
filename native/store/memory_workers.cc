// The processes that may hold locks: worker indexes are taken, left, and reaped after a death. A dead worker's index is
// not given to another until every lock it held is scrubbed and its regions are sealed; what it staged is needed until
// then.
#include <sched.h>
#include <unistd.h>

#include "events.h"
#include "memory.h"
#include "peers.h"
#include "pool.h"
#include "rings.h"

namespace henge {

namespace {

// How long reaping waits for a living process that scrubs after the dead one: a scrub takes milliseconds.
constexpr uint64_t REAP_WAIT_MS_MAX = 1000;
// From so long a silence on it is worth a look at all segments whether a worker holds one.
constexpr uint64_t LOCK_SILENCE_MS = 1000;

}  // namespace

int Memory::claimWorkerIndex() {
  for (uint32_t i = isCreator_ && view_.workers[0].state.load() == 0 ? 0 : 1; i < WORKER_INDEXES_MAX; i++) {
    WorkerInfo& worker = view_.workers[i];
    int32_t nobody = 0;
    if (!worker.pid.compare_exchange_strong(nobody, getpid())) continue;
    worker.incarnation.store((worker.incarnation.load() + 1) & 0xffffff);
    worker.startTime.store(processStartTime(getpid()));
    worker.intentTarget.store(0);
    worker.connections.store(NOT_SERVING);
    worker.heartbeatMs.store(monotonicMs());
    worker.state.store(static_cast<uint32_t>(WorkerState::LIVE), std::memory_order_release);
    return static_cast<int>(i);
  }
  return -1;
}

void Memory::releaseWorkerIndex(uint32_t workerIndex) {
  Locker locker(view_, workerIndex);
  release(workerIndex, locker);
}

// Frees a worker index. Writes that its worker had in flight may not have arrived: they count as missed
// (docs/internals/replication.md, rule 9).
void Memory::release(uint32_t workerIndex, Locker& locker) {
  const uint32_t word = lockWord(workerIndex, view_.workers[workerIndex].incarnation.load());
  Rings(view_).loseAll(word, locker);
  Peers(view_).abandonSending(word, locker);
  Pool(view_).sealAll(workerIndex);
  view_.header->watchingWorkers.fetch_and(~Events::bitsOf(workerIndex));
  view_.workers[workerIndex].state.store(static_cast<uint32_t>(WorkerState::FREE));
  view_.workers[workerIndex].pid.store(0, std::memory_order_release);
}

int Memory::reap(int pid) {
  int freed = 0;
  for (uint32_t i = 1; i < WORKER_INDEXES_MAX; i++) {
    const WorkerInfo& worker = view_.workers[i];
    const bool wasLeft = worker.state.load() == static_cast<uint32_t>(WorkerState::DEAD);
    if (worker.pid.load() != pid && !wasLeft) continue;
    freed += reapWorker(i);
  }
  return freed;
}

void Memory::inherit() {
  releaseWorkerIndex(0);
  claimWorkerIndex();
  Locker locker(view_, 0);
  freeLocks(locker);
}

bool Memory::reapAll() {
  bool isDone = true;
  for (uint32_t i = 1; i < WORKER_INDEXES_MAX; i++)
    isDone = (view_.workers[i].pid.load() == 0 || reapWorker(i)) && isDone;
  return isDone;
}

bool Memory::reapWorker(uint32_t index) {
  Locker locker(view_, 0);
  WorkerInfo& worker = view_.workers[index];
  const auto dead = static_cast<uint32_t>(WorkerState::DEAD);
  if (worker.state.exchange(dead) != dead) view_.header->workerDeaths.fetch_add(1, std::memory_order_relaxed);
  // Another process may have taken a lock over from the dead one, and still need what that one staged.
  const uint64_t deadlineMs = monotonicMs() + REAP_WAIT_MS_MAX;
  for (freeLocks(locker); worker.intentTarget.load() != 0; freeLocks(locker)) {
    if (monotonicMs() >= deadlineMs) return false;
    sched_yield();
  }
  release(index, locker);
  return true;
}

// Scrubs every segment whose lock has a dead holder.
void Memory::freeLocks(Locker& locker) {
  for (uint32_t i = 0; i < view_.geometry.segments; i++) {
    if (locker.takeOver(&view_.segments[i])) locker.release(&view_.segments[i]);
  }
}

std::vector<Pulse> Memory::pulses() const {
  std::vector<Pulse> pulses;
  const uint64_t now = monotonicMs();
  for (uint32_t i = 1; i < WORKER_INDEXES_MAX; i++) {
    const WorkerInfo& worker = view_.workers[i];
    const int pid = worker.pid.load();
    const uint64_t beat = worker.heartbeatMs.load(std::memory_order_relaxed);
    if (pid > 0) pulses.push_back({pid, beat, beat + LOCK_SILENCE_MS < now && holdsLock(i)});
  }
  return pulses;
}

bool Memory::holdsLock(uint32_t workerIndex) const {
  for (uint32_t i = 0; i < view_.geometry.segments; i++) {
    if (workerIndexOfWord(view_.segments[i].lock.load(std::memory_order_relaxed)) == workerIndex) return true;
  }
  return false;
}

}  // namespace henge
