// The commands on channels at their forwarder: limits, rights, and their plans. server/sessions/redis_channels.h runs
// them.
#pragma once

#include "call.h"

namespace henge::redis {

void planPublish(Call& call);
// (P|S)SUBSCRIBE and (P|S)UNSUBSCRIBE.
void planSubscription(Call& call);
void planPubSub(Call& call);

inline bool isOnChannels(const Command& command) {
  return command.plan == planPublish || command.plan == planSubscription || command.plan == planPubSub;
}
// The error for a channel, pattern or message that is too long or not the user's; empty: there is none.
std::string_view refusalOnChannels(const Client& client, const Node& node, const Command& command, const Words& words);
// Whether the command is a PUBLISH or SPUBLISH that may run without a plan. HOT: no allocation.
bool mayPublishDirectly(const Client& client, const Node& node, const Words& words);

}  // namespace henge::redis
