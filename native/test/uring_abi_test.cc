// The engine's own declarations of io_uring, compared with the kernel's headers where those are new enough.
#include "../server/io/uring_abi.h"

#include <linux/version.h>
#include <sys/syscall.h>

#include <cstddef>

#include "support/check.h"

#if LINUX_VERSION_CODE >= KERNEL_VERSION(6, 1, 0)

#define CONSTANTS                                                                                                     \
  IORING_SETUP_CQSIZE, IORING_SETUP_SUBMIT_ALL, IORING_SETUP_SINGLE_ISSUER, IORING_SETUP_DEFER_TASKRUN,               \
      IORING_ENTER_GETEVENTS, IORING_ENTER_EXT_ARG, IORING_REGISTER_PBUF_RING, IORING_OFF_SQ_RING, IORING_OFF_SQES,   \
      IORING_OP_POLL_ADD, IORING_OP_ASYNC_CANCEL, IORING_OP_SEND, IORING_OP_RECV, IOSQE_BUFFER_SELECT,                \
      IORING_ASYNC_CANCEL_ALL, IORING_ASYNC_CANCEL_ANY, IORING_CQE_F_BUFFER, IORING_CQE_BUFFER_SHIFT

#define LAYOUTS                                                                                                       \
  sizeof(io_uring_sqe), offsetof(io_uring_sqe, flags), offsetof(io_uring_sqe, fd), offsetof(io_uring_sqe, addr),      \
      offsetof(io_uring_sqe, len), offsetof(io_uring_sqe, poll32_events), offsetof(io_uring_sqe, msg_flags),          \
      offsetof(io_uring_sqe, cancel_flags), offsetof(io_uring_sqe, user_data), offsetof(io_uring_sqe, buf_group),     \
      sizeof(io_uring_cqe), offsetof(io_uring_cqe, res), offsetof(io_uring_cqe, flags), sizeof(io_uring_params),      \
      offsetof(io_uring_params, cq_entries), offsetof(io_uring_params, flags), offsetof(io_uring_params, sq_off),     \
      offsetof(io_uring_params, cq_off), offsetof(io_sqring_offsets, tail), offsetof(io_sqring_offsets, array),       \
      offsetof(io_cqring_offsets, tail), offsetof(io_cqring_offsets, ring_mask), offsetof(io_cqring_offsets, cqes),   \
      sizeof(io_uring_buf), offsetof(io_uring_buf, len), offsetof(io_uring_buf, bid), offsetof(io_uring_buf, resv),   \
      sizeof(io_uring_buf_reg), offsetof(io_uring_buf_reg, ring_entries), offsetof(io_uring_buf_reg, bgid),           \
      sizeof(io_uring_getevents_arg), offsetof(io_uring_getevents_arg, ts), offsetof(io_uring_params, features)

namespace henge {
std::vector<uint64_t> ours() { return {URING_SETUP, URING_ENTER, URING_REGISTER, CONSTANTS, LAYOUTS}; }
}  // namespace henge

// Only here, since its macros replace the engine's names.
#include <linux/io_uring.h>

TEST("the engine declares io_uring as the kernel does") {
  const std::vector<uint64_t> kernels = {__NR_io_uring_setup, __NR_io_uring_enter, __NR_io_uring_register, CONSTANTS,
                                         LAYOUTS};
  CHECK(henge::ours() == kernels);
}

#else

TEST("the engine declares io_uring as the kernel does") { check::skip("the kernel headers are older than 6.1"); }

#endif

TEST_MAIN
