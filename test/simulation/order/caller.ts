/** An application that makes bursts and trickles of calls in a namespace of its own, and does not await them. */

import type { Random } from '../../../rig/random.js';
import { HengeError, type Keyspace } from '../../../src/client/index.js';
import type { Level } from '../check/history.js';
import { type Action, apply, isRead, type OrderedCall, type State } from '../check/order-model.js';
import { DEADLINE_MS } from '../run.js';
import { SimClient } from '../world/client.js';
import { keyInSlot } from '../world/keys.js';
import { SLOTS } from '../world/node.js';
import type { World } from '../world/world.js';
import type { Habits, Plot } from './plots.js';
import { COMPRESSED_BYTES_MIN, type KeyMethod, type ListMethod, type Request, Requests } from './requests.js';
import { isPlanned } from './stories.js';

interface OwnKey {
  readonly name: string;
  /** Its state if all calls so far succeed. */
  expected: State;
  openWrites: number;
  doubts: number;
}

type Ending = Pick<OrderedCall, 'outcome' | 'results' | 'error'>;

/** Lists of over ten keys take another path through the client. Most calls go to the first few keys. */
const KEYS = 13;
const HOT_KEYS = 4;
const LONG_DEADLINE_MS = 6_000;
const SERIES_CALLS_MAX = 12;
/** Hand-overs are short, so the calls come closer while slots move or a fault is about to strike. */
const PAUSE_MS = { usual: 70, hurried: 4 };
/** With these, a long change costs a bounded number of calls, and leaves some for the next change. */
const CALLS_PER_MS_MAX = 0.35;
const CALLS_AHEAD_MAX = 60;
/** Under faults each open write may end in doubt, and doubts blunt the checker. A key with too many is replaced. */
const OPEN_WRITES_MAX = 7;
const DOUBTS_MAX = 2;

const READS = ['get', 'get', 'getEntry', 'has', 'getOrSet'] as const;
const CONDITIONS = ['ifAbsent', 'ifVersion', 'ifVersion', 'deleteIfVersion'] as const;
const INCREMENTS = ['increment', 'incrementByOne', 'incrementEntry'] as const;
/** A series draws its calls from one of these. */
const MIXES: readonly (readonly KeyMethod[])[] = [
  ['set', 'set', 'delete'],
  ['set', 'set', ...READS],
  ['incrementByOne'],
  [...INCREMENTS, 'get', 'take'],
  ['append', 'append', 'append', 'get', 'delete'],
  [...CONDITIONS, 'getEntry', 'getEntry'],
  ['set', 'keepTtl', 'touch', 'getEntry'],
  ['set', 'set', 'keepTtl', 'delete', 'take', 'touch', 'append', ...READS, ...CONDITIONS, ...INCREMENTS],
];
const BULK_METHODS = ['setMany', 'setMany', 'getMany', 'getMany', 'deleteMany', 'touchMany'] as const;

const sleep = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

export class Caller {
  /** In the order in which they were made. A call is entered when it ends. */
  readonly calls: OrderedCall[] = [];
  isHurried = false;
  readonly #client: SimClient;
  readonly #habits: Habits;
  readonly #requests: Requests;
  /** Includes the keys that were replaced. */
  readonly #allKeys: OwnKey[] = [];
  readonly #open = new Set<Promise<unknown>>();
  #keys: readonly OwnKey[];
  #made = 0;
  #isStopped = false;

  constructor(
    private readonly world: World,
    private readonly plot: Plot,
    private readonly random: Random,
    index: number,
  ) {
    const habits = plot.clients[index] as Habits;
    this.#habits = habits;
    this.#requests = new Requests(habits, random.fork());
    this.#keys = Array.from({ length: KEYS }, () => this.#makeKey());
    this.#client = new SimClient(world, `c${index}`, random.fork(), DEADLINE_MS, undefined, {
      largeValues: habits.hasLargeValues,
      compression: habits.hasCompression && { bytesMin: COMPRESSED_BYTES_MIN },
      near: habits.hasNearCache && { prefixes: [`c${index}:`] },
      hedge: habits.hasHedging,
    });
  }

  get name(): string {
    return this.#client.name;
  }

  get open(): number {
    return this.#open.size;
  }

  start(): void {
    this.#enter(async () => {
      const { world, random } = this;
      const beganMs = world.schedule.nowMs;
      // The clock of tags is created at `one`, and the model has no lost writes. So it must be there before an outage.
      if (this.#habits.hasTags && !isPlanned(this.plot.story))
        await this.#client.call((henge) => henge.namespace(this.name).stamp());
      while (!this.#isStopped) {
        const isHurried = this.isHurried || world.view.next !== undefined;
        const hasCallsLeft = this.#made < CALLS_AHEAD_MAX + (world.schedule.nowMs - beganMs) * CALLS_PER_MS_MAX;
        if (hasCallsLeft && (isHurried || random.chance(PAUSE_MS.hurried / PAUSE_MS.usual))) await this.#series();
        await sleep(random.between(0, 2 * PAUSE_MS.hurried));
      }
    });
  }

  stop(): void {
    this.#isStopped = true;
  }

  readAll(): void {
    this.#enter(async () => {
      const read = (key: OwnKey): Promise<unknown> =>
        this.#make('final read', [key], this.#requests.forKey('getEntry', key.name, 0));
      await Promise.all(this.#allKeys.map(read));
    });
  }

  #enter(run: () => Promise<void>): void {
    this.world.schedule.after(0, () => this.#client.application.enter(() => void run()));
  }

  async #series(): Promise<void> {
    const { random, plot } = this;
    // A write counts an invalidated value as present if it cannot read the marker, so faults would blur the model.
    if (this.#habits.hasTags && isPlanned(plot.story) && random.chance(0.2)) await this.#invalidate();
    this.#keys = this.#keys.map((key) => (key.doubts > DOUBTS_MAX ? this.#makeKey() : key));
    const pool = this.#keys.slice(0, random.chance(0.8) ? HOT_KEYS : KEYS);
    const keys = random.shuffled(pool).slice(0, random.pick([1, 1, 2, 3]));
    const [mix, intervalMsMax] = [random.pick(MIXES), random.pick([0, 0, 0.3, 1, 4])];
    for (let left = 2 + random.below(SERIES_CALLS_MAX - 1); left > 0 && !this.#isStopped; left--) {
      const call = this.#drawCall(random.pick(mix), random.pick(keys));
      if (plot.isAwaited) await call;
      if (intervalMsMax > 0) await sleep(random.between(0, intervalMsMax));
      else if (random.chance(0.1)) await Promise.resolve();
    }
  }

  /** An invalidation is no call on a key, so it has an order only if it runs alone. */
  async #invalidate(): Promise<void> {
    await Promise.all(this.#open);
    await this.#callOnList('invalidateTags', this.#allKeys);
  }

  #drawCall(wanted: KeyMethod, key: OwnKey): Promise<unknown> {
    const { random } = this;
    const hasRoom = ({ openWrites }: OwnKey): boolean => isPlanned(this.plot.story) || openWrites < OPEN_WRITES_MAX;
    if (!hasRoom(key)) return this.#callOnKey('get', key);
    if (this.#habits.hasClears && random.chance(0.015)) return this.#callOnList('clear', this.#allKeys);
    if (this.#habits.hasBulkCalls && random.chance(0.08)) {
      const others = random.shuffled(this.#keys.filter((other) => other !== key && hasRoom(other)));
      const list = random.shuffled([key, ...others.slice(0, random.pick([1, 3, KEYS]))]);
      return this.#callOnList(random.pick(BULK_METHODS), list);
    }
    if (wanted === 'getOrSet' && key.expected === undefined) return this.#callOnKey('get', key);
    const needsNumber = wanted.startsWith('increment') && typeof key.expected?.value === 'string';
    return this.#callOnKey(needsNumber && random.chance(0.7) ? 'take' : wanted, key);
  }

  #callOnKey(method: KeyMethod, key: OwnKey): Promise<unknown> {
    const request = this.#requests.forKey(method, key.name, this.#made + 1);
    return this.#make(method === 'getOrSet' ? method : (request.actions[0] as Action).kind, [key], request);
  }

  #callOnList(method: ListMethod, keys: readonly OwnKey[]): Promise<unknown> {
    const names = keys.map(({ name }) => name);
    return this.#make(method, [...keys], this.#requests.forList(method, names, this.#made + 1));
  }

  #make(method: string, keys: readonly OwnKey[], request: Request): Promise<unknown> {
    const { world, random } = this;
    const [number, beganMs] = [++this.#made, world.schedule.nowMs];
    const actions = keys.map(({ name }, at) => ({
      key: `${this.name}:${name}`,
      action: request.actions[at] as Action,
    }));
    const written = request.actions.every(isRead) ? [] : keys;
    for (const [at, key] of written.entries()) {
      [key.expected] = apply(request.actions[at] as Action, key.expected);
      key.openWrites++;
    }
    const isStrict = method === 'final read' || (this.#habits.hasMixedLevels && random.chance(0.2));
    const options = {
      ...(written.length > 0 && { ack: this.#drawAck() }),
      ...(written.length === 0 && isStrict && { read: 'quorum' as const }),
      ...(this.#habits.hasLongDeadlines && random.chance(0.7) && { deadlineMs: LONG_DEADLINE_MS }),
    };
    const level = options.ack ?? options.read ?? (this.#habits.hasHedging ? 'nearest' : 'primary');
    const call = { number, method, actions, level, beganMs, deadlineMs: options.deadlineMs ?? DEADLINE_MS } as const;
    const run = async (cache: Keyspace): Promise<void> => {
      const ending = await request.send(cache, options).then(
        (results): Ending => ({ outcome: 'ok', results }),
        (error) => endingOf(error, written.length > 0 && method.endsWith('Many')),
      );
      this.calls[number - 1] = { ...call, ...ending, endedMs: world.schedule.nowMs };
      for (const key of written) {
        key.openWrites--;
        if (ending.outcome === 'unknown') key.doubts++;
      }
    };
    // A call of several steps, or one that waits for earlier calls, may outlast its deadline.
    const ended = this.#client.call((henge) => run(henge.namespace(this.name)), Number.POSITIVE_INFINITY);
    this.#open.add(ended);
    return ended.then(() => this.#open.delete(ended));
  }

  #drawAck(): Level {
    const lowest = this.plot.story.outage ? 'quorum' : 'one';
    // With three copies, even a planned change of the leader may fail a write at `all`.
    const highest = isPlanned(this.plot.story) && this.world.options.rf > 2 ? 'quorum' : 'all';
    return this.#habits.hasMixedLevels ? this.random.pick([lowest, lowest, 'quorum', highest]) : lowest;
  }

  #makeKey(): OwnKey {
    const name = keyInSlot(`${this.random.pick(['k', 'ключ'])}${this.#allKeys.length}`, this.random.below(SLOTS));
    const key = { name, expected: undefined, openWrites: 0, doubts: 0 };
    this.#allKeys.push(key);
    return key;
  }
}

/** A bulk write rejects with its first error, which says nothing about its other keys. */
function endingOf(error: unknown, isBulkWrite: boolean): Ending {
  if (!(error instanceof HengeError) || error.code === 'INVALID_ARGUMENT')
    throw new Error(String(error), { cause: error });
  const { code, maybeApplied, message } = error;
  if (code === 'NOT_A_NUMBER' || code === 'NOT_TEXT') return { outcome: 'ok', results: [code] };
  return { outcome: maybeApplied || isBulkWrite ? 'unknown' : 'failed', error: `${code}: ${message}` };
}
