/**
 * The servers behind an app, in two forms. `local` is one node against one Redis, with the app's own memory as the
 * floor. `deployed` is three nodes with two copies against Redis with a replica and against Redis Cluster, on three
 * hosts with TLS and a delay on every link.
 */
import type { Case, Contender } from '../../../src/bench/report/index.js';
import type { Context } from '../../suite.js';
import {
  type Conditions,
  contenderOf,
  describeConditions,
  differencesOf,
  inspect,
  mastersOf,
  ownCores,
  pinSelf,
  type Servers,
  startServers,
  visitorCores,
  withWait,
} from '../contenders/index.js';
import type { CompareContext, PartResult } from '../part.js';
import { MIB } from '../parts/footprint.js';
import { NODES_DEPLOYED, openSite, ROUND_TRIP_MS } from './site.js';
import type { Backend, Remote } from './stores/index.js';

export type Form = 'local' | 'deployed';

export interface App {
  readonly name: string;
  /** Its forms, with the planned duration of each. */
  readonly seconds: Readonly<Partial<Record<Form, Readonly<Record<'full' | 'quick', number>>>>>;
  /** The npm packages whose versions the report names. */
  readonly packages: readonly string[];
  readonly settings: Readonly<Record<string, string>>;
  readonly notes: readonly string[];
  measure(context: CompareContext, stage: Stage): Promise<Case[]>;
}

export interface Stage {
  /** The name of the part. */
  readonly name: string;
  readonly form: Form;
  readonly copies: number;
  /** Henge first. */
  readonly sides: readonly Side[];
  /** In a deployment: Redis and Redis Cluster with `WAIT 1`. */
  readonly waitingSides: readonly Side[];
  /** In a deployment: Henge and the single Redis, with caches in their clients. */
  readonly nearSides: readonly Side[];
  /**
   * Keeps this process off the app's cores until the scope ends, or else the part. Start the apps first: they choose
   * among its cores.
   */
  pinVisitors(scope?: Context): void;
  /** Reads back the conditions of the sides of these cases. */
  describe(cases: readonly Case[]): Promise<Required<Pick<PartResult, 'contenders' | 'settings' | 'notes'>>>;
}

export interface Side {
  readonly contender: Contender;
  readonly backend: Backend;
}

interface RemoteSide extends Side {
  readonly backend: Remote;
  readonly servers: Servers;
}

export const isOnIoredis = ({ backend }: Side): boolean =>
  backend.kind === 'redis' && backend.client === 'ioredis-auto';

/** Which is faster depends on the call, and on how requests arrive. */
const DEPLOYED_CLIENTS = ['node-redis', 'ioredis-auto'] as const;
/** Of all servers of a side. Every miss adds a key, and no side should have to evict. */
const MEMORY_BYTES = 1_536 * MIB;

const FLOOR: Side = {
  contender: {
    id: 'memory/app',
    name: 'in memory',
    isHenge: false,
    isBaseline: true,
    server: 'in memory',
    client: '',
    nodes: 0,
    copies: 0,
    settings: {},
  },
  backend: { kind: 'memory' },
};

const DEPLOYED =
  'three nodes with 2 copies against one Redis with a replica, and against Redis Cluster with three masters and ' +
  `three replicas, with TLS and a round trip of ${ROUND_TRIP_MS} ms between any two hosts. Beside a throughput, ` +
  'latency is that of a single caller';
const NOTES: Readonly<Record<Form, string>> = {
  local:
    'On one node, apps reach Redis through node-redis, which its ' +
    'session and Keyv stores require, without its timeout for each ' +
    "command. App CPU is that of the app's process alone. Stores in the app's memory are the floor, and no peer.",
  deployed:
    "The hosts of a deployment are network namespaces. Its servers share the servers' cores with the program that " +
    'delays their packets, which costs more for a side that sends more. On one Redis, one connection and one MGET ' +
    'reach all keys. Redis Cluster takes a GET for each tag. Both run with node-redis and with ioredis and its ' +
    "auto-pipelining, except that Keyv's store and the client-side cache need node-redis. WAIT 1 follows a set, " +
    "a session write, a limiter's script and the SET of a lock, but not its release; the writes of one turn share a " +
    "WAIT on a free connection to their master. The near cache runs against node-redis' client-side cache.",
};

/** The app limits the throughput, so one of Redis and Valkey stands for both. */
export async function openStage(
  context: Context & Pick<CompareContext, 'programs'>,
  name: string,
  form: Form,
): Promise<Stage> {
  const peer = context.programs.find(({ product }) => product === 'redis' || product === 'valkey');
  const programs = context.programs.filter((program) => program.product === 'henge' || program === peer);
  const site = form === 'deployed' ? await openSite(context) : { copies: 1 };
  const all: Servers[] = [];
  for (const program of programs) {
    const nodes = form === 'deployed' && program.product === 'henge' ? NODES_DEPLOYED : 1;
    all.push(await startServers(context, program, { ...site, nodes, memoryBytes: MEMORY_BYTES / nodes }));
  }
  const plain = all.flatMap((servers) =>
    form === 'deployed' && servers.program === peer
      ? DEPLOYED_CLIENTS.map((client) => sideOf(servers, client))
      : sideOf(servers),
  );
  const deployed = form === 'deployed' ? plain : [];
  const sides = [...plain];
  if (form === 'deployed' && peer !== undefined) {
    const shape = { ...site, nodes: NODES_DEPLOYED, memoryBytes: MEMORY_BYTES / NODES_DEPLOYED };
    const cluster = await startServers(context, peer, shape);
    sides.push(...DEPLOYED_CLIENTS.map((client) => sideOf(cluster, client)));
  }
  const hasReplica = ({ backend }: Side) => form === 'deployed' && backend.kind === 'redis';
  const waitingSides = await Promise.all(sides.filter(hasReplica).map(waitingSideOf));
  const floor = form === 'local' ? [FLOOR] : [];
  const settings: Record<string, string> = form === 'deployed' ? { Deployed: DEPLOYED } : {};
  const nodes = form === 'deployed' ? NODES_DEPLOYED : 1;
  return {
    name,
    form,
    copies: site.copies,
    sides: [...sides, ...floor],
    waitingSides,
    nearSides: deployed
      .filter((side) => !isOnIoredis(side))
      .map(({ contender, backend }) => ({ contender, backend: { ...backend, isNear: true } })),
    pinVisitors(scope = context) {
      const allowed = ownCores();
      scope.defer(() => pinSelf(allowed));
      pinSelf(visitorCores(nodes));
      settings[`Cores of the visitors in ${name}`] = ownCores().join(',');
    },
    async describe(cases) {
      const read = new Map<string, Conditions>();
      const contenders: Contender[] = [];
      for (const { contender, servers } of [...sides, ...waitingSides]) {
        if (!cases.some(({ rounds }) => contender.id in rounds)) continue;
        const conditions = await inspect(servers);
        if (conditions.items === 0) throw new Error(`the app stored nothing in ${contender.name}`);
        read.set(contender.name, conditions);
        contenders.push({ ...contender, settings: describeConditions(conditions) });
      }
      return {
        contenders: [...contenders, ...floor.map(({ contender }) => contender)],
        settings,
        notes: [...differencesOf(read), NOTES[form]],
      };
    },
  };
}

function sideOf(servers: Servers, client: Remote['client'] = 'node-redis'): RemoteSide {
  const { program, seeds, shape } = servers;
  const kind = program.product === 'henge' ? 'henge' : 'redis';
  const contender = contenderOf(servers, kind === 'henge' ? 'henge' : client);
  const backend: Remote = {
    kind,
    seeds,
    ca: shape.tls?.ca,
    ...(kind === 'redis' && { client, isCluster: shape.nodes > 1 }),
  };
  // Other parts have the same servers under other conditions.
  return { contender: { ...contender, id: `${contender.id}/app` }, backend, servers };
}

async function waitingSideOf({ contender, backend, servers }: RemoteSide): Promise<RemoteSide> {
  return { contender: withWait(contender), backend: { ...backend, waitsAt: await mastersOf(servers) }, servers };
}
