#include "key_sample.h"

#include <cmath>
#include <utility>

#include "../store/hash.h"
#include "../store/reserved.h"

namespace henge {

std::vector<SampledKey> KeySample::take() {
  seen_ = 0;
  untilSample_ = 0;
  weight_ = 1;
  return std::exchange(keys_, {});
}

void KeySample::copy(const Operation* operations, size_t count) {
  size_t at = 0;
  while (count - at > untilSample_) {
    at += untilSample_;
    const Operation& operation = operations[at++];
    const bool isOwnRead = operation.opcode == protocol::Opcode::GET && purposeOf(operation) >= protocol::Purpose::OWN;
    SampledKey sampled{operation.slot, std::string(operation.key.substr(0, BYTES_MAX)),
                       isOwnRead || reserved::isReserved(operation.key)};
    if (keys_.size() < KEYS_MAX) keys_.push_back(std::move(sampled));
    else keys_[static_cast<size_t>(random() * KEYS_MAX)] = std::move(sampled);
    if (keys_.size() < KEYS_MAX) continue;
    weight_ *= std::exp(std::log(random()) / KEYS_MAX);
    untilSample_ = static_cast<uint64_t>(std::log(random()) / std::log1p(-weight_));
  }
  untilSample_ -= count - at;
}

// Between 0 and 1, without either.
double KeySample::random() { return (static_cast<double>(splitmix(&random_) >> 12) + 0.5) / 0x1p52; }

}  // namespace henge
