/** The page of limits. A row names the constant that enforces its limit, and the reason stands beside that constant. */
import { constantAt } from './reference-constants.mjs';
import { table } from './reference-markdown.mjs';

const SIZES = { GiB: 2 ** 30, MiB: 2 ** 20, KiB: 2 ** 10, bytes: 1 };
const TIMES = { years: 365.25 * 86_400_000, days: 86_400_000, h: 3_600_000, min: 60_000, s: 1_000, ms: 1 };

/** In the largest unit that gives a whole number. Names in the plural do not suit a 1. */
function inUnits(value, units) {
  const fits = ([name, size]) => size === 1 || (value % size === 0 && !(value === size && /\ws$/.test(name)));
  const [name, size] = Object.entries(units).find(fits);
  return `${(value / size).toLocaleString('en-US')} ${name}`;
}

const count = (place) => constantAt(place).toLocaleString('en-US');
const bytes = (place) => inUnits(constantAt(place), SIZES);
const time = (place) => inUnits(constantAt(place), TIMES);
const limits = (...rows) => table(['what', 'limit'], rows);

const SPEC = 'src/protocol/spec.ts';
const CONFIG = 'src/daemon/config/config.ts';
const HTTP = 'src/daemon/http';
const REDIS = 'native/commands/redis';
const CONNECTIONS = 'native/server/connections/limits.h';

const client = () => [
  '## Keys, values and calls',
  'A call beyond one of these limits fails with an [error](errors.md).',
  limits(
    ['a key or a channel name', bytes(`${SPEC}#KEY_BYTES_MAX`)],
    ['a value or a message, with the default `--max-value`', bytes(`${SPEC}#VALUE_BYTES_DEFAULT`)],
    ['a value with `largeValues`, by default', bytes('src/client/large/settings.ts#LARGE_BYTES_DEFAULT')],
    ['`largeValues.bytesMax`', bytes('src/client/large/settings.ts#LARGE_BYTES_MAX')],
    ['chunks of a large value', count('src/client/large/settings.ts#CHUNKS_MAX')],
    ['a value before compression', bytes('src/client/codec/compression.ts#DECOMPRESSED_BYTES_MAX')],
    ['parts of a compressed value', count('src/client/codec/compression.ts#PARTS_MAX')],
    ['nesting depth of a value', count('src/client/codec/msgpack/pack.ts#DEPTH_MAX')],
    ['a TTL', time(`${SPEC}#TTL_MS_MAX`)],
    ['`deadlineMs`', time('src/client/base/times.ts#DEADLINE_MS_MAX')],
    ['requests in flight to one node', count('src/client/connection/options.ts#IN_FLIGHT_MAX')],
    ['loads that wait for `loadsMax`', count('src/client/loading/permits.ts#QUEUED_MAX')],
    ['tags of a value', count('src/client/tags/options.ts#TAGS_MAX')],
    ['a tag', bytes('src/client/tags/options.ts#TAG_BYTES_MAX')],
    ['tags of one `invalidateTags`', count('src/client/tags/invalidations.ts#INVALIDATED_MAX')],
    ['the name of a lock', bytes('src/client/locks/options.ts#NAME_BYTES_MAX')],
  ),
];

const nodes = () => [
  '## Nodes and clusters',
  'A node with an option beyond its limit does not start, and a command fails.',
  limits(
    [
      '`--memory`',
      `${bytes('src/daemon/config/memory-advice.ts#ARENA_BYTES_MIN')} to ${bytes('native/store/format.cc#BYTES_MAX')}`,
    ],
    ['`--max-value`, which must also be below a sixteenth of `--memory`', bytes(`${SPEC}#VALUE_BYTES_MAX`)],
    ['`--workers`', count(`${CONFIG}#WORKERS_MAX`)],
    ['`--rf`', count('src/ring/published.ts#RF_MAX')],
    ['`--weight`', count('src/ring/points.ts#WEIGHT_MAX')],
    ['`--lease-ttl`', `${time(`${CONFIG}#LEASE_MS_MIN`)} to ${time(`${CONFIG}#LEASE_MS_MAX`)}`],
    ['`--script-timeout`', time(`${CONFIG}#SCRIPT_MS_MAX`)],
    ['`--slow-threshold`', time(`${CONFIG}#SLOW_MS_MAX`)],
    ['a file of options or quotas', bytes('src/daemon/config/file.ts#SETTINGS_FILE_BYTES_MAX')],
    ['such a file without comments and spaces', bytes('src/daemon/config/file.ts#CONTENT_BYTES_MAX')],
    ['the file of `--users`', bytes('src/daemon/auth/users-file.ts#FILE_BYTES_MAX')],
    ['a TLS file', bytes('src/daemon/auth/certificate-files.ts#FILE_BYTES_MAX')],
    ['names that have ever joined a cluster', count('src/daemon/membership/join.ts#NUMBER_MAX')],
    ['quotas', count('src/cluster/quotas.ts#QUOTAS_MAX')],
    ['the prefix of a quota', bytes('src/cluster/quotas.ts#PREFIX_BYTES_MAX')],
    ['regions that a cluster follows, or that follow it', count('src/cluster/regions.ts#REGIONS_MAX')],
    ['prefixes of a link to a region', count('src/cluster/regions.ts#PREFIXES_MAX')],
    ['such a prefix', bytes('src/cluster/regions.ts#PREFIX_BYTES_MAX')],
    ['`--delay` of a link', time('src/cluster/operator.ts#DELAY_MS_MAX')],
    [
      '`--max-lag` of a link',
      `${time('src/cluster/operator.ts#LAG_LIMIT_MS_MIN')} to ${time('src/cluster/operator.ts#LAG_LIMIT_MS_MAX')}`,
    ],
  ),
  '### Members and memory',
  `A cluster has at most ${count('src/cluster/control/capacity.ts#MEMBERS_MAX')} members, including those that join or
leave. Every worker needs a buffer for each other member, so nodes with less than 1 GiB and many workers allow fewer.
A node that finds no room waits, and reports \`cluster-full\`. Its log and \`/readyz\` name the node that needs more
\`--memory\` or fewer \`--workers\`. See also the [tested sizes](../concepts/memory.md#tested-sizes).`,
];

const connections = () => [
  '## Connections',
  `A node closes connections that exceed these limits. If memory is short, it closes those that hold the most for the
least progress.`,
  limits(
    ['time for the handshake, with TLS', time(`${CONNECTIONS}#HELLO_TICKS_MAX`)],
    ['wait of a TLS handshake for its turn, before that', time(`${CONNECTIONS}#HANDSHAKE_WAIT_TICKS_MAX`)],
    ['time in which a client reads none of its waiting responses', time(`${CONNECTIONS}#BLOCKED_TICKS_MAX`)],
    ['requests, transactions and unread responses of all clients of a worker', bytes(`${CONNECTIONS}#heldBytesMax`)],
  ),
  `Logins are throttled when an address has sent ${count('src/daemon/auth/failed-logins.ts#user')} wrong passwords
for one user within a minute, or ${count('src/daemon/auth/failed-logins.ts#address')} for all users.`,
  '### File descriptors',
  `Keep the limit of open files above \`--max-connections\`; \`henge doctor\` checks that. Each process reserves up to
${count('native/server/io/descriptor_reserve.cc#RESERVE_MAX')} descriptors for other nodes and the registry.
When only those are left, it refuses new clients and logs \`out-of-descriptors\`. Raise the limit with \`LimitNOFILE=\`
in systemd, \`ulimit -n\` in a shell, or \`--ulimit nofile=\` in Docker.`,
];

const channels = () => [
  '## Channels',
  'A subscriber that falls further behind loses messages and is told of the gap. A Redis client is disconnected.',
  limits(
    ['unread messages of a subscriber, on the node', bytes('native/server/channels/subscribers.h#UNREAD_BYTES_MAX')],
    [
      'the same while connections use over half of their memory',
      bytes('native/server/channels/subscribers.h#UNREAD_BYTES_SHORT'),
    ],
    ['unread messages of a subscription, in the client', count('src/client/channels/subscription.ts#WAITING_MAX')],
    ['their size', bytes('src/client/channels/subscription.ts#WAITING_BYTES_MAX')],
    ['their size in all subscriptions of a client', bytes('src/client/channels/subscription.ts#CLIENT_BYTES_MAX')],
    ["a worker's subscriptions; further ones are refused", bytes('native/server/channels/subscribers.h#BYTES_MAX')],
  ),
];

const near = () => [
  '## Near cache and watches',
  limits(
    ['prefixes of a near cache', count(`${SPEC}#WATCH_PREFIXES_MAX`)],
    ['a value in a near cache', bytes('src/client/near/near.ts#VALUE_BYTES_MAX')],
    ['unread events of a watch', count('src/client/watch/watch.ts#WAITING_MAX')],
  ),
];

const redisKeyBytes = () =>
  constantAt(`${SPEC}#KEY_BYTES_MAX`) - constantAt('native/store/databases.h#DATABASE_PREFIX_BYTES');

const redis = () => [
  '## Redis port',
  'A command beyond a limit gets an error.',
  limits(
    ['a key', inUnits(redisKeyBytes(), SIZES)],
    ['a value, by default and if `--memory` allows it', bytes('src/protocol/hello.ts#REDIS_VALUE_BYTES_DEFAULT')],
    [
      'members of a collection whose key is above 1 KiB, or that has a member above 1/16 of `--max-value`',
      count(`${REDIS}/sorted_set_value.h#FLAT_MEMBERS_MAX`),
    ],
    ['members of a collection that one command or transaction changes, copies or renames', '`--max-value`'],
    ['a command or a transaction', bytes(`${REDIS}/call.h#COMMAND_BYTES_MAX`)],
    ['arguments of a command; more close the connection', count('native/protocol/resp/parser.cc#WORDS_MAX')],
    ['an inline command; a longer one closes the connection', bytes('native/protocol/resp/line.cc#LINE_BYTES_MAX')],
    ['a response, also of `KEYS` and `EXEC`', bytes(`${REDIS}/results.h#RESULT_BYTES_MAX`)],
    ['commands of a transaction', count(`${REDIS}/planner.cc#QUEUED_MAX`)],
    ['fields or members that a command or transaction visits in a slot', count(`${REDIS}/transaction.h#STEPS_MAX`)],
    ['watched keys, or keys of one atomic change', count('native/commands/commits.h#KEYS_MAX')],
    ['all watched keys together', bytes(`${REDIS}/multi.cc#WATCHED_BYTES_MAX`)],
    ['a pattern', bytes(`${REDIS}/pattern.h#PATTERN_BYTES_MAX`)],
    ['a Lua script', bytes(`${REDIS}/scripts/scripts.h#TEXT_BYTES_MAX`)],
    ['memory of a running script', bytes('native/lua/sandbox.h#HEAP_BYTES')],
    ['arguments of `EVAL`', count(`${REDIS}/scripts/commands.cc#EVAL_WORDS_MAX`)],
    ['all keys of a script together', bytes(`${REDIS}/scripts/commands.cc#KEYS_BYTES_MAX`)],
    ['messages that a script publishes', bytes(`${REDIS}/transaction.cc#MESSAGES_BYTES_MAX`)],
  ),
];

const http = () => [
  '## HTTP',
  limits(
    ['a value that is read, also after decompression', bytes(`${HTTP}/cache/bodies.ts#VALUE_BYTES_MAX`)],
    ['connections', count(`${HTTP}/connections.ts#CONNECTIONS_MAX`)],
    ['time to send the headers of a request', time(`${HTTP}/server.ts#HEADERS_MS_MAX`)],
    ['time to send a whole request', time(`${HTTP}/server.ts#REQUEST_MS_MAX`)],
    ['large uploads to a node at a time; further ones wait', bytes(`${HTTP}/budget.ts#uploads`)],
    ['large responses of a node at a time; further ones wait', bytes(`${HTTP}/budget.ts#responses`)],
    ['requests for `/v1/explain` at a time; further ones get 503', count(`${HTTP}/inspection.ts#EXPLANATIONS_MAX`)],
  ),
];

const adapters = () => [
  '## Next.js',
  limits(
    ['the TTL of an entry; a longer one is shortened', time('src/adapters/next/cluster-cache.ts#LIFETIME_MS_MAX')],
    ['tags invalidated in an outage; more invalidate the whole app', count('src/adapters/next/breaker.ts#PENDING_MAX')],
  ),
];

const reports = () => [
  '## Reports',
  limits(
    ['groups of `henge usage`; smaller ones count for their parent', count('src/usage/groups.ts#ROWS_MAX')],
    ['ids that `henge usage --prefix` names', count('src/usage/ids.ts#SHOWN_MAX')],
    ['values of `henge usage --largest`', count('src/usage/report.ts#LARGEST_MAX')],
    ['the part of a key that `henge monitor` shows and matches', bytes('src/cli/monitor.ts#PREFIX_BYTES_MAX')],
    ['incidents in `henge losses`', count('src/cluster/losses.ts#INCIDENTS_MAX')],
    ['requests of each node in `henge slow`', count('src/daemon/worker/inspection/requests.ts#SLOW_LINES_MAX')],
  ),
];

export function limitsPage() {
  const sections = [client, nodes, connections, channels, near, redis, http, adapters, reports];
  return ['# Limits', ...sections.flatMap((section) => section())].join('\n\n');
}
