/** Collects what the dashboard shows of all members, over the data port. */
import type { Henge } from '../../client/index.js';
import {
  countLed,
  isMeasurable,
  type LoadShares,
  type Loads,
  type NodeLoad,
  type NodeQuestion,
  sharesOf,
  type TopologyMember,
  type TopologyView,
} from '../../cluster/index.js';
import { type MemoryKinds, standingOf } from '../../ring/index.js';
import { askMembers, presentStats, RESPONSE_MS_MAX, responseOf } from '../../status/ask-members.js';
import { assess, type ClusterFinding } from '../../status/assessment.js';
import { type Sight, withCulprits } from '../../status/culprits.js';
import type { Past } from '../../status/history.js';
import { joinPasts } from '../../status/joined-history.js';
import { type ClusterRefusal, type NodeRefusals, sumRefusals } from '../../status/refused-commands.js';
import { ifLinked, regionWarnings } from '../../status/region-warnings.js';
import type { Rated, Traffic } from '../../status/reports.js';
import { type Caller, hasRight } from './gate.js';
import type { NodeState } from './node-state.js';

const FRESH_MS = 500;

/** Asks at most once in FRESH_MS, however many dashboards are open. */
export function shared<T>(ask: () => Promise<T>): () => Promise<T> {
  let latest: Promise<T> | undefined;
  let askedAtMs = 0;
  return () => {
    if (latest !== undefined && performance.now() - askedAtMs < FRESH_MS) return latest;
    askedAtMs = performance.now();
    latest = ask();
    return latest;
  };
}

/**
 * The topology whose members the client can ask. The client learns an epoch a moment before or after the daemon, and a
 * member that it does not know would seem silent.
 */
function topologyFor(node: NodeState, router: ReturnType<typeof Henge.routerOf> | undefined): TopologyView {
  const known = router?.isCutOff === false ? router.topology : undefined;
  return known === undefined || known.epoch === node.topology.epoch ? node.topology : (known as TopologyView);
}

/**
 * A topology and its members, each with its statistics. A silent node has an `error` instead.
 * @param onResponse is called when a member responds
 */
async function readNodes(node: NodeState, onResponse?: (name: string) => void) {
  const connecting = node.client();
  const client = await connecting?.catch(() => undefined);
  const router = client && (await import('../../client/index.js')).Henge.routerOf(client);
  const read = async (member: TopologyMember) => {
    try {
      const asked = (await connecting)?.stats(member.name);
      const stats = asked && (await responseOf(member, asked));
      onResponse?.(member.name);
      return { ...member, stats };
    } catch (error) {
      return { ...member, error: (error as Error).message };
    }
  };
  return askMembers(
    () => topologyFor(node, router),
    ({ members }) => Promise.all(members.map(read)),
  );
}

/** The members, the progress of a change, the links to other regions, and the assessment of it all. */
export async function readCluster(node: NodeState) {
  const times = new Map<string, number>();
  const [topology, responded] = await readNodes(node, (name) => times.set(name, performance.now()));
  // The wait for a silent member makes the others' counters older than the view.
  const readAtMs = [...times.values()].sort((a, b) => a - b)[times.size >> 1] ?? performance.now();
  const responses = responded.flatMap((one) => ('stats' in one && one.stats ? [[one.name, one.stats] as const] : []));
  const regions = ifLinked(node.regions);
  const { members, ...assessment } = assess(topology, new Map(responses), regionWarnings(regions, Date.now()));
  const nodes = responded.map((one, index) => ({ ...one, state: standingOf(one), ...members[index] }));
  return { epoch: topology.epoch, rf: topology.rf, rebalance: node.rebalance, nodes, ...assessment, regions, readAtMs };
}

/** By name: the statistics of the present members that respond. Never rejects. */
export async function readPresent(node: NodeState): Promise<ReadonlyMap<string, Readonly<Record<string, unknown>>>> {
  const client = await node.client()?.catch(() => undefined);
  return client === undefined ? new Map() : presentStats(client, node.topology.members);
}

/** The bytes by kind of the members that respond. */
export async function readMemories(node: NodeState): Promise<ReadonlyMap<string, MemoryKinds>> {
  const [, nodes] = await readNodes(node);
  return new Map(
    nodes.flatMap((one) => ('stats' in one && one.stats ? [[one.name, one.stats.memory as MemoryKinds]] : [])),
  );
}

/** The traffic of all nodes, each part with the name of its node. The busiest come first. */
type ClusterTraffic = {
  readonly [List in 'clients' | 'keys' | 'slots']: readonly (Traffic[List][number] & { readonly node: string })[];
};

/** Asks all members. Those that do not respond are left out. */
export async function askAll<Result>(node: NodeState, question: NodeQuestion | { readonly kind: 'refusals' }) {
  const responses = node.topology.members.map(async ({ name, state }) => {
    const client = await node.client()?.catch(() => undefined);
    const asked = client?.operate(name, question, RESPONSE_MS_MAX);
    const response = asked && (await responseOf({ state }, asked).catch(() => undefined));
    return response === undefined ? [] : [{ name, response: response as Result }];
  });
  return (await Promise.all(responses)).flat();
}

/** What the members noted every half minute, and their present counters. The oldest comes first. */
export async function readHistory(node: NodeState) {
  const { topology } = node;
  const pasts = (await askAll<Past>(node, { kind: 'history', withPresent: true })).map(({ name, response }) => {
    const member = topology.members.find((one) => one.name === name);
    return { name, past: response, slots: member ? countLed(topology, member.number) : 0 };
  });
  return joinPasts(pasts);
}

export async function readLoads(node: NodeState): Promise<Loads> {
  return new Map((await askAll<NodeLoad>(node, { kind: 'load' })).map(({ name, response }) => [name, response]));
}

/** null if there is too little load, or a present member does not tell its load. */
export async function readShares(node: NodeState): Promise<LoadShares | null> {
  const loads = await readLoads(node);
  const shares = sharesOf(node.topology, loads);
  return isMeasurable(shares) && shares.nodes.every(({ name }) => loads.has(name)) ? shares : null;
}

export async function readRefusals(node: NodeState): Promise<ClusterRefusal[]> {
  return sumRefusals((await askAll<NodeRefusals>(node, { kind: 'refusals' })).map(({ response }) => response));
}

/** Only admins see clients. */
export const refusalsFor = (caller: Caller, refusals: readonly ClusterRefusal[]): readonly ClusterRefusal[] =>
  hasRight(caller, 'admin') ? refusals : refusals.map((refusal) => ({ ...refusal, clients: [] }));

type TrafficResponses = readonly { readonly name: string; readonly response: Traffic }[];

export const readTraffic = (node: NodeState): Promise<TrafficResponses> => askAll<Traffic>(node, { kind: 'traffic' });

function merged(responses: TrafficResponses): ClusterTraffic {
  const all = <T extends Rated>(listIn: (traffic: Traffic) => readonly T[]) => {
    const entries = responses.flatMap(({ name, response }) =>
      listIn(response).map((entry) => ({ node: name, ...entry })),
    );
    return entries.sort((a, b) => b.requestsPerSecond - a.requestsPerSecond);
  };
  return { clients: all(({ clients }) => clients), keys: all(({ keys }) => keys), slots: all(({ slots }) => slots) };
}

/** Keys are users' data, so they need the right to read them, or the role `admin`. */
function sightOf(caller: Caller): Sight {
  const isAdmin = hasRight(caller, 'admin');
  return { seesClients: isAdmin, seesKey: (key) => isAdmin || hasRight(caller, 'read', key) };
}

/** The part that a caller may see. */
export function trafficFor(caller: Caller, responses: TrafficResponses): ClusterTraffic {
  const [{ clients, keys, slots }, { seesClients, seesKey }] = [merged(responses), sightOf(caller)];
  const shown = keys.flatMap(({ key, ...entry }) => {
    const bytes = Buffer.from(key, 'latin1');
    return seesKey(bytes) ? { key: bytes.toString(), ...entry } : [];
  });
  return { clients: seesClients ? clients : [], keys: shown, slots };
}

/** Adds the clients and keys behind an overload, as far as the caller may see them. */
export async function findingFor(
  caller: Caller,
  finding: ClusterFinding,
  read: () => Promise<TrafficResponses>,
): Promise<ClusterFinding> {
  if (finding.code !== 'overloaded') return finding;
  return withCulprits(finding, await read(), sightOf(caller));
}
