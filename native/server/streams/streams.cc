#include "streams.h"

#include <algorithm>
#include <numeric>

#include "../../protocol/peer/requests.h"
#include "../../store/bytes.h"
#include "../../store/slot_bits.h"

namespace henge {

namespace {

constexpr auto OK = static_cast<uint8_t>(protocol::Status::OK);
constexpr size_t HEAD_BYTES = protocol::REQUEST_HEADER_BYTES + sizeof(uint32_t);
// Far more than one for each peer and one for each PULL.
constexpr size_t RUNS_MAX = 1'024;
// A frame that a large item has grown beyond this is freed.
constexpr size_t KEPT_FRAME_BYTES_MAX = 2 * 1024 * 1024;
// Of one flow. Both flows of a link leave room for its other requests.
constexpr size_t FLOW_BATCHES_MAX = Link::OWN_REQUESTS_MAX * 3 / 8;
// A window is kept for the next leg of a move, which begins a few round trips later.
constexpr uint64_t FLOW_IDLE_NS = 3'000 * NANOSECONDS_PER_MS;
// The end of a run empties the window, which costs a round trip. So a run lasts many, within a limit for its report.
constexpr uint64_t RUN_ROUND_TRIPS = 16;
constexpr uint64_t LONG_RUN_NS_MAX = 4'000 * NANOSECONDS_PER_MS;
// A step that finds few items ends after this time, which a request may have to wait.
constexpr uint64_t STEP_NS = 250'000;
// Calls of the collector in a step. This limit is for the simulator, where time stands still during a step.
constexpr uint32_t COLLECTS_MAX = 1'024;
// A run has one step. After a long round of requests it has more, for this part of the round's time.
constexpr uint64_t ROUND_PARTS = 4;
// Items are large if a step has fewer of them than of this size. They cost little for their bytes.
constexpr size_t LARGE_ITEM_BYTES = 256;
// Measuring the wait of requests costs two system calls a round. It goes on for this long after the last batch.
constexpr uint64_t MEASURED_NS = 2 * Rest::WORK_NS_MAX;
// Rest after a step that got nowhere, because another worker holds the segment's lock.
constexpr uint64_t LOCKED_REST_NS = Rest::CREDIT_NS + NANOSECONDS_PER_MS;

void appendHead(std::string* frame, uint32_t epoch) {
  char extras[sizeof epoch];
  store(extras, epoch);
  appendRequest(frame, 0, protocol::Opcode::ITEMS, 0, {extras, sizeof extras}, {}, {});
}

bool isSame(const WalkPosition& a, const WalkPosition& b) {
  return a.segment == b.segment && a.portion == b.portion && a.cursor == b.cursor;
}

}  // namespace

// The rest after its last batch belongs to the run, because the next one knows nothing of it.
uint64_t Streams::Run::endsAtNs() const {
  const uint64_t longNs = std::min(flow->window.baseNs() * RUN_ROUND_TRIPS, LONG_RUN_NS_MAX);
  return std::max(beganAtNs + std::max(order.forMs * NANOSECONDS_PER_MS, longNs), rest.untilNs());
}

Streams::Streams(Worker& worker, Session& session, Clock clock, Send send)
    : worker_(worker), session_(session), clock_(std::move(clock)), send_(std::move(send)) {}

void Streams::useThreadClocks(Clock busyNs, Clock delayedNs) {
  busyNs_ = std::move(busyNs);
  delayedNs_ = std::move(delayedNs);
  session_.follower().usePace(busyNs_, [this](uint64_t workNs) { return received(workNs); });
}

uint64_t Streams::received(uint64_t workNs) {
  const uint64_t nowNs = clock_();
  measuresUntilNs_ = nowNs + MEASURED_NS;
  return pace_.received(workNs, nowNs);
}

void Streams::measureWait() {
  const uint64_t nowNs = clock_();
  // Replicated writes do not count. No client waits for those of a receiver that has no vote yet.
  const Durations& replicated = worker_.counters().durations[static_cast<size_t>(Timed::REPLICATE)];
  const uint64_t others = std::accumulate(std::begin(replicated.microseconds), std::end(replicated.microseconds), 0ULL);
  pace_.wait().endRound({nowNs, busyNs_() + delayedNs_(), worker_.counters().requests - others});
  if (nowNs < measuresUntilNs_) return;
  measuresUntilNs_ = 0;
  pace_.wait().forget();
}

uint32_t Streams::begin(int32_t connection, StreamOrder order) {
  std::string probe;
  appendHead(&probe, order.epoch);
  const uint32_t id = runs_.size() < RUNS_MAX ? session_.request(connection, std::move(probe)) : 0;
  if (id == 0) return 0;
  Run& run = runs_.emplace_back();
  run.order = std::move(order);
  run.flow = &flowOf(connection, run.order.isUrgent);
  run.flow->runs++;
  run.reply = {connection, id, OK, "", ""};
  run.report.next = run.order.from;
  run.beganAtNs = clock_();
  if (run.order.replicatedAfterMs != UINT64_MAX) run.replicatedBeforeMs = replicatedBeforeMs(connection);
  return id;
}

// No older write is still in flight to the connection's node, which might refuse it after the stream has ended.
uint64_t Streams::replicatedBeforeMs(int32_t connection) {
  const PeerStatus& peers = worker_.copies().peers;
  const uint64_t stampedMs = peers.stampedBeforeMs();
  return std::min(stampedMs, peers.inFlightSinceMs(session_.connections().find(connection)->node));
}

Streams::Flow& Streams::flowOf(int32_t connection, bool isUrgent) {
  const uint64_t nowNs = clock_();
  for (auto one = flows_.begin(); one != flows_.end();)
    one = one->second.runs == 0 && one->second.expiresAtNs <= nowNs ? flows_.erase(one) : std::next(one);
  const StreamWindow fresh(isUrgent, session_.heartbeats().shortestRoundTripNs(connection));
  return flows_.try_emplace({connection, isUrgent}, Flow{fresh}).first->second;
}

void Streams::stop(int32_t connection, uint32_t id) {
  for (Run& run : runs_) {
    if (run.reply.connection == connection && run.reply.requestId == id) run.isOver = true;
  }
}

std::vector<LinkResponse> Streams::takeResponses() {
  hearAll();
  return std::exchange(responses_, {});
}

void Streams::hearAll() {
  for (LinkReply& reply : session_.leader().takeReplies()) {
    const bool isOfRun = std::any_of(runs_.begin(), runs_.end(), [&](Run& run) { return hear(run, reply); });
    if (!isOfRun) responses_.push_back({std::move(reply), std::nullopt});
  }
}

// False: the response is not for this run.
bool Streams::hear(Run& run, LinkReply& reply) {
  if (reply.connection != run.reply.connection) return false;
  WalkPosition from = run.order.from;
  StreamWindow& window = run.flow->window;
  const uint64_t nowNs = clock_();
  if (reply.requestId == run.reply.requestId) {
    run.isProbed = true;
    window.probed(nowNs - run.beganAtNs, nowNs);
    reserveShare(run, nowNs - run.beganAtNs, nowNs);
    // A slow probe must not use up the run's time, or the stream would get nowhere.
    run.beganAtNs = nowNs;
  } else {
    const auto isOfReply = [&](const Batch& batch) { return batch.id == reply.requestId; };
    const auto batch = std::find_if(run.underWay.begin(), run.underWay.end(), isOfReply);
    if (batch == run.underWay.end()) return false;
    if (run.order.isPaced && reply.status == OK && reply.value.size() >= sizeof(uint32_t))
      run.rest.extend(batch->sent.atNs + std::min<uint64_t>(load<uint32_t>(reply.value.data()), Rest::WORK_NS_MAX));
    from = batch->from;
    // The link has already counted off all responses that came with this one.
    const size_t linkBytes = session_.leader().outstandingBytes(reply.connection);
    window.noteResponse(batch->sent, linkBytes - std::min(linkBytes, window.underWayBytes() - batch->sent.bytes),
                        nowNs);
    run.underWay.erase(batch);
  }
  if (reply.status == OK || run.reply.status != OK) return true;
  // The walk goes back. Repeating the refused batch alone would lose items: it may have a floor, which makes the
  // receiver drop the older items that later batches brought (docs/internals/replication.md, rule 14).
  run.reply.status = reply.status;
  run.reply.extras = std::move(reply.extras);
  run.report.next = from;
  run.report.isComplete = false;
  run.isOver = true;
  return true;
}

// A probe waits for no batch of its run, so its delay is that of other traffic.
void Streams::reserveShare(const Run& run, uint64_t probeNs, uint64_t nowNs) {
  share_.measure(worker_.view(), nowNs);
  const uint64_t shortestNs = session_.leader().shortestRoundTripMs(run.reply.connection) * NANOSECONDS_PER_MS;
  const bool isCrowded = probeNs > shortestNs + StreamWindow::TARGET_NS;
  const double bytesPerNs = isCrowded ? share_.bytesPerNs(session_.leader().isOverdue(run.reply.connection)) : 0;
  run.flow->window.reserve(bytesPerNs / static_cast<double>(runs_.size()), probeNs);
}

void Streams::endRuns() {
  const uint64_t nowNs = clock_();
  for (auto run = runs_.begin(); run != runs_.end();) {
    run->isOver = run->isOver || (run->isProbed && nowNs >= run->endsAtNs());
    if (!run->isOver || !run->isProbed || !run->underWay.empty()) {
      ++run;
      continue;
    }
    run->flow->runs--;
    run->flow->expiresAtNs = run->reply.status == LinkReply::LOST ? 0 : nowNs + FLOW_IDLE_NS;
    run->report.roundTripNs = run->flow->window.baseNs();
    responses_.push_back({std::move(run->reply), run->report});
    run = runs_.erase(run);
  }
}

bool Streams::runRound() {
  if (runs_.empty()) dueSinceNs_.reset();
  else stepDue();
  if (measuresUntilNs_ != 0) measureWait();
  return dueSinceNs_.has_value();
}

void Streams::stepDue() {
  hearAll();
  endRuns();
  const uint64_t beganNs = clock_();
  const auto firstDue = [this](uint64_t nowNs) {
    return std::find_if(runs_.begin(), runs_.end(), [&](const Run& run) { return stepAtNs(run) <= nowNs; });
  };
  // Responses to clients leave when the round ends. A step that has just become due lets them go first.
  const bool hasServed = std::exchange(requestsAtRound_, worker_.counters().requests) != worker_.counters().requests;
  const uint64_t untilNs =
      beganNs + std::min((beganNs - dueSinceNs_.value_or(beganNs)) / ROUND_PARTS, Budget::QUANTUM_NS);
  uint64_t nowNs = beganNs;
  for (auto run = firstDue(nowNs); run != runs_.end() && (dueSinceNs_ || !hasServed); run = firstDue(nowNs)) {
    step(*run);
    runs_.splice(runs_.end(), runs_, run);
    nowNs = clock_();
    if (nowNs >= untilNs || nowNs == beganNs) break;
  }
  endRuns();
  dueSinceNs_ = firstDue(nowNs) == runs_.end() ? std::nullopt : std::optional(nowNs);
}

uint64_t Streams::dueAtNs() const {
  uint64_t dueNs = UINT64_MAX;
  for (const Run& run : runs_) {
    dueNs = std::min(dueNs, stepAtNs(run));
    if (run.isProbed && !run.isOver) dueNs = std::min(dueNs, run.endsAtNs());
  }
  return dueNs;
}

uint64_t Streams::stepAtNs(const Run& run) const {
  const StreamWindow& window = run.flow->window;
  // Steps go on for a whole round trip, however few items each of them finds.
  const size_t batchesMax = run.order.window + window.baseNs() / STEP_NS;
  if (run.isOver || run.underWay.size() >= batchesMax || window.batches() >= FLOW_BATCHES_MAX) return UINT64_MAX;
  // On a short link, the work of a batch would be much of the probe's round trip.
  if (!run.isProbed && (run.order.awaitsProbe || (run.order.isPaced && !window.isLong()))) return UINT64_MAX;
  return std::max({run.rest.untilNs(), window.openAtNs(), run.order.isPaced ? pace_.openAtNs() : 0});
}

// HOT: once for each batch. Copies each item once, and allocates only for items that are larger than a batch.
void Streams::step(Run& run) {
  const uint64_t nowNs = clock_();
  const uint64_t busyNs = run.order.isPaced ? busyNs_() : 0;
  if (run.order.isPaced) measuresUntilNs_ = nowNs + MEASURED_NS;
  const WalkPosition from = run.report.next;
  const size_t batchBytes = std::min<size_t>(run.order.batchBytes, run.flow->window.batchBytes());
  fill(run.order, batchBytes, run.replicatedBeforeMs, &run.report.next);
  run.report.isComplete = seek(run.order, &run.report.next) == 0;
  run.isOver = run.report.isComplete;
  std::string& frame = frame_.bytes;
  const size_t bytes = frame.size() - HEAD_BYTES;
  if (bytes == 0 && isSame(from, run.report.next)) run.rest.add(LOCKED_REST_NS, nowNs);
  if (bytes > 0) {
    const uint32_t id = session_.leader().beginOwn(run.reply.connection, frame.size(), 0);
    if (id == 0) {
      run.reply.status = LinkReply::LOST;
      run.isOver = true;
      return;
    }
    store(frame.data(), static_cast<uint32_t>(frame.size() - LENGTH_BYTES));
    store(frame.data() + ID_AT, id);
    run.underWay.push_back({id, from, run.flow->window.send(bytes, clock_())});
    run.report.items += frame_.items;
    run.report.bytes += bytes;
    send_(run.reply.connection, frame);
  }
  if (run.order.isPaced) pace_.sent(bytes, busyNs_() - busyNs, nowNs);
  if (frame.capacity() > KEPT_FRAME_BYTES_MAX) std::string().swap(frame);
}

// Fills the frame from `at` on. An item that is larger than a batch travels alone, because a frame has a limit too.
void Streams::fill(const StreamOrder& order, size_t batchBytes, uint64_t replicatedBeforeMs, WalkPosition* at) {
  const size_t stepBytes = std::min<size_t>(order.stepBytes, batchBytes);
  frame_.bytes.clear();
  frame_.bytes.reserve(HEAD_BYTES + order.batchBytes);
  frame_.items = frame_.records = 0;
  appendHead(&frame_.bytes, order.epoch);
  const uint64_t untilNs = clock_() + STEP_NS;
  for (uint32_t i = 0; i < COLLECTS_MAX; i++) {
    const uint32_t mask = seek(order, at);
    if (mask == 0) break;
    const size_t before = frame_.bytes.size();
    const size_t bytesMax = std::min(before + stepBytes, HEAD_BYTES + batchBytes);
    Extract wanted{at->segment, mask, order.portions[at->portion].sinceMs, bytesMax, order.isHotOnly};
    // A change of expiry is missed until the receiver has the item. So the leg that makes up for it skips nothing.
    if (wanted.sinceMs == 0) wanted.replicatedAfterMs = order.replicatedAfterMs;
    wanted.replicatedBeforeMs = replicatedBeforeMs;
    worker_.collector().collectMore(wanted, at->cursor, &frame_);
    const bool isStuck = frame_.next != 0 && frame_.next == at->cursor;
    at->cursor = frame_.next;
    if (at->cursor == 0) at->portion++;
    const bool isFull = frame_.bytes.size() + stepBytes / 2 > HEAD_BYTES + batchBytes ||
                        frame_.items >= order.stepBytes / LARGE_ITEM_BYTES;
    if (isStuck || isFull || clock_() > untilNs) break;
  }
  at->records += frame_.records;
}

// Skips portions without a slot in their segment; in a large cluster most have none. Returns the mask of the slots at
// the new position, and 0 at the end of the walk.
uint32_t Streams::seek(const StreamOrder& order, WalkPosition* at) const {
  const Geometry& geometry = worker_.view().geometry;
  const uint32_t perSegment = geometry.slotsPerSegment;
  for (; at->segment < geometry.segments; at->segment++, at->portion = 0) {
    for (; at->portion < order.portions.size(); at->portion++) {
      const uint32_t mask = slotsFrom(order.portions[at->portion].slots, at->segment * perSegment, perSegment);
      if (mask != 0) return mask;
    }
  }
  return 0;
}

}  // namespace henge
