// Slows writers down to the pace of a copy that they outrun (docs/internals/replication.md, rule 46).
//
// Nothing happens until a queue stands on the copy's link (queue_meter.h). From then on its *heavy* writers, the
// connections with most bytes on that link, are slowed in two steps:
//
//   the queue is above HOLD_QUEUE_MS    a write at `one` runs, and its response is *held* until the copy has it
//   the queue is above its limit        the connection's next write is *paused*, and so is all that follows it
//
// Writers with short deadlines are spared both steps while the queue may be a burst, which the link carries in the end.
//
// The first step fails no call and holds up no read. It suffices for clients that wait for their responses, or have a
// window. The second one bounds the lag whatever clients do. No write is refused: its retry would cross the link again.
#pragma once

#include <array>
#include <deque>
#include <functional>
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
constexpr uint8_t AWAITED = 2;      // always, and to a short queue: a change or a return waits for it
constexpr uint8_t REPLACEABLE = 4;  // not at first, if it alone is slow: a demotion will help
}  // namespace Throttling

class Throttle {
 public:
  using Links = std::array<std::unique_ptr<Link>, PEERS_MAX>;
  using Respond = std::function<void(const Pending&)>;
  struct Traffic {
    int64_t requests = 0;
    int64_t bytes = 0;
  };

  Throttle(const View& view, Copies& copies, const Links& links, Respond respond)
      : view_(view), copies_(copies), links_(links), respond_(std::move(respond)) {}

  void setRule(uint16_t node, uint8_t bits) { rules_[node] = bits; }
  // HOT: this is all that a write costs while no queue stands.
  bool isActive() const { return !overruns_.empty(); }

  // Charges a write that was just sent to its connection. Returns the link for which its response may be held; -1:
  // none.
  int charge(const Asker& asker, uint16_t slot, const Written& written, uint64_t nowMs);
  // Holds the response to the last write that was charged. False: it must go at once.
  bool hold(int link, Pending pending, uint64_t nowMs);
  // Whether the connection's next write must wait. `deleteBytes`: its size if it is a delete. Other small requests may
  // put a whole value on the link.
  bool pauses(int32_t connection, size_t deleteBytes = 0) const;

  // The link has acknowledged these requests, up to the one with this id.
  void heard(Link& link, uint32_t id, Traffic acknowledged);
  void forget(const Link& link);
  // Called once for each time slice and tick.
  void look(uint64_t nowMs) {
    if (nowMs >= lookAtMs_) lookAtLinks(nowMs);
  }

  size_t held() const;
  size_t heldOf(int32_t connection) const;
  uint64_t slowedWrites() const { return slowedWrites_; }

 private:
  struct Charge {
    uint32_t id;
    uint32_t bytes;
    int32_t connection;
  };
  struct Held {
    uint32_t id;
    uint64_t untilMs;
    Pending pending;
  };
  struct Writer {
    size_t bytes = 0;
    size_t writes = 0;
    // As of its last write:
    bool isHeavy = false;
    bool isHurried = false;  // it would miss its deadline if it waited for a burst
  };
  // A link on which a queue stands. The size of its ring bounds the lists.
  struct Overrun {
    Link* link = nullptr;
    uint64_t demotedByMs = 0;
    uint64_t judgedAtMs = 0;
    uint64_t lateMs = 0;    // grows while the link is late, and falls while it is not
    uint64_t slowedAtMs = 0;
    bool isLasting = false;  // it is no burst
    uint8_t rule = 0;       // 0: it slows nobody at present
    int64_t roomBytes = 0;  // that may be sent before the next acknowledgement
    Traffic credit;         // while the link is near its limits: what was acknowledged, less twice what was sent
    size_t chargedBytes = 0;
    std::deque<Charge> charges;
    std::unordered_map<int32_t, Writer> writers;
    std::deque<Held> held;
  };

  Overrun* overrunOf(int link);
  uint8_t ruleOf(const Link& link) const;
  bool isSpared(const Written& written, uint16_t slot, uint64_t nowMs) const;
  static bool mayBurst(const Overrun& overrun, const Writer& writer);
  bool isNearLimits(const Link& link) const;
  bool isFullFor(const Overrun& overrun, const Writer& writer) const;
  bool isAloneSlow(const Link& link, uint64_t nowMs) const;
  bool missesTooMuch(const Link& link) const;
  static void makeRoom(Overrun& overrun, size_t acknowledgedBytes);
  void judge(Overrun& overrun, uint64_t nowMs);
  void lookAtLinks(uint64_t nowMs);

  const View& view_;
  Copies& copies_;
  const Links& links_;
  const Respond respond_;
  std::unordered_map<uint16_t, uint8_t> rules_;  // by node
  std::vector<Overrun> overruns_;
  uint64_t lookAtMs_ = 0;
  uint64_t slowedWrites_ = 0;
};

}  // namespace henge
