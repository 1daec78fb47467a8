#include "channel_commands.h"

#include "pattern.h"

namespace henge::redis {

namespace {

constexpr std::string_view NO_PERMISSION_ON_CHANNEL = "NOPERM No permissions to access a channel";
constexpr std::string_view LONG_CHANNEL = "ERR a channel has at most 65535 bytes";

constexpr std::string_view PUBSUB_HELP[] = {
    "PUBSUB <subcommand> [<argument> ...]. Each covers the whole cluster:",
    "CHANNELS [<pattern>]",
    "    The channels that have subscribers.",
    "NUMSUB [<channel> ...]",
    "    The number of subscribers of each channel, without those of patterns.",
    "NUMPAT",
    "    The number of patterns that have subscribers.",
    "SHARDCHANNELS [<pattern>]",
    "    The shard channels that have subscribers.",
    "SHARDNUMSUB [<channel> ...]",
    "    The number of subscribers of each shard channel.",
    "HELP",
    "    This text.",
};

std::string_view refusalOfChannel(const Client& client, std::string_view channel) {
  if (client.rights != nullptr && !client.rights->coverKey(channel)) return NO_PERMISSION_ON_CHANNEL;
  return channel.size() > protocol::Limit::KEY_BYTES_MAX ? LONG_CHANNEL : "";
}

std::string_view refusalOfPattern(const Client& client, std::string_view pattern) {
  return pattern.size() > PATTERN_BYTES_MAX ? Error::LONG_PATTERN : refusalOfChannel(client, literalPartOf(pattern));
}

std::string_view refusalOfMessage(const Client& client, const Node& node, const Words& words) {
  if (words[2].size() > node.worker.view().redisValueBytesMax()) return Error::TOO_LARGE;
  return refusalOfChannel(client, words[1]);
}

bool listsChannels(const Words& words) { return isWord(words[1], "channels") || isWord(words[1], "shardchannels"); }

}  // namespace

void planPublish(Call& call) { call.plan.message = call.takePacked(); }

void planSubscription(Call& call) { call.plan.job = call.node.broker.jobFor(call.client, call.takePacked()); }

void planPubSub(Call& call) {
  const Words& words = call.words;
  if (isWord(words[1], "help")) {
    call.results().array(std::size(PUBSUB_HELP));
    for (const std::string_view line : PUBSUB_HELP) call.results().status(line);
  } else if (listsChannels(words) && words.size() > 3) {
    call.error("ERR unknown subcommand or wrong number of arguments for '" + shown(words[1]) + "'. Try PUBSUB HELP.");
  } else {
    call.plan.job = call.node.broker.jobFor(call.client, call.takePacked());
  }
}

std::string_view refusalOnChannels(const Client& client, const Node& node, const Command& command, const Words& words) {
  if (command.plan == planPublish) return refusalOfMessage(client, node, words);
  const bool isPubSub = command.plan == planPubSub;
  if (isPubSub && listsChannels(words)) return words.back().size() > PATTERN_BYTES_MAX ? Error::LONG_PATTERN : "";
  if (command.roles == 0) return {};  // anybody may unsubscribe from anything
  const auto refusalOfName = command.name == "psubscribe" ? refusalOfPattern : refusalOfChannel;
  for (size_t i = isPubSub ? 2 : 1; i < words.size(); i++) {
    if (const std::string_view refusal = refusalOfName(client, words[i]); !refusal.empty()) return refusal;
  }
  return {};
}

bool mayPublishDirectly(const Client& client, const Node& node, const Words& words) {
  if (words.size() != 3 || !(isWord(words[0], "publish") || isWord(words[0], "spublish"))) return false;
  if (!client.isAuthenticated || client.isInMulti || client.subscriptions > 0) return false;
  if (client.rights != nullptr && !client.rights->has(protocol::UserRole::WRITE)) return false;
  return refusalOfMessage(client, node, words).empty();
}

}  // namespace henge::redis
