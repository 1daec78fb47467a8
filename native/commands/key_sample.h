// A uniform sample of the keys in clients' requests, which shows the hottest ones at any load.
//
// This is algorithm L of Li, "Reservoir-Sampling Algorithms of Time Complexity O(n(1 + log(N/n)))", 1994. The sample
// takes the first keys, and then replaces one at random after ever longer intervals. It looks at no request within an
// interval: of ten million keys it copies 3,000.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "../store/types.h"

namespace henge {

struct SampledKey {
  uint16_t slot;
  std::string key;  // its first BYTES_MAX bytes
  bool isOwn;       // a request for one of Henge's own keys, a poll or a report
};

class KeySample {
 public:
  // A key with 5 % of all requests appears with 3.6 to 6.4 % of the sample's keys, in two of three cases.
  static constexpr size_t KEYS_MAX = 256;
  static constexpr size_t BYTES_MAX = 256;

  // Takes prepared operations. HOT: once for each batch, and usually two additions.
  void add(const Operation* operations, size_t count) {
    seen_ += count;
    if (count > untilSample_) copy(operations, count);
    else untilSample_ -= count;
  }

  // The number of keys since the last take(), and the sample of them.
  uint64_t seen() const { return seen_; }
  // Begins a new sample.
  std::vector<SampledKey> take();

 private:
  void copy(const Operation* operations, size_t count);
  double random();

  std::vector<SampledKey> keys_;
  uint64_t seen_ = 0;
  uint64_t untilSample_ = 0;  // keys to pass over before the next one is copied
  double weight_ = 1;         // W in the paper
  uint64_t random_ = 1;
};

}  // namespace henge
