/**
 * The link to one node: its pipeline, and its present connection. A lost connection is replaced: at once the first
 * time, then after growing, jittered pauses. Meanwhile requests wait in the pipeline until their deadlines.
 * A new link is dormant: it dials when it gets its first request, or is woken.
 *
 * A connection is used only if it leads to the client's cluster and, on a member's link, to that member: directly, or
 * through a seed that forwards (forwarding.ts).
 *
 * A link is doubtful when it is down, when its node is suspect (it owes a response and has sent nothing for a while,
 * not even to a NOOP), or when requests time out in a row. Reads then go to other copies, and unsent requests wait. A
 * suspect node is also tried on a spare connection, which replaces the present one if only that is dead (spare.ts).
 */

import { Feature, Opcode, Status } from '../../protocol/index.js';
import { HengeError } from '../base/errors.js';
import { clearTimeout, queueMicrotask, setTimeout } from '../base/timers.js';
import type { Call } from '../calls/call.js';
import { rawDraft } from '../calls/request.js';
import { crowdedDelayMs, reconnectDelayMs } from '../calls/retry.js';
import { Addresses } from './addresses.js';
import { Connection, type ConnectionEvents, type Identification } from './connection.js';
import type { Welcome } from './credentials.js';
import { Drain } from './drain.js';
import { askToForward, SUBSCRIBE_FRAME } from './forwarders.js';
import { Forwarding } from './forwarding.js';
import { Breaker } from './health.js';
import type { LinkEvents, LinkOptions } from './link-events.js';
import { NodeClock } from './node-clock.js';
import { bySequence, Pipeline } from './pipeline.js';
import { HANDSHAKE_ROUND_TRIPS, isMuchSlower, type RoundTrip } from './round-trip.js';
import { isWorthReplacing, Spare } from './spare.js';

/** A node that has sent nothing for this long after a missed deadline is considered dead. */
const SILENCE_MS_MAX = 3_000;
/** Deadline of the subscription that every connection begins with. */
const SUBSCRIBE_MS = 5_000;
/** Least pause between the NOOPs that tell a member that is not ready from one that its forwarder has lost. */
const ASK_FORWARDER_MS = 100;
/** Pause between the probes of a node that calls avoid: because it is slow, or only a little further away. */
const PROBE_SLOW_MS = 250;
const PROBE_MS = 5_000;
/**
 * A client cannot see how far a request has come. Until a link of 8 Mbit/s would have carried it, silence is normal.
 */
const UPLOAD_BYTES_PER_MS = 1_000;
/** Of the time between `suspectAfterMs` and the deadline, a slow node gets this share. The rest is for other copies. */
const ALLOWANCE_SHARE_MAX = 2 / 3;
/** A first handshake has stalled if one step takes this much longer than a round trip to the quickest node. */
const STALLED_STEP_MS = 500;
/** A connection that was only reset is replaced within this time. */
const LOST_MS = 100;

export class NodeLink {
  readonly pipeline: Pipeline;
  /** The name that the node gave in its hello; empty before. */
  nodeName = '';
  /** The last greeting, which may be a forwarder's, and its time. */
  welcome: Welcome | undefined;
  greetedAt = 0;
  /** Number of connections made so far, including the present one. */
  greetings = 0;
  /** The node of another cluster or timeline that the last attempt met; undefined if it met none. */
  foreign: { readonly address: string; readonly welcome: Welcome } | undefined;
  /** The present connection leads to another node, which forwards to the member. */
  isForwarded = false;
  /** Of the latest connection; undefined if its node lacks Feature.REPEATS, as the in-memory node does. */
  clock: NodeClock | undefined;
  readonly forwarding: Forwarding;
  readonly #drain: Drain;
  readonly #addresses: Addresses;
  /** Attempts in a row to which no node of the cluster responded, and when one was last heard. */
  #misses = 0;
  #heardAt = Number.NEGATIVE_INFINITY;
  #connection: Connection | undefined;
  readonly #spare: Spare;
  #retryTimer: NodeJS.Timeout | undefined;
  #attempts = 0;
  /** Attempts in a row that met a node without time or room for them. */
  #crowdedAttempts = 0;
  /** The link has not dialled yet. Its node counts as healthy. */
  isDormant = true;
  isUp = false;
  /** Reads should go to other copies. */
  isDoubtful = false;
  /**
   * The usual and the longest latency to expect, in whole milliseconds, as of the last sweep. A request that is late
   * raises both before its response has come.
   */
  latencyMs = 0;
  latencyMsMax = 0;
  /** The next sweep probes the node if its round trip was not measured for this long. */
  #probeAfterMs = Number.POSITIVE_INFINITY;
  #isSuspect = false;
  /** The first connection is being made, or one to a new forwarder, and has not taken long yet. */
  #isFresh = true;
  #freshAt = 0;
  readonly #breaker = new Breaker();
  /** When the client first asked for a sign of life since the last one came. */
  #askedAt = 0;
  #askForwarderAt = 0;
  #isClosed = false;

  /** `memberName`: the member that advertises the address; undefined for a seed, where any node may respond. */
  constructor(
    address: string,
    public memberName: string | undefined,
    private readonly options: LinkOptions,
    private readonly events: LinkEvents,
  ) {
    this.#addresses = new Addresses(address, memberName !== undefined);
    this.pipeline = new Pipeline(
      options,
      options.deadlines,
      {
        ...events,
        refused: (call, status, epoch) => this.#refused(call, status, epoch),
        dismissed: () => this.#dismissed(),
      },
      options.flusher,
    );
    this.pipeline.destination = this;
    this.#drain = new Drain(this.pipeline, options.deadlines, () => this.#suspectAfterMs());
    this.forwarding = new Forwarding(this.#addresses, options, {
      ...events,
      found: (found) => this.#switchTo(found),
      tooOld: (error) => {
        if (!this.isUp) this.pipeline.lostBy = error;
      },
    });
    const open = (events: Omit<ConnectionEvents, 'identify'>): Connection => {
      const at = this.forwarding.nextSeed() ?? this.#connection?.address ?? this.address;
      return new Connection(at, options, { ...events, identify: (welcome) => this.#identify(welcome, at) });
    };
    this.#spare = new Spare(open, options.clock);
    this.pipeline.onDemand = () => this.wake();
  }

  /** Makes the first connection, if the link is dormant. */
  wake(): void {
    if (!this.isDormant || this.#isClosed) return;
    this.isDormant = false;
    this.pipeline.vitals.beginAbsence();
    this.forwarding.begin(this.memberName);
    this.#freshAt = this.options.clock();
    this.#connect();
  }

  /** No other requests should be sent there either: they would only queue. */
  get isBarred(): boolean {
    return this.#breaker.isOpen;
  }

  /** The node has been out of reach for longer than a new connection takes, so its writes wait for a failover. */
  get isLost(): boolean {
    const { absentMs } = this.pipeline.vitals;
    return this.isDoubtful && (this.isUp || absentMs >= (this.greetings > 0 ? LOST_MS : STALLED_STEP_MS));
  }

  /** Why the link is down, if it has met a node that this client refuses (required-features.ts). */
  get tooOld(): HengeError | undefined {
    const { lostBy } = this.pipeline;
    return lostBy?.code === 'UNSUPPORTED' ? lostBy : undefined;
  }

  /** The address of the present connection, or of the next attempt. While seeds forward, it is the member's own. */
  get address(): string {
    return this.#addresses.current;
  }

  get roundTrip(): RoundTrip {
    return this.pipeline.vitals.roundTrip;
  }

  /** The first connection is being made, and gets on. */
  get isConnecting(): boolean {
    if (this.greetings > 0) return false;
    const stepMs = this.pipeline.lostBy === undefined ? this.#connection?.stepMs : undefined;
    return (
      (stepMs !== undefined && stepMs < STALLED_STEP_MS + this.options.quickestMs()) || this.forwarding.isPromising
    );
  }

  isMuchSlowerThan(other: NodeLink): boolean {
    return isMuchSlower(this.latencyMs, other.latencyMsMax);
  }

  /** Keeps the latency up to date although calls avoid the node. */
  probe(isSlow: boolean): void {
    this.#probeAfterMs = Math.min(this.#probeAfterMs, isSlow ? PROBE_SLOW_MS : PROBE_MS);
  }

  /** Makes the link doubtful if its connection has died silently. */
  check(): void {
    if (this.isUp) this.#askForSign(this.options.clock());
  }

  tries(address: string): boolean {
    return !this.forwarding.isThroughSeeds && this.#addresses.has(address);
  }

  /** No node of the cluster has responded at any of the link's addresses, and none was heard for this long. */
  isGoneFor(ms: number): boolean {
    return this.#misses >= this.#addresses.count && this.options.clock() - this.#heardAt >= ms;
  }

  /** The link belongs to this member, which advertises this address. An established connection stays in use. */
  assign(memberName: string, address: string): void {
    this.memberName = memberName;
    const before = this.address;
    const isDirect = this.isUp && !this.forwarding.isThroughSeeds;
    const hasMoved = this.#addresses.advertise(address, isDirect) && this.address !== before;
    if (this.isDormant) return;
    this.forwarding.assign(memberName, this.isUp);
    if (!hasMoved) return;
    if (!isDirect) this.forwarding.hurry();
    this.#attempts = 0;
    if (!this.isUp) this.#connection?.close(`the node moved to ${address}`);
  }

  /** The member has responded to another link at this address, so this link tries it next if it is down. */
  offer(address: string): void {
    this.wake();
    if (this.forwarding.takeOffer(address)) return;
    if (this.isUp || this.#isClosed || address === this.#connection?.address) return;
    this.#addresses.find(address);
    this.#attempts = 0;
    const attempt = this.#connection;
    if (attempt === undefined) {
      this.#connect();
      return;
    }
    // The attempt under way may be about to succeed, or may wait for an address that drops its packets.
    const giveUp = (): void => {
      if (!this.isUp) attempt.close(`${attempt.address} did not answer in time`);
    };
    clearTimeout(this.#retryTimer);
    this.#retryTimer = setTimeout(giveUp, this.options.suspectAfterMs / 2 + this.#handshakeMs).unref();
  }

  /** The topology says that the node is back: connects now, and lets calls wait for the node again. */
  expect(): void {
    if (this.isUp && this.pipeline.hasAbandonedWrite) this.#replaceIfDead();
    if (this.isUp || this.#isClosed || this.isDormant) return;
    this.#attempts = 0;
    this.pipeline.vitals.beginAbsence();
    this.#addresses.rewind();
    this.forwarding.hurry();
    // An attempt that began while the node was away may wait for an address that nobody had then.
    const isPromising = this.forwarding.isThroughSeeds ? this.#isFresh : this.#connection?.isAdvancing;
    if (this.#connection === undefined) this.#connect();
    else if (!isPromising) this.#connection.close('the node is back');
    // Behind the microtask in which the connection tells #lost, which takes the attempt for a failed one.
    queueMicrotask(() => this.#addresses.rewind());
  }

  /** A node that was only paused is about to respond. Without a named epoch its writes could run, and must not. */
  #replaceIfDead(): void {
    const connection = this.#connection;
    const replace = (): void => {
      if (this.#connection === connection && this.pipeline.hasAbandonedWrite)
        connection?.abort('the node is back, and its connection is not');
    };
    if (this.clock?.first === undefined) replace();
    else setTimeout(replace, this.#suspectAfterMs()).unref();
  }

  readRest(): void {
    this.#connection?.readRest();
  }

  /** Called every few milliseconds while calls are pending, after the sockets were polled. */
  sweep(): void {
    if (this.isDormant) return;
    const { random, clock } = this.options;
    const nowMs = clock();
    this.pipeline.expire();
    this.#measure(nowMs);
    const quietMs = this.pipeline.quietMs(nowMs);
    const uploadMs = quietMs < this.options.suspectAfterMs ? 0 : this.pipeline.largestSentBytes / UPLOAD_BYTES_PER_MS;
    const isCrowdedOut = nowMs - this.pipeline.vitals.crowdedOutAt < this.options.suspectAfterMs;
    const suspectAfterMs = this.#suspectAfterMs(isCrowdedOut ? this.options.deadlineMs : uploadMs);
    const silenceMs = Math.max(SILENCE_MS_MAX, 2 * this.roundTrip.lastingMs + uploadMs);
    if (this.pipeline.isSilent(nowMs, silenceMs)) this.#connection?.abort(`${this.address} has fallen silent`);
    this.#breaker.observe(this.pipeline.vitals, nowMs, random);
    const wantsSign = quietMs >= this.options.suspectAfterMs / 2 && !this.#wasAsked;
    if (this.isUp && (this.#breaker.takeProbe(nowMs, random) || wantsSign)) this.#askForSign(nowMs);
    this.#isSuspect = quietMs >= suspectAfterMs || this.pipeline.ignoredMs() >= suspectAfterMs;
    if (this.#isSilent && this.forwarding.isAway) {
      this.#giveUpWrites();
      this.#giveUpReads();
    }
    this.#drain.look();
    this.pipeline.holdBack(this.#isSuspect || this.#drain.isUnderWay);
    this.#trySpare(quietMs < uploadMs);
    if (this.#isFresh && !this.isUp)
      this.#isFresh = nowMs - this.#freshAt < this.options.suspectAfterMs + this.#allowed(this.#handshakeMs);
    const wasDoubtful = this.isDoubtful;
    this.#judge();
    if (this.isDoubtful !== wasDoubtful) this.events.doubtChanged();
  }

  /** A link that takes no more calls cannot ask for a sign of life, so it never counts as silent. */
  get #isSilent(): boolean {
    return this.#isSuspect && this.isUp && this.pipeline.refusal === undefined;
  }

  /** Writes that cannot be repeated fail. If the node woke and refused them, their retries would undo later writes. */
  #giveUpWrites(): void {
    const writes = this.pipeline.waiting(true).filter((call) => call.isWrite);
    if (writes.length === 0) return;
    const reason = `${this.address} has fallen silent, and the cluster goes on without it`;
    if (!writes.every(({ issuedAt }) => this.clock?.epochAt(issuedAt))) this.#connection?.abort(reason);
    else this.events.abandoned(writes.sort(bySequence), new HengeError('CONNECTION_LOST', reason));
  }

  /** Replicas have taken the reads that they can serve. The others go to the next leader. */
  #giveUpReads(): void {
    const reads = this.pipeline.takeOver((call) => call.opcode === Opcode.GET && !call.isPart);
    if (reads.length > 0) this.events.returned(reads);
  }

  #measure(nowMs: number): void {
    const { vitals, replicaWaitMs } = this.pipeline;
    // Writes are not timed, so only a probe tells a slow node from a slow replica.
    if (replicaWaitMs > 0) this.probe(isMuchSlower(replicaWaitMs, this.roundTrip.usualMs));
    this.#estimate(this.isUp ? vitals.waitedMs(nowMs) : nowMs - this.#freshAt);
    const isDue = nowMs - vitals.measuredAt >= this.#probeAfterMs && vitals.timedId === 0;
    this.#probeAfterMs = Number.POSITIVE_INFINITY;
    if (isDue && this.isUp) this.#tell(Opcode.NOOP, this.#suspectAfterMs());
  }

  #estimate(waitedMs: number): void {
    const { roundTrip } = this;
    this.latencyMs = Math.floor(Math.max(roundTrip.usualMs, roundTrip.lastingMs, waitedMs));
    this.latencyMsMax = Math.max(Math.floor(roundTrip.boundMs()), this.latencyMs);
  }

  #suspectAfterMs(uploadMs = 0): number {
    return this.options.suspectAfterMs + this.#allowed(this.roundTrip.boundMs() + uploadMs);
  }

  /** As much of this time as a node may take beyond `suspectAfterMs`. */
  #allowed(ms: number): number {
    const { deadlineMs, suspectAfterMs } = this.options;
    return Math.floor(Math.min(ms, Math.max(0, deadlineMs - suspectAfterMs) * ALLOWANCE_SHARE_MAX));
  }

  get #handshakeMs(): number {
    return HANDSHAKE_ROUND_TRIPS * this.options.quickestMs();
  }

  #trySpare(mayBeUploading: boolean): void {
    const { pipeline } = this;
    if (this.#isSilent) this.#spare.dial(this.memberName === undefined ? this.nodeName : undefined);
    else this.#spare.drop();
    pipeline.vitals.hasSpare = this.#spare.isReady(this.roundTrip.lastingMs);
    if (!pipeline.vitals.hasSpare || mayBeUploading) return;
    // A read that is sent again may meet a second dropped connection, and needs time to notice that too.
    const urgentBeforeMs = this.options.deadlines.now() + 2 * this.options.suspectAfterMs;
    if (this.isBarred || isWorthReplacing(pipeline.waiting(true), pipeline.waiting(false), urgentBeforeMs)) {
      this.#connection?.abort(`the connection to ${this.address} has fallen silent, but the node answers on a new one`);
    }
  }

  #judge(): void {
    const isAwaited = this.#isFresh || (this.greetings === 0 && this.forwarding.isPromising);
    this.isDoubtful = this.isUp ? this.#isSuspect || this.#breaker.isOpen : !isAwaited;
  }

  /** Whether the node has sent nothing since it was asked for a sign of life. */
  get #wasAsked(): boolean {
    return this.#askedAt > this.pipeline.vitals.receivedAt;
  }

  /** Sends a NOOP, which a node serves at once even while it is busy with slow requests. */
  #askForSign(nowMs: number): void {
    if (!this.#wasAsked) this.#askedAt = nowMs;
    this.#tell(Opcode.NOOP, this.#suspectAfterMs());
  }

  /** Sends a request whose response does not matter. If the pipeline is full, its responses are signs of life too. */
  #tell(opcode: number, deadlineMs: number): void {
    this.pipeline.append(rawDraft(opcode, deadlineMs)).catch(() => undefined);
  }

  /** NOT_READY may come from a forwarder that has lost the member. Then it refuses a NOOP too, and the link is down. */
  #refused(call: Call, status: number, epoch: number): void {
    if (this.isForwarded && status === Status.NOT_READY && !this.#drain.isUnderWay) {
      const nowMs = this.options.clock();
      if (call.opcode === Opcode.NOOP) this.#drain.begin((isDrained) => isDrained && this.#hangUp());
      else if (nowMs >= this.#askForwarderAt) {
        this.#askForwarderAt = nowMs + ASK_FORWARDER_MS;
        this.#tell(Opcode.NOOP, this.#suspectAfterMs());
      }
    }
    this.events.refused(call, status, epoch);
  }

  #hangUp(): void {
    this.#isSuspect = true;
    this.#connection?.close(`${this.#connection.address} has lost its connection to node '${this.memberName}'`);
  }

  /** Uses a connection that a trial has made, as soon as the present one owes no response. */
  #switchTo(found: Connection): void {
    const end = (isFree: boolean): void => {
      if (!isFree) found.close('the link keeps its connection');
      if (found.isLost) return;
      clearTimeout(this.#retryTimer);
      this.#spare.drop();
      this.#connection?.close('the link takes another way');
      this.pipeline.detach();
      this.#promote(found);
    };
    if (this.isUp) this.#drain.begin(end);
    else end(true);
  }

  /**
   * Opens a connection for another use, by the way that this link takes. Nothing is forwarded on it, so any node of the
   * cluster may respond. It has subscribed, and so gets a farewell. `triedSeeds`: see Forwarders.pick.
   */
  dialBeside(triedSeeds: Set<string>, events: Omit<ConnectionEvents, 'identify'>): Connection {
    const { admit } = this.events;
    const seed = this.forwarding.isThroughSeeds ? this.options.forwarders.pick(triedSeeds) : undefined;
    const address = seed ?? this.#connection?.address ?? this.address;
    function* identify(welcome: Welcome): Identification {
      const refusal = yield* admit(welcome, address);
      if (refusal === undefined) yield SUBSCRIBE_FRAME;
      return refusal;
    }
    return new Connection(address, this.options, { ...events, identify });
  }

  /** Closes the link for good. Pending calls fail. */
  close(error: HengeError): void {
    this.#isClosed = true;
    this.pipeline.refusal = () => error;
    clearTimeout(this.#retryTimer);
    this.forwarding.close();
    this.#drain.end(false);
    this.#spare.drop();
    this.#connection?.close(error.message);
    this.pipeline.failAll(error);
  }

  #connect(): void {
    if (this.#isClosed) return;
    clearTimeout(this.#retryTimer);
    const address = this.forwarding.nextSeed() ?? this.address;
    this.foreign = undefined;
    try {
      this.#connection = new Connection(address, this.options, this.#connectionEvents, this.#patience);
    } catch (error) {
      // The member's address is invalid. The loss is reported later, like every other one.
      queueMicrotask(() => this.#lost(new HengeError('UNREACHABLE', String(error), { cause: error }), address));
    }
  }

  /** Grows when every way to the node was crowded. One address counts as two, since it may be a load balancer's. */
  get #patience(): number {
    const ways = this.forwarding.isThroughSeeds ? this.options.seeds.length : this.#addresses.count;
    return Math.floor(this.#crowdedAttempts / Math.max(2, ways));
  }

  *#identify(welcome: Welcome, address: string): Identification {
    const { nodeName } = welcome;
    const refusal = yield* this.events.admit(welcome, address);
    if (refusal !== undefined) {
      this.foreign = { address, welcome };
      return refusal;
    }
    this.#heard();
    this.options.forwarders.met(address, welcome);
    if (this.memberName === undefined || this.memberName === nodeName) return undefined;
    if (this.forwarding.isThroughSeeds) return yield* askToForward(welcome, this.memberName);
    this.events.misled(nodeName, address);
    return `is node '${nodeName}', not '${this.memberName}'`;
  }

  /** A forwarder may be stopping. It says which calls it did not run only if the connection has subscribed by then. */
  *#prepare(welcome: Welcome, address: string): Identification {
    const mismatch = yield* this.#identify(welcome, address);
    if (mismatch === undefined && this.forwarding.isThroughSeeds) yield SUBSCRIBE_FRAME;
    return mismatch;
  }

  /** The present attempt has reached a node that may be of the cluster, so its end is no miss. */
  #heard(): void {
    this.#misses = -1;
    this.#heardAt = this.options.clock();
  }

  readonly #connectionEvents: ConnectionEvents = {
    identify: (welcome, address) => this.#prepare(welcome, address),
    greeted: (welcome, connection) => this.#greeted(connection, welcome),
    lost: (error, connection) => {
      if (connection === this.#connection) this.#lost(error, connection.address);
    },
    written: () => this.pipeline.written(),
    received: (bytes) => {
      this.pipeline.vitals.received(bytes);
      if (this.#drain.isUnderWay) queueMicrotask(this.#drain.look);
    },
  };

  #promote(connection: Connection): void {
    this.#connection = connection;
    connection.handOver(this.#connectionEvents);
  }

  #greeted(connection: Connection, welcome: Welcome): Pipeline {
    this.forwarding.greeted(connection, this.pipeline.lostBy);
    this.#attempts = 0;
    this.isUp = true;
    this.#isSuspect = false;
    this.nodeName = this.memberName ?? welcome.nodeName;
    this.isForwarded = this.nodeName !== welcome.nodeName;
    this.greetings++;
    this.pipeline.valueBytesMax = welcome.valueBytesMax;
    this.welcome = welcome;
    this.greetedAt = this.options.deadlines.now();
    this.pipeline.features = welcome.features;
    this.pipeline.lostBy = undefined;
    this.clock?.close();
    const hasClock = (welcome.features & Feature.REPEATS) !== 0;
    this.clock = hasClock ? new NodeClock(this.pipeline, this.options.deadlines.now, this.clock?.isNamed) : undefined;
    this.roundTrip.assume(Math.min(...connection.roundTripsMs));
    this.#estimate(0);
    this.pipeline.attach((parts) => connection.write(parts));
    this.#judge();
    // Every connection subscribes to topologies, because it may be the only one left when the topology changes. A
    // failure does no harm: the first refused request shows that the topology is stale.
    this.subscribe();
    this.events.up(welcome.epoch);
    return this.pipeline;
  }

  /** After a delta, this makes the node push its whole topology. */
  subscribe(): void {
    this.#tell(Opcode.SUBSCRIBE, SUBSCRIBE_MS);
  }

  #dismissed(): void {
    this.#drain.end(false);
    const unrun = this.pipeline.detach();
    this.#spare.drop();
    this.#connection?.close(`${this.#connection.address} has ended`);
    // Behind the microtask in which the connection tells #lost.
    queueMicrotask(() => this.events.returned(unrun));
  }

  #lost(reason: HengeError, address: string): void {
    const error = this.#explained(reason, address);
    if (this.isUp || this.#connection?.isRefused) this.#heard();
    this.#misses++;
    const isCrowded = !this.isUp && (error.code === 'BUSY' || this.#connection?.isKeptWaiting);
    this.#crowdedAttempts = isCrowded ? this.#crowdedAttempts + 1 : 0;
    if (this.#misses > 0) this.options.forwarders.missed(address);
    if (!this.isUp && !this.forwarding.isThroughSeeds) this.#addresses.failed(address);
    this.#drain.end(false);
    this.forwarding.lost(error);
    clearTimeout(this.#retryTimer);
    this.#connection = undefined;
    this.clock?.close();
    this.pipeline.lostBy = error;
    const isNews = this.isUp || (this.nodeName === '' && this.#attempts === 0);
    const wasUp = this.isUp;
    // The loss of a forwarder says nothing about the member, so reads wait for the next forwarder.
    this.#isFresh = this.isForwarded && !this.#isSuspect && !this.isDoubtful;
    this.#freshAt = this.options.clock();
    this.isUp = false;
    this.isForwarded = false;
    this.#judge();
    this.events.down(this.pipeline.detach(), error, isNews);
    if (this.#isClosed) return;
    const spare = this.#spare.take();
    if (spare === undefined) this.#connectLater(error, wasUp);
    else this.#promote(spare);
  }

  #connectLater(error: HengeError, wasUp: boolean): void {
    const isRefused = error.code === 'PROTOCOL' && !wasUp;
    // A node that breaks the protocol after every hello must not be dialled in a tight loop.
    const attempts = error.code === 'PROTOCOL' && wasUp ? 1 : this.#attempts;
    const { isThroughSeeds } = this.forwarding;
    const hasOther = isThroughSeeds ? attempts < this.options.seeds.length : this.#attempts % this.#addresses.count > 0;
    const delayMs = hasOther && !isRefused ? 0 : reconnectDelayMs(attempts, this.options.random, isRefused);
    const crowdedMs = error.code === 'BUSY' && !hasOther ? crowdedDelayMs(this.#patience, this.options.random) : 0;
    this.#attempts++;
    // Unref: a node that is away must not keep the process alive. While calls are pending, the sweep's timer does.
    this.#retryTimer = setTimeout(
      () => this.#connect(),
      Math.max(delayMs, crowdedMs, this.forwarding.restMs()),
    ).unref();
  }

  /** Adds a hint to the error if a member was never reached at the address that it advertises. */
  #explained(error: HengeError, address: string): HengeError {
    if (this.memberName === undefined || this.greetings > 0 || this.#isClosed || error.code === 'PROTOCOL')
      return error;
    if (this.forwarding.isThroughSeeds || error.code === 'UNSUPPORTED') return error;
    if (this.forwarding.tooOld !== undefined) return this.forwarding.tooOld;
    if (error.code === 'BUSY' || address !== this.address || !this.#addresses.isAdvertised) return error;
    // A paused node accepts connections, and says nothing.
    if (this.#connection?.isKeptWaiting) return error;
    const remedy = "correct its --advertise or set the client's addressMap";
    const hint = `node '${this.memberName}' may be down or cut off; if it is neither, ${remedy}`;
    return new HengeError(error.code, `${error.message} (${hint})`, { cause: error.cause });
  }
}
