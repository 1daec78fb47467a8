// The part of the kernel's interface to io_uring that the engine uses, as of Linux 6.1 (linux/io_uring.h). It is
// declared here because the headers of the machine that builds may be older than the kernel that runs. The names are
// the kernel's, and uring_abi_test.cc compares both.
#pragma once

#include <cstdint>

namespace henge {

// The system calls have the same numbers on x86-64 and on Arm.
constexpr long URING_SETUP = 425;
constexpr long URING_ENTER = 426;
constexpr long URING_REGISTER = 427;

constexpr uint32_t IORING_SETUP_CQSIZE = 1U << 3;
constexpr uint32_t IORING_SETUP_SUBMIT_ALL = 1U << 7;
constexpr uint32_t IORING_SETUP_SINGLE_ISSUER = 1U << 12;
constexpr uint32_t IORING_SETUP_DEFER_TASKRUN = 1U << 13;
constexpr uint32_t IORING_ENTER_GETEVENTS = 1U << 0;
constexpr uint32_t IORING_ENTER_EXT_ARG = 1U << 3;
constexpr uint32_t IORING_REGISTER_PBUF_RING = 22;
constexpr uint32_t IORING_OFF_SQ_RING = 0;
constexpr uint32_t IORING_OFF_SQES = 0x10000000;
constexpr uint8_t IORING_OP_POLL_ADD = 6;
constexpr uint8_t IORING_OP_ASYNC_CANCEL = 14;
constexpr uint8_t IORING_OP_SEND = 26;
constexpr uint8_t IORING_OP_RECV = 27;
constexpr uint8_t IOSQE_BUFFER_SELECT = 1U << 5;
constexpr uint32_t IORING_ASYNC_CANCEL_ALL = 1U << 0;
constexpr uint32_t IORING_ASYNC_CANCEL_ANY = 1U << 2;
constexpr uint32_t IORING_CQE_F_BUFFER = 1U << 0;
constexpr uint32_t IORING_CQE_BUFFER_SHIFT = 16;
// Since Linux 6.15.
constexpr uint32_t IORING_FEAT_NO_IOWAIT = 1U << 17;
constexpr uint32_t IORING_ENTER_NO_IOWAIT = 1U << 7;

struct io_uring_sqe {
  uint8_t opcode, flags;
  uint16_t ioprio;
  int32_t fd;
  uint64_t off, addr;
  uint32_t len;
  union {
    uint32_t poll32_events, msg_flags, cancel_flags;
  };
  uint64_t user_data;
  uint16_t buf_group, unused[11];
};

struct io_uring_cqe {
  uint64_t user_data;
  int32_t res;
  uint32_t flags;
};

struct io_sqring_offsets {
  uint32_t head, tail, ring_mask, ring_entries, flags, dropped, array, unused[3];
};

struct io_cqring_offsets {
  uint32_t head, tail, ring_mask, ring_entries, overflow, cqes, unused[4];
};

struct io_uring_params {
  uint32_t sq_entries, cq_entries, flags, sq_thread_cpu, sq_thread_idle, features, unused[4];
  io_sqring_offsets sq_off;
  io_cqring_offsets cq_off;
};

struct io_uring_buf {
  uint64_t addr;
  uint32_t len;
  uint16_t bid, resv;
};

struct io_uring_buf_reg {
  uint64_t ring_addr;
  uint32_t ring_entries;
  uint16_t bgid, unused[13];
};

struct io_uring_getevents_arg {
  uint64_t unused[2], ts;
};

struct KernelTimespec {
  int64_t tv_sec, tv_nsec;
};

}  // namespace henge
