#include "uring.h"

#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <ctime>

namespace henge {

namespace {

constexpr uint32_t OPERATIONS = 1024;
constexpr uint32_t COMPLETIONS = 8192;
constexpr uint16_t BUFFERS_COUNT = 256;
constexpr size_t BUFFER_BYTES = 16 * 1024;
constexpr size_t LENT_BYTES = BUFFERS_COUNT * sizeof(io_uring_buf);
// A thread is busy from 1,000 waits a second on, which bounds the time that sleeping in poll() can cost.
constexpr int64_t WINDOW_MS = 100;
constexpr uint32_t QUIET_WAITS_MAX = 100;

// Memory that is shared with the kernel; without a descriptor this process's own.
char* mapped(size_t bytes, int descriptor = -1, off_t offset = 0) {
  const int flags = descriptor < 0 ? MAP_PRIVATE | MAP_ANONYMOUS : MAP_SHARED | MAP_POPULATE;
  void* at = mmap(nullptr, bytes, PROT_READ | PROT_WRITE, flags, descriptor, offset);
  return at == MAP_FAILED ? nullptr : static_cast<char*>(at);
}

}  // namespace

Uring::~Uring() {
  if (descriptor_ >= 0) ::close(descriptor_);
  if (queues_ != nullptr) munmap(queues_, queuesBytes_);
  if (operations_ != nullptr) munmap(operations_, params_.sq_entries * sizeof(io_uring_sqe));
  if (buffers_ != nullptr) munmap(buffers_, BUFFERS_COUNT * BUFFER_BYTES);
  if (lent_ != nullptr) munmap(lent_, LENT_BYTES);
}

bool Uring::open(uint32_t hiddenFeatures) {
  params_.flags = IORING_SETUP_CQSIZE | IORING_SETUP_SUBMIT_ALL | IORING_SETUP_SINGLE_ISSUER |
                  IORING_SETUP_DEFER_TASKRUN;
  params_.cq_entries = COMPLETIONS;
  descriptor_ = static_cast<int>(syscall(URING_SETUP, OPERATIONS, &params_));
  if (descriptor_ < 0 || !map() || !lendBuffers()) return false;
  if ((params_.features & ~hiddenFeatures & IORING_FEAT_NO_IOWAIT) != 0) waitFlags_ |= IORING_ENTER_NO_IOWAIT;
  return true;
}

bool Uring::map() {
  const io_sqring_offsets& in = params_.sq_off;
  const io_cqring_offsets& out = params_.cq_off;
  queuesBytes_ = std::max(in.array + params_.sq_entries * sizeof(uint32_t),
                          out.cqes + params_.cq_entries * sizeof(io_uring_cqe));
  queues_ = mapped(queuesBytes_, descriptor_, IORING_OFF_SQ_RING);
  operations_ = reinterpret_cast<io_uring_sqe*>(
      mapped(params_.sq_entries * sizeof(io_uring_sqe), descriptor_, IORING_OFF_SQES));
  if (queues_ == nullptr || operations_ == nullptr) return false;
  const auto at = [&](uint32_t offset) { return reinterpret_cast<uint32_t*>(queues_ + offset); };
  submittedTail_ = at(in.tail);
  completedHead_ = at(out.head);
  completedTail_ = at(out.tail);
  completedMask_ = *at(out.ring_mask);
  completions_ = reinterpret_cast<io_uring_cqe*>(queues_ + out.cqes);
  for (uint32_t i = 0; i < params_.sq_entries; i++) at(in.array)[i] = i;
  return true;
}

bool Uring::lendBuffers() {
  buffers_ = mapped(BUFFERS_COUNT * BUFFER_BYTES);
  lent_ = reinterpret_cast<io_uring_buf*>(mapped(LENT_BYTES));
  if (buffers_ == nullptr || lent_ == nullptr) return false;
  io_uring_buf_reg group = {};
  group.ring_addr = reinterpret_cast<uint64_t>(lent_);
  group.ring_entries = BUFFERS_COUNT;
  group.bgid = BUFFERS;
  if (syscall(URING_REGISTER, descriptor_, IORING_REGISTER_PBUF_RING, &group, 1) != 0) return false;
  for (uint16_t i = 0; i < BUFFERS_COUNT; i++) lend(i);
  return true;
}

// Gives a buffer to the kernel. The queue's tail is in an unused field of its first entry.
void Uring::lend(uint16_t buffer) {
  io_uring_buf& entry = lent_[lentTail_ & (BUFFERS_COUNT - 1)];
  entry.addr = reinterpret_cast<uint64_t>(buffers_ + buffer * BUFFER_BYTES);
  entry.len = BUFFER_BYTES;
  entry.bid = buffer;
  __atomic_store_n(&lent_[0].resv, ++lentTail_, __ATOMIC_RELEASE);
}

io_uring_sqe& Uring::add(uint8_t opcode, int descriptor, uint64_t label) {
  if (pending_ == params_.sq_entries) enter(0, 0, 0);
  io_uring_sqe& operation = operations_[tail_++ & (params_.sq_entries - 1)];
  pending_++;
  operation = {};
  operation.opcode = opcode;
  operation.fd = descriptor;
  operation.user_data = label;
  return operation;
}

void Uring::submit(uint32_t count, int waitMs) { enter(count, waitMs, waitFlags_); }

// A descriptor stays ready until the next submit(), since operations run only then (IORING_SETUP_DEFER_TASKRUN).
// Polling the ring itself, or an eventfd registered with it, will not do: kernels wake those late, or not at all.
void Uring::submitAndPoll(std::vector<pollfd>* awaited, int waitMs) {
  submit(0, 0);
  if (*completedHead_ != __atomic_load_n(completedTail_, __ATOMIC_ACQUIRE)) return;
  if (::poll(awaited->data(), awaited->size(), waitMs) != 0) submit(1, waitMs);
}

// Counts a wait, and says whether this window of time or the one before had many.
bool Uring::isBusy() {
  timespec now = {};
  clock_gettime(CLOCK_MONOTONIC_COARSE, &now);
  const int64_t window = (now.tv_sec * 1000 + now.tv_nsec / 1'000'000) / WINDOW_MS;
  if (window != window_) {
    wasBusy_ = window == window_ + 1 && windowWaits_ > QUIET_WAITS_MAX;
    window_ = window;
    windowWaits_ = 0;
  }
  return ++windowWaits_ > QUIET_WAITS_MAX || wasBusy_;
}

// Without IORING_ENTER_GETEVENTS, operations that had to wait do not complete (IORING_SETUP_DEFER_TASKRUN).
void Uring::enter(uint32_t count, int waitMs, uint32_t flags) {
  KernelTimespec wait = {waitMs / 1000, waitMs % 1000 * 1'000'000};
  io_uring_getevents_arg argument = {};
  argument.ts = reinterpret_cast<uint64_t>(&wait);
  __atomic_store_n(submittedTail_, tail_, __ATOMIC_RELEASE);
  for (;;) {
    const long done = syscall(URING_ENTER, descriptor_, pending_, count, flags, &argument, sizeof argument);
    if (done > 0) pending_ -= static_cast<uint32_t>(done);
    if (pending_ == 0) return;
    if (done < 0 && errno != EINTR && errno != EAGAIN && errno != EBUSY) return;
    count = 0;
  }
}

std::string_view Uring::bytesOf(const io_uring_cqe& done) const {
  const uint32_t buffer = done.flags >> IORING_CQE_BUFFER_SHIFT;
  return {buffers_ + buffer * BUFFER_BYTES, static_cast<size_t>(done.res)};
}

void Uring::giveBack(const io_uring_cqe& done) { lend(static_cast<uint16_t>(done.flags >> IORING_CQE_BUFFER_SHIFT)); }

}  // namespace henge
