// What the sample of keys promises: all keys of a quiet node, and of a busy one each key by its share.
#include "../commands/key_sample.h"

#include <algorithm>

#include "support/check.h"

using henge::KeySample;
using henge::Operation;

namespace {

Operation request(std::string_view key) {
  Operation operation;
  operation.key = key;
  operation.slot = 7;
  return operation;
}

size_t countOf(const std::vector<henge::SampledKey>& sample, const std::string& key) {
  return static_cast<size_t>(
      std::count_if(sample.begin(), sample.end(), [&](const auto& sampled) { return sampled.key == key; }));
}

}  // namespace

TEST("the sample of a few requests has all their keys") {
  KeySample sample;
  const std::string large(1000, 'x');
  const Operation requests[] = {request("a"), request("b"), request("a"), request(large)};
  sample.add(requests, 3);
  sample.add(requests + 3, 1);
  CHECK(sample.seen() == 4);
  const auto keys = sample.take();
  CHECK(keys.size() == 4 && countOf(keys, "a") == 2 && countOf(keys, "b") == 1);
  CHECK(countOf(keys, large.substr(0, KeySample::BYTES_MAX)) == 1 && keys[0].slot == 7);
  CHECK(sample.seen() == 0 && sample.take().empty());
}

TEST("the sample of many requests has each key by its share, early or late") {
  KeySample sample;
  size_t early = 0;
  size_t late = 0;
  constexpr size_t ROUNDS = 50;
  for (size_t round = 0; round < ROUNDS; round++) {
    // One in sixteen requests is for `early` in the first half, and for `late` in the second.
    for (size_t batch = 0; batch < 10'000; batch++) {
      std::vector<Operation> requests(16, request("other"));
      requests[batch % 16] = request(batch < 5'000 ? "early" : "late");
      sample.add(requests.data(), requests.size());
    }
    CHECK(sample.seen() == 160'000);
    const auto keys = sample.take();
    CHECK(keys.size() == KeySample::KEYS_MAX);
    early += countOf(keys, "early");
    late += countOf(keys, "late");
  }
  const size_t expected = ROUNDS * KeySample::KEYS_MAX / 32;
  CHECK(early > expected * 8 / 10 && early < expected * 12 / 10);
  CHECK(late > expected * 8 / 10 && late < expected * 12 / 10);
}

TEST_MAIN
