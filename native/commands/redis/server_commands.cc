#include "server_commands.h"

#include <algorithm>

#include "channel_commands.h"
#include "connection_commands.h"
#include "inspection_commands.h"
#include "pattern.h"
#include "planner.h"
#include "scripts/commands.h"
#include "set_jobs.h"
#include "walk_jobs.h"

namespace henge::redis {

namespace {

// The text of INFO, with the sections that were asked for.
class Info {
 public:
  explicit Info(const Words& words) : words_(words) {}

  // False: the section was not asked for.
  bool begin(std::string_view title) {
    const std::string name = lowercaseOf(title);
    const auto means = [&](std::string_view word) {
      return isWord(word, name) || isWord(word, "all") || isWord(word, "default") || isWord(word, "everything");
    };
    if (words_.size() > 1 && std::none_of(words_.begin() + 1, words_.end(), means)) return false;
    text.append(text.empty() ? "# " : "\r\n# ").append(title).append("\r\n");
    return true;
  }
  void add(std::string_view name, std::string_view value) {
    text.append(name).append(":").append(value).append("\r\n");
  }
  void add(std::string_view name, uint64_t value) { add(name, std::to_string(value)); }

  std::string text;

 private:
  const Words& words_;
};

std::string_view valueOf(const Settings::Pairs& pairs, std::string_view name) {
  const auto found = std::find_if(pairs.begin(), pairs.end(), [name](const auto& pair) { return pair.first == name; });
  return found == pairs.end() ? std::string_view() : found->second;
}

std::string forPeople(uint64_t bytes) {
  constexpr uint64_t GIB = 1ULL << 30;
  char text[32];
  snprintf(text, sizeof text, "%.2f%c", static_cast<double>(bytes) / (bytes < GIB ? GIB / 1024.0 : GIB * 1.0),
           bytes < GIB ? 'M' : 'G');
  return text;
}

uint16_t portOf(const Call& call) {
  return call.client.isOfCluster ? call.node.settings.clusterPort : call.node.settings.port;
}

void describeServer(const Call& call, Info* info) {
  const Node& node = call.node;
  constexpr uint64_t DAY_SECONDS = 86'400;
  info->add("redis_version", REDIS_VERSION);
  info->add("redis_mode", call.client.mode());
  info->add("arch_bits", 8 * sizeof(void*));
  info->add("tcp_port", portOf(call));
  for (const auto& [name, value] : node.settings.facts) info->add(name, value);
  uint64_t startedAtMs = 0;
  if (!readCursor(valueOf(node.settings.facts, "started_at_ms"), &startedAtMs)) return;
  const uint64_t seconds = (std::max(steadyMs(node.worker.view()), startedAtMs) - startedAtMs) / 1000;
  info->add("uptime_in_seconds", seconds);
  info->add("uptime_in_days", seconds / DAY_SECONDS);
}

void describeMemory(const Node& node, const Stats& stats, Info* info) {
  info->add("used_memory", stats.memoryUsed);
  info->add("used_memory_human", forPeople(stats.memoryUsed));
  info->add("used_memory_dataset", stats.bytes);
  info->add("maxmemory", stats.memoryLimit);
  info->add("maxmemory_human", forPeople(stats.memoryLimit));
  info->add("maxmemory_policy", valueOf(node.settings.config, "maxmemory-policy"));
}

void describeClients(const Node& node, Info* info) {
  info->add("connected_clients", node.clients);
  info->add("blocked_clients", "0");
  info->add("pubsub_clients", node.broker.counts().subscribers);
}

void describeStats(const Node& node, const Stats& stats, Info* info) {
  info->add("total_connections_received", std::to_string(node.opened));
  info->add("total_commands_processed", stats.requests);
  info->add("total_net_input_bytes", stats.bytesIn);
  info->add("total_net_output_bytes", stats.bytesOut);
  info->add("expired_keys", stats.expirations);
  info->add("evicted_keys", stats.evictions);
  info->add("keyspace_hits", stats.hits);
  info->add("keyspace_misses", stats.misses);
  const Broker::Counts counts = node.broker.counts();
  info->add("pubsub_channels", counts.channels);
  info->add("pubsub_patterns", counts.patterns);
  info->add("pubsubshard_channels", counts.shardChannels);
}

bool isOffered(const Command* command, const Client& client) {
  return command != nullptr && !command->isForNodes() &&
         (client.isOfCluster || !command->has(CommandFlag::CLUSTER_PORT));
}

// A cluster client asks COMMAND GETKEYS for the keys of a command with `movablekeys`.
Words flagsOf(const Command& command, const Client& client) {
  Words flags;
  if (isOnChannels(command)) flags.emplace_back("pubsub");
  else if (command.roles != 0) flags.emplace_back(command.isWrite() ? "write" : "readonly");
  const bool countsKeys = command.plan == planEval || command.plan == planInterCard;
  if (client.isOfCluster && countsKeys) flags.emplace_back("movablekeys");
  return flags;
}

void describeCommand(const Command* command, const Client& client, Results results) {
  if (!isOffered(command, client)) return results.nil();
  constexpr size_t EMPTY_LISTS = 4;  // categories, tips, key specifications, subcommands
  results.array(6 + EMPTY_LISTS);
  results.bytes(command->name);
  results.integer(command->arity);
  const Words flags = flagsOf(*command, client);
  results.array(flags.size());
  for (const std::string_view flag : flags) results.status(flag);
  results.integer(command->keys.first);
  results.integer(command->keys.last);
  results.integer(command->keys.step);
  for (size_t i = 0; i < EMPTY_LISTS; i++) results.array(0);
}

void giveKeys(Call& call) {
  if (call.words.size() > 2 * Commits::KEYS_MAX) return call.error(Error::arity("command|getkeys"));
  const Words words(call.words.begin() + 2, call.words.end());
  const Command* command = findCommand(words[0]);
  if (!isOffered(command, call.client)) return call.error("ERR Invalid command specified");
  if (!command->takes(words.size())) return call.error("ERR Invalid number of arguments specified for command");
  const auto [first, end, step] = keyPlacesOf(*command, words);
  if (first == end && command->plan != planEval) return call.error("ERR The command has no key arguments");
  call.results().array((end - first + step - 1) / step);
  for (size_t i = first; i < end; i += step) call.results().bytes(words[i]);
}

}  // namespace

void planTime(Call& call) {
  const uint64_t nowMs = wallMs(call.node.worker.view());
  Results results = call.results();
  results.array(2);
  results.bytes(std::to_string(nowMs / 1000));
  results.bytes(std::to_string(nowMs % 1000 * 1000));
}

void planRole(Call& call) {
  Results results = call.results();
  results.array(3);
  results.bytes("master");
  results.integer(0);
  results.array(0);
}

void planInfo(Call& call) {
  const Node& node = call.node;
  const Stats stats = node.worker.store().memory().stats();
  Info info(call.words);
  if (info.begin("Server")) describeServer(call, &info);
  if (info.begin("Clients")) describeClients(node, &info);
  if (info.begin("Memory")) describeMemory(node, stats, &info);
  if (info.begin("Persistence")) info.text += "loading:0\r\naof_enabled:0\r\n";
  if (info.begin("Stats")) describeStats(node, stats, &info);
  if (info.begin("Replication")) info.text += "role:master\r\nconnected_slaves:0\r\n";
  if (info.begin("Cluster")) info.add("cluster_enabled", call.client.isOfCluster ? "1" : "0");
  if (info.begin("Keyspace")) planCensus(call, std::move(info.text));
  else call.results().text(info.text);
}

void planCommand(Call& call) {
  const Words& words = call.words;
  if (words.size() > 1 && isWord(words[1], "getkeys")) return giveKeys(call);
  Results results = call.results();
  Words names;
  for (const Command& command : commands()) {
    if (isOffered(&command, call.client)) names.push_back(command.name);
  }
  if (words.size() == 1 || isWord(words[1], "info")) {
    if (words.size() > 2) names.assign(words.begin() + 2, words.end());
    if (names.size() > Commits::KEYS_MAX) return results.error(Error::arity("command|info"));
    results.array(names.size());
    for (const std::string_view name : names) describeCommand(findCommand(name), call.client, results);
  } else if (isWord(words[1], "count")) {
    results.count(names.size());
  } else if (isWord(words[1], "docs")) {
    results.map(0);
  } else if (words.size() > 2) {
    results.error(Error::SYNTAX);
  } else {
    results.array(names.size());
    for (const std::string_view name : names) results.bytes(name);
  }
}

void planConfig(Call& call) {
  const Words& words = call.words;
  if (isWord(words[1], "set")) return setSlowLimit(call);
  Settings::Pairs config = call.node.settings.config;
  const RequestFilters& filters = call.node.worker.store().side().header().requests;
  config.emplace_back("port", std::to_string(portOf(call)));
  config.emplace_back(SLOW_SETTING, std::to_string(filters.slowMicroseconds()));
  Words askedAs(config.size());  // the first pattern that matches each setting
  for (size_t i = 2; i < std::min(words.size(), Commits::KEYS_MAX); i++) {
    const std::string text = lowercaseOf(shown(words[i]));
    Pattern pattern(text);
    for (size_t at = 0; at < config.size(); at++) {
      if (askedAs[at].empty() && pattern.matches(config[at].first)) askedAs[at] = words[i];
    }
  }
  Words found;
  for (size_t at = 0; at < config.size(); at++) {
    const auto& [name, value] = config[at];
    // A setting that is asked for by its name comes back in the client's spelling.
    if (!askedAs[at].empty()) found.insert(found.end(), {isWord(askedAs[at], name) ? askedAs[at] : name, value});
  }
  call.results().map(found.size() / 2);
  for (const std::string_view word : found) call.results().bytes(word);
}

}  // namespace henge::redis
