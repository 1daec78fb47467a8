// Sends this node's items to other nodes: for moves, catch-up, repair and failovers. JavaScript decides what is sent
// (src/cluster/worker/item-stream.ts). It orders one *run* of a stream at a time, and gets one response:
//
//   begin() ─▶ a probe ─▶ batch, batch, ... ─▶ all have responses ─▶ the probe's response, with a report
//
// A probe is ITEMS without items. Its id names the run, and its round trip is the network's delay. A run ends when its
// time is over, the walk is complete, or a batch is refused. The report says where the next run must begin.
// Two things hold batches back: the queue on the link (stream_window.h), and for moves the pace (stream_pace.h).
//
// A step of the walk writes records straight into a frame, and sends that frame at once. So no batch is older than the
// clear marks that go ahead of it (docs/internals/replication.md, rule 16). Requests run between the steps.
#pragma once

#include <deque>
#include <functional>
#include <list>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "../sessions/session.h"
#include "stream_pace.h"
#include "stream_share.h"
#include "stream_window.h"

namespace henge {

// Slots whose items are sent if they were written at `sinceMs` or later.
struct Portion {
  std::string slots;
  uint64_t sinceMs = 0;
};

// Where a walk stands. It visits all portions of a segment before the next segment.
struct WalkPosition {
  uint32_t segment = 0;
  uint32_t portion = 0;
  uint64_t cursor = 0;   // the collector's
  uint64_t records = 0;  // items and tombstones before this position
};

// src/store/streams.ts describes the fields of these two.
struct StreamOrder {
  uint32_t epoch = 0;
  std::vector<Portion> portions;
  bool isHotOnly = false;
  uint64_t replicatedAfterMs = UINT64_MAX;
  WalkPosition from;
  uint32_t forMs = 0;
  uint32_t window = 1;
  uint32_t stepBytes = 0;
  uint32_t batchBytes = 0;
  bool isPaced = false;
  bool isUrgent = false;
  bool awaitsProbe = false;
};

struct StreamReport {
  WalkPosition next;
  bool isComplete = false;
  uint64_t items = 0;
  uint64_t bytes = 0;
  uint64_t roundTripNs = 0;
};

// The response to a request of JavaScript, or to a run.
struct LinkResponse {
  LinkReply reply;
  std::optional<StreamReport> report;
};

class Streams {
 public:
  // Writes a frame to a link, behind the frames in its outbox.
  using Send = std::function<void(int32_t connection, std::string_view frame)>;

  Streams(Worker& worker, Session& session, Clock clock, Send send);
  // `busyNs` tells for how long the calling thread has worked, and `delayedNs` for how long it has waited for a
  // processor. Without them no request is late.
  void useThreadClocks(Clock busyNs, Clock delayedNs);

  // Returns the id that the run's response will have. 0: there is no link, or too much is under way.
  uint32_t begin(int32_t connection, StreamOrder order);
  // The run sends no further batch.
  void stop(int32_t connection, uint32_t id);
  void setPace(bool isPaused, uint64_t bytesPerSecond) { pace_.set(isPaused, bytesPerSecond); }
  // All responses that came on links, except those to batches.
  std::vector<LinkResponse> takeResponses();
  bool hasResponses() const { return !responses_.empty(); }

  // Runs the streams, once in each round. True: a step is due, so the driver must not wait.
  bool runRound();
  // When the next step or the end of a run is due; UINT64_MAX: not before a response comes.
  uint64_t dueAtNs() const;

 private:
  struct Batch {
    uint32_t id;
    WalkPosition from;
    StreamWindow::Sent sent;
  };
  // The runs on one link share a window, and its urgent runs another one. It outlasts them for a moment.
  struct Flow {
    StreamWindow window;
    size_t runs = 0;
    uint64_t expiresAtNs = 0;  // if it has no runs
  };
  struct Run {
    StreamOrder order;
    Flow* flow = nullptr;
    LinkReply reply;  // of the probe, with the status of the first refusal
    StreamReport report;
    uint64_t beganAtNs = 0;
    uint64_t replicatedBeforeMs = 0;
    bool isProbed = false;
    bool isOver = false;  // no further batch is sent
    Rest rest;
    std::deque<Batch> underWay;  // the receiver responds to them in order

    uint64_t endsAtNs() const;
  };

  uint64_t received(uint64_t workNs);
  Flow& flowOf(int32_t connection, bool isUrgent);
  void reserveShare(const Run& run, uint64_t probeNs, uint64_t nowNs);
  void measureWait();
  void stepDue();
  void hearAll();
  bool hear(Run& run, LinkReply& reply);
  void endRuns();
  uint64_t stepAtNs(const Run& run) const;
  void step(Run& run);
  void fill(const StreamOrder& order, size_t batchBytes, uint64_t replicatedBeforeMs, WalkPosition* at);
  uint64_t replicatedBeforeMs(int32_t connection);
  uint32_t seek(const StreamOrder& order, WalkPosition* at) const;

  Worker& worker_;
  Session& session_;
  const Clock clock_;
  const Send send_;
  Clock busyNs_ = [] { return uint64_t{0}; };
  Clock delayedNs_ = [] { return uint64_t{0}; };
  uint64_t measuresUntilNs_ = 0;  // 0: no items move, so the wait of requests is not measured
  StreamPace pace_;
  StreamShare share_;
  // By connection and urgency.
  std::map<std::pair<int32_t, bool>, Flow> flows_;
  std::list<Run> runs_;  // the one that has waited longest for a step comes first
  std::vector<LinkResponse> responses_;
  Collected frame_;                     // of the current step: the head of ITEMS, and records
  uint64_t requestsAtRound_ = 0;        // that this worker had served at the last run
  std::optional<uint64_t> dueSinceNs_;  // the end of the last run, if it left a step due
};

}  // namespace henge
