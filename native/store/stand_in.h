// The items that a stand-in evicts last: those above their leader's watermark. It may have acknowledged them before any
// other replica had them, so a failover asks for them. If one is forgotten by then, no copy of its slot can be proven
// current (docs/internals/replication.md, rule 30).
//
// This node's own watermark stands for those of the other replicas. Like them it is by the leader's clock, and stands
// still while the leader is silent.
#pragma once

#include "peers.h"
#include "record.h"

namespace henge {

class StandIn {
 public:
  explicit StandIn(View& view) : view_(view) {}

  // Once for each victim. Reads the replica sets once in an epoch.
  void review();
  // Hot path: one comparison on a node that stands in for nobody.
  bool keeps(const Record& record) const { return isOnDuty_ && mayBeAskedFor(record); }

 private:
  bool mayBeAskedFor(const Record& record) const;

  View& view_;
  uint32_t epoch_ = 0;
  uint64_t untilMs_ = 0;
  bool hasSlots_ = false;
  bool isOnDuty_ = false;
};

}  // namespace henge
