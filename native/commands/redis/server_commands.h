// The commands with which clients and tools look at the server. They describe the forwarder, as one standalone Redis.
#pragma once

#include "call.h"

namespace henge::redis {

void planTime(Call& call);
void planRole(Call& call);
void planInfo(Call& call);
void planCommand(Call& call);
void planConfig(Call& call);

}  // namespace henge::redis
