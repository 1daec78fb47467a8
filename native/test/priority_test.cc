// How the I/O thread's priority follows its use of the processor.
#include <sched.h>
#include <time.h>

#include <future>

#include "../server/io/priority.h"
#include "support/check.h"

namespace {

constexpr uint64_t MS = 1'000'000;

uint64_t usedNs() {
  timespec used = {};
  clock_gettime(CLOCK_THREAD_CPUTIME_ID, &used);
  return static_cast<uint64_t>(used.tv_sec) * 1'000 * MS + static_cast<uint64_t>(used.tv_nsec);
}

int policy() { return sched_getscheduler(0) & ~SCHED_RESET_ON_FORK; }

// Returns the result of `work` in a new thread, or throws its failure.
template <typename Work>
auto inThread(Work work) {
  return std::async(std::launch::async, work).get();
}

bool mayBeRealTime() {
  sched_param lowest = {};
  lowest.sched_priority = 1;
  return inThread([&] { return sched_setscheduler(0, SCHED_RR, &lowest) == 0; });
}

}  // namespace

TEST("a thread goes first while it needs little time, and shares the processor while it is busy") {
  if (!mayBeRealTime()) check::skip("this user may start no real-time threads");
  inThread([] {
    henge::Priority priority;
    CHECK(policy() == SCHED_RR);
    uint64_t nowNs = 1'000 * MS;
    priority.look(nowNs);
    CHECK(policy() == SCHED_RR);
    for (const uint64_t began = usedNs(); usedNs() < began + 40 * MS;) continue;
    priority.look(nowNs += 100 * MS);
    CHECK(policy() == SCHED_OTHER);
    priority.look(nowNs += 1'000 * MS);
    CHECK(policy() == SCHED_RR);
    CHECK(inThread(policy) == SCHED_OTHER);
  });
}

TEST_MAIN
