// A segment's lock: one word that names its holder, so that a death while holding it can be noticed and repaired.
//
// Taking the lock is one compare-and-swap, releasing it one store. It is held for nanoseconds; its holder makes no
// system call and allocates nothing. A worker that finds it held spins, then sleeps in between, and gives up after
// WAIT_MS_MAX: a living holder never loses its lock. A dead holder's lock is taken over by a compare-and-swap of its
// very word, and the segment is scrubbed before it is used.
#pragma once

#include "view.h"

namespace henge {

constexpr uint32_t SPINS_MAX = 2000;      // about 50 us: longer than any living holder needs unless it was descheduled
constexpr uint64_t WAIT_MS_MAX = 5;       // then the request fails with BUSY, so that it does not hold up others
constexpr uint64_t SLEEP_NS = 50'000;

// Worker index and incarnation in one word, never 0.
inline uint32_t lockWord(uint32_t workerIndex, uint32_t incarnation) { return (workerIndex + 1) | incarnation << 8; }
inline uint32_t workerIndexOfWord(uint32_t word) { return (word & 0xff) - 1; }

class Locker {
 public:
  Locker(View& view, uint32_t workerIndex) : view_(view), workerIndex_(workerIndex) {
    word_ = lockWord(workerIndex, view.workers[workerIndex].incarnation.load(std::memory_order_relaxed));
  }

  // False: a living holder kept the lock for WAIT_MS_MAX.
  bool acquire(Segment* segment) {
    uint32_t expected = 0;
    if (__builtin_expect(segment->lock.compare_exchange_strong(expected, word_, std::memory_order_acquire), 1))
      return true;
    return acquireSlow(segment);
  }
  void release(Segment* segment) { segment->lock.store(0, std::memory_order_release); }

  uint32_t workerIndex() const { return workerIndex_; }
  uint32_t word() const { return word_; }

  // Takes over the lock if its holder is dead, and scrubs the segment.
  bool takeOver(Segment* segment);

 private:
  bool acquireSlow(Segment* segment);

  View& view_;
  uint32_t workerIndex_;
  uint32_t word_;
};

// Holds a segment's lock for the length of a block. May fail, if a living holder keeps the lock for too long. The
// request then fails with BUSY.
class Guard {
 public:
  Guard(Locker& locker, Segment* segment) : locker_(locker), segment_(segment), holds_(locker.acquire(segment)) {}
  ~Guard() {
    if (holds_) locker_.release(segment_);
  }
  Guard(const Guard&) = delete;
  Guard& operator=(const Guard&) = delete;
  bool holds() const { return holds_; }

 protected:
  Locker& locker_;
  Segment* segment_;
  bool holds_;
};

// Waits as long as it takes, for work that must not be skipped. A living holder needs microseconds; acquire() takes the
// lock over from a dead one.
class Hold : public Guard {
 public:
  Hold(Locker& locker, Segment* segment) : Guard(locker, segment) {
    while (!holds_) holds_ = locker.acquire(segment);
  }
};

// Holds a lock that is a single word, for the length of a block. Waits while its holder lives; repairs nothing.
class WordLock {
 public:
  WordLock(const View& view, std::atomic<uint32_t>* lock, uint32_t mine);
  ~WordLock() { lock_->store(0, std::memory_order_release); }
  WordLock(const WordLock&) = delete;
  WordLock& operator=(const WordLock&) = delete;

 private:
  std::atomic<uint32_t>* lock_;
};

// Whether no living process has the worker index: it is free or marked as dead, or its pid belongs to a younger
// process.
bool workerIsDead(const WorkerInfo& worker);
// Whether the holder of this lock word is dead. Its worker index may have been taken by another process since.
bool isHolderDead(const View& view, uint32_t word);
uint64_t processStartTime(int pid);

}  // namespace henge
