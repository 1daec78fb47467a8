// The lock of an engine. Two threads share it: the I/O thread takes it for every time slice, and JavaScript now and
// then, for microseconds.
//
// While the I/O thread waits for the lock, JavaScript runs with that thread's precedence (priority.h), so that it can
// finish however busy the machine is. The kernel then hands the lock to the thread that waits: neither thread can keep
// the other one out.
#pragma once

#include <pthread.h>

#include <mutex>

#include "engine.h"

namespace henge {

class EngineLock {
 public:
  EngineLock() {
    pthread_mutexattr_t attributes;
    pthread_mutexattr_init(&attributes);
    pthread_mutexattr_setprotocol(&attributes, PTHREAD_PRIO_INHERIT);
    // A sandbox may lack mutexes that pass precedence on.
    if (pthread_mutex_init(&mutex_, &attributes) != 0) pthread_mutex_init(&mutex_, nullptr);
    pthread_mutexattr_destroy(&attributes);
  }
  ~EngineLock() { pthread_mutex_destroy(&mutex_); }
  EngineLock(const EngineLock&) = delete;
  EngineLock& operator=(const EngineLock&) = delete;

  void lock() { pthread_mutex_lock(&mutex_); }
  bool try_lock() { return pthread_mutex_trylock(&mutex_) == 0; }
  void unlock() { pthread_mutex_unlock(&mutex_); }

 private:
  pthread_mutex_t mutex_;
};

// Holds the lock for the I/O thread, and counts how long that thread had to wait for it.
class EngineGuard {
 public:
  EngineGuard(Engine& engine, EngineLock& lock) : hold_(lock, std::try_to_lock) {
    if (hold_.owns_lock()) return;
    const uint64_t beganNs = monotonicNs();
    hold_.lock();
    engine.worker().counters().durations[static_cast<size_t>(Timed::LOCK)].add(monotonicNs() - beganNs);
  }

 private:
  std::unique_lock<EngineLock> hold_;
};

}  // namespace henge
