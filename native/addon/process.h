// What the addon needs of the process that loads it: a processor that runs its code, and descriptors that the node's
// other processes may open.
#pragma once

#include <sys/prctl.h>
#include <unistd.h>

#if defined(__x86_64__)
#include <cpuid.h>
#endif

namespace henge {

// An error message if the processor lacks instructions that the addon is compiled with, else null. No other code
// may run before this, so the addon has no static constructors.
inline const char* lackOfProcessor() {
#if defined(__x86_64__)
  constexpr unsigned LEVEL_2 = bit_SSE3 | bit_SSSE3 | bit_SSE4_1 | bit_SSE4_2 | bit_POPCNT | bit_CMPXCHG16B;
  unsigned features = 0;
  unsigned unused = 0;
  if (__get_cpuid(1, &unused, &unused, &features, &unused) == 0 || (features & LEVEL_2) != LEVEL_2) {
    return "A node needs a CPU with x86-64-v2 (SSE4.2 and POPCNT), which this one lacks. "
           "In a virtual machine, choose the CPU type host instead of kvm64 or qemu64.";
  }
#endif
  return nullptr;
}

// Workers open the arena as /proc/PID/fd/N. If Node has a file capability (setcap), Linux marks the process as not
// dumpable, and gives that folder to root. Undoing this hands out no capability: only processes that have all of this
// one's may look into it (ptrace(2), "Ptrace access mode checking"). A set-user-ID program keeps its protection.
inline void allowProcAccess() {
  if (getuid() == geteuid() && getgid() == getegid()) prctl(PR_SET_DUMPABLE, 1UL, 0UL, 0UL, 0UL);
}

}  // namespace henge
