// FLUSHDB and FLUSHALL on the cluster port, where they cover this node's slots since the connection began.
//
// A clear mark covers all slots, so this job deletes key by key. A replica may have a key that its leader has evicted
// (docs/internals/replication.md, rule 15), so it asks every node for what it holds of these slots. If it cannot see
// all copies, it clears the whole cluster instead: a flushed key must never come back.
#pragma once

#include "call.h"

namespace henge::redis {

// `database` -1: all. `whole` clears the whole cluster.
std::unique_ptr<Job> flushOwnSlots(const Call& call, int database, std::unique_ptr<Job> whole);

}  // namespace henge::redis
