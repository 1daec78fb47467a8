// The commands with which a client sets up its connection. The forwarder responds to them.
#pragma once

#include "call.h"

namespace henge::redis {

// Clients choose their commands by it.
constexpr std::string_view REDIS_VERSION = "7.2.0";

void planPing(Call& call);
void planEcho(Call& call);
void planQuit(Call& call);
void planReset(Call& call);
void planSelect(Call& call);
void planHello(Call& call);
void planAuth(Call& call);
void planClient(Call& call);
void planAcl(Call& call);

// Makes a client without subscriptions like a new one, and returns the result of RESET.
std::string reset(Client& client, const Node& node);
// Ends the client's `login`, and returns its result. An empty `refusal`: the password is right.
std::string endLogin(Client& client, std::string_view refusal, std::shared_ptr<const Rights> rights);

}  // namespace henge::redis
