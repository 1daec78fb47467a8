/**
 * What the Redis port does with a command, by its name in `INFO commandstats`: `get`, or `client|id` from Redis 7 on.
 * A dry run needs no cluster, so this repeats the tables of native/commands/redis. A test keeps them equal.
 */

/** `scripts` and `sortedSets` are offered within limits. */
export type Support = 'offered' | 'scripts' | 'sortedSets' | 'refused';

const setOf = (names: string): ReadonlySet<string> => new Set(names.trim().split(/\s+/));

export const COMMANDS = setOf(`
  get set setnx setex psetex getset getdel getex mget mset msetnx append strlen getrange substr setrange
  incr decr incrby decrby incrbyfloat delex
  del unlink exists touch type expire pexpire expireat pexpireat ttl pttl expiretime pexpiretime persist
  rename renamenx copy move scan keys dbsize randomkey flushdb flushall
  hset hmset hsetnx hget hmget hgetall hkeys hvals hdel hexists hlen hstrlen hincrby hincrbyfloat hscan
  zadd zincrby zrem zscore zmscore zcard zcount zlexcount zrank zrevrank zpopmin zpopmax zscan
  zrange zrevrange zrangebyscore zrevrangebyscore zrangebylex zrevrangebylex
  zremrangebyrank zremrangebyscore zremrangebylex
  eval evalsha eval_ro evalsha_ro script
  publish spublish subscribe psubscribe ssubscribe unsubscribe punsubscribe sunsubscribe pubsub
  multi exec discard watch unwatch
  ping echo quit reset select hello auth client acl time role info command config memory slowlog
`);

export const SUBCOMMANDS = setOf(`
  client|id client|getname client|setname client|setinfo client|info client|list client|no-evict client|no-touch
  command|count command|info command|list command|docs config|get acl|whoami memory|usage
  pubsub|channels pubsub|numsub pubsub|numpat pubsub|shardchannels pubsub|shardnumsub pubsub|help
  slowlog|get slowlog|len slowlog|reset script|load script|exists script|flush script|kill
`);

/** An earlier import has left these in the statistics. So a dry run cannot show that an app uses them. */
const OF_IMPORT = setOf('hpttl asking client|tracking cluster|nodes cluster|slots zcard zscan');
/** Replication, monitoring and administration. A command stands for its subcommands too. */
const OF_OPERATORS = setOf(`
  sync psync replconf replicaof slaveof failover migrate restore-asking cluster sentinel trimslots
  save bgsave bgrewriteaof lastsave shutdown debug monitor latency module lolwut hotkeys commandlog pfdebug pfselftest
  acl config memory slowlog client|kill client|pause client|unpause client|unblock client|capa
  script|kill script|debug function|kill function|stats function|list function|dump function|restore
`);

/** Whether calls of the command tell of an app's needs. */
export function isOfApps(name: string): boolean {
  const [command = '', subcommand] = name.split('|');
  // A client for Redis Cluster finds its nodes with this.
  if (name === 'cluster|shards') return true;
  return !(OF_IMPORT.has(name) || OF_OPERATORS.has(name) || OF_OPERATORS.has(command) || subcommand === 'help');
}

export function supportOf(name: string): Support {
  if (!COMMANDS.has(name) && !SUBCOMMANDS.has(name)) return 'refused';
  if (/^(eval|script)/.test(name)) return 'scripts';
  return name.startsWith('z') ? 'sortedSets' : 'offered';
}
