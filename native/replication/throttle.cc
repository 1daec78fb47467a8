#include "throttle.h"

#include <algorithm>
#include <utility>

namespace henge {

namespace {

constexpr uint64_t HOLD_QUEUE_MS = 100;
// Limits of the queue. A seal must drain within 750 ms, and a write at `quorum` has a second.
constexpr uint64_t AWAITED_QUEUE_MS = 300;
constexpr uint64_t QUEUE_MS = 500;
// A queue that has stood for a short time only may be a burst, which the link carries in the end.
constexpr uint64_t BURST_MS = 5'000;
constexpr uint64_t BURST_QUEUE_MS = 2'500;
// Bursts may keep the link late for so many times as long as it is not.
constexpr uint64_t RECOVERY_FACTOR = 9;
// Slowed writers empty the queue too. So bursts are allowed again only when none was slowed for this time.
constexpr uint64_t CALM_MS = 1'000;
// A response is held for so long, and at most for half of its deadline. An idle worker notices that a tick later.
constexpr uint64_t HOLD_MS_MAX = 400;
constexpr uint64_t IDLE_TICK_MS = 100;
constexpr size_t HELD_VALUE_BYTES_MAX = 1'024;
constexpr uint64_t LOOK_MS = 20;
// So few bytes did not cause the queue: other workers, reads or other processes fill the link.
constexpr size_t HARMLESS_BYTES = 4 * 1024;
// A delete needs no turn of its own if its connection's writes on the link are so many times as large on average.
constexpr size_t DELETE_FACTOR = 16;
// A copy that stands still slows nobody. Retransmissions on a full link cause shorter silences.
constexpr uint64_t SILENT_MS = 1'500;
// Time to find a slow node, to demote it and to bypass it.
constexpr uint64_t DEMOTION_MS = 15'000;
// Small writes can fill the ring long before a queue stands. Catch-up sends the rest, unless it falls so far behind.
constexpr uint64_t MISSED_MS_MAX = 1'000;

bool isUpTo(uint32_t id, uint32_t lastId) { return static_cast<int32_t>(id - lastId) <= 0; }

}  // namespace

Throttle::Overrun* Throttle::overrunOf(int link) {
  const auto isIt = [link](const Overrun& one) { return one.link->handle() == link; };
  const auto found = std::find_if(overruns_.begin(), overruns_.end(), isIt);
  return found == overruns_.end() ? nullptr : &*found;
}

uint8_t Throttle::ruleOf(const Link& link) const {
  const auto found = rules_.find(link.node());
  return found == rules_.end() ? uint8_t{0} : found->second;
}

int Throttle::charge(const Asker& asker, uint16_t slot, const Written& written, uint64_t nowMs) {
  const int32_t connection = asker.connection;
  int holder = -1;
  bool isPaused = false;
  for (uint8_t i = 0; i < written.linkCount; i++) {
    Overrun* overrun = overrunOf(written.links[i]);
    if (overrun == nullptr || overrun->rule == 0) continue;
    if ((overrun->rule & Throttling::AWAITED) == 0 && isSpared(written, slot, nowMs)) continue;
    Link& link = *overrun->link;
    const UnderWay& frame = link.queue().back();
    Writer& writer = overrun->writers[connection];
    overrun->charges.push_back({frame.id, frame.bytes, connection});
    overrun->chargedBytes += frame.bytes;
    writer.isHurried = asker.deadlineMs <= nowMs + BURST_QUEUE_MS;
    if (overrun->roomBytes >= 0 || !mayBurst(*overrun, writer)) overrun->roomBytes -= frame.bytes;
    overrun->credit.requests -= 2;
    overrun->credit.bytes -= int64_t{2} * frame.bytes;
    writer.bytes += frame.bytes;
    writer.writes++;
    // At least half of the mean, so the others have less than half of the link.
    writer.isHeavy = 2 * writer.bytes * overrun->writers.size() >= overrun->chargedBytes &&
                     overrun->chargedBytes > HARMLESS_BYTES;
    if (!writer.isHeavy) continue;
    if (!mayBurst(*overrun, writer) && link.queuedBytes() - frame.bytes > link.meter().bytesFor(HOLD_QUEUE_MS)) {
      holder = link.handle();
      overrun->slowedAtMs = nowMs;
    }
    if (!isFullFor(*overrun, writer)) continue;
    isPaused = true;
    link.meter().keepStanding(nowMs);
  }
  if (isPaused || holder >= 0) slowedWrites_++;
  return holder;
}

// Whether the copies that keep up are a quorum.
bool Throttle::isSpared(const Written& written, uint16_t slot, uint64_t nowMs) const {
  uint32_t quick = 0;
  for (uint8_t i = 0; i < written.linkCount; i++) {
    if ((written.voters >> i & 1) != 0 && !links_[written.links[i]]->meter().isStanding(nowMs)) quick++;
  }
  return quick >= copies_.links.acksFor(WriteLevel::QUORUM, slot);
}

bool Throttle::hold(int link, Pending pending, uint64_t nowMs) {
  const uint64_t halfMs = (pending.asker.deadlineMs - std::min(pending.asker.deadlineMs, nowMs)) / 2;
  if (pending.asker.askers == nullptr || halfMs <= IDLE_TICK_MS || pending.value.size() > HELD_VALUE_BYTES_MAX)
    return false;
  Overrun& overrun = *overrunOf(link);
  const uint64_t untilMs = nowMs + std::min(HOLD_MS_MAX, halfMs - IDLE_TICK_MS);
  overrun.held.push_back({overrun.charges.back().id, untilMs, std::move(pending)});
  return true;
}

bool Throttle::mayBurst(const Overrun& overrun, const Writer& writer) {
  const Link& link = *overrun.link;
  return writer.isHurried && !overrun.isLasting && link.queuedBytes() < link.meter().bytesFor(BURST_QUEUE_MS);
}

// Heavy writers leave a quarter of the link's limits to the others, so that no write is missed.
bool Throttle::isNearLimits(const Link& link) const {
  return size_t{3} * copies_.links.room(link.handle()) < link.queue().size() ||
         link.outstandingBytes() > Link::OUTSTANDING_BYTES_MAX / 4 * 3;
}

// A link may fill while it slows nobody. It then gets its last quarter back at half of its rate, as in makeRoom().
bool Throttle::isFullFor(const Overrun& overrun, const Writer& writer) const {
  const Link& link = *overrun.link;
  if (overrun.roomBytes < 0 && !mayBurst(overrun, writer)) return true;
  if (!isNearLimits(link)) return false;
  return overrun.credit.requests <= 0 || overrun.credit.bytes <= 0 ||
         !copies_.links.canSend(static_cast<uint32_t>(link.handle()));
}

bool Throttle::pauses(int32_t connection, size_t deleteBytes) const {
  return std::any_of(overruns_.begin(), overruns_.end(), [&](const Overrun& overrun) {
    if (overrun.rule == 0) return false;
    const auto found = overrun.writers.find(connection);
    if (found == overrun.writers.end()) return false;
    const Writer& writer = found->second;
    const bool isSmall = deleteBytes > 0 && DELETE_FACTOR * deleteBytes * writer.writes <= writer.bytes;
    if (isSmall && !isNearLimits(*overrun.link)) return false;
    return writer.isHeavy && isFullFor(overrun, writer);
  });
}

void Throttle::heard(Link& link, uint32_t id, Traffic acknowledged) {
  Overrun* overrun = overrunOf(link.handle());
  if (overrun == nullptr) return;
  for (; !overrun->charges.empty() && isUpTo(overrun->charges.front().id, id); overrun->charges.pop_front()) {
    const Charge& charge = overrun->charges.front();
    overrun->chargedBytes -= charge.bytes;
    Writer& writer = overrun->writers[charge.connection];
    writer.bytes -= charge.bytes;
    if (--writer.writes == 0) overrun->writers.erase(charge.connection);
  }
  for (; !overrun->held.empty() && isUpTo(overrun->held.front().id, id); overrun->held.pop_front())
    respond_(overrun->held.front().pending);
  makeRoom(*overrun, static_cast<size_t>(acknowledged.bytes));
  Traffic& credit = overrun->credit;
  credit.requests = std::min<int64_t>(credit.requests, 0) + acknowledged.requests;
  credit.bytes = std::min<int64_t>(credit.bytes, 0) + acknowledged.bytes;
  if (!isNearLimits(link)) credit = {};
}

// A queue above its limit shrinks at half of the link's rate, so that writers never stand still for long.
void Throttle::makeRoom(Overrun& overrun, size_t acknowledgedBytes) {
  const QueueMeter& meter = overrun.link->meter();
  const uint64_t queueMs = (overrun.rule & Throttling::AWAITED) != 0 ? AWAITED_QUEUE_MS : QUEUE_MS;
  const auto free = static_cast<int64_t>(meter.bytesFor(queueMs) - overrun.link->queuedBytes());
  const int64_t earned = std::min<int64_t>(overrun.roomBytes, 0) + static_cast<int64_t>(acknowledgedBytes / 2);
  overrun.roomBytes = std::max(free, earned);
}

void Throttle::forget(const Link& link) {
  Overrun* overrun = overrunOf(link.handle());
  if (overrun == nullptr) return;
  for (const Held& held : overrun->held) respond_(held.pending);
  overruns_.erase(overruns_.begin() + (overrun - overruns_.data()));
}

size_t Throttle::held() const {
  size_t count = 0;
  for (const Overrun& overrun : overruns_) count += overrun.held.size();
  return count;
}

size_t Throttle::heldOf(int32_t connection) const {
  size_t count = 0;
  for (const Overrun& overrun : overruns_) {
    for (const Held& held : overrun.held) count += held.pending.asker.connection == connection ? 1 : 0;
  }
  return count;
}

// Whether most other links are clear, so that the fault is not this node's.
bool Throttle::isAloneSlow(const Link& link, uint64_t nowMs) const {
  int clear = 0;
  for (const std::unique_ptr<Link>& other : links_) {
    if (other != nullptr && other.get() != &link) clear += other->isClear(nowMs) ? 1 : -1;
  }
  return clear > 0;
}

bool Throttle::missesTooMuch(const Link& link) const {
  return (ruleOf(link) & Throttling::AWAITED) != 0 ||
         copies_.peers.owedSinceMs(link.node()) + MISSED_MS_MAX < nowMs(view_);
}

void Throttle::judge(Overrun& overrun, uint64_t nowMs) {
  const Link& link = *overrun.link;
  const uint64_t passedMs = nowMs - std::exchange(overrun.judgedAtMs, nowMs);
  overrun.lateMs = link.meter().isLate() && link.queuedBytes() > 0
                       ? std::min(overrun.lateMs + passedMs, BURST_MS)
                       : overrun.lateMs - std::min(overrun.lateMs, RECOVERY_FACTOR * passedMs);
  overrun.isLasting = overrun.lateMs == BURST_MS || (overrun.isLasting && nowMs < overrun.slowedAtMs + CALM_MS);
  const uint8_t rule = ruleOf(link);
  const bool mayBeDemoted = (rule & Throttling::REPLACEABLE) != 0 && nowMs < overrun.demotedByMs;
  const bool isSilent = nowMs > link.meter().heardAtMs() + SILENT_MS;
  overrun.rule = isSilent || (mayBeDemoted && isAloneSlow(link, nowMs)) ? uint8_t{0} : rule;
  const auto isOver = [&](const Held& held) { return overrun.rule == 0 || nowMs >= held.untilMs; };
  for (const Held& held : overrun.held) {
    if (isOver(held)) respond_(held.pending);
  }
  overrun.held.erase(std::remove_if(overrun.held.begin(), overrun.held.end(), isOver), overrun.held.end());
}

void Throttle::lookAtLinks(uint64_t nowMs) {
  lookAtMs_ = nowMs + LOOK_MS;
  for (const std::unique_ptr<Link>& link : links_) {
    if (link == nullptr) continue;
    if (link->takeOverflow() && missesTooMuch(*link)) link->meter().keepStanding(nowMs);
    if (!link->meter().isStanding(nowMs)) {
      forget(*link);
      continue;
    }
    Overrun* overrun = overrunOf(link->handle());
    if (overrun == nullptr) {
      overrun = &overruns_.emplace_back();
      overrun->link = link.get();
      overrun->demotedByMs = nowMs + DEMOTION_MS;
      overrun->judgedAtMs = nowMs;
      makeRoom(*overrun, 0);
    }
    judge(*overrun, nowMs);
  }
  // No demotion helps if most links are overrun, even if some of them recover.
  const auto isUp = [](const std::unique_ptr<Link>& link) { return link != nullptr; };
  if (overruns_.size() < 2 || 2 * overruns_.size() <= size_t(std::count_if(links_.begin(), links_.end(), isUp))) return;
  for (Overrun& overrun : overruns_) overrun.demotedByMs = 0;
}

}  // namespace henge
