// Keeps the responses to a client's batch of writes together.
//
// A batch has writes for several replicas. If each acknowledgement sent its responses, the client would make its next
// calls in as many parts, and its batches would shrink with every round trip. So responses wait for the other writes
// that came with them, but only while the outbox has nothing else. A lone write never waits, and the responses to reads
// do not pass through the outbox.
//
// A hold is short. If most of a connection's holds time out, a replica is slow or distant, and they pause.
#pragma once

#include <algorithm>
#include <cassert>
#include <cstdint>
#include <utility>
#include <vector>

namespace henge {

class Gathering {
 public:
  // A hold lasts half as long as its write has waited, within these limits: on busy nodes acknowledgements spread.
  static constexpr uint64_t HOLD_NS_MIN = 1'000'000;
  static constexpr uint64_t HOLD_NS_MAX = 4'000'000;
  // A client takes equal latencies of slow writes for distance, and would open its window. So those are not held.
  static constexpr uint64_t WAITED_NS_MAX = 50'000'000;
  // Single holds also time out on a busy machine, where they save most.
  static constexpr uint32_t TIMEOUTS_MAX = 4;
  // A slow replica then delays the responses of other replicas once in this time.
  static constexpr uint64_t PAUSE_NS = 100'000'000;

  // A write waits for replicas. Batches come in the order of their numbers.
  void beginWrite(uint64_t batch) {
    if (batches_.empty() || batches_.back().number != batch) batches_.push_back({batch, 0});
    batches_.back().writes++;
  }
  // True: other writes of its batch still wait.
  bool endWrite(uint64_t batch) {
    const auto isBefore = [](const Batch& one, uint64_t number) { return one.number < number; };
    const auto found = std::lower_bound(batches_.begin(), batches_.end(), batch, isBefore);
    assert(found != batches_.end() && found->number == batch && "a write has one response");
    if (--found->writes > 0) return true;
    batches_.erase(found);
    if (batches_.empty() && batches_.capacity() > BATCHES_KEPT_MAX) std::vector<Batch>().swap(batches_);
    return false;
  }

  // Whether all frames of the outbox are responses of unfinished batches.
  bool mayHold = false;
  uint64_t beganNs = 0;  // of the write whose response came last

  // Begins or continues a hold. False: the outbox is to be sent now.
  bool hold(uint64_t nowNs) {
    if (nowNs < pausedUntilNs_ || nowNs - beganNs > WAITED_NS_MAX) return false;
    if (heldUntilNs_ == 0) heldUntilNs_ = nowNs + std::clamp((nowNs - beganNs) / 2, HOLD_NS_MIN, HOLD_NS_MAX);
    if (nowNs < heldUntilNs_) return true;
    heldUntilNs_ = 0;
    timeouts_ = std::min(timeouts_ + 1, TIMEOUTS_MAX);
    if (timeouts_ == TIMEOUTS_MAX) pausedUntilNs_ = nowNs + PAUSE_NS;
    return false;
  }
  uint64_t heldUntilNs() const { return heldUntilNs_; }
  // The outbox is sent.
  void release() {
    if (std::exchange(heldUntilNs_, 0) != 0 && timeouts_ > 0) timeouts_--;
  }

 private:
  static constexpr size_t BATCHES_KEPT_MAX = 16;

  struct Batch {
    uint64_t number;
    size_t writes;
  };

  std::vector<Batch> batches_;  // at most one for each pending request
  uint64_t heldUntilNs_ = 0;    // 0: nothing is held
  uint64_t pausedUntilNs_ = 0;
  uint32_t timeouts_ = 0;  // less the holds that have ended in time
};

}  // namespace henge
