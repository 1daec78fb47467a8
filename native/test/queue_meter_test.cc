// Which series of round trips are a standing queue, and how optional items yield to one.
#include "../replication/queue_meter.h"

#include "../replication/wanted_items.h"
#include "support/check.h"

namespace {

// A kilobyte arrives every 10 ms, after one round trip of a millisecond.
template <typename RoundTrip>
bool everStands(henge::QueueMeter* meter, RoundTrip roundTripAt) {
  meter->measure(1, true, 1'000);
  bool hasStood = false;
  for (uint64_t ms = 0; ms < 5'000; ms += 10) {
    meter->addDelivered(1'000);
    meter->measure(roundTripAt(ms), false, 1'010 + ms);
    hasStood = hasStood || meter->isStanding(1'010 + ms);
  }
  return hasStood;
}

size_t sendRound(henge::WantedItems* wanted, uint32_t id) {
  size_t bytes = 0;
  while (wanted->take(bytes)) wanted->sent(id, bytes += 1'024);
  return bytes;
}

}  // namespace

TEST("round trips that keep growing are a standing queue, however slowly") {
  for (const uint64_t parts : {2U, 20U}) {
    henge::QueueMeter meter;
    CHECK(everStands(&meter, [parts](uint64_t ms) { return 1 + ms / parts; }));
    CHECK(meter.bytesFor(500) > 45'000 && meter.bytesFor(500) < 55'000);
  }
}

TEST("a step in latency, a stall and a starved process are no standing queue") {
  henge::QueueMeter meters[3];
  CHECK(!everStands(&meters[0], [](uint64_t ms) { return 700 + ms % 50; }));
  CHECK(!everStands(&meters[1], [](uint64_t ms) { return ms < 2'000 ? 2'001 - ms : 1; }));
  CHECK(!everStands(&meters[2], [](uint64_t ms) { return 301 - ms % 300; }));
}

TEST("wanted items go in growing rounds on a clear link, and rest after a queue") {
  henge::WantedItems wanted;
  for (int i = 0; i < 100; i++) wanted.add({});
  CHECK(sendRound(&wanted, 1) == 2'048 && !wanted.isDue(0));
  wanted.heard(1, 0, 1);
  CHECK(wanted.isDue(1) && sendRound(&wanted, 2) == 4'096);
  wanted.heard(2, 50, 51);
  CHECK(!wanted.isDue(900) && wanted.isDue(1'100) && sendRound(&wanted, 3) == 2'048);
}

TEST_MAIN
