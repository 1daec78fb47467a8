// Asks the kernel whether it offers io_uring, without the engine's code: a defect there must fail tests, not skip them.
#pragma once

#include <stdint.h>
#include <unistd.h>

inline constexpr char NO_URING[] = "this system forbids io_uring, or its kernel is older than 6.1";

inline bool hasUring() {
  constexpr long SETUP = 425;
  // io_uring_params, with the flags IORING_SETUP_SINGLE_ISSUER and IORING_SETUP_DEFER_TASKRUN of Linux 6.1.
  uint32_t parameters[30] = {0, 0, 1U << 12 | 1U << 13};
  const long descriptor = syscall(SETUP, 1, parameters);
  if (descriptor >= 0) close(static_cast<int>(descriptor));
  return descriptor >= 0;
}
