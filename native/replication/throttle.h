// Keeps the queue short on the link to a copy that writers outrun (docs/internals/replication.md, rule 46).
//
// Nothing happens until a queue stands on the link (queue_meter.h). From then on a write of a *heavy* flow runs only
// while the queue is below its limit. A flow is one client's writes of one kind, and it is heavy if it has at least
// half of the mean flow's bytes on the link. The throttle only decides; the write waits in its connection
// (server/connections/deferred_requests.h). No write is refused, since its retry would cross the link again.
//
// Writes with short deadlines get a higher limit while the queue may be a burst, which the link carries in the end.
#pragma once

#include <array>
#include <deque>
#include <memory>
#include <unordered_map>
#include <vector>

#include "copies.h"
#include "link.h"
#include "pending.h"

namespace henge {

// When a node slows writers down. JavaScript derives these bits from the topology (src/cluster/worker/throttling.ts).
namespace Throttling {
constexpr uint8_t NEEDED = 1;       // if a quorum cannot spare its copy
constexpr uint8_t AWAITED = 2;      // always, and a long queue drains quickly: a change or a return waits for it
constexpr uint8_t REPLACEABLE = 4;  // not at first, if it alone is slow: a demotion will help
}  // namespace Throttling

// A value for Asker::flow. `origin` tells the clients of a forwarder apart.
inline uint32_t flowOf(uint16_t origin, bool isDelete, size_t requestBytes) {
  constexpr size_t SMALL_BYTES_MAX = 1'024;
  return uint32_t{origin} << 2 | (isDelete ? 2U : requestBytes <= SMALL_BYTES_MAX ? 1U : 0U);
}

class Throttle {
 public:
  using Links = std::array<std::unique_ptr<Link>, PEERS_MAX>;
  struct Traffic {
    int64_t requests = 0;
    int64_t bytes = 0;
  };
  static constexpr int NO_LINK = -1;

  Throttle(const View& view, Copies& copies, const Links& links) : view_(view), copies_(copies), links_(links) {}

  void setRule(uint16_t node, uint8_t bits) { rules_[node] = bits; }
  // HOT: this is all that a write costs while no queue stands.
  bool isActive() const { return !overruns_.empty(); }

  // The link for which the asker's write to this slot must wait.
  int fullLinkFor(const Asker& asker, uint16_t slot, uint64_t nowMs) const;
  // The same for the next write of a Redis client of this node, whatever its slot.
  int fullLinkFor(int32_t connection) const;
  // A write begins to wait for this link.
  void noteSlowed(int link, uint64_t nowMs);
  // Charges a write that was just sent to its flow.
  void charge(const Asker& asker, uint16_t slot, const Written& written, uint64_t nowMs);
  // A request begins to wait for the slot's replicas.
  void noteVote(const Asker& asker, uint16_t slot, uint64_t nowMs);

  // The link has acknowledged these requests, up to the one with this id.
  void heard(const Link& link, uint32_t id, Traffic acknowledged, uint64_t nowMs);
  // A fast client can fill the link before round trips show a queue, and further writes would be missed. HOT.
  void weigh(Link& link, uint64_t nowMs) {
    if (link.meter().isLate() || link.queuedBytes() > NEARLY_FULL_BYTES) lookForFlood(link, nowMs);
  }
  // Whether the copy lacks writes that are older than the bound on lag, so that its catch-up must not yield much.
  bool isOverdue(const Link& link) const;
  void forget(const Link& link);
  // Called once for each time slice and tick.
  void look(uint64_t nowMs) {
    if (nowMs >= lookAtMs_) lookAtLinks(nowMs);
  }

  uint64_t slowedWrites() const { return slowedWrites_; }

 private:
  static constexpr size_t NEARLY_FULL_BYTES = Link::OUTSTANDING_BYTES_MAX / 4 * 3;

  struct Charge {
    uint32_t id;
    uint32_t bytes;
    uint64_t flow;
  };
  // A link on which a queue stands. The size of its ring bounds the lists.
  struct Overrun {
    Link* link = nullptr;
    uint64_t demotedByMs = 0;
    uint64_t judgedAtMs = 0;
    uint64_t lateMs = 0;  // grows while the link is late, and falls while it is not
    uint64_t slowedAtMs = 0;
    uint64_t lateVoteAtMs = 0;  // a request was about to miss its deadline for the queue
    bool isLasting = false;  // it is no burst
    bool mayBurst = false;
    bool isUnheard = false;  // a flood has filled the link, and no acknowledgement has come since
    uint8_t rule = 0;        // 0: it slows nobody at present
    Traffic credit;          // that may be sent above the limit, in sixteenths
    size_t chargedBytes = 0;
    std::deque<Charge> charges;
    std::unordered_map<uint64_t, size_t> flowBytes;
  };

  Overrun* overrunOf(int link);
  uint8_t ruleOf(const Link& link) const;
  bool slows(const Overrun& overrun, uint16_t slot, uint64_t nowMs) const;
  bool isFullFor(const Overrun& overrun, uint64_t flow, bool isHurried) const;
  static size_t limitOf(const Overrun& overrun, bool isHurried);
  bool isNearLimits(const Link& link) const;
  bool isAloneSlow(const Link& link, uint64_t nowMs) const;
  bool missesTooMuch(const Link& link) const;
  void lookForFlood(Link& link, uint64_t nowMs);
  void judge(Overrun& overrun, uint64_t nowMs);
  void lookAtLinks(uint64_t nowMs);

  const View& view_;
  Copies& copies_;
  const Links& links_;
  std::unordered_map<uint16_t, uint8_t> rules_;  // by node
  std::vector<Overrun> overruns_;
  uint64_t lookAtMs_ = 0;
  uint64_t slowedWrites_ = 0;
};

}  // namespace henge
