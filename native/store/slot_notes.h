// A set of slots that any process adds to without a lock, and that the primary process takes.
#pragma once

#include <atomic>
#include <cstdint>
#include <vector>

#include "spec.h"

namespace henge {

class SlotNotes {
 public:
  void add(uint16_t slot) { words_[slot / 64].fetch_or(uint64_t{1} << slot % 64); }

  // The slots that were added since the last call.
  std::vector<uint32_t> take() {
    std::vector<uint32_t> slots;
    for (uint32_t first = 0; first < protocol::SLOTS; first += 64) {
      for (uint64_t bits = words_[first / 64].exchange(0); bits != 0; bits &= bits - 1)
        slots.push_back(first + static_cast<uint32_t>(__builtin_ctzll(bits)));
    }
    return slots;
  }

 private:
  std::atomic<uint64_t> words_[protocol::SLOTS / 64];
};

}  // namespace henge
