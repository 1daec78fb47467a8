#include "table.h"

#include <algorithm>
#include <unordered_map>

#include "channel_commands.h"
#include "cluster_commands.h"
#include "collections/scan.h"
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
#include "set_jobs.h"
#include "sets.h"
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

bool hasKeyOnly(const Words& words) { return words.size() == 2; }
bool hasWholePairs(const Words& words) { return words.size() % 2 == 1; }

bool hasPositiveTtl(const Words& words) {
  int64_t ttl = 0;
  return readInteger(words[2], &ttl) && ttl > 0;
}

bool hasSetOption(const Words& words, std::string_view option) {
  return std::any_of(words.begin() + 3, words.end(), [option](std::string_view word) { return isWord(word, option); });
}

bool isRepeatableSet(const Words& words) { return isPlainSet(words) && !hasSetOption(words, "get"); }

bool isReadingSet(const Words& words) {
  return hasSetOption(words, "get") || hasSetOption(words, "ifeq") || hasSetOption(words, "ifne");
}

// The options of ZADD are words of letters, and end at its first score.
bool isAddingOnly(const Words& words) {
  for (size_t i = 2; i < words.size() && !words[i].empty() && words[i][0] >= 'A'; i++) {
    if (isWord(words[i], "incr")) return false;
  }
  return true;
}

constexpr Command::Conditions ZADD_IF{nullptr, nullptr, nullptr, nullptr, isAddingOnly};
constexpr Command::Conditions SET_IF{isReplacingSet, isRepeatableSet, isPlainSet, isReadingSet};
constexpr Command::Conditions DELEX_IF{nullptr, hasKeyOnly, hasKeyOnly};

using namespace CommandFlag;

// `npm run docs` copies the names and their groups into the manual and the import's dry run.
constexpr Command COMMANDS[] = {
    // strings
    {"get", 2, R, ONE, FOUND_UNLESS_NIL, get},
    {"set", -3, W, ONE, REPEATABLE | BLIND | REPLACES, set, nullptr, Split::NONE, SET_IF},
    {"setnx", 3, W, ONE, ONCE, msetNx},
    {"setex", 4, W, ONE, REPEATABLE | REPLACES, setEx, nullptr, Split::NONE, {hasPositiveTtl}},
    {"psetex", 4, W, ONE, REPEATABLE | REPLACES, setEx, nullptr, Split::NONE, {hasPositiveTtl}},
    {"getset", 3, R | W, ONE, ONCE | BLIND | REPLACES, getSet},
    {"getdel", 2, R | W, ONE, ONCE | ADDS_NOTHING, getDel},
    {"getex", -2, R | W, ONE, ONCE | ADDS_NOTHING, getEx},
    {"mget", -2, R, ALL, 0, mget, nullptr, Split::LIST},
    {"mset", -3, W, PAIRS, REPEATABLE | REPLACES, mset, nullptr, Split::OK, {hasWholePairs}},
    {"msetnx", -3, W, PAIRS, ONCE, msetNx},
    {"append", 3, W, ONE, ONCE, append},
    {"strlen", 2, R, ONE, FOUND_IF_POSITIVE, strLen},
    {"getrange", 4, R, ONE, 0, getRange},
    {"substr", 4, R, ONE, 0, getRange},
    {"setrange", 4, W, ONE, ONCE, setRange},
    {"incr", 2, W, ONE, ONCE, increment},
    {"decr", 2, W, ONE, ONCE, increment},
    {"incrby", 3, W, ONE, ONCE, increment},
    {"decrby", 3, W, ONE, ONCE, increment},
    {"incrbyfloat", 3, W, ONE, ONCE, incrByFloat},
    {"delex", -2, R | W, ONE, REPEATABLE | BLIND | ADDS_NOTHING, delEx, nullptr, Split::NONE, DELEX_IF},

    // keys
    {"del", -2, W, ALL, REPEATABLE | BLIND | DELETES, del, nullptr, Split::SUM},
    {"unlink", -2, W, ALL, REPEATABLE | BLIND | DELETES, del, nullptr, Split::SUM},
    {"exists", -2, R, ALL, LOOKS | COUNTS_FOUND, exists, nullptr, Split::SUM},
    {"touch", -2, R, ALL, 0, exists, nullptr, Split::SUM},
    {"type", 2, R, ONE, LOOKS, type},
    {"expire", -3, W, ONE, REPEATABLE | ADDS_NOTHING, expire},
    {"pexpire", -3, W, ONE, REPEATABLE | ADDS_NOTHING, expire},
    {"expireat", -3, W, ONE, REPEATABLE | ADDS_NOTHING, expire},
    {"pexpireat", -3, W, ONE, REPEATABLE | ADDS_NOTHING, expire},
    {"ttl", 2, R, ONE, LOOKS | FOUND_IF_POSITIVE, timeToLive},
    {"pttl", 2, R, ONE, LOOKS | FOUND_IF_POSITIVE, timeToLive},
    {"expiretime", 2, R, ONE, LOOKS, timeToLive},
    {"pexpiretime", 2, R, ONE, LOOKS, timeToLive},
    {"persist", 2, W, ONE, REPEATABLE | ADDS_NOTHING, persist},
    {"rename", 3, R | W, TWO, ONCE, nullptr, planRename},
    {"renamenx", 3, R | W, TWO, ONCE, nullptr, planRename},
    {"copy", -3, R | W, TWO, ONCE, nullptr, planCopy},
    {"move", 3, R | W, ONE, ONCE, nullptr, planMove},
    {"scan", -2, R, NO_KEY, ALL_SLOTS, nullptr, planScan},
    {"keys", 2, R, NO_KEY, ALL_SLOTS, nullptr, planKeys},
    {"dbsize", 1, R, NO_KEY, ALL_SLOTS, nullptr, planDbSize},
    {"randomkey", 1, R, NO_KEY, ALL_SLOTS, nullptr, planRandomKey},
    {"flushdb", -1, W, NO_KEY, ONCE | ALL_SLOTS | SPREADS, nullptr, planFlush},
    {"flushall", -1, W, NO_KEY, ONCE | ALL_SLOTS | SPREADS, nullptr, planFlush},

    // hashes
    {"hset", -4, W, ONE, REPEATABLE | ADDS_FIELDS, hset},
    {"hmset", -4, W, ONE, REPEATABLE | ADDS_FIELDS, hset},
    {"hsetnx", 4, W, ONE, ONCE | ADDS_FIELDS, hsetNx},
    {"hget", 3, R, ONE, FOUND_UNLESS_NIL, hget},
    {"hmget", -3, R, ONE, 0, hmget},
    {"hgetall", 2, R, ONE, FOUND_IF_POSITIVE, hgetAll},
    {"hkeys", 2, R, ONE, FOUND_IF_POSITIVE, hgetAll},
    {"hvals", 2, R, ONE, FOUND_IF_POSITIVE, hgetAll},
    {"hdel", -3, W, ONE, REPEATABLE | ADDS_NOTHING, hdel},
    {"hexists", 3, R, ONE, FOUND_IF_POSITIVE, hexists},
    {"hlen", 2, R, ONE, FOUND_IF_POSITIVE, hlen},
    {"hstrlen", 3, R, ONE, 0, hstrLen},
    {"hincrby", 4, W, ONE, ONCE | ADDS_FIELDS, hincrBy},
    {"hincrbyfloat", 4, W, ONE, ONCE | ADDS_FIELDS, hincrByFloat},
    {"hscan", -3, R, ONE, 0, scanMembers},

    // sets
    {"sadd", -3, W, ONE, REPEATABLE | ADDS_MEMBERS, sadd},
    {"srem", -3, W, ONE, REPEATABLE | ADDS_NOTHING, srem},
    {"sismember", 3, R, ONE, FOUND_IF_POSITIVE, sisMember},
    {"smismember", -3, R, ONE, 0, sisMember},
    {"scard", 2, R, ONE, FOUND_IF_POSITIVE, scard},
    {"smembers", 2, R, ONE, FOUND_IF_POSITIVE, smembers},
    {"spop", -2, R | W, ONE, ONCE | ADDS_NOTHING, spop},
    {"srandmember", -2, R, ONE, 0, srandMember},
    {"smove", 4, R | W, TWO, ONCE | ADDS_MEMBERS, smove, nullptr, Split::SETS},
    {"sunion", -2, R, ALL, 0, combineSets, nullptr, Split::SETS},
    {"sinter", -2, R, ALL, 0, combineSets, nullptr, Split::SETS},
    {"sintercard", -3, R, NO_KEY, IN_SCRIPTS, nullptr, planInterCard},
    {"sdiff", -2, R, ALL, 0, combineSets, nullptr, Split::SETS},
    {"sunionstore", -3, R | W, ALL, ONCE | ADDS_MEMBERS, combineSets, nullptr, Split::SETS},
    {"sinterstore", -3, R | W, ALL, ONCE | ADDS_MEMBERS, combineSets, nullptr, Split::SETS},
    {"sdiffstore", -3, R | W, ALL, ONCE | ADDS_MEMBERS, combineSets, nullptr, Split::SETS},
    {"sscan", -3, R, ONE, 0, scanMembers},

    // sorted sets
    {"zadd", -4, W, ONE, ONCE | SPREADS | ADDS_MEMBERS, zadd, nullptr, Split::NONE, ZADD_IF},
    {"zincrby", 4, W, ONE, ONCE | ADDS_MEMBERS, zadd},
    {"zrem", -3, W, ONE, REPEATABLE | ADDS_NOTHING, zrem},
    {"zscore", 3, R, ONE, 0, zscore},
    {"zmscore", -3, R, ONE, 0, zscore},
    {"zcard", 2, R, ONE, FOUND_IF_POSITIVE, zcard},
    {"zcount", 4, R, ONE, 0, zcount},
    {"zlexcount", 4, R, ONE, 0, zcount},
    {"zrank", -3, R, ONE, 0, zrank},
    {"zrevrank", -3, R, ONE, 0, zrank},
    {"zrange", -4, R, ONE, FOUND_IF_POSITIVE, zrange},
    {"zrevrange", -4, R, ONE, 0, zrange},
    {"zrangebyscore", -4, R, ONE, 0, zrange},
    {"zrevrangebyscore", -4, R, ONE, 0, zrange},
    {"zrangebylex", -4, R, ONE, 0, zrange},
    {"zrevrangebylex", -4, R, ONE, 0, zrange},
    {"zremrangebyrank", 4, W, ONE, ONCE | SPREADS | ADDS_NOTHING, zremRange},
    {"zremrangebyscore", 4, W, ONE, REPEATABLE | ADDS_NOTHING, zremRange},
    {"zremrangebylex", 4, W, ONE, REPEATABLE | ADDS_NOTHING, zremRange},
    {"zpopmin", -2, R | W, ONE, ONCE | ADDS_NOTHING, zpop},
    {"zpopmax", -2, R | W, ONE, ONCE | ADDS_NOTHING, zpop},
    {"zscan", -3, R, ONE, 0, scanMembers},

    // pub/sub
    {"publish", 3, W, NO_KEY, ONCE | IN_SCRIPTS, nullptr, planPublish},
    {"spublish", 3, W, NO_KEY, ONCE | IN_SCRIPTS, nullptr, planPublish},
    {"subscribe", -2, R, NO_KEY, WHILE_SUBSCRIBED, nullptr, planSubscription},
    {"psubscribe", -2, R, NO_KEY, WHILE_SUBSCRIBED, nullptr, planSubscription},
    {"ssubscribe", -2, R, NO_KEY, WHILE_SUBSCRIBED, nullptr, planSubscription},
    {"unsubscribe", -1, 0, NO_KEY, WHILE_SUBSCRIBED, nullptr, planSubscription},
    {"punsubscribe", -1, 0, NO_KEY, WHILE_SUBSCRIBED, nullptr, planSubscription},
    {"sunsubscribe", -1, 0, NO_KEY, WHILE_SUBSCRIBED, nullptr, planSubscription},
    {"pubsub", -2, R, NO_KEY, 0, nullptr, planPubSub},

    // scripts
    {"eval", -3, 0, NO_KEY, 0, nullptr, planEval},
    {"eval_ro", -3, 0, NO_KEY, 0, nullptr, planEval},
    {"evalsha", -3, 0, NO_KEY, 0, nullptr, planEval},
    {"evalsha_ro", -3, 0, NO_KEY, 0, nullptr, planEval},
    {"script", -2, 0, NO_KEY, 0, nullptr, planScript},

    // transactions
    {"multi", 1, 0, NO_KEY, NOT_QUEUED, nullptr, planMulti},
    {"exec", 1, 0, NO_KEY, NOT_QUEUED, nullptr, planExec},
    {"discard", 1, 0, NO_KEY, NOT_QUEUED, nullptr, planDiscard},
    {"watch", -2, R, ALL, NO_SCRIPTS | NOT_QUEUED, nullptr, planWatch},
    {"unwatch", 1, 0, NO_KEY, 0, nullptr, planUnwatch},

    // connection and server
    {"ping", -1, 0, NO_KEY, IN_SCRIPTS | WHILE_SUBSCRIBED, nullptr, planPing},
    {"echo", 2, 0, NO_KEY, IN_SCRIPTS, nullptr, planEcho},
    {"quit", -1, 0, NO_KEY, BEFORE_AUTH | WHILE_SUBSCRIBED | NOT_QUEUED, nullptr, planQuit},
    {"reset", 1, 0, NO_KEY, BEFORE_AUTH | WHILE_SUBSCRIBED | NOT_QUEUED, nullptr, planReset},
    {"select", 2, 0, NO_KEY, IN_SCRIPTS | CHANGES_CLIENT, nullptr, planSelect},
    {"hello", -1, 0, NO_KEY, BEFORE_AUTH | NO_MULTI, nullptr, planHello},
    {"auth", -2, 0, NO_KEY, BEFORE_AUTH | NO_MULTI, nullptr, planAuth},
    {"client", -2, 0, NO_KEY, CHANGES_CLIENT, nullptr, planClient},
    {"acl", -2, 0, NO_KEY, 0, nullptr, planAcl},
    {"time", 1, 0, NO_KEY, IN_SCRIPTS, nullptr, planTime},
    {"role", 1, 0, NO_KEY, 0, nullptr, planRole},
    {"info", -1, 0, NO_KEY, ALL_SLOTS, nullptr, planInfo},
    {"command", -1, 0, NO_KEY, 0, nullptr, planCommand},
    {"config", -2, 0, NO_KEY, 0, nullptr, planConfig},
    {"memory", -2, R, NO_KEY, 0, nullptr, planMemory},
    {"slowlog", -2, 0, NO_KEY, 0, nullptr, planSlowLog},

    // cluster port
    {"cluster", -2, 0, NO_KEY, CLUSTER_PORT, nullptr, planCluster},
    {"readonly", 1, 0, NO_KEY, CLUSTER_PORT, nullptr, planClusterMode},
    {"readwrite", 1, 0, NO_KEY, CLUSTER_PORT, nullptr, planClusterMode},
    {"asking", 1, 0, NO_KEY, CLUSTER_PORT, nullptr, planClusterMode},

    // between nodes
    {".size", 2, R, ONE, LOOKS, sizeKey},
    {".sintercard", -3, R, ONE, 0, sinterCard},
    {".watch", 2, 0, ONE, 0, watchKey},
    {".watched", 3, 0, ONE, 0, isWatchedKey},
    {".copy", 4, W, TWO, ONCE, copyKey},
    {".dump", 2, 0, ONE, BEGINS_WRITE, dumpKey},
    {".restore", 4, W, ONE, ONCE, restoreKey},
    {".unlink", 3, W, ONE, ONCE, unlinkKey},
    {".unless-newer", 2, 0, NO_KEY, 0, unlessNewer},
    {".eval", -5, W, ONE, ONCE},
    {".script", 3, 0, NO_KEY, 0},
};

constexpr bool doWritesStateRepeats() {
  for (const Command& command : COMMANDS) {
    if (command.isWrite() && command.has(REPEATABLE) == command.has(ONCE)) return false;
  }
  return true;
}
static_assert(doWritesStateRepeats(), "a write is either REPEATABLE or ONCE");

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
  if (command.has(LOOKS)) return Reading::LOOK;
  return (command.roles & R) != 0 ? Reading::READ : Reading::FOR_WRITE;
}

}  // namespace henge::redis
