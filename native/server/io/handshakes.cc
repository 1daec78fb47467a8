#include "handshakes.h"

#include <pthread.h>
#include <sys/resource.h>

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

void Handshakes::begin(HandshakeStep step) {
  {
    const std::lock_guard<std::mutex> hold(mutex_);
    waiting_.push_back(std::move(step));
  }
  sem_post(&hasNews_);
}

std::vector<HandshakeStep> Handshakes::takeDone() {
  const std::lock_guard<std::mutex> hold(mutex_);
  return std::exchange(done_, {});
}

void Handshakes::run() {
  // On Linux this changes the calling thread alone.
  setpriority(PRIO_PROCESS, 0, getpriority(PRIO_PROCESS, 0) + NICENESS);
  std::unique_lock<std::mutex> hold(mutex_, std::defer_lock);
  for (;;) {
    while (sem_wait(&hasNews_) != 0) continue;  // interrupted by a signal
    if (isEnding_) return;
    hold.lock();
    HandshakeStep step = std::move(waiting_.front());
    waiting_.pop_front();
    hold.unlock();
    step.input.erase(0, step.stream->shake(step.input, &step.output));
    hold.lock();
    done_.push_back(std::move(step));
    hold.unlock();
    onDone_();
  }
}

}  // namespace henge
