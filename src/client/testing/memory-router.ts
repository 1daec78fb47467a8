/**
 * A request router without a network: each request is encoded as for a real node, and a node in this process responds
 * to it at once. No timer and no iteration of the event loop is needed, so it works under fake timers too.
 */

import { Opcode, readRequest } from '../../protocol/index.js';
import { closedError, HengeError, type HengeErrorCode } from '../base/errors.js';
import { type Call, Mark } from '../calls/call.js';
import type { Draft } from '../calls/request.js';
import { isOutOfTurn, respondWith } from '../calls/response.js';
import { type LockEnvironment, realEnvironment } from '../locks/environment.js';
import { LOCK_MARK } from '../locks/store.js';
import type { ClientSettings } from '../options.js';
import { RequestRouter, type RouterEvents } from '../routing/request-router.js';
import type { Topology } from '../routing/routes.js';
import { isFor, type Watchable, type Watcher } from '../routing/watches.js';
import { KeyHistory } from './key-history.js';
import { LockClock } from './lock-clock.js';
import type { Listener } from './memory-items.js';
import { MemoryNode } from './memory-node.js';

const NAME = 'fake';
const ADDRESS = 'fake:7411';
const DESTINATION = { memberName: NAME, address: ADDRESS };
const TOPOLOGY: Topology = {
  epoch: 1,
  rf: 1,
  members: [{ name: NAME, number: 1, address: ADDRESS, zone: '', weight: 1, state: 'in' }],
  table: { id: '', rows: '' },
};
/** A write that failed in one of these ways may have been applied. */
const UNCERTAIN: ReadonlySet<HengeErrorCode> = new Set(['DEADLINE', 'CONNECTION_LOST', 'NOT_ENOUGH_REPLICAS']);
/** Repetitions within one jump of fake time. Without a limit, a test's `runAllTimers()` would never end. */
const BURST_MAX = 500;

export class MemoryRouter extends RequestRouter {
  readonly #watches = new MemoryWatches();
  readonly #clock = new LockClock().setRunning(true);
  /** A holder renews its lock however fast a test's time runs. So locks age only while calls fail. */
  readonly #leaseClock = new LockClock();
  readonly #history: KeyHistory = new KeyHistory(() => this.#node.items, this.#watches);
  readonly #node = new MemoryNode(() => (this.#isForLock ? this.#leaseClock.now() : Date.now()), {
    listener: this.#history,
  });
  #isForLock = false;
  #failure: HengeErrorCode | undefined;
  #isClosed = false;

  constructor(settings: ClientSettings, events: RouterEvents) {
    super(settings, events, Date.now, Math.random);
  }

  get lockEnvironment(): LockEnvironment {
    return { ...realEnvironment(), clock: this.#clock, leaseClock: this.#leaseClock };
  }

  advance(ms: number): void {
    this.#node.age(ms);
    this.#history.age(ms);
    this.#leaseClock.advance(ms);
    this.#clock.advance(ms);
  }

  fail(code: HengeErrorCode): void {
    if (code === 'UNREACHABLE' && this.#failure !== code) this.events.down(ADDRESS, failureOf(code, false));
    this.#failure = code;
    this.#leaseClock.setRunning(true);
    this.#watches.gap(false);
  }

  recover(): void {
    if (this.#failure === 'UNREACHABLE') this.events.up(ADDRESS);
    this.#failure = undefined;
    this.#leaseClock.setRunning(false);
    this.#watches.gap();
  }

  override begin(): void {
    this.events.up(ADDRESS);
    this.events.topology(TOPOLOGY);
  }

  override async known(): Promise<void> {
    this.check(false);
  }

  override get watches(): Watchable {
    return this.#watches;
  }

  override get topology(): Topology {
    return TOPOLOGY;
  }

  override addressOf(): string {
    return ADDRESS;
  }

  override get leaders(): string[] {
    return [NAME];
  }

  override isInDoubt(): boolean {
    return this.#failure !== undefined;
  }

  override get isCutOff(): boolean {
    return this.#failure !== undefined;
  }

  override get valueBytesMax(): number {
    return this.#node.valueBytesMax;
  }

  override get connections(): number {
    return this.#isClosed || this.#failure === 'UNREACHABLE' ? 0 : 1;
  }

  override async fetchTopology(): Promise<Topology> {
    this.check(false);
    return TOPOLOGY;
  }

  override issue(draft: Draft): Promise<unknown> {
    const { call, result } = this.callOf(draft);
    this.send(call);
    return result;
  }

  override send(call: Call): void {
    const error = this.#errorFor(call.isWrite);
    if (error !== undefined) {
      call.fail(error, DESTINATION);
      return;
    }
    const isOrdered = call.is(Mark.NEEDS_ORDER);
    const validWrapper = isOrdered ? (call.tracker?.validWrapper ?? 0) : 0;
    const request = { ...readRequest(call.buffer.bytes, call.start), validWrapper };
    this.#isForLock = request.key.includes(LOCK_MARK);
    const facts = request.opcode === Opcode.OPERATE ? this.#history.respond(request.value) : undefined;
    const reply = facts ?? this.#node.run(request);
    if (isOrdered && isOutOfTurn(call, reply.status, reply.hints ?? 0)) call.handBack();
    else respondWith(call, { ...reply, id: 1 });
  }

  override async issueTo(nodeName: string, draft: Draft): Promise<unknown> {
    this.check(false);
    if (nodeName !== NAME) throw new HengeError('UNREACHABLE', `there is no node '${nodeName}' with an address`);
    return this.issue(draft);
  }

  /** This node lives by the app's `Date`, so its upkeep follows the app's timers. */
  override every(ms: number, run: () => void): () => void {
    const { setInterval: set, clearInterval: clear } = globalThis;
    let burst = 0;
    let isEnded = false;
    const endBurst = (): void => {
      if (burst >= BURST_MAX && !isEnded) timer = set(step, ms).unref();
      burst = 0;
    };
    const step = (): void => {
      if (burst++ === 0) void Promise.resolve().then(endBurst);
      if (burst >= BURST_MAX) clear(timer);
      run();
    };
    let timer = set(step, ms).unref();
    return () => {
      isEnded = true;
      clear(timer);
    };
  }

  override close(): void {
    this.#isClosed = true;
    super.close();
    this.#watches.close();
  }

  /** @throws HengeError if the client is closed, or the test wants a failure */
  check(isWrite: boolean): void {
    const error = this.#errorFor(isWrite);
    if (error !== undefined) throw error;
  }

  #errorFor(isWrite: boolean): HengeError | undefined {
    return this.#isClosed ? closedError() : this.#failure && failureOf(this.#failure, isWrite);
  }
}

/** Tells watchers of every change as soon as the request has run. */
class MemoryWatches implements Watchable, Listener {
  readonly #watchers = new Set<Watcher>();
  #isClosed = false;

  add(watcher: Watcher): void {
    if (this.#isClosed) {
      watcher.ended(closedError());
      return;
    }
    this.#watchers.add(watcher);
    watcher.gap(true);
  }

  remove(watcher: Watcher): void {
    this.#watchers.delete(watcher);
  }

  happened(kind: number, key: Buffer): void {
    for (const watcher of this.#watchers) if (isFor(watcher, key)) watcher.happened(kind, key);
  }

  clearing(): void {
    this.gap();
  }

  gap(isWhole = true): void {
    for (const watcher of this.#watchers) watcher.gap(isWhole);
  }

  close(): void {
    this.#isClosed = true;
    for (const watcher of this.#watchers) watcher.ended(undefined);
    this.#watchers.clear();
  }
}

const failureOf = (code: HengeErrorCode, isWrite: boolean): HengeError =>
  new HengeError(code, 'the test made this call fail', { maybeApplied: isWrite && UNCERTAIN.has(code) });
