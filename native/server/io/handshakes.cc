#include "handshakes.h"

#include <pthread.h>
#include <sys/resource.h>

#include <iterator>
#include <utility>

namespace henge {

namespace {

// Where threads compete for a processor, this one gets a third of what the others get.
constexpr int NICENESS = 5;

}  // namespace

Handshakes::Handshakes(std::function<void()> onDone) : onDone_(std::move(onDone)) {
  sem_init(&hasNews_, 0, 0);
  thread_ = std::thread([this] { run(); });
  pthread_setname_np(thread_.native_handle(), "henge-tls");
}

Handshakes::~Handshakes() {
  isEnding_ = true;
  sem_post(&hasNews_);
  thread_.join();
  sem_destroy(&hasNews_);
}

uint64_t Handshakes::begin(HandshakeStep step) {
  uint64_t ticket = 0;
  {
    const std::lock_guard<std::mutex> hold(mutex_);
    if (fresh_.empty()) isNewestFirst_ = false;
    ticket = ++lastTicket_;
    fresh_.emplace(ticket, std::move(step));
  }
  sem_post(&hasNews_);
  return ticket;
}

void Handshakes::cancel(uint64_t ticket) {
  const std::lock_guard<std::mutex> hold(mutex_);
  if (fresh_.erase(ticket) > 0) isNewestFirst_ = true;
}

void Handshakes::resume(HandshakeStep step) {
  {
    const std::lock_guard<std::mutex> hold(mutex_);
    begun_.push_back(std::move(step));
  }
  sem_post(&hasNews_);
}

std::vector<HandshakeStep> Handshakes::takeDone() {
  const std::lock_guard<std::mutex> hold(mutex_);
  return std::exchange(done_, {});
}

// The step has no stream if none waits.
HandshakeStep Handshakes::takeNext() {
  const std::lock_guard<std::mutex> hold(mutex_);
  HandshakeStep step = {};
  if (!begun_.empty()) {
    step = std::move(begun_.front());
    begun_.pop_front();
  } else if (!fresh_.empty()) {
    const auto next = isNewestFirst_ ? std::prev(fresh_.end()) : fresh_.begin();
    step = std::move(next->second);
    fresh_.erase(next);
  }
  return step;
}

void Handshakes::run() {
  // On Linux this changes the calling thread alone.
  setpriority(PRIO_PROCESS, 0, getpriority(PRIO_PROCESS, 0) + NICENESS);
  std::unique_lock<std::mutex> hold(mutex_, std::defer_lock);
  for (;;) {
    while (sem_wait(&hasNews_) != 0) continue;  // interrupted by a signal
    if (isEnding_) return;
    HandshakeStep step = takeNext();
    if (step.stream == nullptr) continue;
    step.input.erase(0, step.stream->shake(step.input, &step.output));
    hold.lock();
    done_.push_back(std::move(step));
    hold.unlock();
    onDone_();
  }
}

}  // namespace henge
