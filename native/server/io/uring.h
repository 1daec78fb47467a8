// The kernel's io_uring, by raw system calls: a queue of operations, a queue of completions, and buffers for received
// bytes. For one thread only.
//
// Linux counts a thread that sleeps in io_uring as waiting for a disk, and shows its idle core as iowait. Since 6.15 a
// flag turns that off. On older kernels a quiet thread sleeps in poll() instead. That takes two more system calls, so
// a busy thread sleeps in the ring there, and its pauses still count as iowait.
#pragma once

#include <poll.h>

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

#include "uring_abi.h"

namespace henge {

class Uring {
 public:
  Uring() = default;
  ~Uring();
  Uring(const Uring&) = delete;
  Uring& operator=(const Uring&) = delete;

  // False, with errno set: the kernel is too old, forbids io_uring, or has no resources left. Tests hide features
  // to get the behaviour of an older kernel.
  bool open(uint32_t hiddenFeatures = 0);
  bool isOpen() const { return lent_ != nullptr; }

  // Adds an operation, which the caller fills in. If the queue is full, the operations before it are submitted. Of
  // those, only operations that complete at once do so before the next submit(): no receive gets ahead of a later send.
  io_uring_sqe& add(uint8_t opcode, int descriptor, uint64_t label);
  // Submits all operations, and waits for `count` completions, but at most `waitMs`.
  void submit(uint32_t count, int waitMs);
  // To be called once before each wait. True: the wait would count as iowait, and the thread is quiet.
  bool prefersPoll() { return (waitFlags_ & IORING_ENTER_NO_IOWAIT) == 0 && !isBusy(); }
  // Like submit(1, waitMs), but sleeps in poll(). `awaited` must have every descriptor for which an operation waits.
  void submitAndPoll(std::vector<pollfd>* awaited, int waitMs);

  // Calls `use(completion)` for every completion that is ready. look() leaves them there; take() does not.
  template <typename Use>
  uint32_t look(const Use& use) const {
    const uint32_t tail = __atomic_load_n(completedTail_, __ATOMIC_ACQUIRE);
    for (uint32_t head = *completedHead_; head != tail; head++) use(completions_[head & completedMask_]);
    return tail;
  }
  template <typename Use>
  void take(const Use& use) {
    __atomic_store_n(completedHead_, look(use), __ATOMIC_RELEASE);
  }

  // A completion's received bytes are in one of the buffers, until giveBack().
  static bool hasBuffer(const io_uring_cqe& done) { return (done.flags & IORING_CQE_F_BUFFER) != 0; }
  std::string_view bytesOf(const io_uring_cqe& done) const;
  void giveBack(const io_uring_cqe& done);

  static constexpr uint16_t BUFFERS = 0;  // number of the group of buffers

 private:
  void enter(uint32_t count, int waitMs, uint32_t flags);
  bool isBusy();
  bool map();
  bool lendBuffers();
  void lend(uint16_t buffer);

  int descriptor_ = -1;
  io_uring_params params_ = {};
  char* queues_ = nullptr;
  size_t queuesBytes_ = 0;
  io_uring_sqe* operations_ = nullptr;
  uint32_t* submittedTail_ = nullptr;
  uint32_t tail_ = 0;
  uint32_t pending_ = 0;
  uint32_t* completedHead_ = nullptr;
  uint32_t* completedTail_ = nullptr;
  uint32_t completedMask_ = 0;
  io_uring_cqe* completions_ = nullptr;
  char* buffers_ = nullptr;
  io_uring_buf* lent_ = nullptr;
  uint16_t lentTail_ = 0;
  uint32_t waitFlags_ = IORING_ENTER_GETEVENTS | IORING_ENTER_EXT_ARG;

  // For kernels without IORING_ENTER_NO_IOWAIT.
  int64_t window_ = 0;
  uint32_t windowWaits_ = 0;
  bool wasBusy_ = false;  // in the window before
};

}  // namespace henge
