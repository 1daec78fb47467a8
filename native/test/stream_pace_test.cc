// What the pace of streams promises: a share of the thread's time and a limit of bytes, for all streams together.
#include "../server/streams/stream_pace.h"

#include "../server/io/cpu_pressure.h"
#include "support/check.h"

using henge::StreamPace;

namespace {

constexpr uint64_t MS = 1'000'000;
constexpr uint64_t START_NS = 5'000 * MS;

// The steps of 0.2 ms and 10,000 bytes that fit into a second, if the timer of each rest fires `lateNs` late.
uint64_t stepsInASecond(StreamPace pace, uint64_t lateNs = 0, bool isCrowded = false) {
  constexpr uint64_t WORK_NS = MS / 5;
  uint64_t steps = 0;
  for (uint64_t nowNs = START_NS; nowNs < START_NS + 1'000 * MS; steps++) {
    pace.spend(10'000, WORK_NS, nowNs, isCrowded);
    nowNs += WORK_NS;
    if (pace.openAtNs() > nowNs) nowNs = pace.openAtNs() + lateNs;
  }
  return steps;
}

StreamPace paceOf(uint64_t bytesPerSecond, uint32_t share) {
  StreamPace pace;
  pace.set(false, bytesPerSecond, share);
  return pace;
}

}  // namespace

TEST("streams take their share of the time, also if timers fire late") {
  CHECK(stepsInASecond(paceOf(0, StreamPace::WHOLE)) == 5'000);
  CHECK(stepsInASecond(paceOf(0, 250)) / 10 == 125);
  CHECK((stepsInASecond(paceOf(0, 250), MS) + 5) / 10 == 125);
}

TEST("the stricter of limit and share holds") {
  CHECK(stepsInASecond(paceOf(1'000'000, 250)) / 10 == 10);
  CHECK(stepsInASecond(paceOf(1'000'000'000, 100)) / 10 == 50);
}

TEST("a step during which the node stood still is followed by a rest of half a second at most") {
  StreamPace pace = paceOf(0, 100);
  pace.spend(10'000, 3'000 * MS, START_NS, false);
  CHECK(pace.openAtNs() <= START_NS + 500 * MS);
}

TEST("a new limit ends the rest of the old one, and the same limit does not") {
  StreamPace pace = paceOf(10, StreamPace::WHOLE);
  pace.spend(10'000, 0, START_NS, false);
  pace.set(false, 10, 500);
  CHECK(pace.openAtNs() > START_NS + 999'000 * MS);
  pace.set(false, 1'000'000, 500);
  CHECK(pace.openAtNs() <= START_NS);
}

TEST("a crowded machine leaves streams a sixteenth of the time, but only while clients are served") {
  CHECK(stepsInASecond(paceOf(0, 250), 0, true) / 10 == 31);
  CHECK(stepsInASecond(paceOf(0, StreamPace::WHOLE), 0, true) == 5'000);
}

TEST("the kernel's counts of threads and processors are read, and are 0 if their text is malformed") {
  CHECK(henge::runnableOf("0.20 0.18 0.12 13/80 11206\n") == 13);
  CHECK(henge::processorsOf("0\n") == 1);
  CHECK(henge::processorsOf("0-3,6,8-11\n") == 9);
  for (const char* text : {"", "/", "x y/z", "3-", "5-2", "99999999999999999999999/1"}) {
    CHECK(henge::runnableOf(text) == 0 && henge::processorsOf(text) == 0);
  }
}

TEST_MAIN
