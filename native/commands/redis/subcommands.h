// The subcommands of CLIENT, CLUSTER, COMMAND and others. A wrong one is refused before MULTI queues it, and so are
// the options that compare digests.
#pragma once

#include "table.h"

namespace henge::redis {

// The error for an unknown subcommand or its wrong arity; empty: there is none, or the command has no subcommands.
std::string refusalOfSubcommand(const Command& command, const Words& words, bool isOfCluster);
// The name of a valid command in an error, such as `get` or `client|id`.
std::string fullNameOf(const Command& command, const Words& words);

}  // namespace henge::redis
