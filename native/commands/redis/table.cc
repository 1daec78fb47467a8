#include "table.h"

#include <unordered_map>

#include "channel_commands.h"
#include "connection_commands.h"
#include "copy_job.h"
#include "expiry.h"
#include "hashes.h"
#include "inspection_commands.h"
#include "keys.h"
#include "multi.h"
#include "repeats.h"
#include "scripts/commands.h"
#include "server_commands.h"
#include "sorted_sets.h"
#include "strings.h"
#include "walk_jobs.h"

namespace henge::redis {

namespace {

constexpr uint8_t R = protocol::UserRole::READ;
constexpr uint8_t W = protocol::UserRole::WRITE;
constexpr Command::Keys NO_KEY{0, 0, 0};
constexpr Command::Keys ONE{1, 1, 1};
constexpr Command::Keys TWO{1, 2, 1};
constexpr Command::Keys ALL{1, -1, 1};
constexpr Command::Keys PAIRS{1, -1, 2};
constexpr size_t NAME_BYTES_MAX = 32;

bool always(const Words&) { return true; }
bool hasKeyOnly(const Words& words) { return words.size() == 2; }

constexpr Command COMMANDS[] = {
    {"get", 2, R, ONE, get},
    {"set", -3, W, ONE, set, nullptr, Split::NONE, isPlainSet},
    {"setnx", 3, W, ONE, msetNx},
    {"setex", 4, W, ONE, setEx},
    {"psetex", 4, W, ONE, setEx},
    {"getset", 3, R | W, ONE, getSet, nullptr, Split::NONE, always},
    {"getdel", 2, R | W, ONE, getDel},
    {"getex", -2, R | W, ONE, getEx},
    {"mget", -2, R, ALL, mget, nullptr, Split::LIST},
    {"mset", -3, W, PAIRS, mset, nullptr, Split::OK},
    {"msetnx", -3, W, PAIRS, msetNx},
    {"append", 3, W, ONE, append},
    {"strlen", 2, R, ONE, strLen},
    {"getrange", 4, R, ONE, getRange},
    {"substr", 4, R, ONE, getRange},
    {"setrange", 4, W, ONE, setRange},
    {"incr", 2, W, ONE, increment},
    {"decr", 2, W, ONE, increment},
    {"incrby", 3, W, ONE, increment},
    {"decrby", 3, W, ONE, increment},
    {"incrbyfloat", 3, W, ONE, incrByFloat},
    {"delex", -2, R | W, ONE, delEx, nullptr, Split::NONE, hasKeyOnly},

    {"del", -2, W, ALL, del, nullptr, Split::SUM, always},
    {"unlink", -2, W, ALL, del, nullptr, Split::SUM, always},
    {"exists", -2, R, ALL, exists, nullptr, Split::SUM},
    {"touch", -2, R, ALL, exists, nullptr, Split::SUM},
    {"type", 2, R, ONE, type},
    {"expire", -3, W, ONE, expire},
    {"pexpire", -3, W, ONE, expire},
    {"expireat", -3, W, ONE, expire},
    {"pexpireat", -3, W, ONE, expire},
    {"ttl", 2, R, ONE, timeToLive},
    {"pttl", 2, R, ONE, timeToLive},
    {"expiretime", 2, R, ONE, timeToLive},
    {"pexpiretime", 2, R, ONE, timeToLive},
    {"persist", 2, W, ONE, persist},
    {"rename", 3, R | W, TWO, nullptr, planRename},
    {"renamenx", 3, R | W, TWO, nullptr, planRename},
    {"copy", -3, R | W, TWO, nullptr, planCopy},
    {"move", 3, R | W, ONE, nullptr, planMove},
    {"scan", -2, R, NO_KEY, nullptr, planScan},
    {"keys", 2, R, NO_KEY, nullptr, planKeys},
    {"dbsize", 1, R, NO_KEY, nullptr, planDbSize},
    {"randomkey", 1, R, NO_KEY, nullptr, planRandomKey},
    {"flushdb", -1, W, NO_KEY, nullptr, planFlush},
    {"flushall", -1, W, NO_KEY, nullptr, planFlush},

    {"hset", -4, W, ONE, hset},
    {"hmset", -4, W, ONE, hset},
    {"hsetnx", 4, W, ONE, hsetNx},
    {"hget", 3, R, ONE, hget},
    {"hmget", -3, R, ONE, hmget},
    {"hgetall", 2, R, ONE, hgetAll},
    {"hkeys", 2, R, ONE, hgetAll},
    {"hvals", 2, R, ONE, hgetAll},
    {"hdel", -3, W, ONE, hdel},
    {"hexists", 3, R, ONE, hexists},
    {"hlen", 2, R, ONE, hlen},
    {"hstrlen", 3, R, ONE, hstrLen},
    {"hincrby", 4, W, ONE, hincrBy},
    {"hincrbyfloat", 4, W, ONE, hincrByFloat},
    {"hscan", -3, R, ONE, hscan},

    {"zadd", -4, W, ONE, zadd},
    {"zincrby", 4, W, ONE, zadd},
    {"zrem", -3, W, ONE, zrem},
    {"zscore", 3, R, ONE, zscore},
    {"zmscore", -3, R, ONE, zscore},
    {"zcard", 2, R, ONE, zcard},
    {"zcount", 4, R, ONE, zcount},
    {"zlexcount", 4, R, ONE, zcount},
    {"zrank", -3, R, ONE, zrank},
    {"zrevrank", -3, R, ONE, zrank},
    {"zrange", -4, R, ONE, zrange},
    {"zrevrange", -4, R, ONE, zrange},
    {"zrangebyscore", -4, R, ONE, zrange},
    {"zrevrangebyscore", -4, R, ONE, zrange},
    {"zrangebylex", -4, R, ONE, zrange},
    {"zrevrangebylex", -4, R, ONE, zrange},
    {"zremrangebyrank", 4, W, ONE, zremRange},
    {"zremrangebyscore", 4, W, ONE, zremRange},
    {"zremrangebylex", 4, W, ONE, zremRange},
    {"zpopmin", -2, R | W, ONE, zpop},
    {"zpopmax", -2, R | W, ONE, zpop},
    {"zscan", -3, R, ONE, zscan},

    {"publish", 3, W, NO_KEY, nullptr, planPublish},
    {"spublish", 3, W, NO_KEY, nullptr, planPublish},
    {"subscribe", -2, R, NO_KEY, nullptr, planSubscription},
    {"psubscribe", -2, R, NO_KEY, nullptr, planSubscription},
    {"ssubscribe", -2, R, NO_KEY, nullptr, planSubscription},
    {"unsubscribe", -1, 0, NO_KEY, nullptr, planSubscription},
    {"punsubscribe", -1, 0, NO_KEY, nullptr, planSubscription},
    {"sunsubscribe", -1, 0, NO_KEY, nullptr, planSubscription},
    {"pubsub", -2, R, NO_KEY, nullptr, planPubSub},

    {"eval", -3, 0, NO_KEY, nullptr, planEval},
    {"eval_ro", -3, 0, NO_KEY, nullptr, planEval},
    {"evalsha", -3, 0, NO_KEY, nullptr, planEval},
    {"evalsha_ro", -3, 0, NO_KEY, nullptr, planEval},
    {"script", -2, 0, NO_KEY, nullptr, planScript},

    {"multi", 1, 0, NO_KEY, nullptr, planMulti},
    {"exec", 1, 0, NO_KEY, nullptr, planExec},
    {"discard", 1, 0, NO_KEY, nullptr, planDiscard},
    {"watch", -2, R, ALL, nullptr, planWatch},
    {"unwatch", 1, 0, NO_KEY, nullptr, planUnwatch},

    {"ping", -1, 0, NO_KEY, nullptr, planPing},
    {"echo", 2, 0, NO_KEY, nullptr, planEcho},
    {"quit", -1, 0, NO_KEY, nullptr, planQuit},
    {"reset", 1, 0, NO_KEY, nullptr, planReset},
    {"select", 2, 0, NO_KEY, nullptr, planSelect},
    {"hello", -1, 0, NO_KEY, nullptr, planHello},
    {"auth", -2, 0, NO_KEY, nullptr, planAuth},
    {"client", -2, 0, NO_KEY, nullptr, planClient},
    {"acl", -2, 0, NO_KEY, nullptr, planAcl},
    {"time", 1, 0, NO_KEY, nullptr, planTime},
    {"role", 1, 0, NO_KEY, nullptr, planRole},
    {"info", -1, 0, NO_KEY, nullptr, planInfo},
    {"command", -1, 0, NO_KEY, nullptr, planCommand},
    {"config", -2, 0, NO_KEY, nullptr, planConfig},
    {"memory", -2, R, NO_KEY, nullptr, planMemory},
    {"slowlog", -2, 0, NO_KEY, nullptr, planSlowLog},

    {".size", 2, R, ONE, sizeKey},
    {".watch", 2, 0, ONE, watchKey},
    {".watched", 3, 0, ONE, isWatchedKey},
    {".copy", 4, W, TWO, copyKey},
    {".dump", 2, 0, ONE, dumpKey},
    {".restore", 4, W, ONE, restoreKey},
    {".unlink", 3, W, ONE, unlinkKey},
    {".unless-newer", 2, 0, NO_KEY, unlessNewer},
    {".eval", -5, W, ONE},
    {".script", 3, 0, NO_KEY},
};

// The other commands of Redis, by the feature that an error names. A name that ends with * stands for all that begin
// so.
constexpr std::pair<std::string_view, std::string_view> NOT_OFFERED[] = {
    {"functions", "fcall* function"},
    {"lists", "lpush* rpush* lpop rpop* llen lrange lindex linsert lset lrem ltrim lpos lmove lmpop bl* br* sort*"},
    {"sets", "sadd srem smembers sismember smismember scard spop srandmember smove sscan sinter* sunion* sdiff*"},
    {"this command on sorted sets", "zdiff* zinter* zunion* zrangestore zrandmember zmpop bz*"},
    {"geospatial indexes", "geo*"},
    {"streams", "xack* xadd xautoclaim xclaim xdel* xgroup xinfo xlen xpending xrange xread* xrevrange xsetid xtrim"},
    {"bitmaps", "setbit getbit bitcount bitpos bitop bitfield*"},
    {"HyperLogLogs", "pfadd pfcount pfmerge"},
    {"expiry of hash fields", "hexpire* hpexpire* httl hpttl hpersist hgetex hsetex"},
    {"this command",
     "hrandfield hgetdel lcs msetex digest object dump restore migrate swapdb wait* monitor latency "
     "debug save bgsave bgrewriteaof lastsave shutdown replicaof slaveof failover sync psync module lolwut"},
};
constexpr const char* WITH_ARGUMENTS = ", with args beginning with: ";
constexpr std::string_view OF_CLUSTERS = "cluster readonly readwrite asking";

bool isAmong(std::string_view name, std::string_view names) {
  while (!names.empty()) {
    const std::string_view one = names.substr(0, names.find(' '));
    if (one.back() == '*' ? beginsWith(name, one.substr(0, one.size() - 1)) : name == one) return true;
    names.remove_prefix(std::min(names.size(), one.size() + 1));
  }
  return false;
}

}  // namespace

const std::vector<Command>& commands() {
  static const std::vector<Command> all(std::begin(COMMANDS), std::end(COMMANDS));
  return all;
}

const Command* findCommand(std::string_view name) {
  static const auto byName = [] {
    std::unordered_map<std::string_view, const Command*> all;
    for (const Command& command : COMMANDS) all.emplace(command.name, &command);
    return all;
  }();
  const auto found = byName.find(lowercaseOf(name.substr(0, NAME_BYTES_MAX)));
  return found == byName.end() ? nullptr : found->second;
}

Transaction::Reading readingOf(const Command& command) {
  using Reading = Transaction::Reading;
  const auto run = command.run;
  if (run == type || run == sizeKey || run == timeToLive || command.name == "exists") return Reading::LOOK;
  return (command.roles & R) != 0 ? Reading::READ : Reading::FOR_WRITE;
}

std::string unknownCommand(const Words& words) {
  const std::string name = lowercaseOf(shown(words[0]));
  if (isAmong(name, OF_CLUSTERS)) return "ERR This instance has cluster support disabled";
  for (const auto& [feature, names] : NOT_OFFERED) {
    if (isAmong(name, names)) return "ERR Henge does not offer " + std::string(feature) + ": '" + name + "'";
  }
  constexpr size_t ARGUMENTS_BYTES_MAX = 128;
  std::string arguments;
  for (size_t i = 1; i < words.size() && arguments.size() < ARGUMENTS_BYTES_MAX; i++)
    arguments += "'" + shown(words[i]).substr(0, ARGUMENTS_BYTES_MAX - arguments.size()) + "' ";
  return "ERR unknown command '" + shown(words[0]) + "'" + (words.size() > 1 ? WITH_ARGUMENTS + arguments : "");
}

}  // namespace henge::redis
