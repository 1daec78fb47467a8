#include "cluster_commands.h"

namespace henge::redis {

namespace {

using Member = SlotMap::Member;

// Redis puts no brackets around an IPv6 address. Clients split at the last colon.
std::string addressOf(const Member& member) { return member.host + ":" + std::to_string(member.port); }

// The ranges of each member, in the order of the members.
std::vector<std::vector<SlotMap::Range>> rangesByMember(SlotMap& map) {
  std::vector<std::vector<SlotMap::Range>> all(map.members().size());
  for (const SlotMap::Range& range : map.ranges())
    all[static_cast<size_t>(range.owner - map.members().data())].push_back(range);
  return all;
}

void describeShards(Node& node, Results results) {
  const auto ranges = rangesByMember(node.slotMap);
  results.array(ranges.size());
  for (size_t i = 0; i < ranges.size(); i++) {
    const Member& member = node.slotMap.members()[i];
    const auto pair = [&results](std::string_view name, std::string_view value) {
      results.bytes(name);
      results.bytes(value);
    };
    results.map(2);
    results.bytes("slots");
    results.array(2 * ranges[i].size());
    for (const SlotMap::Range& range : ranges[i]) {
      results.integer(range.first);
      results.integer(range.last);
    }
    results.bytes("nodes");
    results.array(1);
    results.map(7);
    pair("id", member.id);
    results.bytes(node.settings.hasTls ? "tls-port" : "port");
    results.integer(member.port);
    pair("ip", member.host);
    pair("endpoint", member.host);
    pair("role", "master");
    results.bytes("replication-offset");
    results.integer(0);
    pair("health", node.routes.hasFailed(member.number) ? "fail" : "online");
  }
}

// There is no cluster bus, so its port is 0.
std::string describeNodes(Node& node) {
  const auto ranges = rangesByMember(node.slotMap);
  std::string text;
  for (size_t i = 0; i < ranges.size(); i++) {
    const Member& member = node.slotMap.members()[i];
    const bool hasFailed = node.routes.hasFailed(member.number);
    const char* flags = member.number == node.routes.self() ? "myself,master" : hasFailed ? "master,fail?" : "master";
    text.append(member.id).append(" ").append(addressOf(member)).append("@0 ").append(flags).append(" - 0 0 ");
    text.append(std::to_string(node.routes.epoch())).append(hasFailed ? " disconnected" : " connected");
    for (const SlotMap::Range& range : ranges[i]) {
      text.append(" ").append(std::to_string(range.first));
      if (range.last != range.first) text.append("-").append(std::to_string(range.last));
    }
    text += '\n';
  }
  return text;
}

std::string describeCluster(Node& node) {
  size_t assigned = 0;
  size_t failing = 0;
  size_t owners = 0;
  for (const auto& ranges : rangesByMember(node.slotMap)) {
    size_t slots = 0;
    for (const SlotMap::Range& range : ranges) slots += size_t{range.last} - range.first + 1;
    assigned += slots;
    if (slots > 0) owners++;
    if (slots > 0 && node.routes.hasFailed(ranges[0].owner->number)) failing += slots;
  }
  const std::pair<const char*, size_t> figures[] = {
      {"slots_assigned", assigned}, {"slots_ok", assigned - failing},
      {"slots_pfail", failing},     {"slots_fail", 0},
      {"known_nodes", node.slotMap.members().size()}, {"size", owners},
      {"current_epoch", node.routes.epoch()},         {"my_epoch", node.routes.epoch()},
  };
  std::string text = assigned > 0 ? "cluster_state:ok\r\n" : "cluster_state:fail\r\n";
  for (const auto& [name, figure] : figures)
    text.append("cluster_").append(name).append(":").append(std::to_string(figure)).append("\r\n");
  return text;
}

std::string_view ownId(const Node& node) {
  for (const Member& member : node.slotMap.members()) {
    if (member.number == node.routes.self()) return member.id;
  }
  return {};
}

}  // namespace

void planCluster(Call& call) {
  const std::string_view name = call.words[1];
  Results results = call.results();
  if (isWord(name, "slots")) results.append(call.node.slotMap.slotsResult());
  else if (isWord(name, "shards")) describeShards(call.node, results);
  else if (isWord(name, "nodes")) results.text(describeNodes(call.node));
  else if (isWord(name, "info")) results.text(describeCluster(call.node));
  else if (isWord(name, "myid")) results.bytes(ownId(call.node));
  else results.integer(slotOf(call.words[2]));
}

void planClusterMode(Call& call) { call.results().ok(); }

std::string redirectionFor(const Client& client, Node& node, std::string_view key) {
  const Member* owner = targetOf(client, node, key);
  if (owner == nullptr) return {};
  node.redirects++;
  return "MOVED " + std::to_string(node.routes.slotOfKey(key)) + " " + addressOf(*owner);
}

}  // namespace henge::redis
