/**
 * Keys with short lives, beside the calls of the other workloads. Each key is made, is mostly changed or deleted soon
 * after, and belongs to a group that is cleared now and then. check/erasures.ts judges them.
 *
 * Henge's client has the groups `e0:`, `e1:` and so on, and clears them as it does today or as a released client does.
 * Redis clients have the databases from 1 on. In the history a key is named `DATABASE/KEY`. Most groups are left after
 * their first clear, since a later clear would hide that its keys had come back.
 */

import type { Random } from '../../../rig/random.js';
import type { AckLevel } from '../../../src/client/index.js';
import type { Effect, Sighting } from '../check/erasures.js';
import type { ReadLevel } from '../check/history.js';
import { type Ended, SimClient } from './client.js';
import type { RedisStep } from './erasure-steps.js';
import {
  APPEND,
  HENGE_FIRST,
  HENGE_NEXT,
  type HengeStep,
  REDIS_FIRST,
  REDIS_NEXT,
  SET_FIRST,
  SET_NEXT,
  SORTED_FIRST,
  SORTED_NEXT,
} from './erasure-steps.js';
import { keyOf } from './keys.js';
import { RedisClient } from './redis-client.js';
import type { Reply } from './redis-connection.js';
import type { World } from './world.js';

const DEADLINE_MS = 1_000;
/** A clear waits for a failover. It has several steps, each with this deadline. */
const CLEAR_DEADLINE_MS = 2_000;
const CLEAR_MS_MAX = 60_000;
const PAUSE_MS = 25;
const CLEAR_PAUSE_MS = 500;
/** With this pause, a node that is away for a second misses more clears than a simulated node remembers. */
const STORM_PAUSE_MS = 4;
const STORM_OPEN_MAX = 8;
const DATABASES = 15;
const LEAVE_CHANCE = 0.8;
/** A list with so many tokens still fits into a value. */
const TOKENS_MAX = 100;

export interface ErasureOptions {
  /** No call at `quorum` may fail. */
  readonly isCalm: boolean;
  /** Other prefixes are cleared all the time, so nodes forget the clears of the groups. */
  readonly hasStorm: boolean;
  /** No other workload has keys, so whole databases and the whole cluster may be cleared. */
  readonly isAlone: boolean;
}

interface Place {
  readonly database: number;
  readonly key: string;
  readonly isHash: boolean;
}

const nameOf = ({ database, key }: Place): string => `${database}/${key}`;
const tokensOf = (value: unknown): string[] => (value == null ? [] : String(value).split(',').filter(Boolean));

export class ErasureWorkload {
  readonly effects: Effect[] = [];
  readonly sightings: Sighting[] = [];
  readonly #client: SimClient;
  readonly #redis: RedisClient | undefined;
  readonly #places = new Map<string, Place>();
  readonly #sortedKeys = new Set<string>();
  readonly #setKeys = new Set<string>();
  #count = 0;
  #appends = 0;
  /** The groups that get new keys. */
  readonly #groups = [0, 1, 2];
  readonly #databases = [1, 2, 3];
  #open = 0;
  #storming = 0;
  #isStopped = false;

  constructor(
    private readonly world: World,
    private readonly random: Random,
    private readonly options: ErasureOptions,
  ) {
    this.#client = new SimClient(world, 'c9', random.fork(), DEADLINE_MS);
    const run = { isCalm: options.isCalm, tickets: { calls: 0, connections: 0 } };
    this.#redis = world.options.redisAck && new RedisClient(world, 'r9', random.fork(), run);
  }

  get open(): number {
    return this.#open + (this.#redis?.open ?? 0);
  }

  start(): void {
    this.#repeat(PAUSE_MS, () => this.#liveOnHenge());
    this.#repeat(PAUSE_MS, () => this.#append());
    this.#repeat(PAUSE_MS, () => this.#readSome());
    this.#repeat(CLEAR_PAUSE_MS, () => this.#clearGroup());
    if (this.options.hasStorm) this.#repeat(STORM_PAUSE_MS, () => this.#clearOther());
    if (this.#redis === undefined) return;
    this.#repeat(PAUSE_MS, () => this.#liveOnRedis());
    this.#repeat(CLEAR_PAUSE_MS, () => this.#flush());
  }

  stop(): void {
    this.#isStopped = true;
  }

  /** All copies are in sync, so each of them must be right. */
  readAll(): void {
    this.#later(0, async () => {
      const places = [...this.#places.values()];
      while (this.#redis?.isConnected === false) await this.#pause(PAUSE_MS);
      await Promise.all(places.flatMap((place) => [this.#read(place, 'quorum'), this.#read(place, 'nearest')]));
    });
  }

  #later(delayMs: number, run: () => Promise<void>): void {
    this.#open++;
    const counted = (): void => void run().finally(() => this.#open--);
    this.world.schedule.after(delayMs, () => this.#client.application.enter(counted));
  }

  #repeat(pauseMs: number, run: () => Promise<void>): void {
    this.#later(pauseMs * this.random.between(0.2, 1.8), async () => {
      if (this.#isStopped) return;
      this.#repeat(pauseMs, run);
      await run();
    });
  }

  #pause(msMax: number): Promise<void> {
    return new Promise((resolve) => this.#later(this.random.between(0, msMax), async () => resolve()));
  }

  #newPlace(database: number, isHash = false, name = String(this.#count++)): Place {
    const group = database === 0 ? `e${this.random.pick(this.#groups)}:` : '';
    return this.#known({ database, key: keyOf(`${group}k${name}`), isHash });
  }

  /** Picks a group to be cleared, and mostly puts a new one in its place. */
  #leaveOne(groups: number[], max = Number.POSITIVE_INFINITY): number {
    const at = this.random.below(groups.length);
    const [group, next] = [groups[at] as number, Math.max(...groups) + 1];
    if (next <= max && this.random.chance(LEAVE_CHANCE)) groups[at] = next;
    return group;
  }

  #known(place: Place): Place {
    this.#places.set(nameOf(place), place);
    return place;
  }

  // ---- Henge's client ----

  async #liveOnHenge(): Promise<void> {
    const place = this.#newPlace(0);
    await this.#step(place, this.random.pick(HENGE_FIRST));
    if (this.random.chance(0.4)) return;
    await this.#pause(CLEAR_PAUSE_MS);
    await this.#step(place, this.random.pick(HENGE_NEXT));
  }

  /** A write that builds on the old value must not carry it over a clear. */
  #append(): Promise<void> {
    const key = keyOf(`e${this.#groups[0]}:list${Math.floor(this.#appends++ / TOKENS_MAX)}`);
    return this.#step(this.#known({ database: 0, key, isHash: false }), APPEND, 'quorum');
  }

  async #step(place: Place, step: HengeStep, ack = this.#level()): Promise<void> {
    const token = `t${this.#count++}`;
    const beganMs = this.world.schedule.nowMs;
    const ended = await this.#client.call((henge) => step.run(henge, place.key, `${token},`, { ack }), 3 * DEADLINE_MS);
    const isRefused = ended.outcome === 'ok' && (ended.result === false || ended.result === undefined);
    if (isRefused && step.adds !== undefined)
      this.world.violation(`${step.name} of the new key ${place.key} was refused`);
    else if (isRefused) this.#saw(place, [], beganMs, ack === 'one');
    this.#note({
      name: step.name,
      key: nameOf(place),
      adds: step.adds === '$new' ? token : step.adds,
      erases: step.erases && 'key',
      outcome: isRefused ? 'failed' : ended.outcome,
      hasMissed: isRefused && step.name === 'touch',
      owes: step.erases === true && step.adds !== undefined && ended.outcome !== 'ok',
      isDurable: ack !== 'one' || this.world.isQuiet,
      beganMs,
    });
  }

  #level(): AckLevel {
    return this.random.pick(['one', 'quorum', 'quorum', 'all']);
  }

  async #clearGroup(): Promise<void> {
    const prefix = this.options.isAlone && this.random.chance(0.05) ? '' : `e${this.#leaveOne(this.#groups)}:`;
    const isReleased = this.random.chance(0.3);
    const ack = isReleased ? 'one' : this.#level();
    const beganMs = this.world.schedule.nowMs;
    const { outcome } = await this.#client.call<unknown>((henge) => {
      if (isReleased) return this.#client.clearNodeByNode(prefix);
      return (prefix === '' ? henge : henge.namespace(prefix.slice(0, -1))).clear({
        ack,
        deadlineMs: CLEAR_DEADLINE_MS,
      });
    }, CLEAR_MS_MAX);
    if (outcome !== 'ok' && this.world.isQuiet && !isReleased)
      this.world.violation('a clear failed in a planned change');
    const key = `0/${prefix}`;
    const name = isReleased ? 'released clear' : `clear at ${ack}`;
    // A released client does not say that a failed clear may have deleted keys.
    this.#noteClear(name, key, isReleased && outcome !== 'ok' ? 'unknown' : outcome, beganMs);
  }

  /** A clear is on all nodes that are present, so it is judged at every level. */
  #noteClear(name: string, key: string, outcome: Effect['outcome'], beganMs: number): void {
    const present = this.world.view.members.filter(({ state }) => state !== 'away').length;
    this.world.sometimes(outcome === 'ok' && present < this.world.view.members.length, 'a node missed a clear');
    this.#note({ name, key, erases: 'prefix', outcome, isDurable: true, beganMs });
  }

  async #clearOther(): Promise<void> {
    if (this.#storming === STORM_OPEN_MAX) return;
    this.#storming++;
    await this.#client.call((henge) => henge.namespace(`other${this.#count++}`).clear(), CLEAR_MS_MAX);
    this.#storming--;
  }

  // ---- Redis clients ----

  async #liveOnRedis(): Promise<void> {
    const drawn = this.random.pick(REDIS_FIRST);
    const sorted = drawn.isHash ? SORTED_FIRST[this.#count % (2 * SORTED_FIRST.length)] : undefined;
    const isSet = drawn.isHash && this.#count % (2 * SORTED_FIRST.length) === SORTED_FIRST.length;
    const first = isSet ? SET_FIRST : (sorted ?? drawn);
    const database = this.options.isAlone && this.random.chance(0.3) ? 0 : this.random.pick(this.#databases);
    const place = this.#newPlace(database, drawn.isHash === true);
    if (sorted !== undefined) this.#sortedKeys.add(place.key);
    if (isSet) this.#setKeys.add(place.key);
    const token = await this.#command(place, first, '');
    if (token === undefined || this.random.chance(0.3)) return;
    await this.#pause(CLEAR_PAUSE_MS);
    const next = sorted === undefined ? REDIS_NEXT.filter(({ isHash }) => isHash === first.isHash) : SORTED_NEXT;
    await this.#command(place, this.random.pick(isSet ? SET_NEXT : next), token);
  }

  /** Resolves to the token that the key surely has. */
  async #command(place: Place, step: RedisStep, old: string): Promise<string | undefined> {
    const token = `t${this.#count++}`;
    const database = (place.database % DATABASES) + 1;
    const target =
      step.copiesTo === 'other'
        ? this.#newPlace(place.database, place.isHash)
        : step.copiesTo && this.#known({ ...place, database });
    if (target && this.#setKeys.has(place.key)) this.#setKeys.add(target.key);
    const values = { $key: place.key, $new: token, $old: old, $other: target?.key, $database: String(database) };
    const words = step.words.split(' ').map((word) => values[word as keyof typeof values] ?? word);
    const beganMs = this.world.schedule.nowMs;
    const ended = await this.#send(place.database, words);
    const isRefused = ended.outcome === 'ok' && step.isConditional && ['0', 'null', ''].includes(String(ended.result));
    // A plain delete does not wait for absent copies, and a copy may be refused because of its target.
    const isBlind = /^(DEL|UNLINK) /.test(step.words);
    if (isRefused && !target && !isBlind) this.#saw(place, [], beganMs, this.world.options.redisAck === 'one');
    const call = { name: words[0] as string, outcome: isRefused ? 'failed' : ended.outcome, beganMs } as const;
    const isDurable = this.world.options.redisAck !== 'one' || this.world.isQuiet;
    const adds = step.adds === '$new' ? token : step.adds;
    const hasMissed = isRefused && !target;
    this.#note({ ...call, key: nameOf(place), adds, erases: step.erases && 'key', hasMissed, isBlind, isDurable });
    if (target) this.#note({ ...call, key: nameOf(target), adds: old, isDurable });
    if (target && step.deletesTargetIfEmpty && (isRefused || ended.outcome === 'unknown'))
      this.#note({ ...call, key: nameOf(target), erases: 'key', outcome: ended.outcome, isDurable });
    return call.outcome === 'ok' ? adds : undefined;
  }

  async #flush(): Promise<void> {
    const isAll = this.options.isAlone && this.random.chance(0.05);
    const database = this.options.isAlone && this.random.chance(0.1) ? 0 : this.#leaveOne(this.#databases, DATABASES);
    const name = isAll ? 'FLUSHALL' : 'FLUSHDB';
    const beganMs = this.world.schedule.nowMs;
    const { outcome } = await this.#send(database, [name]);
    this.#noteClear(name, isAll ? '' : `${database}/`, outcome, beganMs);
  }

  #send(database: number, words: readonly string[]): Promise<Ended<Reply>> {
    if (this.#redis?.isConnected !== true) return Promise.resolve({ outcome: 'failed' });
    return new Promise((resolve) => {
      const ended = (result: Ended<Reply>): void => this.#client.application.enter(() => resolve(result));
      this.#redis?.send([{ commands: [['SELECT', String(database)], words], mayLackKey: true, ended }]);
    });
  }

  // ---- reads ----

  async #readSome(): Promise<void> {
    const places = [...this.#places.values()];
    const place = places[this.random.below(places.length)];
    if (place !== undefined) await this.#read(place, this.random.pick(['quorum', 'primary']));
  }

  #readOf({ key, isHash }: Place): string[] {
    if (this.#setKeys.has(key)) return ['SMEMBERS', key];
    return this.#sortedKeys.has(key) ? ['ZRANGE', key, '0', '-1'] : [isHash ? 'HKEYS' : 'GET', key];
  }

  #isHenges({ database, isHash }: Place): boolean {
    return database === 0 && !isHash;
  }

  async #read(place: Place, read: ReadLevel): Promise<void> {
    const beganMs = this.world.schedule.nowMs;
    // The last reads, which include those at `nearest`, come after all faults.
    const isBelowQuorum = !this.#isStopped && (read === 'primary' || !this.#isHenges(place));
    const ended = this.#isHenges(place)
      ? await this.#client.call((henge) => henge.get(place.key, { read }))
      : await this.#send(place.database, this.#readOf(place));
    if (ended.outcome !== 'ok') return;
    const tokens = tokensOf(ended.result);
    this.world.note(`saw ${nameOf(place)} at ${read}: ${tokens}`);
    this.#saw(place, tokens, beganMs, isBelowQuorum);
  }

  /** A step that is refused for want of its key counts as a read that saw nothing. */
  #saw(place: Place, tokens: readonly string[], beganMs: number, isBelowQuorum: boolean): void {
    this.sightings.push({ key: nameOf(place), tokens, isBelowQuorum, beganMs, endedMs: this.world.schedule.nowMs });
  }

  #note(effect: Omit<Effect, 'endedMs'>): void {
    this.effects.push({ ...effect, endedMs: this.world.schedule.nowMs });
    this.world.note(`call ${effect.name} ${effect.key} ${effect.adds ?? ''} ${effect.outcome}`);
  }
}
