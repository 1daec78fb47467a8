// The subcommands of CLIENT, COMMAND, CONFIG and ACL. A wrong one is refused before MULTI queues it.
#pragma once

#include "table.h"

namespace henge::redis {

// The error for an unknown subcommand or its wrong arity; empty: there is none, or the command has no subcommands.
std::string refusalOfSubcommand(const Command& command, const Words& words);

}  // namespace henge::redis
