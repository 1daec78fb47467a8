// A queue on a link is no clock skew, and hides none.
#include "../server/sessions/peer_clock.h"

#include "support/check.h"

namespace {

int64_t provenAfter(henge::PeerClock& clock, int64_t aheadMs, uint64_t thereMs, uint64_t backMs) {
  henge::Heartbeat theirs, ours;
  theirs.machineMs = static_cast<uint64_t>(1'000'000 + aheadMs) + thereMs;
  ours.machineMs = 1'000'000 + thereMs + backMs;
  for (int i = 0; i < 8; i++) clock.measure(theirs, ours, (thereMs + backMs) * 1'000'000);
  return clock.provenAheadMs();
}

}  // namespace

TEST("a queue in either direction is no clock skew") {
  henge::PeerClock clock;
  CHECK(provenAfter(clock, 0, 40'000, 0) == 0);
  CHECK(provenAfter(clock, 0, 0, 40'000) == 0);
}

TEST("clock skew counts beyond half of the round trip, and ends when the clock is set right") {
  henge::PeerClock clock;
  CHECK(provenAfter(clock, 20'000, 600, 600) == 19'400);
  CHECK(provenAfter(clock, 0, 600, 600) == 0);
}

TEST("a queue does not hide clock skew that was proven") {
  henge::PeerClock clock;
  CHECK(provenAfter(clock, -20'000, 0, 0) == -20'000);
  CHECK(provenAfter(clock, -19'998, 30'000, 0) == -20'000);
}

TEST_MAIN
