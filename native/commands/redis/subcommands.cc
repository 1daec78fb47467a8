#include "subcommands.h"

#include "inspection_commands.h"

namespace henge::redis {

namespace {

struct Subcommand {
  std::string_view command;
  std::string_view name;
  int8_t arity;  // as in Command
};

constexpr Subcommand SUBCOMMANDS[] = {
    {"client", "id", 2},     {"client", "getname", 2}, {"client", "setname", 3},  {"client", "setinfo", 4},
    {"client", "info", 2},   {"client", "list", -2},   {"client", "no-evict", 3}, {"client", "no-touch", 3},
    {"command", "count", 2}, {"command", "info", -2},  {"command", "list", -2},   {"command", "docs", -2},
    {"config", "get", -3},   {"acl", "whoami", 2},     {"pubsub", "channels", -2},
    {"pubsub", "numsub", -2}, {"pubsub", "numpat", 2}, {"pubsub", "shardchannels", -2},
    {"pubsub", "help", 2},   {"pubsub", "shardnumsub", -2},
    {"memory", "usage", -3}, {"slowlog", "get", -2},   {"slowlog", "len", 2},     {"slowlog", "reset", 2},
    {"script", "load", 3},   {"script", "exists", -3}, {"script", "flush", -2},   {"script", "kill", 2},
    {"cluster", "slots", 2}, {"cluster", "shards", 2}, {"cluster", "nodes", 2},   {"cluster", "info", 2},
    {"cluster", "myid", 2},  {"cluster", "keyslot", 3}, {"command", "getkeys", -3},
};

std::string unknownSubcommand(std::string_view command, std::string_view name) {
  if (command == "acl") return "ERR Henge does not offer ACL commands: use `henge user`";
  if (command == "config") return "ERR Henge offers only CONFIG GET: a node has its own settings";
  if (command == "memory") return "ERR Henge offers only MEMORY USAGE: use `henge usage`";
  if (command == "slowlog") return "ERR unknown subcommand '" + shown(name) + "'. Try SLOWLOG GET, LEN or RESET.";
  if (command == "script") return "ERR unknown subcommand '" + shown(name) + "'. Try SCRIPT LOAD, EXISTS or FLUSH.";
  if (command == "cluster")
    return "ERR unknown subcommand '" + shown(name) + "'. Try CLUSTER SLOTS, SHARDS, NODES, INFO, MYID or KEYSLOT.";
  const bool isOfClient = command == "client";
  if (isOfClient && (isWord(name, "tracking") || isWord(name, "caching")))
    return "ERR Henge does not offer client tracking: 'client'";
  const char* const title = isOfClient ? "CLIENT" : command == "pubsub" ? "PUBSUB" : "COMMAND";
  return "ERR unknown subcommand '" + shown(name) + "'. Try " + title + " HELP.";
}

bool comparesDigest(const Command& command, const Words& words) {
  if (command.name != "set" && command.name != "delex") return false;
  for (size_t i = command.name == "set" ? 3 : 2; i + 1 < words.size(); i++) {
    if (isWord(words[i], "ifdeq") || isWord(words[i], "ifdne")) return true;
    if (isWord(words[i], "ifeq") || isWord(words[i], "ifne")) i++;
  }
  return false;
}

}  // namespace

std::string refusalOfSubcommand(const Command& command, const Words& words, bool isOfCluster) {
  if (comparesDigest(command, words)) return "ERR Henge does not offer digests: '" + std::string(command.name) + "'";
  if (command.keys.first != 0 || words.size() < 2) return {};
  if (command.name == "config" && words.size() == 4 && isWord(words[1], "set") && isWord(words[2], SLOW_SETTING))
    return {};
  bool hasSubcommands = false;
  for (const Subcommand& one : SUBCOMMANDS) {
    if (one.command != command.name) continue;
    hasSubcommands = true;
    if (!isWord(words[1], one.name) || (one.name == "getkeys" && !isOfCluster)) continue;
    Command asCommand;
    asCommand.arity = one.arity;
    return asCommand.takes(words.size()) ? "" : Error::arity(std::string(one.command) + "|" + std::string(one.name));
  }
  return hasSubcommands ? unknownSubcommand(command.name, words[1]) : "";
}

std::string fullNameOf(const Command& command, const Words& words) {
  for (const Subcommand& one : SUBCOMMANDS) {
    if (one.command == command.name && words.size() > 1 && isWord(words[1], one.name))
      return std::string(one.command) + "|" + std::string(one.name);
  }
  return std::string(command.name);
}

}  // namespace henge::redis
