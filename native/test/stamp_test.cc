// A region's owner adds stamps while other workers search them, under no common lock. Only ThreadSanitizer can tell a
// missing order on x86, whose stores are always seen in order.
#include <thread>
#include <vector>

#include "../store/record.h"
#include "support/check.h"

namespace {

using namespace henge;

TEST("another worker finds each stamp whole, at the number that its owner gave it") {
  View view;
  view.regionShift = 12;
  view.geometry.regionBytes = 1u << view.regionShift;
  std::vector<char> region(view.geometry.regionBytes);
  RegionMeta meta = {};
  view.regions = region.data();
  view.regionMetas = &meta;
  const auto versionOf = [](uint32_t number) { return Version{number + 1, 0, 1}; };

  std::thread owner([&] {
    for (uint32_t number = 0; number < OWN_STAMP; number++) internStamp(view, 0, versionOf(number));
  });
  uint32_t right = 0;
  for (uint32_t number = 0; number < OWN_STAMP; number++) {
    while (findStamp(view, 0, versionOf(number)) == OWN_STAMP) std::this_thread::yield();
    if (findStamp(view, 0, versionOf(number)) == number) right++;
  }
  owner.join();

  CHECK(right == OWN_STAMP);
}

}  // namespace

TEST_MAIN
