#include "planner.h"

#include <algorithm>
#include <forward_list>

#include "../rights.h"
#include "channel_commands.h"
#include "cluster_commands.h"
#include "databases.h"
#include "multi.h"
#include "scripts/commands.h"
#include "set_jobs.h"
#include "subcommands.h"
#include "unsupported.h"

namespace henge::redis {

namespace {

constexpr size_t QUEUED_MAX = 65'536;
// Keys whose slots are computed without a pause.
constexpr size_t HASHED_BYTES_MAX = 64 * 1024;

// The error that keeps a command from being run or queued; empty: there is none.
std::string refusalOf(const Client& client, const Node& node, const Command* command, const Words& words) {
  if (command == nullptr) return unknownCommand(words);
  if (command->has(CommandFlag::CLUSTER_PORT) && !client.isOfCluster)
    return "ERR This instance has cluster support disabled";
  if (!command->takes(words.size())) return Error::arity(command->name);
  if (std::string refusal = refusalOfSubcommand(*command, words, client.isOfCluster); !refusal.empty()) return refusal;
  if (!client.isAuthenticated && !command->has(CommandFlag::BEFORE_AUTH)) return "NOAUTH Authentication required.";
  if (client.isListening() && !command->has(CommandFlag::WHILE_SUBSCRIBED)) {
    return "ERR Can't execute '" + fullNameOf(*command, words) +
           "': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context";
  }
  if (client.isInMulti && command->has(CommandFlag::NO_MULTI)) return "ERR Command not allowed inside a transaction";
  const Rights* rights = client.rights.get();
  if (rights != nullptr && (command->rolesFor(words) & ~rights->roles) != 0)
    return "NOPERM User " + client.user + " has no permissions to run the '" + std::string(command->name) + "' command";
  if (isOnScripts(*command)) return refusalOnScripts(client, node, *command, words);
  const auto [first, end, step] = keyPlacesOf(*command, words);
  for (size_t i = first; i < end; i += step) {
    if (rights != nullptr && !rights->coverKey(words[i])) return std::string(Error::NO_PERMISSION);
    if (words[i].size() > KEY_BYTES_MAX) return std::string(Error::LONG_KEY);
  }
  return std::string(isOnChannels(*command) ? refusalOnChannels(client, node, *command, words) : "");
}

// A command goes where its first key does, and a subscription where its first shard channel does.
std::string redirectionOf(Client& client, Node& node, const Command& command, const Words& words) {
  const bool isOfShards = command.name == "ssubscribe";
  client.followsShards = client.followsShards || isOfShards;
  const KeyPlaces keys = isOfShards ? KeyPlaces{1, 2, 1} : keyPlacesOf(command, words);
  return keys.first == keys.end ? "" : redirectionFor(client, node, words[keys.first]);
}

// False once a transaction has exceeded its limits.
bool keepsCommands(const Client& client) { return client.queuedCount == 0 || !client.queued.empty(); }

// phpredis raises the error of a command that is being queued, and hides that of EXEC. So the first command that cannot
// run with the others gets the error too.
void queue(const Command& command, Call& call) {
  Client& client = call.client;
  const bool wasRefused = client.queuedCount > 0 && client.reach.isRefused();
  client.reach.add(command, call.words, call.node.routes);
  const bool isRefused = !wasRefused && client.reach.isRefused();
  std::unique_ptr<Job> fetch = isRefused ? nullptr : fetchBeforeExec(command, call);
  // A spoilt transaction keeps its commands too: a later set that is too large deletes their keys.
  const bool isNeeded = keepsCommands(client);
  if (isNeeded && client.queued.empty()) client.queued = call.takePacked();
  else if (isNeeded) appendWords(&client.queued, call.words);
  if (++client.queuedCount <= QUEUED_MAX && client.queued.size() <= COMMAND_BYTES_MAX) {
    if (isRefused) call.error(NOT_ATOMIC);
    else if (fetch == nullptr) call.results().status("QUEUED");
    call.plan.job = std::move(fetch);
    return;
  }
  std::string().swap(client.queued);
  client.isMultiSpoilt = true;
  call.error("ERR a transaction has at most 65536 commands and 32 MiB");
}

bool lacksValue(const Command& command, const Words& words) { return command.keys.step == 2 && words.size() % 2 == 0; }

bool hasManyKeys(const Command& command, const Words& words) {
  return (command.keysEnd(words.size()) - 1) / command.keys.step > Commits::KEYS_MAX;
}

// Plans a command whose keys are in one slot.
void planOnKeys(const Command& command, Call& call) {
  const Words& words = call.words;
  if (lacksValue(command, words)) return call.error(Error::arity(command.name));
  if (hasManyKeys(command, words)) return call.error(Error::MANY_KEYS);
  Words stored;  // empty while all keys are stored as they are
  std::forward_list<std::string> prefixed;
  std::string scratch;
  for (size_t i = 1; i < command.keysEnd(words.size()); i += command.keys.step) {
    if (storedKey(call.client.database, words[i], &scratch).size() == words[i].size()) continue;
    if (stored.empty()) stored = words;
    stored[i] = prefixed.emplace_front(scratch);
  }
  const Routes& routes = call.node.routes;
  if (!stored.empty()) call.plan.task = taskOf(command, stored, routes);
  else call.plan.task = {routes.slotOfKey(words[1]), 0, command.isWrite(), false, 0, call.takePacked(), command.adds()};
}

}  // namespace

Plan planFor(Client& client, Node& node, const Words& words, std::string* packed) {
  Call call{client, node, words, packed};
  const Command* command = findCommand(words[0]);
  if (command != nullptr && command->isForNodes()) command = nullptr;
  if (command != nullptr && command->plan == planPublish) client.hasPublished = true;
  std::string refusal = refusalOf(client, node, command, words);
  if (refusal.empty() && client.isOfCluster) refusal = redirectionOf(client, node, *command, words);
  if (!refusal.empty()) {
    client.isMultiSpoilt = client.isInMulti;
    if (command != nullptr && command->name == "exec") discardBecause(call, refusal);
    else call.error(refusal);
  } else if (client.isInMulti && !command->has(CommandFlag::NOT_QUEUED)) {
    queue(*command, call);
  } else {
    planChecked(*command, call);
  }
  return std::move(call.plan);
}

Plan planForScript(Client& client, Node& node, const Command& command, const Words& words) {
  Call call{client, node, words};
  if (const std::string refusal = refusalOf(client, node, &command, words); !refusal.empty()) call.error(refusal);
  else if (command.plan != nullptr) command.plan(call);
  else planOnKeys(command, call);
  return std::move(call.plan);
}

Plan planTooLarge(Client& client, Node& node, const OversizedSet& oversized) {
  const Words words = oversized.words();
  const Command* command = findCommand(words[0]);
  Call call{client, node, words};
  const bool deletes =
      oversized.mayReplace() && refusalOf(client, node, command, words).empty() && !replacedKeys(words).empty();
  if (deletes && !client.isInMulti) return {{}, std::nullopt, refuseSets(call.takePacked(), call, oversized.error())};
  client.isMultiSpoilt = client.isInMulti;
  if (deletes) {
    client.hasRefusedSet = true;
    queue(*command, call);
  }
  return {errorOf(oversized.error()), std::nullopt, nullptr};
}

bool mayRunDirectly(const Client& client, protocol::Opcode opcode, std::string_view key) {
  if (!client.isAuthenticated || client.isInMulti || client.isListening() || key.size() > KEY_BYTES_MAX) return false;
  const uint8_t role = roleFor(opcode);
  return client.rights == nullptr || (client.rights->has(role) && client.rights->coverKey(key));
}

KeyPlaces keyPlacesOf(const Command& command, const Words& words) {
  if (command.plan == planEval) return {3, 3 + declaredKeys(words), 1};
  if (command.plan == planInterCard) return {2, 2 + countedKeys(words), 1};
  return {command.keys.first, command.keysEnd(words.size()), command.keys.step};
}

bool needsSplitter(const Command& command, const Call& call) {
  const Words& words = call.words;
  const size_t step = command.keys.step;
  if (command.plan != nullptr || command.keysEnd(words.size()) <= 1 + step || lacksValue(command, words)) return false;
  if (hasManyKeys(command, words)) return command.split != Split::NONE;
  const uint16_t slot = call.node.routes.slotOfKey(words[1]);
  size_t bytes = 0;
  for (size_t i = 1 + step; i < command.keysEnd(words.size()); i += step) {
    bytes += words[i].size();
    if (bytes > HASHED_BYTES_MAX || call.node.routes.slotOfKey(words[i]) != slot) return true;
  }
  return false;
}

void planChecked(const Command& command, Call& call) {
  if (command.plan != nullptr) command.plan(call);
  else if (!needsSplitter(command, call)) planOnKeys(command, call);
  else if (command.split == Split::SETS) call.plan.job = jobOnSets(command, call);
  else call.plan.job = std::make_unique<Group>(command, call);
}

Task taskOf(const Command& command, const Words& words, const Routes& routes) {
  Task task;
  task.slot = routes.slotOfKey(words[1]);
  task.isWrite = command.isWrite();
  task.adds = command.adds();
  appendWords(&task.commands, words);
  return task;
}

}  // namespace henge::redis
