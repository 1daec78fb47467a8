#include "planner.h"

#include <algorithm>
#include <forward_list>

#include "databases.h"
#include "multi.h"
#include "subcommands.h"

namespace henge::redis {

namespace {

constexpr size_t QUEUED_MAX = 65'536;

bool isOneOf(const Command& command, std::initializer_list<std::string_view> names) {
  return std::find(names.begin(), names.end(), command.name) != names.end();
}

// A SET that returns or compares the old value reads it.
uint8_t rolesOf(const Command& command, const Words& words) {
  const auto reads = [](std::string_view word) {
    return isWord(word, "get") || isWord(word, "ifeq") || isWord(word, "ifne");
  };
  const bool isReadingSet = command.name == "set" && std::any_of(words.begin() + 3, words.end(), reads);
  return isReadingSet ? command.roles | protocol::UserRole::READ : command.roles;
}

// The error that keeps a command from being run or queued; empty: there is none.
std::string refusalOf(const Client& client, const Command* command, const Words& words) {
  if (command == nullptr) return unknownCommand(words);
  if (!command->takes(words.size())) return Error::arity(command->name);
  if (std::string refusal = refusalOfSubcommand(*command, words); !refusal.empty()) return refusal;
  if (!client.isAuthenticated && !isOneOf(*command, {"auth", "hello", "quit", "reset"}))
    return "NOAUTH Authentication required.";
  if (client.isInMulti && isOneOf(*command, {"auth", "hello"})) return "ERR Command not allowed inside a transaction";
  const Rights* rights = client.rights.get();
  if (rights != nullptr && (rolesOf(*command, words) & ~rights->roles) != 0)
    return "NOPERM User " + client.user + " has no permissions to run the '" + std::string(command->name) + "' command";
  for (size_t i = command->keys.first; i < command->keysEnd(words.size()); i += command->keys.step) {
    if (rights != nullptr && !rights->coverKey(words[i])) return std::string(Error::NO_PERMISSION);
    if (words[i].size() > KEY_BYTES_MAX) return std::string(Error::LONG_KEY);
  }
  return {};
}

void queue(Call& call) {
  Client& client = call.client;
  if (!client.isMultiSpoilt) appendWords(&client.queued, call.words);
  if (++client.queuedCount <= QUEUED_MAX && client.queued.size() <= COMMAND_BYTES_MAX)
    return call.results().status("QUEUED");
  std::string().swap(client.queued);
  client.isMultiSpoilt = true;
  call.error("ERR a transaction has at most 65536 commands and 32 MiB");
}

void planOnKeys(const Command& command, Call& call, Group* group) {
  const Words& words = call.words;
  const Routes& routes = call.node.routes;
  if (command.keys.step == 2 && words.size() % 2 == 0) return call.error(Error::arity(command.name));
  Words stored;  // empty while all keys are stored as they are
  std::forward_list<std::string> prefixed;
  std::string scratch;
  bool isInOneSlot = true;
  const size_t end = command.keysEnd(words.size());
  for (size_t i = 1; i < end; i += command.keys.step) {
    isInOneSlot = isInOneSlot && (i == 1 || routes.slotOfKey(words[i]) == routes.slotOfKey(words[1]));
    if (storedKey(call.client.database, words[i], &scratch).size() == words[i].size()) continue;
    if (stored.empty()) stored = words;
    stored[i] = prefixed.emplace_front(scratch);
  }
  const Words& sent = stored.empty() ? words : stored;
  const bool areFew = (end - 1) / command.keys.step <= Commits::KEYS_MAX;
  if (isInOneSlot && areFew) {
    call.plan.task = taskOf(command, sent, routes);
  } else if (command.split == Split::NONE) {
    call.error(areFew ? Error::CROSS_SLOT : Error::MANY_KEYS);
  } else if (group != nullptr) {
    group->addSplit(command, sent, routes);
  } else {
    auto own = std::make_unique<Group>();
    own->addSplit(command, sent, routes);
    call.plan.job = std::move(own);
  }
}

}  // namespace

Plan planFor(Client& client, Node& node, const Words& words) {
  Call call{client, node, words};
  const Command* command = findCommand(words[0]);
  if (command != nullptr && command->isForNodes()) command = nullptr;
  if (const std::string refusal = refusalOf(client, command, words); !refusal.empty()) {
    client.isMultiSpoilt = client.isInMulti;
    if (command != nullptr && command->name == "exec") discardBecause(call, refusal);
    else call.error(refusal);
  } else if (client.isInMulti && !isOneOf(*command, {"exec", "discard", "multi", "watch", "quit", "reset"})) {
    queue(call);
  } else {
    planChecked(*command, call, nullptr);
  }
  return std::move(call.plan);
}

Plan planTooLarge(Client& client, std::string_view error) {
  client.isMultiSpoilt = client.isInMulti;
  return {errorOf(error), std::nullopt, nullptr};
}

bool mayRunDirectly(const Client& client, protocol::Opcode opcode, std::string_view key) {
  if (!client.isAuthenticated || client.isInMulti || key.size() > KEY_BYTES_MAX) return false;
  const uint8_t role = opcode == protocol::Opcode::GET ? protocol::UserRole::READ : protocol::UserRole::WRITE;
  return client.rights == nullptr || (client.rights->has(role) && client.rights->coverKey(key));
}

void planChecked(const Command& command, Call& call, Group* group) {
  if (command.plan != nullptr) command.plan(call);
  else planOnKeys(command, call, group);
}

Task taskOf(const Command& command, const Words& words, const Routes& routes) {
  Task task;
  task.slot = routes.slotOfKey(words[1]);
  task.isWrite = command.isWrite();
  size_t bytes = sizeof(uint32_t);
  for (const std::string_view word : words) bytes += sizeof(uint32_t) + word.size();
  task.commands.reserve(bytes);
  appendWords(&task.commands, words);
  return task;
}

}  // namespace henge::redis
