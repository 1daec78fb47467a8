/**
 * One run from one seed: draws a world, works in it under faults, mends all faults, waits until the world converges,
 * and then judges the history.
 */

import { Random } from '../../rig/random.js';
import { slotOf } from '../../src/ring/index.js';
import type { ExcuseCounts } from '../support/excuses.js';
import { checkErasures } from './check/erasures.js';
import { checkExplanations } from './check/explanations.js';
import { mayBeLost } from './check/facts.js';
import { checkFailures, checkTwins } from './check/failures.js';
import { checkCulprits } from './check/health.js';
import type { Operation } from './check/history.js';
import { checkImports } from './check/imports.js';
import { checkLevelOne, checkLinearizable } from './check/keys.js';
import { checkLeaders } from './check/leaders.js';
import { checkLinks } from './check/links.js';
import { checkLoads } from './check/loads.js';
import { checkLocks } from './check/locks.js';
import { checkMembers } from './check/members.js';
import { checkMemory } from './check/memory.js';
import { checkPlacement } from './check/placement.js';
import { checkQuiet } from './check/quiet.js';
import { checkQuotas } from './check/quotas.js';
import { checkTokens } from './check/redis.js';
import { checkStops } from './check/stops.js';
import { checkTags, type TagCounts } from './check/tag-faults.js';
import { checkTouches } from './check/touches.js';
import { checkNewestWins } from './check/versions.js';
import { Absences } from './world/absences.js';
import { replaceTimers } from './world/application.js';
import { Bulk, type BulkOptions } from './world/bulk.js';
import { ChannelWorkload } from './world/channel-workload.js';
import { SimClient } from './world/client.js';
import { CollectionWorkload } from './world/collection-workload.js';
import { ErasureWorkload } from './world/erasure-workload.js';
import { explainAll } from './world/explanations.js';
import { Faults } from './world/faults.js';
import { ImportWorkload } from './world/import-workload.js';
import { LOAD_STATES, LoadWorkload } from './world/load-workload.js';
import { LockWorkload } from './world/lock-workload.js';
import type { Mutations } from './world/mutations.js';
import { SLOTS } from './world/node.js';
import type { WorldOptions } from './world/parts.js';
import { QuotaOperator } from './world/quotas.js';
import { RedisWorkload } from './world/redis-workload.js';
import { isSingleFault } from './world/single-faults.js';
import { ownKeysOf } from './world/tag-keys.js';
import { TagWorkload } from './world/tag-workload.js';
import type { Timeline } from './world/timeline.js';
import { TouchWorkload } from './world/touch-workload.js';
import { TwinWorkload } from './world/twin-workload.js';
import { UPKEEP_STRUCK } from './world/upkeep-strikes.js';
import { WatchWorkload } from './world/watch-workload.js';
import { Workload } from './world/workload.js';
import { World } from './world/world.js';

export interface RunOptions {
  readonly seed: number;
  /** Names of the faults that may happen; drawn from the seed if undefined. */
  readonly faults?: readonly string[];
  /** How the list of members changes; drawn from the seed if undefined. */
  readonly changes?: Changes;
  /** Whether some killed machines never return; if undefined, they do so in every third seed. */
  readonly hasDeaths?: boolean;
  readonly safetyMs?: number;
  /** Mean pause between a client's calls, for long runs; drawn from the seed if undefined. */
  readonly pauseMs?: number;
  /** The applications also make claims, and write under every condition. */
  readonly hasClaims?: boolean;
  /** A further application writes items that are gone before a failover ends. */
  readonly hasTwins?: boolean;
  /** Uneven data that the cluster holds besides the workload's keys. */
  readonly bulk?: BulkOptions;
  /** The applications use tagged values instead of the usual keys. */
  readonly hasTags?: boolean;
  /** The applications load lists: with `hasTags` tagged ones, and otherwise those of load-workload.ts alone. */
  readonly hasLists?: boolean;
  /** The Redis clients use large collections instead of the usual keys, and nothing is cleared. */
  readonly hasCollections?: boolean;
  /** Workers and leaders also die in the middle of spills and sweeps. */
  readonly hasUpkeepStrikes?: boolean;
  /** Further applications compete for locks. */
  readonly hasLocks?: boolean;
  /** A further application creates keys as `henge import` does, unless nodes are full and may forget deletes. */
  readonly hasImports?: boolean;
  /** Further applications touch keys by their versions, unless nodes are full and may evict them. */
  readonly hasTouches?: boolean;
  /** Whether clears are so frequent that nodes forget them; if undefined, they are in every 23rd seed. */
  readonly hasClearStorm?: boolean;
  /** Nodes go away in turn (absences.ts). Only erasure-workload.ts has keys, so its clears may take everything. */
  readonly hasAbsences?: boolean;
  /** An operator also demotes members, and takes that back. */
  readonly hasDemotions?: boolean;
  readonly world?: Partial<WorldOptions>;
  readonly mutations?: Mutations;
}

/**
 * `planned`: members and the factor change, leaders swap, and nothing else happens. `struck`: faults happen too, some
 * in the middle of a change.
 */
export type Changes = 'none' | 'planned' | 'struck';

export interface RunResult {
  readonly seed: number;
  readonly problems: readonly string[];
  readonly reached: ReadonlySet<string>;
  readonly faults: readonly string[];
  readonly operations: number;
  /** Figures of what the check of tags has judged; undefined in a run without tags. */
  readonly counts: TagCounts | undefined;
  readonly excused: ExcuseCounts;
  readonly steps: number;
  readonly traceHash: string;
  readonly notes: readonly string[];
}

export interface TimedRun extends RunResult {
  readonly timeline: Timeline;
}

// A run allocates a hundred thousand small buffers, which Node cuts from pools of this size.
Buffer.poolSize = 64 * 1024;

export const JUDGED_STRICTLY = 'a failover was judged without the excuse of a double failure';

/** All copies are in sync by then. */
export const START_MS = 700;
const CLIENTS = 4;
/** Time for the clients to connect to all nodes. */
const CONNECT_MS = 20;
/** Time for writing the items that changes of members will have to move. */
const BALLAST_MS = 100;
const BALLAST_KEYS = 100;
/** Of eight seeds, two only change the list of members, and three more also inject faults during the changes. */
const CHANGES: readonly Changes[] = ['planned', 'none', 'struck', 'none', 'struck', 'none', 'struck', 'none'];
/** In three of so many seeds with changes, the replication factor changes too. */
const FACTOR_SEEDS = 7;
/** Faults that may make no call at `quorum` fail. */
const HARMLESS: ReadonlySet<string> = new Set(['node stopped', 'application still', 'demoted by hand']);
/** Faults that may cost no message. */
const PLANNED: ReadonlySet<string> = new Set([...HARMLESS, 'members changed', 'leaders swapped', 'factor changed']);
const SAFETY_MS = 2_500;
/** Time for the world to converge after all faults are mended. */
const LIVENESS_MS = 30_000;
export const DEADLINE_MS = 1_000;
/** How often the run checks whether the world has converged. */
const LOOK_MS = 100;

export async function simulate(options: RunOptions): Promise<TimedRun> {
  const random = new Random(options.seed ^ 0x5eed);
  const changes = changesOf(options);
  const isQuiet = changes === 'planned';
  const drawn = { ...drawWorld(random, changes), ...options.world };
  const world = new World(options.seed, drawn, options.mutations, isQuiet);
  const hasDeaths = options.hasDeaths ?? (!isQuiet && options.faults === undefined && options.seed % 3 === 0);
  const restoreTimers = replaceTimers(world.schedule);
  const { allowed, always } = faultsOf(options, changes);
  if (options.hasDemotions) always.push('demoted by hand');
  if (options.hasUpkeepStrikes) always.push(UPKEEP_STRUCK);
  const faults = new Faults(world, random.fork(), { allowed, always, hasDeaths });
  world.troubles.hasSingleFaults = faults.names.some(isSingleFault);
  let history: readonly Operation[] = [];
  let lost: readonly string[] = [];
  let convergedAtMs = Number.POSITIVE_INFINITY;
  let tagged: TagWorkload | undefined;
  let lists: LoadWorkload | undefined;
  let redis: RedisWorkload | undefined;
  let collections: CollectionWorkload | undefined;
  let locks: LockWorkload | undefined;
  let imports: ImportWorkload | undefined;
  let touches: TouchWorkload | undefined;
  let twins: TwinWorkload | undefined;
  let erasures: ErasureWorkload | undefined;
  const isPlanned = faults.names.every((name) => PLANNED.has(name)) && !hasDeaths && options.hasAbsences !== true;
  const channels = drawn.hasChannels
    ? new ChannelWorkload(world, new Random(options.seed ^ 0xc4a2), isPlanned)
    : undefined;
  try {
    try {
      for (const node of world.nodes) node.start();
      await world.schedule.runUntil(START_MS);
      const bulk =
        options.bulk && new Bulk(world, new SimClient(world, 'bulk', random.fork(), DEADLINE_MS), options.bulk);
      await bulk?.write();
      const clients = makeClients(world, random);
      if (options.hasTags) tagged = new TagWorkload(world, clients, random.fork(), options.hasLists);
      else if (options.hasLists) lists = new LoadWorkload(world, clients, random.fork());
      const workload = tagged ?? lists ?? makeWorkload(world, clients, random, options);
      history = workload.history;
      const { redisAck: level } = world.options;
      const isCalm = faults.names.every((name) => HARMLESS.has(name)) || isQuiet;
      const isAlone = options.hasAbsences === true;
      if (options.hasCollections) collections = new CollectionWorkload(world, random.fork(), isCalm);
      else if (level !== undefined && !isAlone)
        redis = new RedisWorkload(world, random.fork(), { level, isCalm, history: workload.history });
      const hasStorm = options.hasClearStorm ?? options.seed % 23 === 3;
      world.damage.hasClearStorm = hasStorm;
      if (!tagged && !lists && !collections)
        erasures = new ErasureWorkload(world, new Random(options.seed ^ 0xe7a5e), { isCalm, hasStorm, isAlone });
      if (options.hasLocks) locks = new LockWorkload(world, new Random(options.seed ^ 0x10c5), isCalm);
      if (options.hasImports && !world.options.isFull && !isAlone)
        imports = new ImportWorkload(world, new Random(options.seed ^ 0x1a907));
      if (options.hasTouches && !world.options.isFull && !isAlone)
        touches = new TouchWorkload(world, new Random(options.seed ^ 0x70c4));
      if (options.hasTwins) twins = new TwinWorkload(world, new Random(options.seed ^ 0x7715));
      convergedAtMs = await live(world, {
        workload: together(isAlone ? undefined : workload, [
          redis,
          collections,
          erasures,
          world.options.forward && new WatchWorkload(world, new Random(options.seed ^ 0x3a7c4)),
          locks,
          imports,
          touches,
          twins,
          channels,
          world.options.hasQuotas ? new QuotaOperator(world, new Random(options.seed ^ 0x9407a)) : undefined,
          isAlone ? new Absences(world, random.fork()) : undefined,
        ]),
        faults,
        safetyMs: options.safetyMs ?? SAFETY_MS,
      });
      await channels?.finish();
      await collections?.awaitSweeps();
      lost = (await bulk?.lost()) ?? [];
    } catch (error) {
      // An assertion or an error of the code under test.
      world.violation(error instanceof Error ? (error.stack ?? error.message) : String(error));
      history = [];
    }
    // "Enough nodes must remain for the level", and one of two is no quorum.
    const isQuorumLeft = world.options.nodes > 2 || !faults.names.includes('node stopped');
    if (isQuorumLeft && faults.names.every((name) => HARMLESS.has(name))) world.violations.push(...checkStops(history));
    if (isPlanned && !options.hasDemotions) world.violations.push(...checkCulprits(world.demotions, []));
    // Cuts and pauses destroy nothing, so the newest write must win in the end, also without replicas.
    const registers = history.filter(({ key }) => key.startsWith('q'));
    if (world.keptMemoriesSince(0) && world.keptMembersSince(0))
      world.violations.push(...checkNewestWins(registers, convergedAtMs));
    world.sometimes(isJudgedStrictly(world), JUDGED_STRICTLY);
    const { facts } = world;
    const missing = lost.filter((key) => !mayBeLost(facts, key, { beganMs: 0, endedMs: world.schedule.nowMs }));
    if (missing.length > 0) world.violations.push(`${missing.length} items are lost, among them ${missing[0]}`);
    const tags = tagged && checkTags(tagged, ownKeysOf, facts);
    const hasHandOvers = world.changes.size > 0 && world.reached.has('worker.handed-over');
    const explained = erasures ? judgeExplanations(world, erasures, convergedAtMs) : [];
    const ofCalls = [
      ...checkImports(imports?.keys ?? [], facts),
      ...(lists ? judgeLoads(world, lists, faults.names.length === 0) : []),
      ...checkTouches(touches?.keys ?? [], facts),
      ...checkLocks(locks?.calls ?? [], isQuiet && world.options.dropsPackets !== true, facts),
      ...(redis?.sortedSets.histories ?? []).flatMap((set) => checkMembers(set, facts, world.options.redisAck)),
      ...(collections?.check() ?? []),
      ...judge(history, world),
      ...checkTokens(redis?.commands ?? [], facts),
      ...checkErasures(erasures?.effects ?? [], erasures?.sightings ?? [], { ...facts, hasHandOvers }),
      ...checkTwins(twins?.twins ?? [], facts),
      ...(tags?.problems ?? []),
    ];
    return {
      seed: options.seed,
      problems: [...world.violations, ...ofCalls, ...(channels?.check() ?? []), ...explained],
      counts: tags?.counts,
      excused: world.excuses.counts,
      reached: world.reached,
      timeline: world.timeline,
      faults: faults.names,
      operations: history.length,
      steps: world.schedule.steps,
      notes: world.notes,
      traceHash: world.traceHash(),
    };
  } finally {
    restoreTimers();
    world.close();
  }
}

/** Whether a member was replaced, and no slot had an excuse for a lost write at `one`. */
function isJudgedStrictly({ absentees, troubles }: World): boolean {
  const doubleFailures = Array.from({ length: SLOTS }, (_, slot) => troubles.doubleFailuresOf(slot)).flat();
  return absentees.size > 0 && doubleFailures.length === 0;
}

function changesOf({ seed, faults, changes }: RunOptions): Changes {
  return changes ?? (faults === undefined ? (CHANGES[seed % CHANGES.length] as Changes) : 'none');
}

function faultsOf(
  { faults, seed }: RunOptions,
  changes: Changes,
): { allowed: ReadonlySet<string> | undefined; always: string[] } {
  const drawn = faults === undefined ? undefined : new Set(faults);
  const further = ['leaders swapped', ...(seed % FACTOR_SEEDS < 3 ? ['factor changed'] : [])];
  const planned = ['members changed', ...(faults === undefined ? further : [])];
  if (changes === 'planned') return { allowed: drawn ?? new Set(), always: drawn === undefined ? planned : [] };
  return { allowed: drawn, always: changes === 'none' ? [] : [...planned, 'change struck'] };
}

type Work = Pick<Workload, 'load' | 'start' | 'stop' | 'readAll' | 'open'>;

export function together(first: Work | undefined, others: readonly (Omit<Work, 'load'> | undefined)[]): Work {
  const all = [first, ...others].filter((work) => work !== undefined);
  const onAll = (step: 'start' | 'stop' | 'readAll') => (): void => {
    for (const work of all) work[step]();
  };
  return {
    load: (keys, withinMs) => first?.load(keys, withinMs),
    start: onAll('start'),
    stop: onAll('stop'),
    readAll: onAll('readAll'),
    get open() {
      return all.reduce((sum, { open }) => sum + open, 0);
    },
  };
}

interface Life {
  readonly workload: Work;
  readonly faults: Faults;
  readonly safetyMs: number;
}

/**
 * Runs both phases: calls under faults, and then the time without faults in which the world must converge. Resolves to
 * the moment at which it did.
 */
async function live(world: World, { workload, faults, safetyMs }: Life): Promise<number> {
  await world.schedule.runUntil(world.schedule.nowMs + CONNECT_MS);
  if (faults.names.includes('members changed') || faults.names.includes('factor changed')) {
    workload.load(BALLAST_KEYS, BALLAST_MS);
    await world.schedule.runUntil(world.schedule.nowMs + BALLAST_MS);
  }
  workload.start();
  faults.start();
  for (const endMs = world.schedule.nowMs + safetyMs; world.schedule.nowMs < endMs;) {
    await runAndLook(world, Math.min(world.schedule.nowMs + LOOK_MS, endMs));
  }
  workload.stop();
  faults.heal();
  return settle(world, workload);
}

/** Waits until a world without faults has converged, and reads all keys. Resolves to the moment of convergence. */
export async function settle(world: World, workload: Work): Promise<number> {
  if (await converges(world, workload)) {
    const convergedAtMs = world.schedule.nowMs;
    // All copies are in sync: whatever is missing now is lost.
    workload.readAll();
    await world.schedule.runUntil(world.schedule.nowMs + 1);
    await world.schedule.runUntil(world.schedule.nowMs + 2 * DEADLINE_MS, () => workload.open === 0);
    if (workload.open > 0) world.violation(`${workload.open} calls have no answer`);
    const hasEvicted = world.nodes.some(({ arena }) => arena.stats().evictions > 0);
    if (world.options.isFull && !hasEvicted) world.violation('no memory was full');
    return convergedAtMs;
  }
  world.violation(`not converged ${LIVENESS_MS} ms after healing: ${whyNotSettled(world, workload)}`);
  return Number.POSITIVE_INFINITY;
}

/** Memories are checked while the world runs, because a memory that is lost takes its counters along. */
async function runAndLook(world: World, untilMs: number): Promise<void> {
  await world.schedule.runUntil(untilMs);
  // A planted bug may keep the world busy for minutes after it was caught.
  if (world.mutations.size > 0 && world.violations.length > 0) throw new Error('a planted bug was caught');
  if (world.options.isFull || world.violations.length > 0) return;
  for (const { name, arena } of world.nodes) {
    for (const complaint of checkMemory(name, arena.stats())) world.violation(complaint);
  }
}

export function drawWorld(random: Random, changes: Changes): WorldOptions {
  const nodes = 3 + random.below(2);
  // With one copy a failed machine loses data, so only worlds without faults draw it. worlds.ts has others.
  const rf = random.pick([...(changes === 'planned' ? [1] : []), 2, 3, 3, Math.min(4, nodes)]);
  return {
    nodes,
    rf,
    zones: random.pick([1, 2, 3]),
    workers: random.pick([1, 1, 2, 3]),
    onPartition: random.pick(['serve', 'fence']),
    ttlMs: random.pick([600, 1_500]),
    graceMs: random.pick([500, 2_000, 30_000]),
    memoryBytes: 4 * 2 ** 20,
    isFull: false,
    clockOffsetMsMax: random.pick([0, 150, 5_000]),
    clockDriftMax: random.pick([0, 0.001]),
    dropDelayMs: 500,
    // Planned runs limit the time of a hand-over, so their links must be fast enough for the data in flight.
    linkBytesPerMs: random.pick(changes === 'planned' ? [100_000, 20_000] : [100_000, 20_000, 1_000]),
  };
}

export function makeClients(world: World, random: Random): SimClient[] {
  return Array.from({ length: CLIENTS }, (_, index) => new SimClient(world, `c${index}`, random.fork(), DEADLINE_MS));
}

function makeWorkload(world: World, clients: readonly SimClient[], random: Random, wanted: RunOptions): Workload {
  const pauseMs = wanted.pauseMs ?? random.pick([5, 10, 20]);
  const options = { keys: 3 + random.below(10), pauseMs, isQuiet: world.isQuiet, hasClaims: wanted.hasClaims === true };
  return new Workload(world, clients, random.fork(), { ...options, isMostlyDefault: world.troubles.hasSingleFaults });
}

async function converges(world: World, workload: Work): Promise<boolean> {
  const endMs = world.schedule.nowMs + LIVENESS_MS;
  for (;;) {
    await runAndLook(world, world.schedule.nowMs + LOOK_MS);
    const why = whyNotSettled(world, workload);
    if (why === undefined) return true;
    if (world.schedule.nowMs >= endMs) return false;
  }
}

export function whyNotSettled(world: World, workload: Pick<Work, 'open'>): string | undefined {
  if (workload.open > 0) return `${workload.open} calls are open`;
  if (world.clients.some(({ lateDeletes }) => lateDeletes > 0)) return 'a failed delete is not delivered';
  return whyNotWhole(world) ?? checkQuotas(world)[0] ?? checkPlacement(world)[0] ?? checkLinks(world)[0];
}

/** Undefined if the wanted nodes are the members, and all say that their copies are in sync. */
export function whyNotWhole(world: World): string | undefined {
  const { members, epoch, next, gone } = world.view;
  if (next !== undefined) return `a change is under way in epoch ${epoch}`;
  if (gone !== undefined) return `${gone.join()} is dead, but still in the list`;
  const [listed, wanted] = [members.map(({ name }) => name), world.wantedNames()].map((names) => names.sort().join());
  if (listed !== wanted) return `the members are ${listed}, but should be ${wanted}`;
  const member = members.find(({ state, isDemoted }) => state !== 'in' || isDemoted);
  if (member !== undefined) return `${member.name} is ${member.isDemoted ? 'demoted' : member.state}`;
  for (const node of world.nodes.filter(({ hasLeft }) => !hasLeft)) {
    if (world.isAskedToGo(node.name)) return `${node.name} was asked to leave, but has not ended`;
    if (node.arena.epoch() !== epoch) return `${node.name} is in epoch ${node.arena.epoch()}, not ${epoch}`;
    if (!node.isWhole()) return `${node.name} has slots that are not in sync`;
  }
  return undefined;
}

function judgeLoads({ reached, facts }: World, { loads }: LoadWorkload, isFaultless: boolean): string[] {
  const missing = Object.values(LOAD_STATES).filter((state) => isFaultless && !reached.has(state));
  return [
    ...checkLoads(loads, isFaultless, facts),
    ...missing.map((state) => `the run did not reach the state: ${state}`),
  ];
}

function judgeExplanations(world: World, { effects, sightings }: ErasureWorkload, convergedAtMs: number): string[] {
  // Calls may still be open, and so missing from the history.
  if (!Number.isFinite(convergedAtMs)) return [];
  const lastReads = sightings.filter(({ beganMs }) => beganMs >= convergedAtMs);
  return checkExplanations(explainAll(world, effects), { effects, lastReads, ...world.facts });
}

/** Keys at `one` have a few excuses more than those at `quorum` (check/keys.ts), and none in a run without faults. */
export function judge(history: readonly Operation[], { changes, isQuiet, options, facts }: World): string[] {
  const weakLevels = isQuiet ? ['nearest'] : ['nearest', 'primary', 'one'];
  const weakKeys = new Set(history.filter(({ level }) => weakLevels.includes(level)).map(({ key }) => key));
  const isStrict = ({ key }: Operation): boolean => !weakKeys.has(key);
  return [
    ...checkLinearizable(history.filter(isStrict), facts),
    ...checkLevelOne(
      history.filter((one) => !isStrict(one)),
      facts,
    ),
    ...checkLeaders(history, slotOf, changes),
    ...(isQuiet ? checkQuiet(history, options.dropsPackets) : checkFailures(history, facts)),
  ];
}
