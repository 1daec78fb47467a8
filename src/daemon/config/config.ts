/**
 * The daemon's configuration: one table of options, which come from flags, HENGE_* variables and a file, in this order
 * of precedence. Each value remembers its source.
 *
 * The flag `--max-value`, the variable HENGE_MAX_VALUE and the file's key `maxValue` are the same option. All values
 * are checked here, so other code can trust them.
 */

import { hostname } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { z } from 'zod';
import { variableValue } from '../../client/environment.js';
import { NodeName } from '../../cluster/index.js';
import { SILENT_MS_MIN } from '../../cluster/worker/silent-peers.js';
import { formatHostPort, type HostPort, isLoopback, isWildcard, parseHostPort } from '../../formats/addresses.js';
import { visibleJson } from '../../formats/printable.js';
import { isOneEditApart, suggestionFor } from '../../formats/spelling.js';
import { parseDuration, parseSize, sizeAdvice, ungrouped, unitAdvice } from '../../formats/units.js';
import { bytes } from '../../formats/wording.js';
import { REDIS_VALUE_BYTES_DEFAULT } from '../../protocol/hello.js';
import { Limit } from '../../protocol/spec.js';
import { RF_MAX, WEIGHT_MAX } from '../../ring/index.js';
import { IO_CHOICES } from '../../store/index.js';
import { homeFolder } from '../../system/home.js';
import { isInContainer } from './container.js';
import { ConfigError } from './error.js';
import { readConfigFile } from './file.js';
import { memoryLimit, processorLimit, reachableAddress } from './machine.js';
import { ARENA_BYTES_MIN, memoryAdvice } from './memory-advice.js';
import { maskPasswords, parseRegistryLocation } from './registry-location.js';
import { isVerbatim, plainValue } from './values.js';
import { reachable } from './wildcard.js';

export { ConfigError };

/** A store has 16 indexes for processes, and the primary process needs one. */
export const WORKERS_MAX = 15;
const ARENA_BYTES_DEFAULT = 256 * 2 ** 20;

/** With shorter leases, a short pause of a process would cost its lease. With longer ones, failover takes too long. */
const LEASE_MS_MIN = 1_000;
const LEASE_MS_MAX = 60_000;
/** The default with Kubernetes as the registry, whose API server sends each renewal to every node. */
const KUBERNETES_LEASE_MS = 10_000;
const LEASE_MS = 3_000;
/** Three periods of a CPU quota, and more than TCP's first retransmission. */
const SUSPECT_AFTER_MS = 300;
/** The slow log keeps a duration in 32 bits of microseconds. */
const SLOW_MS_MAX = 3_600_000;
/** A worker serves no other request while it runs a script. */
const SCRIPT_MS_MAX = 100;

/** The image does not set HENGE_LISTEN instead, because a variable would override the user's file. */
const UNREACHABLE_CONTAINER =
  '--listen is 127.0.0.1:7411 by default, which published ports and other containers do not reach; ' +
  'add --listen 0.0.0.0:7411 with --users, --tls-client-auth or --insecure';

const text = z.coerce.string().min(1, 'must not be empty');
const absolutePath = text.transform((path) => resolve(path));
const converted = <T>(parse: (value: string) => T | undefined, what: string | ((value: string) => string)) =>
  z.coerce.string().transform((value, context): T => {
    const result = parse(value);
    if (result !== undefined) return result;
    const why = typeof what === 'string' ? [what, sizeAdvice(value)].filter(Boolean).join('; ') : what(value);
    context.addIssue({ code: 'custom', message: why });
    return z.NEVER;
  });
const size = converted(parseSize, 'is not a size; write for instance 512mb, 1gb or a number of bytes');
const notDuration = (examples: string) => (value: string) =>
  unitAdvice(value) ?? `is not a duration; write for instance ${examples}`;
const duration = converted(parseDuration, notDuration('500ms, 90s, 5m or 1h'));
/** Other durations are whole milliseconds, but most requests take less than one. */
const fineDuration = converted(
  (value) => (/^\d*\.\d+ ?ms$/.test(value) ? Number.parseFloat(value) : parseDuration(value)),
  notDuration('0.5ms, 10ms or 1s'),
);
const hostPort = converted(parseHostPort, 'is not an address; write HOST:PORT, for instance 127.0.0.1:7411');
const count = (what: string) =>
  converted(
    (value) => (/^\d+$/.test(ungrouped(value)) ? Number(ungrouped(value)) : undefined),
    `is not a number of ${what}`,
  );
const yesNo = converted(
  (value) => (/^(true|yes|y|on|1)$/.test(value) ? true : /^(false|no|n|off|0)$/.test(value) ? false : undefined),
  'is neither true nor false',
);

export const LOG_LEVELS = ['trace', 'debug', 'info', 'warn', 'error', 'fatal', 'silent'] as const;
/** In the order of their numbers in the protocol. */
export const ACK_LEVELS = ['one', 'quorum', 'all'] as const;

const schema = z.object({
  name: NodeName.default(
    () =>
      hostname()
        .replace(/[^A-Za-z0-9._-]/g, '-')
        .slice(0, 63) || 'henge',
  ),
  listen: hostPort.prefault('127.0.0.1:7411'),
  advertise: hostPort.optional(),
  unix: absolutePath.optional(),
  http: hostPort.prefault('127.0.0.1:7480'),
  advertiseHttp: hostPort.optional(),
  redis: hostPort.optional(),
  redisCluster: hostPort.optional(),
  redisAck: z.enum(ACK_LEVELS, 'must be one, quorum or all').prefault('one'),
  scripts: yesNo.optional(),
  scriptTimeout: duration
    .pipe(z.number().min(1, 'is less than 1ms').max(SCRIPT_MS_MAX, `is more than ${SCRIPT_MS_MAX}ms`))
    .prefault('5ms'),
  registry: text.prefault(() => `dir:${join(homeFolder('HENGE_REGISTRY', ConfigError), '.henge', 'registry')}`),
  memory: size
    .pipe(z.number().min(ARENA_BYTES_MIN, 'is less than 8mb'))
    .prefault(() => String(Math.min(ARENA_BYTES_DEFAULT, Math.floor(memoryLimit() / 2)))),
  maxValue: size
    .pipe(z.number().min(1, 'is zero').max(Limit.VALUE_BYTES_MAX, 'is more than 16mb'))
    .prefault(String(Limit.VALUE_BYTES_DEFAULT)),
  maxProtected: size.optional(),
  quotaFile: absolutePath.optional(),
  regionLog: size.optional(),
  workers: count('workers')
    .pipe(z.number().min(1, 'must be at least 1').max(WORKERS_MAX, `must be at most ${WORKERS_MAX}`))
    .prefault(() => String(Math.min(processorLimit(), WORKERS_MAX))),
  zone: text.prefault('default'),
  weight: z.coerce
    .number('is not a number')
    .positive('must be above 0')
    .max(WEIGHT_MAX, `must be at most ${WEIGHT_MAX}`)
    .prefault(1),
  rf: count('replicas')
    .pipe(z.number().min(1, 'must be at least 1').max(RF_MAX, `must be at most ${RF_MAX}`))
    .prefault('2'),
  onPartition: z.enum(['serve', 'fence'], 'must be serve or fence').prefault('serve'),
  leaseTtl: duration
    .pipe(z.number().min(LEASE_MS_MIN, 'is less than 1s').max(LEASE_MS_MAX, 'is more than 1m'))
    .prefault('3s'),
  suspectAfter: duration.pipe(z.number().min(SILENT_MS_MIN, `is less than ${SILENT_MS_MIN}ms`)).optional(),
  grace: duration.prefault('30s'),
  rejoinWindow: duration.prefault('10m'),
  rebalanceRate: size.prefault('0'),
  drainOnStop: yesNo.prefault('false'),
  demoteSlowNodes: yesNo.prefault('true'),
  throttleWrites: yesNo.prefault('true'),
  arena: absolutePath.optional(),
  secretFile: absolutePath.optional(),
  users: absolutePath.optional(),
  tlsCert: absolutePath.optional(),
  tlsKey: absolutePath.optional(),
  tlsCa: absolutePath.optional(),
  tlsClientAuth: yesNo.prefault('false'),
  trustLocal: z.enum(['loopback', 'none'], 'must be loopback or none').prefault('loopback'),
  maxConnections: count('connections').pipe(z.number().min(1, 'must be at least 1')).prefault('10000'),
  idleTimeout: duration.prefault('1h'),
  farewell: duration.prefault('30s'),
  io: z.enum(IO_CHOICES, `must be one of ${IO_CHOICES.join(', ')}`).prefault('auto'),
  slowThreshold: fineDuration.pipe(z.number().max(SLOW_MS_MAX, 'is more than 1h')).prefault('10ms'),
  logLevel: z.enum(LOG_LEVELS, `must be one of ${LOG_LEVELS.join(', ')}`).prefault('info'),
  insecure: yesNo.prefault('false'),
});

type Options = Readonly<z.infer<typeof schema>>;
export type OptionName = keyof Options;

/** The Redis port has defaults of its own, because its libraries were written for those of Redis. */
export interface Config extends Options {
  /** Without `--max-value`: the larger limit of the Redis port. */
  readonly redisMaxValue?: number;
  /** The same limit for writes from other members, which may have a Redis port even if this node has none. */
  readonly peerMaxValue?: number;
  /** What the arena takes. From its default upwards, `--max-value` costs no value that a Redis port took by default. */
  readonly arenaMaxValue?: number;
  /** Without `--idle-timeout`: idle Redis clients stay connected. */
  readonly keepsIdleRedis?: boolean;
}

/** The main names of two options. The names in the schema are their aliases, and work in the same places. */
const ALIASES = { deadTimeout: 'grace', shutdownTimeout: 'farewell' } as const;
type Spelling = OptionName | keyof typeof ALIASES;

/** For each option its argument, if it takes one, and what `--help` says, in the order of `--help`. */
const HELP: Readonly<Record<Spelling, string>> = {
  name:
    "NAME  the node's name, its identity on the consistent hashing ring " +
    "(default: the host's name; a container keeps its first one on its volume)",
  listen: 'HOST:PORT  data port; port 0: any free port (default: 127.0.0.1:7411)',
  advertise:
    'HOST:PORT  address of the data port for other machines ' +
    "(default: --listen, or this machine's address for a wildcard)",
  unix: 'PATH  also serve clients on this Unix socket',
  http: 'HOST:PORT  health, metrics, dashboard, cache over HTTP (default: 127.0.0.1:7480)',
  advertiseHttp: 'HOST:PORT  address of the HTTP port for other machines (default: as for --advertise)',
  redis: 'HOST:PORT  also serve Redis clients on this port, with the keys of the whole cluster (default: off)',
  redisCluster: 'HOST:PORT  also serve clients that are set up for Redis Cluster on this port (default: off)',
  redisAck:
    'one|quorum|all  copies that must have a write before a Redis client gets its reply; ' +
    'one: the in-sync copies, however few are left (default: one)',
  scripts:
    'true|false  Lua scripts of Redis clients (EVAL) for all users or for none, in the whole cluster ' +
    '(default: for those who may write every key)',
  scriptTimeout: `TIME  a script's time limit, raised by its commands; from 1ms to ${SCRIPT_MS_MAX}ms (default: 5ms)`,
  registry:
    'dir:PATH|etcd:URL  registry of the cluster: a folder, etcd, or kubernetes:NAME (default: dir:~/.henge/registry)',
  memory: "SIZE  memory for the store (default: 256mb, at most half of the machine's memory)",
  maxValue:
    'SIZE  largest value accepted, at most 16mb (default: 1mb, and 4mb on the Redis port, up to 1/16 of --memory)',
  maxProtected: 'SIZE  most bytes that clients may protect from eviction (default: a quarter of --memory)',
  quotaFile: 'FILE  memory quotas that the cluster must have, the same on all nodes (see henge quota)',
  regionLog: 'SIZE  most bytes of the log for other regions (default: a quarter of what the cluster can protect)',
  workers: 'N  worker processes (default: one per available core)',
  zone: 'NAME  failure domain; replicas are placed in different zones if possible (default: default)',
  weight: 'W  share of the slots relative to other nodes (default: 1)',
  rf: `N  replication factor, at most ${RF_MAX}, the same on all nodes; see henge rf (default: 2)`,
  onPartition:
    'serve|fence  serve: a node serves while its peers allow it; fence: slots also wait for absent copies ' +
    'rather than serve in doubt, and a node without the registry refuses writes (default: serve)',
  leaseTtl: "TIME  TTL of the node's lease; failover starts by its end (default: 3s; 10s with kubernetes:NAME)",
  suspectAfter:
    `TIME  silence, at least ${SILENT_MS_MIN}ms, after which the node fails over unless it objects ` +
    '(default: 300ms; --lease-ttl, if that is raised)',
  deadTimeout: 'TIME  time after which a node that is down counts as dead and is re-replicated (default: 30s)',
  grace: 'TIME  alias of --dead-timeout',
  rejoinWindow: 'TIME  replaces --dead-timeout after a graceful shutdown of a node with an --arena (default: 10m)',
  rebalanceRate: 'SIZE  bytes per second sent to other nodes in a rebalance; 0: no limit (default: 0)',
  demoteSlowNodes:
    'true|false  move leadership away from a node that is much slower than the others; ' +
    'false on one member turns it off for the cluster (default: true)',
  throttleWrites:
    'true|false  slow down writers that outrun a replica, so that other writes need not wait behind theirs; ' +
    'false: only while a rebalance or a return waits for it (default: true)',
  drainOnStop: 'at SIGTERM or SIGINT, move all data to other nodes before shutting down',
  shutdownTimeout: 'TIME  longest wait for connected clients in a graceful shutdown (default: 30s)',
  farewell: 'TIME  alias of --shutdown-timeout',
  arena: 'FILE  keep the store in this file, so that the data survives a restart of the daemon',
  secretFile: "FILE  file with the cluster's secret",
  users: 'FILE  serve only the users in this file (see henge user)',
  tlsCert: "FILE  the node's certificate (PEM); turns TLS on",
  tlsKey: 'FILE  private key of --tls-cert (PEM)',
  tlsCa: 'FILE  certificate authorities (CA) of nodes and clients (PEM)',
  tlsClientAuth: 'mutual TLS: serve only clients with a certificate signed by --tls-ca',
  trustLocal:
    'loopback|none  loopback: 127.0.0.1 and ::1 may use HTTP without TLS, but with --tls-client-auth not for keys or ' +
    'commands; none: treat them like other machines (default: loopback, and none with --tls-client-auth)',
  maxConnections: 'N  client connections per worker (default: 10000)',
  idleTimeout:
    'TIME  close connections that are idle for this long; 0: never (default: 1h, and never on the Redis port)',
  io: `${IO_CHOICES.join('|')}  system interface for sockets; auto: io_uring if the kernel allows it (default: auto)`,
  slowThreshold: 'TIME  henge slow and SLOWLOG list requests that take this long; 0: all requests (default: 10ms)',
  logLevel: `LEVEL  ${LOG_LEVELS.join(', ')} (default: info)`,
  insecure: 'allow other machines to connect without authentication; keys and commands still obey --tls-client-auth',
};

export const OPTIONS = Object.entries(HELP).map(([name, line]) => {
  const [help = '', argument] = line.split('  ').reverse();
  const option = (ALIASES[name as keyof typeof ALIASES] ?? name) as OptionName;
  return { name: name as Spelling, option, argument, help };
});

export type Source = 'default' | `flag ${string}` | `environment ${string}` | `file ${string}`;

export interface ConfigInput {
  /** The typed values by option name; undefined for options that were not given. */
  readonly flags: Readonly<Record<string, unknown>>;
  readonly environment: Readonly<Record<string, string | undefined>>;
}

export interface LoadedConfig {
  readonly config: Config;
  readonly sources: Readonly<Record<OptionName, Source>>;
  /** The configuration file, if there is one. */
  readonly file: string | undefined;
  /** Messages about settings that work, but should be changed. */
  readonly warnings: readonly string[];
}

const kebab = (name: string): string => name.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
/** The options that open a TCP port. */
export type Listener = 'listen' | 'http' | 'redis' | 'redisCluster';

export const servesRedis = ({ redis, redisCluster }: Pick<Config, 'redis' | 'redisCluster'>): boolean =>
  redis !== undefined || redisCluster !== undefined;

export const flagOf = (name: Spelling): string => `--${kebab(name)}`;
export const variableOf = (name: Spelling): string => `HENGE_${kebab(name).replaceAll('-', '_').toUpperCase()}`;

/** One value of an option, as it was written. */
interface Setting {
  readonly option: OptionName;
  readonly argument: string | undefined;
  readonly text: string;
  readonly source: Source;
  /** The source for messages, with the key if it is a file. */
  readonly place: string;
}

/** Combines flags, environment and file. @throws ConfigError with a sentence for each mistake */
export function loadConfig({ flags, environment }: ConfigInput): LoadedConfig {
  const warnings: string[] = [];
  const warnAbout = (place: string) => (message: string) => void warnings.push(`${place}: ${message}`);
  const named = (flags.config as string | undefined) ?? variableValue(environment.HENGE_CONFIG);
  const file = named ? plainValue(named, 'FILE', warnAbout('--config')) : undefined;
  const layers = [
    file === undefined ? [] : settingsInFile(file, warnAbout(`file ${file}`)),
    settingsOf((name) => [variableValue(environment[variableOf(name)]), `environment ${variableOf(name)}`]),
    settingsOf((name) => [flags[name], `flag ${flagOf(name)}`]),
  ];
  for (const layer of layers) checkSetOnce(layer);
  const chosen = new Map(layers.flat().map((setting) => [setting.option, setting]));
  const plain = [...chosen.values()].map(({ option, text, argument, place }) => [
    option,
    plainValue(text, argument, warnAbout(place)),
  ]);

  const parsed = schema.safeParse(Object.fromEntries(plain));
  if (!parsed.success) {
    const mistakes = parsed.error.issues.map(({ path: [name], message }) => {
      const { place = `the default of ${String(name)}`, text = '' } = chosen.get(name as OptionName) ?? {};
      return `${place}: ${visibleJson(text)} ${message}`;
    });
    throw new ConfigError(mistakes.join('\n'));
  }
  const { memory, maxValue, registry, tlsClientAuth } = parsed.data;
  const redis = servesRedis(parsed.data);
  const redisMaxValue = Math.min(REDIS_VALUE_BYTES_DEFAULT, largestValueIn(memory));
  const usualMaxValue = Math.min(Limit.VALUE_BYTES_DEFAULT, largestValueIn(memory));
  // Files that --print-config of older releases wrote state the default.
  const hasDefaultLimit = !chosen.has('maxValue') || (!redis && maxValue === usualMaxValue);
  const config = {
    ...parsed.data,
    ...(hasDefaultLimit && { maxValue: usualMaxValue, peerMaxValue: redisMaxValue }),
    ...(maxValue >= usualMaxValue && { arenaMaxValue: Math.max(hasDefaultLimit ? 0 : maxValue, redisMaxValue) }),
    ...(redis && !chosen.has('maxValue') && { redisMaxValue }),
    ...(redis && !chosen.has('idleTimeout') && { keepsIdleRedis: true }),
    ...(tlsClientAuth && !chosen.has('trustLocal') && { trustLocal: 'none' as const }),
    ...(!chosen.has('leaseTtl') && registry.startsWith('kubernetes:') && { leaseTtl: KUBERNETES_LEASE_MS }),
  };
  checkNames(environment);
  checkTogether(config);
  if (isInContainer(environment) && !chosen.has('listen')) warnings.push(UNREACHABLE_CONTAINER);
  const reach = (option: Listener, address: HostPort, told: HostPort | undefined) =>
    told ? address : reachable(address, config.insecure, warnAbout(flagOf(option)));
  const listeners = {
    listen: reach('listen', config.listen, config.advertise),
    http: reach('http', config.http, config.advertiseHttp),
    ...(config.redisCluster && { redisCluster: reach('redisCluster', config.redisCluster, config.advertise) }),
  };
  const sources = OPTIONS.map(({ option }) => [option, chosen.get(option)?.source ?? 'default']);
  return { config: { ...config, ...listeners }, sources: Object.fromEntries(sources), file, warnings };
}

function settingsOf(lookUp: (name: Spelling) => readonly [value: unknown, source: Source]): Setting[] {
  return OPTIONS.flatMap(({ name, option, argument }) => {
    const [value, source] = lookUp(name);
    return value === undefined ? [] : [{ option, argument, text: String(value), source, place: source }];
  });
}

/** Begins a path in the file's own folder. Other relative paths start at the working directory. */
const BESIDE_FILE = /(?<=^(?:dir:)?)\$CONFIG_DIR(?=\/)/;

/** The keys `maxValue`, `max-value` and `MAX_VALUE` are the same. An empty value counts as unset. */
function settingsInFile(file: string, warn: (message: string) => void): Setting[] {
  const entries = readConfigFile(file);
  if (entries.length === 0) warn('it has no option, so only flags, variables and defaults apply');
  return entries.flatMap(({ key, typed, verbatim }) => {
    const known = OPTIONS.find(({ name }) => name.toLowerCase() === key.toLowerCase().replace(/[-_\s]/g, ''));
    if (!known) {
      const hint = suggestionFor(
        key,
        OPTIONS.map(({ name }) => name),
      );
      throw new ConfigError(`file ${file}: there is no option ${visibleJson(key)}${hint}`);
    }
    const { option, argument } = known;
    const place = `file ${file}, key ${key}`;
    const values = [typed].flat();
    if (typed === null || typed === '') return [];
    // A list of etcd's addresses reads as one value with commas.
    if (values.some((value) => typeof value === 'object') || (values.length > 1 && option !== 'registry')) {
      throw new ConfigError(`${place}: takes one value, not a list or a mapping`);
    }
    // YAML reads 10.000 as 10, where its writer may mean ten thousand.
    const isDoubtful = (argument === 'SIZE' || option === 'maxConnections') && sizeAdvice(String(verbatim));
    const written = String(isVerbatim(argument) || isDoubtful ? verbatim : typed);
    return [
      {
        option,
        argument,
        text: written.replace(BESIDE_FILE, () => dirname(resolve(file))),
        source: `file ${file}`,
        place,
      },
    ];
  });
}

/** The files that a node with this configuration file reads, with $CONFIG_DIR expanded. @throws ConfigError */
export function inputsNamedIn(file: string): string[] {
  const settings = settingsInFile(file, () => {});
  return settings.flatMap(({ option, argument, text }) => (argument === 'FILE' && option !== 'arena' ? text : []));
}

/** Refuses two spellings of an option with different values, where neither takes precedence. */
function checkSetOnce(settings: readonly Setting[]): void {
  for (const { option, text, place } of settings) {
    const other = settings.find((each) => each.option === option && each.text !== text);
    if (other) throw new ConfigError(`${place} and ${other.place} give one option different values; remove one`);
  }
}

/** Refuses misspelt variables such as HENGE_MEMROY. Other unknown variables may belong to an app or to Kubernetes. */
function checkNames(environment: ConfigInput['environment']): void {
  const known = new Set(['HENGE_CONFIG', 'HENGE_USER', ...OPTIONS.map(({ name }) => variableOf(name))]);
  for (const variable of Object.keys(environment)) {
    if (!variable.startsWith('HENGE_') || known.has(variable)) continue;
    const near = OPTIONS.find(({ name }) => isOneEditApart(variableOf(name), variable));
    if (near === undefined) continue;
    throw new ConfigError(`environment ${variable}: there is no such option (did you mean ${variableOf(near.name)}?)`);
  }
}

/** An item may take a sixteenth of the arena, of which 1 KiB is kept for its key and header. */
const largestValueIn = (memoryBytes: number): number => Math.floor(memoryBytes / 16) - 1_024;

/** Checks rules that involve more than one option. */
function checkTogether(config: Config): void {
  const bytesMax = memoryLimit();
  if (config.memory > bytesMax) {
    throw new ConfigError(
      `a store of ${bytes(config.memory)} (--memory) is more than this machine, ` +
        `or the control group of this process, has: ${bytes(bytesMax)}; ` +
        memoryAdvice(bytesMax - process.memoryUsage.rss(), config.workers),
    );
  }
  const valueBytesMax = largestValueIn(config.memory);
  if (config.maxValue > valueBytesMax) {
    const [maxValue, memory] = [config.maxValue, config.memory];
    throw new ConfigError(
      `a value of ${maxValue} bytes (--max-value) can never fit: ` +
        `a store of ${memory} bytes (--memory) takes at most ${valueBytesMax}`,
    );
  }
  if (config.maxProtected !== undefined && config.maxProtected > config.memory / 2) {
    throw new ConfigError(
      `${bytes(config.maxProtected)} of protected items (--max-protected) are more than half ` +
        `of a store of ${bytes(config.memory)} (--memory)`,
    );
  }
  checkRegistry(config);
  checkTls(config);
  checkDistinctPorts(config);
  for (const option of ['listen', 'http', 'redis', 'redisCluster'] as const) checkGuarded(config, option);
  checkAdvertised(config, 'listen', 'advertise');
  checkAdvertised(config, 'http', 'advertiseHttp');
  checkAdvertised(config, 'redisCluster', 'advertise');
}

/** Workers bind these ports with SO_REUSEPORT, so the system would not refuse two equal ones. */
function checkDistinctPorts(config: Config): void {
  const taken = new Map<number, Listener>();
  for (const option of ['listen', 'redis', 'redisCluster'] as const) {
    const port = config[option]?.port ?? 0;
    const other = taken.get(port);
    if (port !== 0 && other !== undefined) {
      throw new ConfigError(`${flagOf(option)} and ${flagOf(other)} both have the port ${port}; give each its own`);
    }
    taken.set(port, option);
  }
}

/** Refuses a port that untrusted callers could use without authentication. */
function checkGuarded(config: Config, option: Listener): void {
  const address = config[option];
  if (address === undefined || config.insecure) return;
  const { host, port } = address;
  const trustsLoopback = config.trustLocal === 'loopback';
  const isGuarded = config.tlsClientAuth || config.users !== undefined;
  // HTTP and Redis clients send their passwords, which can be read on the way without TLS.
  const isOpen = !isGuarded || (option !== 'listen' && config.tlsCert === undefined);
  if (!isOpen || (trustsLoopback && isLoopback(host))) return;
  const exposure = isLoopback(host) ? 'is not trusted (--trust-local none)' : 'can be reached by other machines';
  const why = isGuarded
    ? 'passwords would go there as they are (--tls-cert)'
    : 'there is no authentication (--users, --tls-client-auth)';
  const advice = `say --insecure if that is meant${trustsLoopback ? ', or use 127.0.0.1' : ''}`;
  throw new ConfigError(`${flagOf(option)} ${host}:${port} ${exposure}, and ${why}; ${advice}`);
}

function checkAdvertised(config: Config, option: Listener, advertised: 'advertise' | 'advertiseHttp'): void {
  const address = config[option];
  if (address === undefined) return;
  const { host, port } = address;
  const told = config[advertised];
  if (told === undefined && isWildcard(host) && reachableAddress() === undefined) {
    throw new ConfigError(
      `${flagOf(option)} ${host}: this machine has no address for other machines; add ${flagOf(advertised)} HOST:PORT`,
    );
  }
  if (told === undefined || !isLoopback(host) || isLoopback(told.host)) return;
  throw new ConfigError(
    `${flagOf(advertised)} ${formatHostPort(told)} sends others here, but ${flagOf(option)} ` +
      `${formatHostPort({ host, port })} takes connections from this machine only; listen on ${told.host} or 0.0.0.0`,
  );
}

/** Nodes on one machine find the secret in the registry's folder. With any other registry they need --secret-file. */
function checkRegistry({ registry, secretFile }: Config): void {
  try {
    if (parseRegistryLocation(registry).kind === 'directory' || secretFile !== undefined) return;
  } catch (cause) {
    throw new ConfigError(`--${cause instanceof Error ? cause.message : String(cause)}`);
  }
  throw new ConfigError(
    `--registry ${maskPasswords(registry)}: nodes prove to each other that they belong together; ` +
      'give all of them the same --secret-file FILE with at least 16 characters',
  );
}

function checkTls({ tlsCert, tlsKey, tlsCa, tlsClientAuth }: Config): void {
  const files = { '--tls-cert': tlsCert, '--tls-key': tlsKey, '--tls-ca': tlsCa };
  const missing = Object.entries(files).flatMap(([flag, file]) => (file === undefined ? [flag] : []));
  if (missing.length === 0 || (missing.length === 3 && !tlsClientAuth)) return;
  throw new ConfigError(
    `TLS needs --tls-cert, --tls-key and --tls-ca together, but there is no ${missing.join(' and no ')}`,
  );
}

/** Their defaults are more generous on the Redis port, so a file that stated them would lower its limits. */
const DEFAULTS_BY_PORT: readonly OptionName[] = ['maxValue', 'idleTimeout'];

/** The configuration as a YAML file with lines `name: value  # source`. Passwords in URLs are masked. */
export function describeConfig({ config, sources }: LoadedConfig): string {
  const lines = OPTIONS.flatMap(({ name: spelling, option: name, argument }) => {
    const value = config[name];
    if (value === undefined || Object.values<string>(ALIASES).includes(spelling)) return [];
    const text = typeof value === 'object' ? formatHostPort(value) : String(value);
    const shown = maskPasswords(argument === 'TIME' ? `${text}ms` : text);
    const needsQuotes = /^[^\w/]|: | #|:$|^null$/i.test(shown);
    const comment = sources[name] === 'default' && DEFAULTS_BY_PORT.includes(name) ? '# ' : '';
    return { setting: `${comment}${spelling}: ${needsQuotes ? JSON.stringify(shown) : shown}`, source: sources[name] };
  });
  const width = Math.max(...lines.map(({ setting }) => setting.length));
  return lines.map(({ setting, source }) => `${setting.padEnd(width)}  # ${source}\n`).join('');
}

/** Undefined: others wait for the node's lease. An operator who has raised that wants to ride out pauses. */
export function suspectAfterMsOf({ suspectAfter, leaseTtl, registry }: Config): number | undefined {
  const isRaised = leaseTtl > (registry.startsWith('kubernetes:') ? KUBERNETES_LEASE_MS : LEASE_MS);
  const ms = suspectAfter ?? (isRaised ? leaseTtl : SUSPECT_AFTER_MS);
  return ms < leaseTtl ? ms : undefined;
}
