#include "priority.h"

#include <sched.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

namespace henge {

namespace {

constexpr uint64_t LOOK_NS = 100'000'000;
// A real-time thread may use a quarter of a processor.
constexpr uint64_t PART = 4;
// An ordinary thread gets three times the share of another one, and is woken sooner because its time slices are short.
// Before 6.12, Linux ignores the length of time slices.
constexpr int NICENESS = -5;
constexpr uint64_t QUANTUM_NS = 100'000;

// The kernel's sched_attr. Its header cannot be included beside glibc's.
struct Scheduling {
  uint32_t size = sizeof(Scheduling);
  uint32_t policy = SCHED_OTHER;
  uint64_t flags = 1;  // SCHED_FLAG_RESET_ON_FORK: threads that this one starts are ordinary ones
  int32_t niceness = 0;
  uint32_t priority = 0;
  uint64_t quantumNs = 0;
  uint64_t deadlineNs = 0;
  uint64_t periodNs = 0;
};

bool schedule(const Scheduling& scheduling) { return syscall(SYS_sched_setattr, 0, &scheduling, 0) == 0; }

uint64_t usedNs() {
  timespec used = {};
  clock_gettime(CLOCK_THREAD_CPUTIME_ID, &used);
  return static_cast<uint64_t>(used.tv_sec) * 1'000'000'000 + static_cast<uint64_t>(used.tv_nsec);
}

}  // namespace

Priority::Priority() : niceness_(getpriority(PRIO_PROCESS, 0)) {
  goFirst();
  mayGoFirst_ = goesFirst_;
  if (!mayGoFirst_) share();
}

void Priority::look(uint64_t nowNs) {
  if (!mayGoFirst_ || nowNs < lookedAtNs_ + LOOK_NS) return;
  const uint64_t used = usedNs();
  const bool isBusy = (used - usedNs_) * PART > nowNs - lookedAtNs_;
  if (isBusy && goesFirst_) share();
  if (!isBusy && !goesFirst_) goFirst();
  lookedAtNs_ = nowNs;
  usedNs_ = used;
}

void Priority::goFirst() {
  Scheduling scheduling;
  scheduling.policy = SCHED_RR;
  scheduling.priority = 1;
  goesFirst_ = schedule(scheduling);
}

void Priority::share() {
  Scheduling scheduling;
  scheduling.quantumNs = QUANTUM_NS;
  scheduling.niceness = niceness_ + NICENESS;
  const bool isAllowed = schedule(scheduling);
  scheduling.niceness = niceness_;
  if (!isAllowed) schedule(scheduling);
  goesFirst_ = false;
}

}  // namespace henge
