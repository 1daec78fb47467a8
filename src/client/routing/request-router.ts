/**
 * Sends each request to the right node, and sends it again, or elsewhere, if that fails. The rules are in routes.ts and
 * retry.ts, and cluster-map.ts knows the nodes. This file adds the timers and the clock.
 *
 *   issue ──▶ slot ──▶ link ──▶ response
 *                        │ refused, lost ──▶ judge ──▶ a pause (pauses.ts) ──▶ link of the newest table
 *                        │ a write that may have run ──▶ repeats.ts
 *                        └ leader in doubt, not ready ──▶ an ordinary read goes round it (detours.ts)
 */

import { isKeyed, Opcode, RequestFlag, Status } from '../../protocol/index.js';
import { SLOTS, type Slot, slotOf } from '../../ring/index.js';
import { rejectLater } from '../base/clock.js';
import { Deadlines } from '../base/deadlines.js';
import { closedError, HengeError } from '../base/errors.js';
import type { Key } from '../base/key.js';
import { clearInterval, eventLoop, setInterval, setTimeout } from '../base/timers.js';
import { type Begun, Call, FrameBuffer, Mark, pacingOf, ReadFlag, type Reject, type Resolve } from '../calls/call.js';
import { ASKED_ROUND_TRIPS, Pauses, type Refusal } from '../calls/pauses.js';
import type { Draft } from '../calls/request.js';
import { requestError } from '../calls/request-error.js';
import { deadlineError, errorOf, lostError, shedError, unsentError } from '../calls/response.js';
import {
  Budget,
  isBehind,
  isBrief,
  type RetryReasonKind,
  retryAfter,
  retryReasonOf,
  whyNotReady,
} from '../calls/retry.js';
import { SharedReads } from '../calls/shared-reads.js';
import { checkValue } from '../connection/frame-writer.js';
import type { NodeLink } from '../connection/link.js';
import { WaitingFrames } from '../connection/waiting-frames.js';
import type { WaitingReads } from '../connection/window/waiting-reads.js';
import { type ClusterEvents, ClusterMap } from './cluster-map.js';
import { Detours } from './detours.js';
import { SlowHandOvers } from './hand-overs.js';
import { Hedges } from './hedges.js';
import { chooseLevels, giveUpQuorums } from './old-nodes.js';
import type { RouterSettings } from './options.js';
import { Repeats } from './repeats.js';
import type { Topology } from './routes.js';
import type { Watchable } from './watches.js';

export interface RouterEvents
  extends Omit<ClusterEvents, 'refused' | 'lost' | 'abandoned' | 'returned' | 'levelsDue' | 'writeReleased'> {
  /** Number of reads that other copies served instead of the leader, since the last such event. */
  degraded(count: number): void;
}

/** The node that refused a call, with the epoch it named, or whose connection broke, with the error. */
interface Failed {
  readonly link: NodeLink;
  readonly epoch?: number;
  readonly error?: HengeError;
}

/** The longest usual pause between two tries of a request. */
const REFUSAL_LASTS_MS = 250;
/** Each epoch restarts a clear, before or after the client learns of it. So two such refusals can fall into one. */
const PLANNED_REFUSALS = 2;

const NO_FRAME = new FrameBuffer(0);
const NO_TOPOLOGY: Refusal = {
  cause: 'no topology',
  status: Status.NOT_READY,
  delayMs: Number.POSITIVE_INFINITY,
  isBrief: false,
};

export class RequestRouter {
  /** The public methods refuse new calls. Open ones may send further requests until `close`. */
  isClosing = false;
  /** Checks the deadlines of calls that have not reached the request router. Returns whether any are left. */
  onSweep = (): boolean => false;
  readonly #map: ClusterMap;
  readonly #pauses: Pauses;
  readonly #repeats: Repeats;
  readonly sharedReads: SharedReads;
  readonly waitingReads: WaitingReads;
  readonly #frames = new WaitingFrames();
  readonly #budget = new Budget();
  readonly #detours: Detours;
  readonly #hedges: Hedges | undefined;
  readonly #handOvers: SlowHandOvers;
  #issued = 0;
  #degraded = 0;
  /** When a retry was last refused. This is real time, because a node may recover while the app is paused. */
  #refusedAt = Number.NEGATIVE_INFINITY;
  #epochRefusals = { epoch: 0, count: 0 };
  readonly #deadlines: Deadlines;

  constructor(
    private readonly settings: RouterSettings,
    protected readonly events: RouterEvents,
    clock: () => number,
    readonly random: () => number,
  ) {
    this.#deadlines = new Deadlines(clock, () => this.#sweep());
    this.#map = new ClusterMap(
      settings,
      {
        ...events,
        topology: (topology) => {
          giveUpQuorums(this.#map);
          this.#repeats.look();
          this.#pauses.endAll();
          events.topology(topology);
        },
        refused: (link, call, status, epoch) => this.#refused(link, call, status, epoch),
        lost: (link, calls, error) => this.#lost(link, calls, error),
        abandoned: (link, writes, error) => this.#abandoned(link, writes, error),
        returned: (link, calls) => this.#returned(link, calls),
        levelsDue: (link, calls) => chooseLevels(this.#map, link, calls),
        writeReleased: () => this.sharedReads.reset(),
      },
      this.#deadlines,
      random,
    );
    this.waitingReads = this.#map.waitingReads;
    this.#pauses = new Pauses(this.#deadlines, {
      send: (call) => this.#send(call),
      errorFor: (call, status) => this.#errorFor(call, status),
    });
    this.#repeats = new Repeats(this.#map, this.#deadlines, (call) => this.#send(call));
    this.sharedReads = new SharedReads(this.#deadlines, (call) =>
      call.pacing?.isWaiting
        ? shedError()
        : deadlineError(call, call.isUnsent, this.#map.whyLost(this.#map.leaderOf(slotOf(call.key)))),
    );
    this.#detours = new Detours(this.#map, {
      isOverdue: (call) => this.#deadlines.isOverdue(call.deadlineAt),
      degraded: (reads) => this.countDegraded(reads),
      short: (call, newer) => this.#retry(call, 'short', Status.NOT_READY, newer),
    });
    this.#handOvers = new SlowHandOvers(clock);
    const toLeader = (call: Call): void =>
      this.msLeft(call.deadlineAt) > 0 ? this.#send(call) : call.fail(deadlineError(call, false));
    const { hedgePercentile } = settings;
    this.#hedges = hedgePercentile === undefined ? undefined : new Hedges(this.#map, hedgePercentile, toLeader);
  }

  /** Connects to the seeds, in the background. */
  begin(): void {
    this.#map.trySeeds();
  }

  /**
   * Waits for the topology, with an address for the member `name`.
   * @throws HengeError UNREACHABLE, PROTOCOL, UNSUPPORTED
   */
  async known(deadlineMs: number, name?: string): Promise<void> {
    if (!this.#map.isUnreachable(undefined, deadlineMs) && (await this.#map.isKnownWithin(deadlineMs, name))) return;
    if (this.#map.isClosed) throw closedError();
    const { tooOldSeed, lastError: cause } = this.#map;
    if (tooOldSeed !== undefined) throw tooOldSeed;
    const what = `no node answered within ${deadlineMs} ms; tried ${this.settings.seeds.join(', ')}`;
    throw unsentError(what, cause, cause?.code === 'PROTOCOL' ? 'PROTOCOL' : 'UNREACHABLE');
  }

  /** Waits for the leaders, whose handshakes would use up the first calls' deadlines on a long link. */
  connected(deadlineMs: number): Promise<void> {
    return this.#map.connected(deadlineMs);
  }

  /** See ClusterMap.isIdle. */
  isIdle(nodeName: string): boolean {
    return this.#map.isIdle(nodeName);
  }

  /** See ClusterMap.isSlow. */
  isSlow(nodeName: string): boolean {
    const link = this.#map.linkNamed(nodeName);
    return link !== undefined && this.#map.isSlow(link);
  }

  /** The round trip to the nearest node. */
  get quickestMs(): number {
    return this.#map.quickestMs;
  }

  get watches(): Watchable {
    return this.#map.watches;
  }

  get topology(): Topology | undefined {
    return this.#map.routes?.topology;
  }

  get failoverMs(): number {
    return this.#map.failoverMs;
  }

  /** Wakes the link, because callers go by what its connection shows. */
  linkNamed(nodeName: string): NodeLink | undefined {
    const link = this.#map.linkNamed(nodeName);
    link?.wake();
    return link;
  }

  /** The link to the slot's leader, if a request would be sent at once. */
  soundLeaderOf(slot: Slot): NodeLink | undefined {
    const link = this.#map.leaderOf(slot);
    link?.wake();
    return link?.isUp && !link.isDoubtful ? link : undefined;
  }

  /** The error, if a write of the key with this deadline would fail at once. */
  whyUnreachable(key: Key, deadlineMs: number): HengeError | undefined {
    const link = this.#map.leaderOf(slotOf(key));
    if (this.#map.isClosed || this.#isUnreachable(link, undefined, deadlineMs)) return this.#map.unreachable(link);
    return link?.isDoubtful && this.#bars(link, deadlineMs) ? barredError(link) : undefined;
  }

  addressOf(key: Key): string | undefined {
    return this.#map.leaderOf(slotOf(key))?.address;
  }

  leaderOf(key: Key): string | undefined {
    const { routes } = this.#map;
    return routes?.topology.members[routes.leaderOf(slotOf(key))]?.name;
  }

  /** Names of the members that lead slots; undefined among them if a slot has no leader. */
  get leaders(): (string | undefined)[] {
    const { routes } = this.#map;
    const members = new Set(Array.from({ length: SLOTS }, (_, slot) => routes?.leaderOf(slot) ?? -1));
    return Array.from(members, (member) => routes?.topology.members[member]?.name);
  }

  get connections(): number {
    return [...this.#map.allLinks()].filter((link) => link.isUp).length;
  }

  /** Asks a node for the topology, and adopts it when it is newer. @throws HengeError */
  async fetchTopology(): Promise<Topology> {
    await this.known(this.settings.deadlineMs);
    return this.#map.fetchTopology();
  }

  /** Number of calls whose callers are still waiting. */
  get awaited(): number {
    let count = this.#pauses.count + this.#repeats.count;
    for (const link of this.#map.allLinks()) count += link.pipeline.awaited;
    return count;
  }

  /** Milliseconds on the clock of deadlines. */
  get now(): number {
    return this.#deadlines.now();
  }

  /** The steady time for a reading of `now`. */
  steadyAt(nowMs: number): number {
    return this.#deadlines.steady.at(nowMs);
  }

  /** The time that a call has for a further request; 0 or less if it has none. */
  msLeft(deadlineAt: number, nowMs?: number): number {
    return this.#deadlines.msLeft(deadlineAt, nowMs);
  }

  /** The time that the key's leader has lately needed at least; 0 if other copies may respond for it. */
  roundTripMsOf(key: Key): number {
    return roundTripMsTo(this.#map.leaderOf(slotOf(key)));
  }

  /** That of the slowest node that responds. */
  get roundTripMsMax(): number {
    return Math.max(0, ...this.#map.allLinks().map(roundTripMsTo));
  }

  isOverdue(deadlineAt: number): boolean {
    return this.#deadlines.isLongOverdue(deadlineAt);
  }

  /** Makes sure that `onSweep` is called. */
  watchDeadlines(): void {
    if (!this.#map.isClosed) this.#deadlines.start();
  }

  /** Whether a new request for the key would go into the pipeline that has this call. */
  isOnRoute({ pipeline }: Call, key: Key): boolean {
    return pipeline !== undefined && pipeline === (this.#map.only ?? this.#map.leaderOf(slotOf(key)))?.pipeline;
  }

  /** Some member is down or silent, and the cluster has not gone on without it yet, or writes still wait for it. */
  get hasLostNode(): boolean {
    return this.#map.hasLostNode || this.#repeats.count > 0;
  }

  get hasOverloadedNode(): boolean {
    return this.#map.allLinks().some(({ pipeline }) => pipeline.window.isOverloaded);
  }

  /** The longest time for which a write in flight has waited for its leader's replicas. */
  get replicaWaitMs(): number {
    return Math.max(0, ...this.#map.allLinks().map(({ pipeline }) => pipeline.replicaWaitMs));
  }

  /** Sends the single reads under the prefix that wait in a window, so that a clear does not overtake them. */
  releaseReads(prefix: Key): void {
    const bytes = Buffer.from(prefix);
    const isWanted = ({ isWrite, key }: Call): boolean => !isWrite && key.subarray(0, bytes.length).equals(bytes);
    for (const { pipeline } of this.#map.allLinks()) pipeline.window.release(isWanted);
  }

  /** Some node keeps refusing a request: it is overloaded, has lost the registry, or takes over from a lost node. */
  get hasRefusingNode(): boolean {
    return this.now - this.#refusedAt < REFUSAL_LASTS_MS;
  }

  /** Whether the key's leader is lost, and other copies can serve its reads. */
  hasDetour(key: Key): boolean {
    const slot = slotOf(key);
    return this.#map.leaderOf(slot)?.isLost === true && this.#map.detourOf(slot) !== undefined;
  }

  /** Whether the key's leader is known to be down or silent. */
  isInDoubt(key: Key): boolean {
    const map = this.#map;
    return map.leaderOf(slotOf(key))?.isDoubtful ?? (map.isCutOff && map.lastError !== undefined);
  }

  get isCutOff(): boolean {
    return this.#map.isCutOff;
  }

  /** Whether the pipeline of any node is half full, or bulk calls hold too much; with a key, its leader's pipeline. */
  isCrowded(key?: Key): boolean {
    if (key === undefined) return this.#map.isCrowded || this.#map.waitingBulkBytes >= this.settings.unsentBytesMax;
    return this.#map.isCrowded && this.#map.leaderOf(slotOf(key))?.pipeline.isCrowded === true;
  }

  get valueBytesMax(): number | undefined {
    return this.#map.statedValueBytesMax;
  }

  /**
   * Sends a request to the node that is right for it. A read joins an equal one that is not sent yet.
   *
   * Hot path while no leader's link is doubtful. Besides what the pipeline does it allocates nothing. With several
   * nodes it costs the key's CRC and one array read.
   * `begun` gets the call that serves the request, unless that is refused at once.
   * @throws HengeError INVALID_KEY, VALUE_TOO_LARGE
   */
  issue(draft: Draft, begun?: Begun): Promise<unknown> {
    this.#issued++;
    const map = this.#map;
    if (map.hasDoubtfulLink || this.#hedges !== undefined) return this.#issueChecked(draft, begun);
    if (map.only !== undefined) return map.only.pipeline.append(draft, this.sharedReads, begun);
    const link = map.serverOf(slotOf(draft.key), readLevel(draft));
    return link === undefined ? this.#issueChecked(draft, begun) : link.pipeline.append(draft, this.sharedReads, begun);
  }

  /**
   * Makes the call of a request that cannot be sent at once. If its value is not final, it gets its frame later.
   * @throws HengeError as `issue` does
   */
  callOf(draft: Draft, isFinal = true): { readonly call: Call; readonly result: Promise<unknown> } {
    // The executor runs at once.
    let call!: Call;
    const result = new Promise((resolve: Resolve, reject: Reject) => {
      call = new Call(draft, this.now + draft.deadlineMs, NO_FRAME, resolve, reject);
    });
    call.pacing = pacingOf(draft);
    if (isFinal) this.frame(call, draft);
    draft.tracker?.attach(call);
    return { call, result };
  }

  /** @throws HengeError as `issue` does */
  frame(call: Call, draft: Draft): void {
    this.#frames.write(call, draft, this.valueBytesMax ?? Number.POSITIVE_INFINITY);
  }

  /** Sends a call that no node has had yet, as `issue` sends a draft. */
  send(call: Call, begun?: Begun): void {
    if (call.doubt !== undefined && !this.#repeats.prepare(call)) return;
    this.#issued++;
    const slot = slotOf(call.key);
    const link = this.#linkFor(call, slot);
    if (link?.isDoubtful === false) this.#begin(call, begun, () => this.#adopt(link, call));
    else if (this.#isUnreachable(link, call.isOrdinaryRead ? slot : undefined, this.msLeft(call.deadlineAt)))
      call.fail(this.#map.unreachable(link));
    else this.#begin(call, begun, () => this.#sendInDoubt(call, link));
  }

  /** Tells the node that responds at this level how reads of the key have ended, if it can be told. */
  report(key: Key, purpose: number, { reads = 1, level = 0 }): void {
    const link = this.#map.serverOf(slotOf(key), level);
    if (link?.isUp) link.pipeline.report(key, purpose, reads);
  }

  /** Sends a request to one node. @throws HengeError */
  async issueTo(nodeName: string, draft: Draft): Promise<unknown> {
    const deadlineAt = this.now + draft.deadlineMs;
    const isKnown = this.#map.linkNamed(nodeName) !== undefined;
    await this.known(draft.deadlineMs, nodeName);
    if (!isKnown) draft.deadlineMs = Math.max(1, this.msLeft(deadlineAt));
    const link = this.#map.linkNamed(nodeName);
    if (link !== undefined) return link.pipeline.append(draft);
    if (this.#map.isClosed) throw closedError();
    throw new HengeError('UNREACHABLE', `there is no node '${nodeName}' with an address`);
  }

  close(): void {
    const error = closedError();
    this.#map.close(error);
    this.#pauses.failAll(error);
    this.#repeats.failAll(error);
    this.#deadlines.stop();
  }

  /** Sends a request when something is wrong somewhere, reads are hedged, or the client is closed. */
  #issueChecked(draft: Draft, begun: Begun | undefined): Promise<unknown> {
    if (this.#map.isClosed) return rejectLater(closedError());
    const slot = slotOf(draft.key);
    const level = readLevel(draft);
    const isOrdinaryRead = level === ReadFlag.PRIMARY || level === ReadFlag.NEAREST;
    const link = this.#map.serverOf(slot, level);
    if (this.#isUnreachable(link, isOrdinaryRead ? slot : undefined, draft.deadlineMs)) {
      return rejectLater(requestError(this.#map.unreachable(link), draft, undefined));
    }
    if (link?.isDoubtful === false) {
      return isOrdinaryRead
        ? this.#issueRead(draft, slot, link, begun)
        : link.pipeline.append(draft, this.sharedReads, begun);
    }
    // Without a link, the key's leader is just starting, or has not registered.
    if (link === undefined || (isOrdinaryRead && this.#map.hasOtherCopies)) {
      return this.#issueApart(draft, begun, (call) => this.#route(call));
    }
    if (this.#bars(link, draft.deadlineMs)) return rejectLater(requestError(barredError(link), draft, link));
    return link.pipeline.append(draft, this.sharedReads, begun);
  }

  /**
   * Sends an ordinary read whose node is not doubtful. Only the leader gives leases, so it gets all reads that want
   * one.
   */
  #issueRead(draft: Draft, slot: Slot, link: NodeLink, begun: Begun | undefined): Promise<unknown> {
    const hedges = draft.mayHedge ? this.#hedges : undefined;
    if (hedges === undefined) return link.pipeline.append(draft, this.sharedReads, begun);
    const copy = (draft.flags & RequestFlag.LEASE) === 0 ? hedges.substituteFor(link, slot) : undefined;
    if (copy !== undefined) return this.#issueApart(draft, begun, (call) => hedges.divert(call, copy));
    return link.pipeline.append(draft, this.sharedReads, (call) => {
      if (call.sharers === undefined) hedges.watch(call, slot, link);
      begun?.(call);
    });
  }

  /**
   * Whether an open circuit breaker refuses a call. Calls with more than the usual time, such as a session's, wait for
   * the failover of a silent node.
   */
  #bars(link: NodeLink, msLeft: number): boolean {
    const isSilent = !link.isUp || link.pipeline.isHeldBack;
    return link.isBarred && !(isSilent && msLeft > Math.min(this.settings.deadlineMs, this.failoverMs));
  }

  /** `readSlot`: the slot of an ordinary read, which other copies may serve. */
  #isUnreachable(link: NodeLink | undefined, readSlot: Slot | undefined, deadlineMs: number): boolean {
    if (link?.isDoubtful === false || !this.#map.isUnreachable(link, deadlineMs)) return false;
    return readSlot === undefined || this.#map.detourOf(readSlot) === undefined;
  }

  /** Makes a call of the draft, and gives it to `take` instead of a pipeline. */
  #issueApart(draft: Draft, begun: Begun | undefined, take: (call: Call) => void): Promise<unknown> {
    const { call, result } = this.callOf(draft);
    this.#begin(call, begun, take);
    return result;
  }

  #begin(call: Call, begun: Begun | undefined, take: (call: Call) => void): void {
    this.#deadlines.start();
    if (call.opcode === Opcode.GET && this.sharedReads.joinUnsent(call, begun)) return;
    if (call.opcode !== Opcode.GET) this.sharedReads.reset();
    begun?.(call);
    take(call);
  }

  /** Sends a call that is in no pipeline to the node that is right for it now. */
  #send(call: Call): void {
    if (call.tracker === undefined) this.#route(call);
    else call.tracker.resend(() => this.#route(call));
  }

  #route(call: Call): void {
    if (call.doubt !== undefined && !this.#repeats.prepare(call)) return;
    const link = this.#linkFor(call, slotOf(call.key));
    if (link?.isDoubtful === false) this.#adopt(link, call);
    else this.#sendInDoubt(call, link);
  }

  #linkFor(call: Call, slot: Slot): NodeLink | undefined {
    return this.#map.serverOf(slot, call.isOrdinaryRead ? call.level : ReadFlag.PRIMARY);
  }

  #sendInDoubt(call: Call, link: NodeLink | undefined): void {
    // The push with the leader's address may have been missed.
    if (link === undefined && this.#map.routes !== undefined) this.#map.refresher.refreshSoon();
    const copies = this.#detours.copiesFor(call);
    // A slow leader will respond in the end; a dead one will soon have a successor.
    const isOnlySlow = link?.isUp === true && !link.isBarred;
    const waitsForOthers = call.isOrdinaryRead && this.#map.hasOtherCopies && !isOnlySlow;
    if (this.#map.isClosed) call.fail(closedError());
    else if (this.#map.routes === undefined) this.#pauses.add(call, NO_TOPOLOGY);
    else if (copies !== undefined) this.#detours.begin(call, copies);
    else if (waitsForOthers || link === undefined) this.#retry(call, 'short', Status.NOT_READY);
    else if (this.#bars(link, this.msLeft(call.deadlineAt))) call.fail(barredError(link));
    else this.#adopt(link, call);
  }

  #adopt(link: NodeLink, call: Call): void {
    try {
      // The frame may have been written before the nodes' limit for values was known.
      checkValue(call.valueBytes, this.#map.valueBytesMax);
      if (call.opcode !== Opcode.GET) this.sharedReads.reset();
      link.pipeline.adopt(call);
    } catch (error) {
      call.fail(error as HengeError);
    }
  }

  countDegraded(reads: number): void {
    this.#degraded += reads;
    if (this.#degraded > reads) return;
    eventLoop.setImmediate(() => {
      this.events.degraded(this.#degraded);
      this.#degraded = 0;
    });
  }

  #refused(link: NodeLink, call: Call, status: number, epoch: number): void {
    if (status === Status.NOT_IN_SYNC) this.#map.noteLagging(link, slotOf(call.key));
    if (status === Status.UNPROVEN && call.doubt !== undefined) {
      call.doubt.isUnproven = true;
      this.#resolve(call);
    } else if (status === Status.IN_DOUBT && this.#repeats.begin(call, link, errorOf(status, '', call))) {
      this.#resolve(call);
    } else if (call.isPart || status === Status.UNPROVEN || (status === Status.NOT_READY && this.#mayNotWait(call))) {
      if (status === Status.MOVED) void this.#map.learn(epoch, link);
      call.fail(errorOf(status, '', call));
    } else if (!this.#followSlowHandOver(link, call, status, epoch)) {
      const kind = this.#whyRefused(link, call, status, epoch);
      // The next leader is known then, and a call that runs out of time has waited for it.
      const isTakingOver = kind === 'handed' || kind === 'behind';
      this.#retry(call, kind, isTakingOver ? Status.NOT_READY : status, { link, epoch });
    }
  }

  /** Whether a call that its leader is not ready for fails, instead of being retried until its deadline. */
  #mayNotWait(call: Call): boolean {
    return call.is(Mark.AWAITS_COPIES) && (call.is(Mark.AWAITS_NO_COPIES) || call.tracker?.isInTheWay === true);
  }

  /** Retries a call whose slot a slow node hands over (hand-overs.ts). False: the refusal has another cause. */
  #followSlowHandOver(link: NodeLink, call: Call, status: number, epoch: number): boolean {
    const isMoved = status === Status.MOVED && epoch === this.#map.epoch;
    const isSealed = status === Status.NOT_READY && call.isWrite && !call.is(Mark.AWAITS_COPIES);
    if (!(isMoved || isSealed) || !isKeyed(call.opcode)) return false;
    const slot = slotOf(call.key);
    const { former, goal } = this.#map.slowHandOverOf(slot) ?? {};
    if (link === former) {
      this.#map.turn(slot, link, this.#map.epoch);
      this.#handOvers.begin(slot, link);
      this.#retry(call, 'handed', status, { link });
      return true;
    }
    if (!isMoved || link !== goal || former === undefined) return false;
    const waiting = { awaitsReplicas: !call.isServedAtOnce, msLeft: this.msLeft(call.deadlineAt) };
    if (!this.#handOvers.isUnderWay(slot, former, waiting)) return false;
    former.probe(true);
    // A sealed slot can still be read.
    if (!call.isWrite && call.attempts++ === 0 && !former.isDoubtful) this.#adopt(former, call);
    else this.#retry(call, 'behind', Status.NOT_READY, { link });
    return true;
  }

  #whyRefused(link: NodeLink, call: Call, status: number, epoch: number): RetryReasonKind {
    if (status === Status.NOT_READY) return whyNotReady(this.#map.routes?.isChanging === true, call.attempts);
    if (status !== Status.MOVED) return retryReasonOf(status);
    if (isBehind(epoch, this.#map.epoch, call.attempts)) return 'behind';
    if (!isKeyed(call.opcode)) return 'moved';
    const slot = slotOf(call.key);
    if (this.#map.turn(slot, link, epoch)) return 'handed';
    // The request was routed in an older epoch. Only its first redirect would be free as `moved`.
    return call.attempts > 0 && this.#linkFor(call, slot) !== link ? 'behind' : 'moved';
  }

  #lost(link: NodeLink, calls: readonly Call[], error: HengeError): void {
    for (const call of calls) {
      if (call.isPart || this.#map.isClosed) call.fail(lostError(call, error));
      else if (call.isWrite && this.#repeats.begin(call, link, error)) this.#resolve(call);
      else this.#retry(call, 'lost', Status.NOT_READY, { link, error });
    }
  }

  #abandoned(link: NodeLink, writes: readonly Call[], error: HengeError): void {
    for (const first of writes) {
      if (first.isSettled) continue;
      if (first.pacing !== undefined) link.pipeline.window.renew(first);
      first.tracker?.returned();
      const call = first.takeOver();
      if (this.#repeats.begin(call, link, error, first)) this.#resolve(call);
      else call.fail(lostError(call, error), link);
    }
  }

  /** Hands a write in doubt to repeats.ts, when the writes that were pipelined with it are back too. */
  #resolve(call: Call): void {
    call.tracker?.returned();
    call.marks |= Mark.LOST;
    call.attempts++;
    this.#send(call);
  }

  #returned(link: NodeLink, calls: readonly Call[]): void {
    for (const call of calls) {
      call.tracker?.returned();
      if (call.isPart) call.fail(barredError(link));
      else if (isKeyed(call.opcode)) this.#send(call);
      else this.#adopt(link, call);
    }
  }

  #retry(call: Call, kind: RetryReasonKind, status: number, from?: Failed): void {
    call.tracker?.returned();
    if (kind === 'lost') call.marks |= Mark.LOST;
    if (kind === 'notReady' || kind === 'busy') {
      if (this.#epochRefusals.epoch !== this.#map.epoch) this.#epochRefusals = { epoch: this.#map.epoch, count: 0 };
      if (++this.#epochRefusals.count > PLANNED_REFUSALS && call.attempts > 0) this.#refusedAt = this.now;
    }
    this.#budget.earn(this.#issued);
    this.#issued = 0;
    const { isWrite, attempts } = call;
    const msLeft = this.msLeft(call.deadlineAt);
    call.attempts++;
    const copies = this.#detours.copiesAfter(call, kind, msLeft);
    if (copies !== undefined) {
      this.#detours.begin(call, copies);
      return;
    }
    const delayMs = retryAfter({ kind, isWrite, attempts, msLeft }, this.#budget, this.random);
    if (delayMs !== undefined) this.#again(call, kind, status, delayMs, from);
    else call.fail(from?.error === undefined ? this.#errorFor(call, status) : lostError(call, from.error));
  }

  #again(call: Call, kind: RetryReasonKind, status: number, delayMs: number, from: Failed | undefined): void {
    // A replica that is not in sync refused the read, so only the leader may serve it.
    if (kind === 'notInSync') call.level = ReadFlag.PRIMARY;
    if (!isKeyed(call.opcode)) {
      if (from !== undefined) setTimeout(() => this.#adopt(from.link, call), delayMs);
    } else if (kind === 'notInSync' || (kind === 'lost' && delayMs === 0) || call.tracker?.isBehindWrite) {
      // A write behind another waits in its key's queue, and is sent when that one is.
      this.#send(call);
    } else {
      const { link = this.#linkFor(call, slotOf(call.key)), epoch = 0 } = from ?? {};
      const learn = link && (() => this.#map.learn(epoch, link));
      const cause = `${link?.address} ${kind} ${epoch}`;
      const isPressed = this.msLeft(call.deadlineAt) < ASKED_ROUND_TRIPS * (link?.roundTrip.lastingMs ?? 0);
      this.#pauses.add(call, { cause, status, delayMs, isBrief: isPressed || isBrief(kind, call.attempts), learn });
    }
  }

  /** The error of a call that no node ran. */
  #errorFor(call: Call, status: number): HengeError {
    const map = this.#map;
    const leader = map.leaderOf(slotOf(call.key));
    const isUnreachable = map.routes === undefined || map.isCutOff || leader?.tooOld !== undefined;
    return isUnreachable ? map.unreachable(leader) : errorOf(status, '', call);
  }

  /** Repeats upkeep by the time of the nodes, without keeping the process alive. Returns a function that ends it. */
  every(ms: number, run: () => void): () => void {
    const timer = setInterval(run, ms).unref();
    return () => clearInterval(timer);
  }

  #sweep(): boolean {
    this.#map.sweep();
    this.#pauses.sweep();
    this.#repeats.sweep();
    this.sharedReads.sweep();
    return this.onSweep() || this.#pauses.count + this.#repeats.count > 0 || this.#map.needsSweeps;
  }
}

const barredError = (link: NodeLink): HengeError =>
  new HengeError('UNREACHABLE', `${link.address} answers no requests in time; nothing was sent`);

/** The level of a GET; -1 for other requests. */
const readLevel = (draft: Draft): number => (draft.opcode === Opcode.GET ? draft.flags & RequestFlag.LEVEL_MASK : -1);

const roundTripMsTo = (link: NodeLink | undefined): number =>
  link?.isDoubtful === false ? link.roundTrip.lastingMs : 0;
