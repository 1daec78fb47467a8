// The work that one connection may do before the others may run, on every port and for every command.
//
// Work is counted in the nanoseconds that it is taken to need, so tests and the simulator get repeatable quanta. The
// paths that all commands take do the counting: requests, words, keys, values and replies. The clock is a backstop for
// work that nobody counted.
//
//   0 ──────────────── low: no further request begins ──────────────── spent: a running command pauses
//
// A command pauses between its keys, fields and pieces. It cannot pause in a single pass over its own bytes, in the
// copy of one value, or in a commit.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <utility>

namespace henge {

// Nanoseconds of a clock that never goes back.
using Clock = std::function<uint64_t()>;

class Budget {
 public:
  static constexpr uint64_t QUANTUM_NS = 1'000'000;
  static constexpr uint64_t LOW_NS = QUANTUM_NS / 2;
  // The quantum of a transaction that cannot succeed with pauses, because other clients keep changing its keys.
  static constexpr uint64_t LONG_QUANTUM_NS = 250'000'000;

  explicit Budget(Clock clock) : clock_(std::move(clock)) {}

  void beginQuantum(uint64_t nowNs) {
    spentNs_ = lookedAtNs_ = 0;
    quantumNs_ = QUANTUM_NS;
    lateAtNs_ = nowNs + 2 * QUANTUM_NS;
  }
  void lengthenQuantum() {
    quantumNs_ += LONG_QUANTUM_NS;
    lateAtNs_ += LONG_QUANTUM_NS;
  }

  void spend(uint64_t ns) { spentNs_ += ns; }
  // Bytes that are copied, often to memory that was never touched.
  void spendBytes(size_t bytes) { spend(bytes / 2); }
  void spendWords(size_t words) { spend(words * WORD_NS); }
  // A key that is hashed and looked up.
  void spendKey(size_t bytes) { spend(REQUEST_NS + bytes * KEY_BYTE_NS); }
  void spendRequest(size_t bytes) { spend(REQUEST_NS + bytes / 2); }
  // Lets no further request begin: after a step of a walk, which bounds its own work.
  void spendStep() { spend(LOW_NS); }

  uint64_t spentNs() const { return spentNs_; }
  bool isLow() const { return spentNs_ >= LOW_NS; }
  bool isSpent() {
    if (spentNs_ >= lookedAtNs_ + LOOK_NS) {
      lookedAtNs_ = spentNs_;
      if (clock_() > lateAtNs_) spentNs_ = std::max(spentNs_, quantumNs_);
    }
    return spentNs_ >= quantumNs_;
  }

 private:
  static constexpr uint64_t REQUEST_NS = 100;
  static constexpr uint64_t WORD_NS = 20;
  static constexpr uint64_t KEY_BYTE_NS = 3;
  // Work between two readings of the clock, which take a hundredth of that.
  static constexpr uint64_t LOOK_NS = 2'000;

  const Clock clock_;
  uint64_t spentNs_ = 0;
  uint64_t quantumNs_ = QUANTUM_NS;
  uint64_t lookedAtNs_ = 0;         // work at the last reading of the clock
  uint64_t lateAtNs_ = UINT64_MAX;  // by the clock
};

}  // namespace henge
