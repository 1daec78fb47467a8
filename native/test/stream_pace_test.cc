// What the pace of streams promises: full speed unless requests are late, an end in any case, and an operator's limit.
#include "../server/streams/stream_pace.h"

#include <vector>

#include "../server/io/run_delay.h"
#include "support/check.h"

using henge::RequestWait;
using henge::StreamPace;

namespace {

constexpr uint64_t US = 1'000;
constexpr uint64_t MS = 1'000 * US;
constexpr uint64_t START_NS = 5'000 * MS;
// Each batch has 10,000 bytes, and costs the sender and the receiver this much.
constexpr uint64_t WORK_NS = 200 * US;

// An I/O thread whose rounds serve requests, and send a batch if the pace allows it.
struct Thread {
  uint64_t requestEveryNs = 0;  // 0: none come
  uint64_t requestNs = US;      // the cost of each
  uint64_t delayNs = 0;         // for which it waits for a processor after each batch
  StreamPace pace;
  RequestWait::Reading now{START_NS, 0, 0};
  uint64_t nextRequestNs = START_NS;
  uint64_t waitedNs = 0;  // by all requests, from their arrival to the end of their round

  void work(uint64_t ns) {
    now.nowNs += ns;
    now.awakeNs += ns;
  }

  // Returns the batches of one second.
  uint64_t second() {
    uint64_t batches = 0;
    for (const uint64_t untilNs = now.nowNs + 1'000 * MS; now.nowNs < untilNs;) {
      const uint64_t dueNs = std::min(pace.openAtNs(), requestEveryNs == 0 ? untilNs : nextRequestNs);
      now.nowNs = std::max(now.nowNs, dueNs);
      std::vector<uint64_t> arrivals;
      for (; requestEveryNs != 0 && nextRequestNs <= now.nowNs; nextRequestNs += requestEveryNs)
        arrivals.push_back(nextRequestNs);
      now.requests += arrivals.size();
      work(arrivals.size() * requestNs);
      if (pace.openAtNs() <= now.nowNs) {
        pace.sent(10'000, WORK_NS, now.nowNs);
        work(WORK_NS + delayNs);
        batches++;
      }
      for (const uint64_t arrivalNs : arrivals) waitedNs += now.nowNs - arrivalNs;
      pace.wait().endRound(now);
    }
    return batches;
  }
};

Thread serving(uint64_t requestEveryNs) {
  Thread thread;
  thread.requestEveryNs = requestEveryNs;
  return thread;
}

// A pace whose requests have just waited for 50 ms.
StreamPace latePace() {
  StreamPace pace;
  pace.wait().endRound({START_NS - 50 * MS, 0, 0});
  pace.wait().endRound({START_NS, 50 * MS, 100});
  return pace;
}

}  // namespace

TEST("a stream goes at full speed without requests, and beside requests that hardly wait") {
  CHECK(Thread().second() == 5'000);
  CHECK(serving(500 * US).second() > 4'950);
}

TEST("a stream that makes the thread wait for a processor slows down until the mean wait is within the allowance") {
  Thread thread = serving(1'000 * US);
  thread.delayNs = 2'000 * US;
  const uint64_t batches = thread.second();
  CHECK(batches >= 5'000 / StreamPace::SLOWDOWN && batches < 900 * MS / (WORK_NS + thread.delayNs));
  CHECK(thread.waitedNs / thread.now.requests < RequestWait::WAIT_NS * 12 / 10);
}

TEST("the more requests a worker serves, the less a stream gets, but never less than a sixteenth") {
  uint64_t before = UINT64_MAX;
  for (const uint64_t everyNs : {100 * US, 30 * US, 10 * US, 2 * US}) {
    const uint64_t batches = serving(everyNs).second();
    CHECK(batches < before && batches >= 5'000 / StreamPace::SLOWDOWN);
    before = batches;
  }
  CHECK(before < 5'000 / StreamPace::SLOWDOWN * 12 / 10);
}

TEST("a stall slows streams for a tenth of a second at most, also if no request comes after it") {
  StreamPace pace = latePace();
  CHECK(pace.wait().isLate());
  pace.wait().endRound({START_NS + RequestWait::LATE_NS_MAX, 50 * MS, 100});
  CHECK(!pace.wait().isLate());
}

TEST("a receiver asks for no rest unless its requests are late, and then shares one sixteenth among all senders") {
  CHECK(StreamPace().received(WORK_NS, START_NS) == 0);
  StreamPace pace = latePace();
  const uint64_t first = pace.received(WORK_NS, START_NS);
  CHECK(first > 0 && pace.received(WORK_NS, START_NS) == first + WORK_NS * StreamPace::SLOWDOWN);
}

TEST("no amount of work is followed by a rest of more than half a second") {
  StreamPace pace = latePace();
  pace.sent(10'000, 3'000 * MS, START_NS);
  CHECK(pace.openAtNs() == START_NS + 500 * MS);
  for (int i = 0; i < 1'000; i++) CHECK(pace.received(WORK_NS, START_NS) <= 500 * MS);
}

TEST("an operator's limit holds, and a new one ends the rest of the old one") {
  Thread thread;
  thread.pace.set(false, 1'000'000);
  CHECK(thread.second() / 10 == 10);
  StreamPace pace;
  pace.set(false, 10);
  pace.sent(10'000, 0, START_NS);
  pace.set(false, 10);
  CHECK(pace.openAtNs() > START_NS + 999'000 * MS);
  pace.set(false, 1'000'000);
  CHECK(pace.openAtNs() <= START_NS);
}

TEST("the kernel's run delay is read, and is 0 if its text is malformed") {
  CHECK(henge::runDelayOf("2104558 391022 17\n") == 391'022);
  for (const char* text : {"", " ", "12", "1 x 3", "1 -5 3", "1 99999999999999999999999 1"})
    CHECK(henge::runDelayOf(text) == 0);
}

TEST_MAIN
