// EVAL, EVALSHA and SCRIPT at the forwarder. They become these commands between nodes:
//
//   .eval FIRST-KEY CALLER SHA TEXT KEY... ARGUMENT...    for the leader of the keys' slot; CALLER is in caller.h
//   .script load TEXT | get SHA | flush ""                for all other nodes
#pragma once

#include "../call.h"

namespace henge::redis {

namespace EvalWord {
constexpr size_t CALLER = 2;
constexpr size_t SHA = 3;
constexpr size_t TEXT = 4;
constexpr size_t KEYS = 5;
}  // namespace EvalWord

constexpr std::string_view NO_SCRIPT = "NOSCRIPT No matching script. Please use EVAL.";

void planEval(Call& call);
void planScript(Call& call);
inline bool isOnScripts(const Command& command) { return command.plan == planEval || command.plan == planScript; }
// Empty: the command may be run or queued.
std::string refusalOnScripts(const Client& client, const Node& node, const Command& command, const Words& words);
// For a command that MULTI is about to queue: a job that fetches its script and replies QUEUED, if that is needed.
// Fetching it later would cut the transaction in two.
std::unique_ptr<Job> fetchBeforeExec(const Command& command, Call& call);
// The keys that an EVAL declares; 0 if their number is invalid.
size_t declaredKeys(const Words& words);

}  // namespace henge::redis
