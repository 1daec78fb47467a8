#include "unsupported.h"

namespace henge::redis {

namespace {

struct UnsupportedGroup {
  Unsupported::Kind kind;
  std::string_view feature;
  std::string_view names;
};

constexpr UnsupportedGroup UNSUPPORTED_GROUPS[] = {
    {Unsupported::FOR_APPS, "functions", " fcall fcall_ro function "},
    {Unsupported::FOR_APPS, "lists",
     " lpush lpushx rpush rpushx lpop rpop rpoplpush llen lrange lindex linsert lset lrem ltrim lpos lmove lmpop"
     " blpop blmove blmpop brpop brpoplpush sort sort_ro "},
    {Unsupported::FOR_APPS, "this command on sorted sets",
     " zdiff zdiffstore zinter zintercard zinterstore zmpop zrandmember zrangestore zunion zunionstore bzmpop"
     " bzpopmax bzpopmin "},
    {Unsupported::FOR_APPS, "geospatial indexes",
     " geoadd geodist geohash geopos georadius georadius_ro georadiusbymember georadiusbymember_ro geosearch"
     " geosearchstore "},
    {Unsupported::FOR_APPS, "streams",
     " xack xackdel xadd xautoclaim xclaim xdel xdelex xgroup xinfo xlen xpending xrange xread xreadgroup xrevrange"
     " xsetid xtrim "},
    {Unsupported::FOR_APPS, "bitmaps", " setbit getbit bitcount bitpos bitop bitfield bitfield_ro "},
    {Unsupported::FOR_APPS, "HyperLogLogs", " pfadd pfcount pfmerge "},
    {Unsupported::FOR_APPS, "expiry of hash fields",
     " hexpire hexpireat hexpiretime hpexpire hpexpireat hpexpiretime httl hpttl hpersist hgetex hsetex "},
    {Unsupported::FOR_APPS, "this command",
     " hgetdel hrandfield lcs msetex digest object dump restore migrate swapdb wait waitaof monitor save bgsave"
     " bgrewriteaof lastsave shutdown replicaof slaveof failover sync psync "},
    {Unsupported::FOR_APPS, "",
     " xcfgset xnack vadd vcard vdim vemb vgetattr vinfo vismember vlinks vrandmember vrange vrem vsetattr vsim"
     " replconf json.* ft.* ts.* bf.* cf.* cms.* topk.* tdigest.* cl.* "},
    {Unsupported::PROBE, "this command", " module latency debug lolwut "},
    {Unsupported::PROBE, "", " sentinel "},
};
constexpr const char* WITH_ARGUMENTS = ", with args beginning with: ";

}  // namespace

std::string_view findInList(std::string_view list, std::string_view name) {
  if (name.empty() || name.find(' ') != name.npos) return {};
  for (size_t at = list.find(name); at != list.npos; at = list.find(name, at + 1)) {
    if (list[at - 1] == ' ' && list[at + name.size()] == ' ') return list.substr(at, name.size());
  }
  return {};
}

std::optional<Unsupported> findUnsupported(std::string_view word) {
  std::string name = lowercaseOf(shown(word));
  if (const size_t dot = name.find('.'); dot != name.npos) name.replace(dot, name.npos, ".*");
  for (const auto& [kind, feature, names] : UNSUPPORTED_GROUPS) {
    if (const std::string_view listed = findInList(names, name); !listed.empty()) return {{kind, feature, listed}};
  }
  return std::nullopt;
}

std::string unknownCommand(const Words& words) {
  const std::optional<Unsupported> known = findUnsupported(words[0]);
  if (known && !known->feature.empty())
    return "ERR Henge does not offer " + std::string(known->feature) + ": '" + std::string(known->name) + "'";
  constexpr size_t ARGUMENTS_BYTES_MAX = 128;
  std::string arguments;
  for (size_t i = 1; i < words.size() && arguments.size() < ARGUMENTS_BYTES_MAX; i++)
    arguments += "'" + shown(words[i]).substr(0, ARGUMENTS_BYTES_MAX - arguments.size()) + "' ";
  return "ERR unknown command '" + shown(words[0]) + "'" + (words.size() > 1 ? WITH_ARGUMENTS + arguments : "");
}

}  // namespace henge::redis
