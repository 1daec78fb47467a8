// The commands that walk over the whole cluster: SCAN, KEYS, DBSIZE, RANDOMKEY, FLUSHDB, and INFO's count of keys.
// On the cluster port they cover the slots that this node owns (slot_map.h).
#pragma once

#include "call.h"

namespace henge::redis {

void planScan(Call& call);
void planKeys(Call& call);
void planDbSize(Call& call);
void planRandomKey(Call& call);
void planFlush(Call& call);

// Gives `text` and a line for each database with keys.
void planCensus(Call& call, std::string text);

}  // namespace henge::redis
