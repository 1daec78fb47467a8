#include "throttle.h"

#include <algorithm>
#include <utility>

namespace henge {

namespace {

// The limit of the queue. A seal must drain within 750 ms, and a write at `quorum` has a second.
constexpr uint64_t QUEUE_MS = 200;
// A queue that has stood for a short time only may be a burst, which the link carries in the end.
constexpr uint64_t BURST_MS = 5'000;
constexpr uint64_t BURST_QUEUE_MS = 2'500;
// A burst comes at once. Writes that go on although the oldest one has waited for so long are a flood.
constexpr uint64_t BURST_LAG_MS = 1'000;
// Bursts may keep the link late for so many times as long as it is not.
constexpr uint64_t RECOVERY_FACTOR = 9;
// Slowed writers empty the queue too. So bursts are allowed again only when none was slowed for this time.
constexpr uint64_t CALM_MS = 1'000;
// Above its limit a queue shrinks, since writers get only so many sixteenths of what the link delivers. The rest is
// goodput that they lose. So they get less only near the bound on lag, or if the queue is in somebody's way.
constexpr int64_t WHOLE = 16;
constexpr int64_t USUAL_SHARE = 15;
constexpr int64_t LAGGING_SHARE = 12;
constexpr int64_t URGENT_SHARE = 8;
constexpr uint64_t LOOK_MS = 20;
// So few bytes did not cause the queue: other workers, reads or other processes fill the link.
constexpr size_t HARMLESS_BYTES = 4 * 1024;
// A copy that stands still slows nobody. Retransmissions on a full link cause shorter silences.
constexpr uint64_t SILENT_MS = 1'500;
// A link that is full after a longer silence may be that of a dead node.
constexpr uint64_t RESPONSIVE_MS = 50;
// So may one that has acknowledged nothing of a flood. Writers must not miss their deadlines for it.
constexpr uint64_t FLOOD_SILENT_MS = 500;
// Time to find a slow node, to demote it and to bypass it.
constexpr uint64_t DEMOTION_MS = 15'000;
// Small writes can fill the ring long before a queue stands. Catch-up sends the rest, unless it falls so far behind.
constexpr uint64_t MISSED_MS_MAX = 1'000;

bool isUpTo(uint32_t id, uint32_t lastId) { return static_cast<int32_t>(id - lastId) <= 0; }

uint64_t flowIdOf(int32_t connection, uint32_t flow) {
  return uint64_t{static_cast<uint32_t>(connection)} << 32 | flow;
}

uint64_t lagMsOf(const Link& link, uint64_t nowMs) {
  return link.queue().empty() ? 0 : static_cast<uint32_t>(nowMs) - link.queue().front().sentAtMs;
}

// An idle link has nothing to acknowledge.
uint64_t silenceMsOf(const Link& link, uint64_t nowMs) {
  return std::min(nowMs - std::min(nowMs, link.heardAtMs()), lagMsOf(link, nowMs));
}

// It would miss its deadline if it waited for a burst.
bool isHurried(const Asker& asker, uint64_t nowMs) { return asker.deadlineMs <= nowMs + BURST_QUEUE_MS; }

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

int Throttle::fullLinkFor(const Asker& asker, uint16_t slot, uint64_t nowMs) const {
  const uint64_t flow = flowIdOf(asker.connection, asker.flow);
  for (const Overrun& overrun : overruns_) {
    if (isFullFor(overrun, flow, isHurried(asker, nowMs)) && slows(overrun, slot, nowMs)) return overrun.link->handle();
  }
  return NO_LINK;
}

int Throttle::fullLinkFor(int32_t connection) const {
  for (const Overrun& overrun : overruns_) {
    if (isFullFor(overrun, flowIdOf(connection, 0), false)) return overrun.link->handle();
  }
  return NO_LINK;
}

void Throttle::noteSlowed(int link, uint64_t nowMs) {
  Overrun& overrun = *overrunOf(link);
  overrun.link->meter().keepStanding(nowMs);
  overrun.slowedAtMs = nowMs;
  slowedWrites_++;
}

// Whether the slot's writes cross the link, and the copies that keep up will not do.
bool Throttle::slows(const Overrun& overrun, uint16_t slot, uint64_t nowMs) const {
  const auto peer = static_cast<uint32_t>(overrun.link->handle());
  if (overrun.rule == 0 || !copies_.links.replicates(slot, peer)) return false;
  if ((overrun.rule & Throttling::AWAITED) != 0) return true;
  std::array<uint8_t, REPLICAS_MAX> voters = {};
  const auto isQuick = [&](uint8_t link) { return !links_[link]->meter().isStanding(nowMs); };
  const uint32_t count = copies_.links.votersUp(slot, voters.data());
  const auto quick = std::count_if(voters.begin(), voters.begin() + count, isQuick);
  return quick < copies_.links.acksFor(WriteLevel::QUORUM, slot);
}

bool Throttle::isFullFor(const Overrun& overrun, uint64_t flow, bool isHurried) const {
  if (overrun.rule == 0 || overrun.chargedBytes <= HARMLESS_BYTES) return false;
  const auto found = overrun.flowBytes.find(flow);
  // Light flows have less than half of the link together.
  if (found == overrun.flowBytes.end() || 2 * found->second * overrun.flowBytes.size() < overrun.chargedBytes)
    return false;
  const Link& link = *overrun.link;
  if (!isNearLimits(link)) return overrun.credit.bytes <= 0 && link.queuedBytes() >= limitOf(overrun, isHurried);
  return overrun.credit.bytes <= 0 || overrun.credit.requests <= 0 ||
         !copies_.links.canSend(static_cast<uint32_t>(link.handle()));
}

size_t Throttle::limitOf(const Overrun& overrun, bool isHurried) {
  return overrun.link->meter().bytesFor(isHurried && overrun.mayBurst ? BURST_QUEUE_MS : QUEUE_MS);
}

// Heavy flows leave a quarter of the link's ring and memory to the others, so that no write is missed.
bool Throttle::isNearLimits(const Link& link) const {
  return size_t{3} * copies_.links.room(link.handle()) < link.queue().size() ||
         link.outstandingBytes() > NEARLY_FULL_BYTES;
}

void Throttle::charge(const Asker& asker, uint16_t slot, const Written& written, uint64_t nowMs) {
  const uint64_t flow = flowIdOf(asker.connection, asker.flow);
  for (uint8_t i = 0; i < written.linkCount; i++) {
    Overrun* overrun = overrunOf(written.links[i]);
    if (overrun == nullptr || !slows(*overrun, slot, nowMs)) continue;
    const Link& link = *overrun->link;
    const UnderWay& frame = link.queue().back();
    overrun->charges.push_back({frame.id, frame.bytes, flow});
    overrun->chargedBytes += frame.bytes;
    overrun->flowBytes[flow] += frame.bytes;
    const bool wasBelowLimit = link.queuedBytes() - frame.bytes < limitOf(*overrun, isHurried(asker, nowMs));
    if (overrun->credit.bytes <= 0 && wasBelowLimit && !isNearLimits(link)) continue;
    overrun->credit.requests -= WHOLE;
    overrun->credit.bytes -= WHOLE * frame.bytes;
  }
}

void Throttle::noteVote(const Asker& asker, uint16_t slot, uint64_t nowMs) {
  for (Overrun& overrun : overruns_) {
    const bool isAtRisk = nowMs + 2 * lagMsOf(*overrun.link, nowMs) > asker.deadlineMs;
    if (isAtRisk && slows(overrun, slot, nowMs)) overrun.lateVoteAtMs = nowMs;
  }
}

void Throttle::heard(const Link& link, uint32_t id, Traffic acknowledged, uint64_t nowMs) {
  Overrun* overrun = overrunOf(link.handle());
  if (overrun == nullptr) return;
  overrun->isUnheard = false;
  for (; !overrun->charges.empty() && isUpTo(overrun->charges.front().id, id); overrun->charges.pop_front()) {
    const Charge& charge = overrun->charges.front();
    overrun->chargedBytes -= charge.bytes;
    if ((overrun->flowBytes[charge.flow] -= charge.bytes) == 0) overrun->flowBytes.erase(charge.flow);
  }
  Traffic& credit = overrun->credit;
  if (!isNearLimits(link)) credit.requests = 0;
  if (!isNearLimits(link) && link.queuedBytes() <= limitOf(*overrun, false)) {
    credit.bytes = 0;
    return;
  }
  const bool isInTheWay = isNearLimits(link) || (overrun->rule & Throttling::AWAITED) != 0 ||
                          (overrun->isLasting && nowMs < overrun->lateVoteAtMs + CALM_MS);
  const int64_t share = isInTheWay ? URGENT_SHARE : lagMsOf(link, nowMs) > BURST_QUEUE_MS ? LAGGING_SHARE : USUAL_SHARE;
  credit.requests = std::min<int64_t>(credit.requests, 0) + share * acknowledged.requests;
  // Writes come unevenly, so some unused credit is kept.
  const auto keptMax = isInTheWay ? 0 : WHOLE * static_cast<int64_t>(limitOf(*overrun, false));
  credit.bytes = std::min(credit.bytes, keptMax) + share * acknowledged.bytes;
}

void Throttle::forget(const Link& link) {
  const Overrun* overrun = overrunOf(link.handle());
  if (overrun != nullptr) overruns_.erase(overruns_.begin() + (overrun - overruns_.data()));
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

bool Throttle::isOverdue(const Link& link) const {
  return (ruleOf(link) & Throttling::NEEDED) != 0 &&
         copies_.peers.owedSinceMs(link.node()) + BURST_QUEUE_MS < nowMs(view_);
}

void Throttle::lookForFlood(Link& link, uint64_t nowMs) {
  if (link.meter().isStanding(nowMs) || !isNearLimits(link) || silenceMsOf(link, nowMs) > RESPONSIVE_MS) return;
  link.meter().keepStanding(nowMs);
  lookAtLinks(nowMs);
  if (Overrun* overrun = overrunOf(link.handle())) overrun->isUnheard = true;
}

void Throttle::judge(Overrun& overrun, uint64_t nowMs) {
  const Link& link = *overrun.link;
  const uint64_t passedMs = nowMs - std::exchange(overrun.judgedAtMs, nowMs);
  overrun.lateMs = link.meter().isLate() && link.queuedBytes() > 0
                       ? std::min(overrun.lateMs + passedMs, BURST_MS)
                       : overrun.lateMs - std::min(overrun.lateMs, RECOVERY_FACTOR * passedMs);
  overrun.isLasting = overrun.lateMs == BURST_MS || (overrun.isLasting && nowMs < overrun.slowedAtMs + CALM_MS);
  overrun.mayBurst = !overrun.isLasting && lagMsOf(link, nowMs) < BURST_LAG_MS;
  const uint8_t rule = ruleOf(link);
  const bool mayBeDemoted = (rule & Throttling::REPLACEABLE) != 0 && nowMs < overrun.demotedByMs;
  const bool isSilent = silenceMsOf(link, nowMs) > (overrun.isUnheard ? FLOOD_SILENT_MS : SILENT_MS);
  overrun.rule = isSilent || (mayBeDemoted && isAloneSlow(link, nowMs)) ? uint8_t{0} : rule;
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
    }
    judge(*overrun, nowMs);
  }
  // No demotion helps if most links are overrun, even if some of them recover.
  const auto isUp = [](const std::unique_ptr<Link>& link) { return link != nullptr; };
  if (overruns_.size() < 2 || 2 * overruns_.size() <= size_t(std::count_if(links_.begin(), links_.end(), isUp))) return;
  for (Overrun& overrun : overruns_) overrun.demotedByMs = 0;
}

}  // namespace henge
