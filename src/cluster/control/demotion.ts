/**
 * Decides which members should be demoted and bypassed (docs/internals/replication.md#health). planned.ts and
 * coordinator.ts turn that into epochs. Every node keeps these times, so a new coordinator goes on where the former one
 * was.
 */
import { backoffMs } from '../../protocol/index.js';
import type { PublishedTable } from '../../ring/index.js';
import { type Judgement, judge, type NodeJudgement, type SlowLink } from '../health/judgement.js';
import {
  AUTO_DEMOTION,
  aboutToLead,
  bypassObstacle,
  type Circumstances,
  haveAllCopies,
  isAnyAbsent,
  isLacked,
  lastingObstacle,
  loadObstacle,
  type Obstacle,
  passingObstacle,
} from '../health/obstacles.js';
import { demotedIn, type LeadershipRecord, participantsOf, type Vitals } from '../records.js';
import { Silence } from './silence.js';

/** Long enough for all nodes to publish their load. */
const SLOW_FOR_MS = 2_000;
/** A node without work may only seem well, so each relapse doubles this time. */
const WELL_FOR = { firstMs: 10_000, msMax: 1_800_000 };
/** A new link seems quick until it has enough samples, and would make sound nodes seem slow beside it. */
const UNMEASURED_MS = 3_000;
/** The longest that a return waits for the demotion of its member. */
const HELD_MS_MAX = 2 * SLOW_FOR_MS;
const FORGIVEN_MS = 3_600_000;
const NO_DELAYS = { delays: [] };
const UNJUDGED: NodeJudgement = { isSlow: false, delayMs: 0, usualMs: 0 };

export interface NodeHealth extends NodeJudgement {
  readonly name: string;
  readonly isDemoted: boolean;
  readonly isBypassed: boolean;
  /** An operator has asked for its demotion. */
  readonly isManual: boolean;
  /** Why it is not demoted or, if it is, not bypassed. */
  readonly obstacle: Obstacle | null;
}

export interface ClusterHealth {
  /** Only those that are slow, demoted, or asked to be. */
  readonly nodes: readonly NodeHealth[];
  readonly links: readonly SlowLink[];
}

export interface DemotionWish {
  readonly demoted: readonly string[];
  readonly bypassed: readonly string[];
  /** The bypassed members that are slow now. */
  readonly slow?: readonly string[];
  /** The epoch whose returning member need not wait for a demotion. */
  readonly clearedEpoch?: number;
}

interface Facts extends Circumstances {
  readonly leadership: LeadershipRecord | undefined;
  readonly table: PublishedTable;
}

/** A member's recent past. */
class Course {
  state: 'slow' | 'well' | 'unknown' = 'unknown';
  forMs = 0;
  relapses = 0;
  /** Its last demotion: the epoch in which it began, and whether the member was found slow during it. */
  demotion: { readonly epoch: number; wasSlow: boolean; endedAtMs?: number } | undefined;
  readonly #duration = new Silence();
  #changes = 0;

  look(state: Course['state'], nowMs: number): void {
    if (state !== this.state) this.#changes++;
    this.state = state;
    this.forMs = this.#duration.look(this.#changes, nowMs);
  }

  follow(isDemoted: boolean, isManual: boolean, epoch: number, nowMs: number): void {
    const last = this.demotion;
    if (last !== undefined && last.endedAtMs === undefined) {
      last.wasSlow ||= this.state === 'slow';
      if (!isDemoted) last.endedAtMs = nowMs;
    } else if (isDemoted) {
      this.relapses = last?.wasSlow && nowMs - (last.endedAtMs ?? nowMs) < FORGIVEN_MS ? this.relapses + 1 : 0;
      this.demotion = { epoch, wasSlow: !isManual };
    }
  }
}

export class Demotions {
  health: ClusterHealth = { nodes: [], links: [] };
  wish: DemotionWish = { demoted: [], bypassed: [] };
  #courses: ReadonlyMap<string, Course> = new Map();
  /** The members that are not away, and from when their links count. */
  #measuredAtMs: ReadonlyMap<string, number> | undefined;
  /** A judgement takes milliseconds in a large cluster, so it is kept until its input changes. */
  #judged: { readonly input: readonly unknown[]; readonly judgement: Judgement } | undefined;
  /** When a returning member was first seen to be about to lead. */
  #caughtUp: { readonly epoch: number; readonly atMs: number } | undefined;

  /** Called at every tick, and when the epoch or an operator's wish changes. Returns whether `wish` has changed. */
  look(facts: Facts, nowMs: number): boolean {
    const { current, leadership } = facts;
    const names = current.base.map(({ name }) => name).filter((name) => !current.gone.includes(name));
    const [demoted, manual] = [demotedIn(current), leadership?.demoted ?? []];
    const judgement = this.#judge(facts, nowMs);
    this.#courses = new Map(names.map((name) => [name, this.#courses.get(name) ?? new Course()]));
    // A member that has just returned takes its slots over, and the epoch of a demotion would make that begin anew.
    const returner = aboutToLead(facts);
    const isWhole = returner === undefined && !isAnyAbsent(facts);
    for (const [name, course] of this.#courses) {
      const isJudged = isWhole || name === returner || demoted.includes(name);
      course.look(isJudged ? stateOf(name, judgement, facts) : 'unknown', nowMs);
      course.follow(demoted.includes(name), manual.includes(name), current.epoch, nowMs);
    }
    const nodes = names
      .map((name) => ({
        name,
        ...(judgement.nodes.get(name) ?? UNJUDGED),
        isDemoted: demoted.includes(name),
        isBypassed: current.bypassed?.includes(name) === true,
        isManual: manual.includes(name),
      }))
      .filter(({ isSlow, isDemoted, isManual }) => isSlow || isDemoted || isManual)
      .sort((a, b) => +b.isDemoted - +a.isDemoted || +b.isManual - +a.isManual || b.delayMs - a.delayMs);
    const before = JSON.stringify(this.wish);
    this.health = { nodes: this.#decide(nodes, facts), links: judgement.links };
    if (returner !== undefined && this.#isCleared(returner, current.epoch, nowMs)) {
      this.wish = { ...this.wish, clearedEpoch: current.epoch };
    }
    return JSON.stringify(this.wish) !== before;
  }

  /** Why `henge demote` would not take effect now. */
  obstacleTo(name: string, facts: Circumstances): Obstacle | undefined {
    const others = this.wish.demoted.filter((other) => other !== name);
    return lastingObstacle(others, facts) ?? passingObstacle(facts);
  }

  #isCleared(name: string, epoch: number, nowMs: number): boolean {
    if (this.#caughtUp?.epoch !== epoch) this.#caughtUp = { epoch, atMs: nowMs };
    const hasObstacle = this.health.nodes.some((node) => node.name === name && node.obstacle !== null);
    const isDecided = hasObstacle || this.#courses.get(name)?.state === 'well';
    return isDecided || nowMs - this.#caughtUp.atMs >= HELD_MS_MAX;
  }

  #judge({ current, alive }: Facts, nowMs: number): Judgement {
    const before = this.#measuredAtMs;
    const present = participantsOf(current).filter(({ name }) => !current.away.includes(name));
    const measuredAtMs = (name: string): number => (before ? (before.get(name) ?? nowMs + UNMEASURED_MS) : nowMs);
    this.#measuredAtMs = new Map(present.map(({ name }) => [name, measuredAtMs(name)]));
    const vitals = new Map<string, Pick<Vitals, 'delays'>>();
    for (const [name, atMs] of this.#measuredAtMs) {
      // A slow node may miss a renewal of its lease. Its peers still measure it.
      const its = alive.get(name)?.vitals ?? (demotedIn(current).includes(name) ? NO_DELAYS : undefined);
      const isMeasured = atMs <= nowMs || its?.delays.length === present.length - 1;
      if (its !== undefined && isMeasured) vitals.set(name, its);
    }
    const input = [current, vitals.size, ...vitals.values()];
    if (!this.#judged?.input.every((part, at) => part === input[at])) {
      this.#judged = { input, judgement: judge(vitals, demotedIn(current)) };
    }
    return this.#judged.judgement;
  }

  #decide(nodes: readonly Omit<NodeHealth, 'obstacle'>[], facts: Facts): NodeHealth[] {
    const demoted: string[] = [];
    const obstacles = nodes.map((node) => {
      const obstacle = obstacleFor(node, demoted, facts);
      if (obstacle === undefined && this.#isDue(node, facts)) demoted.push(node.name);
      return obstacle;
    });
    const bypassed: string[] = [];
    const ofBypasses = nodes.map(({ name, isManual, isBypassed }) => {
      const together = [name, ...bypassed, ...(facts.current.bypassed ?? [])];
      const isLast = !isBypassed && haveAllCopies(together, facts.table, facts);
      const obstacle = bypassObstacle(demoted, isManual, facts) ?? (isLast ? 'last-copy' : undefined);
      if (obstacle === undefined && demoted.includes(name)) bypassed.push(name);
      return obstacle;
    });
    const slow = nodes.filter(({ name, isSlow }) => isSlow && bypassed.includes(name)).map(({ name }) => name);
    this.wish = { demoted: demoted.sort(), bypassed, slow };
    return nodes.map((node, at) => {
      const ofBypass = node.isDemoted ? ofBypasses[at] : undefined;
      const isUnderWay = node.isBypassed || (node.isDemoted && facts.current.nextDemoted !== undefined);
      return { ...node, obstacle: isUnderWay ? null : (obstacles[at] ?? ofBypass ?? passingObstacle(facts) ?? null) };
    });
  }

  #isDue({ name, isManual, isDemoted }: Omit<NodeHealth, 'obstacle'>, { leadership, current }: Facts): boolean {
    if (isManual) return true;
    const { state, forMs, relapses, demotion } = this.#courses.get(name) as Course;
    // Slots on their way back get that time to arrive: a cancelled offer costs its calls a failover on the slow link.
    if (!isDemoted || current.nextDemoted?.includes(name) === false) return state === 'slow' && forMs >= SLOW_FOR_MS;
    const { promoted } = leadership ?? {};
    const isPromoted = !demotion?.wasSlow || (promoted?.name === name && promoted.epoch >= demotion.epoch);
    return state !== 'well' || (!isPromoted && forMs < backoffMs(relapses, WELL_FOR));
  }
}

function stateOf(name: string, { nodes }: Judgement, { current, alive }: Facts): Course['state'] {
  if (!nodes.has(name) || 2 * nodes.size <= participantsOf(current).length) return 'unknown';
  if (nodes.get(name)?.isSlow) return 'slow';
  return alive.get(name)?.vitals === undefined || alive.get(name)?.isLagging ? 'unknown' : 'well';
}

function obstacleFor(
  node: Omit<NodeHealth, 'obstacle'>,
  demoted: readonly string[],
  facts: Facts,
): Obstacle | undefined {
  const lasting = lastingObstacle(demoted, facts);
  if (lasting !== undefined || node.isManual) return lasting;
  if (isLacked(AUTO_DEMOTION, facts)) return 'off';
  return node.isDemoted ? undefined : (loadObstacle(node.name, demoted, facts) ?? passingObstacle(facts));
}
