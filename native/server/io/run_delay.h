// Tells for how long the calling thread has been ready to run without getting a processor. That includes the time for
// which a container's CPU limit held it back. Linux counts this for each thread (Documentation/scheduler/sched-stats).
#pragma once

#include <cstdint>
#include <string_view>

namespace henge {

// The second field of a thread's `schedstat`; 0 if the text is malformed.
uint64_t runDelayOf(std::string_view schedstat);

class RunDelay {
 public:
  RunDelay();
  ~RunDelay();
  RunDelay(const RunDelay&) = delete;
  RunDelay& operator=(const RunDelay&) = delete;

  // One system call. Always 0 in a sandbox that does not tell.
  uint64_t totalNs() const;

 private:
  const int schedstat_;
};

}  // namespace henge
