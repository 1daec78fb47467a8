// What the window of streams promises, on a model of a bottleneck: a short queue, a used link, and progress.
#include "../server/streams/stream_window.h"

#include <deque>
#include <random>
#include <vector>

#include "support/check.h"

using henge::StreamWindow;

namespace {

constexpr uint64_t MS = StreamWindow::MS;
constexpr uint64_t STEP_NS = MS / 10;

// A stream in runs, as in streams.cc.
struct Sender {
  StreamWindow window;
  uint64_t runEndsAtNs;
  bool hasBegun = false;
};

struct Result {
  double used;  // the streams' share of the link's rate
  double slow;  // the share of the time with a queue of 30 ms or more
  double meanMs;
};

// One queue without a limit, which all senders and other writes share.
struct Bottleneck {
  struct Frame {
    uint64_t respondedAtNs;
    Sender* sender;  // nullptr: a write
    StreamWindow::Sent sent;
  };

  uint64_t megabits;
  uint64_t roundTripMs;
  size_t itemBytes;
  size_t writesBytesMax = 0;  // that other writes keep under way
  bool areWritesOnLink = true;
  uint64_t stalledMs = 0;  // of each 100, in which the receiver does not run
  uint64_t jitterMs = 0;
  std::deque<Sender> senders;
  std::deque<Frame> frames;
  std::minstd_rand random;
  uint64_t nowNs = 1'000 * MS;
  uint64_t freeAtNs = 0;
  size_t writesBytes = 0;
  uint64_t movedBytes = 0;

  // The senders begin one after the other, so the later ones find a queue.
  Bottleneck(uint64_t rate, uint64_t ms, uint64_t count = 1, size_t bytes = 100, bool isUrgent = false)
      : megabits(rate), roundTripMs(ms), itemBytes(bytes) {
    for (uint64_t i = 0; i < count; i++) senders.push_back({{isUrgent, ms * MS}, nowNs + i * 70 * MS});
  }

  void put(Sender* sender, const StreamWindow::Sent& sent) {
    freeAtNs = std::max(freeAtNs, nowNs) + sent.bytes * 8'000 / megabits;
    frames.push_back({freeAtNs + roundTripMs * MS + random() % (jitterMs * MS + 1), sender, sent});
  }

  void hear(const Frame& frame) {
    if (frame.sender == nullptr) {
      writesBytes -= frame.sent.bytes;
      return;
    }
    StreamWindow& window = frame.sender->window;
    movedBytes += frame.sent.bytes;
    if (frame.sent.bytes > 0) return window.noteResponse(frame.sent, areWritesOnLink ? writesBytes : 0, nowNs);
    window.probed(nowNs - frame.sent.atNs, nowNs);
    frame.sender->runEndsAtNs = nowNs + std::clamp(16 * window.baseNs(), 200 * MS, 4'000 * MS);
  }

  void step(Sender& sender) {
    StreamWindow& window = sender.window;
    if (nowNs >= sender.runEndsAtNs) {
      if (window.batches() > 0) return;
      put(&sender, {0, 0, nowNs});
      sender.runEndsAtNs = UINT64_MAX;
      sender.hasBegun = true;
    }
    while (sender.hasBegun && window.openAtNs() <= nowNs) {
      const size_t items = std::min<size_t>(window.batchBytes(), 192 * 1024) / itemBytes;
      put(&sender, window.send(std::max<size_t>(1, items) * itemBytes, nowNs));
    }
  }

  Result run(uint64_t ms) {
    uint64_t slowNs = 0;
    uint64_t queuedNs = 0;
    movedBytes = 0;
    for (const uint64_t untilNs = nowNs + ms * MS; nowNs < untilNs; nowNs += STEP_NS) {
      const bool isRunning = nowNs / MS % 100 >= stalledMs;
      for (; isRunning && !frames.empty() && frames.front().respondedAtNs <= nowNs; frames.pop_front())
        hear(frames.front());
      for (; writesBytes < writesBytesMax; writesBytes += 10'000) put(nullptr, {10'000, 0, nowNs});
      for (Sender& sender : senders) step(sender);
      queuedNs += std::max(freeAtNs, nowNs) - nowNs;
      if (freeAtNs >= nowNs + 30 * MS) slowNs += STEP_NS;
    }
    const auto share = [ms](uint64_t ns) { return static_cast<double>(ns) / static_cast<double>(ms * MS); };
    return {share(movedBytes * 8'000 / megabits), share(slowNs), share(queuedNs) * STEP_NS / MS};
  }
};

}  // namespace

TEST("streams use a capped link and keep its queue short, also if many share it") {
  for (const uint64_t megabits : {10U, 100U, 1'000U}) {
    for (const uint64_t senders : {1U, 5U, 10U}) {
      const Result result = Bottleneck(megabits, 2, senders).run(30'000);
      CHECK(result.used > 0.85 && result.slow < 0.05 && result.meanMs < 20);
    }
  }
}

TEST("senders rest if one item of each is too much") {
  const Result result = Bottleneck(10, 2, 5, 10'000).run(30'000);
  CHECK(result.used > 0.7 && result.slow < 0.1);
}

TEST("items that take long on the wire leave the link free for most of the time") {
  for (const uint64_t megabits : {10U, 100U}) {
    const Result result = Bottleneck(megabits, 2, 1, 1'000'000).run(30'000);
    CHECK(result.used > 0.2 && result.slow < 0.3);
  }
}

TEST("streams fill a link with a round trip of 200 ms") {
  for (const uint64_t megabits : {10U, 100U}) {
    for (const uint64_t senders : {1U, 5U}) {
      Bottleneck link(megabits, 200, senders);
      link.run(5'000);
      const Result result = link.run(30'000);
      CHECK(result.used > 0.75 && result.slow < 0.2);
    }
  }
}

TEST("jitter is not taken for a queue") {
  for (const uint64_t roundTripMs : {2U, 200U}) {
    Bottleneck link(100, roundTripMs);
    link.jitterMs = 15 + roundTripMs / 8;
    CHECK(link.run(30'000).used > 0.5);
  }
}

TEST("a stream gets a share of a link that writes fill, also those of other workers") {
  for (const size_t bytes : {300'000U, 4'000'000U}) {
    for (const bool areWritesOnLink : {true, false}) {
      Bottleneck link(100, 2);
      link.writesBytesMax = bytes;
      link.areWritesOnLink = areWritesOnLink;
      const double used = link.run(30'000).used;
      CHECK(used > 0.04 && used < 0.5);
    }
  }
}

TEST("a stream follows a link that becomes narrower, or longer") {
  Bottleneck link(1'000, 2);
  link.run(3'000);
  link.megabits = 10;
  link.run(5'000);
  CHECK(link.run(5'000).slow == 0);
  link.roundTripMs = 200;
  link.run(5'000);
  CHECK(link.run(5'000).used > 0.7);
}

TEST("batches on a fast link are long at once, and stay so if the receiver stalls") {
  Bottleneck link(10'000, 0);
  link.run(1);
  CHECK(link.senders[0].window.batchBytes() >= 192 * 1024);
  link.stalledMs = 90;
  CHECK(link.run(5'000).used > 0.1);
}

TEST("urgent streams take the whole link, but leave no queue of seconds") {
  Bottleneck link(10, 2, 3, 100, true);
  link.run(5'000);
  const Result result = link.run(10'000);
  CHECK(result.used > 0.95 && result.meanMs < 400);
}

TEST_MAIN
