/**
 * The link to one node: its pipeline, and its present connection. A lost connection is replaced: at once the first
 * time, then after growing, jittered pauses. Meanwhile requests wait in the pipeline until their deadlines.
 *
 * A link is doubtful when it is down, when its node is suspect (it owes an answer and has sent nothing for a while, not
 * even to a NOOP), or when requests time out in a row. Reads then go to other copies, and unsent requests wait.
 * A suspect node is also tried on a spare connection, which replaces the present one if only that is dead (spare.ts).
 */

import { Opcode } from '../../protocol/index.js';
import { type Call, rawDraft } from '../calls/call.js';
import { reconnectDelayMs } from '../calls/retry.js';
import { HengeError } from '../errors.js';
import type { ClientSettings } from '../options.js';
import { Connection, type ConnectionEvents } from './connection.js';
import type { Welcome } from './credentials.js';
import { Breaker, Latencies } from './health.js';
import { Pipeline, type PipelineEvents } from './pipeline.js';
import { type Greeted, isWorthReplacing, Spare } from './spare.js';

export interface LinkEvents extends Omit<PipelineEvents, 'dismissed'> {
  /** The link is connected, and the node is in this epoch. */
  up(epoch: number): void;
  /**
   * The connection is gone; `calls` were sent on it and may have run. `isNews`: the node was up before, or this was the
   * very first attempt.
   */
  down(calls: Call[], error: HengeError, isNews: boolean): void;
  /** The node has shut down in good order without running these calls. */
  returned(calls: Call[]): void;
  /** `isDoubtful` has changed, although the connection has not. */
  doubtChanged(): void;
}

export interface LinkOptions extends ClientSettings {
  readonly clock: () => number;
  readonly random: () => number;
}

/** A node that has sent nothing for this long after a missed deadline is considered dead. */
const SILENCE_MS_MAX = 3_000;
/** Deadline of the subscription that every connection begins with. */
const SUBSCRIBE_MS = 5_000;

export class Link {
  readonly pipeline: Pipeline;
  /** The name that the node gave in its hello; empty before. */
  nodeName = '';
  /** Bits of `Feature` that the latest connection agreed on; undefined before the first hello. */
  features: number | undefined;
  /** Number of connections made so far, including the present one. */
  greetings = 0;
  #connection: Connection | undefined;
  readonly #spare: Spare;
  #retryTimer: NodeJS.Timeout | undefined;
  #attempts = 0;
  isUp = false;
  /** Reads should go to other copies. */
  isDoubtful = false;
  /** The first connection is being made, and has not taken long yet. */
  #isFresh = true;
  readonly #madeAt: number;
  readonly #breaker = new Breaker();
  /** When the client first asked for a sign of life since the last one came. */
  #askedAt = 0;
  #isClosed = false;

  constructor(
    public address: string,
    private readonly options: LinkOptions,
    private readonly events: LinkEvents,
  ) {
    const pipelineEvents = { ...events, dismissed: () => this.#dismissed() };
    this.pipeline = new Pipeline(options, options.clock, pipelineEvents);
    if (options.hedgePercentile !== undefined) this.pipeline.vitals.latencies = new Latencies(options.hedgePercentile);
    const open = (events: ConnectionEvents): Connection =>
      new Connection(this.#connection?.address ?? this.address, options, events);
    this.#spare = new Spare(open, options.clock);
    this.#madeAt = options.clock();
    this.#connect();
  }

  /** No other requests should be sent there either: they would only queue. */
  get isBarred(): boolean {
    return this.#breaker.isOpen;
  }

  /** The node has a new address. An established connection stays in use for as long as it lasts. */
  readdress(address: string): void {
    if (address === this.address) return;
    this.address = address;
    this.#attempts = 0;
    if (!this.isUp) this.#connection?.close(`the node moved to ${address}`);
  }

  /** The topology says that the node is back: connects now, and lets calls wait for the node again. */
  expect(): void {
    if (this.isUp || this.#isClosed) return;
    this.#attempts = 0;
    this.pipeline.awaySince = this.options.clock();
    // An attempt that began while the node was away may wait for an address that nobody had then.
    if (this.#connection === undefined) this.#connect();
    else this.#connection.close('the node is back');
  }

  /** Called every few milliseconds while calls are pending. */
  sweep(nowMs: number): void {
    this.pipeline.expire(nowMs);
    if (this.pipeline.isSilent(nowMs, SILENCE_MS_MAX)) this.#connection?.close(`${this.address} has fallen silent`);
    const { suspectAfterMs, random } = this.options;
    const quietMs = this.pipeline.quietMs(nowMs);
    this.#breaker.observe(this.pipeline.vitals, nowMs, random);
    const wantsSign = quietMs >= suspectAfterMs / 2 && !this.#wasAsked;
    if (this.isUp && (this.#breaker.takeProbe(nowMs, random) || wantsSign)) this.#askForSign(nowMs);
    this.pipeline.holdBack(quietMs >= suspectAfterMs);
    this.#trySpare(nowMs);
    if (this.#isFresh && !this.isUp) this.#isFresh = nowMs - this.#madeAt < suspectAfterMs;
    const wasDoubtful = this.isDoubtful;
    this.#judge();
    if (this.isDoubtful !== wasDoubtful) this.events.doubtChanged();
  }

  #trySpare(nowMs: number): void {
    const { pipeline } = this;
    if (pipeline.isHeldBack && this.isUp) this.#spare.dial(this.nodeName);
    else this.#spare.drop();
    pipeline.vitals.hasSpare = this.#spare.isReady;
    if (!pipeline.vitals.hasSpare) return;
    // A read that is sent again may meet a second dropped connection, and needs time to notice that too.
    const urgentBeforeMs = nowMs + 2 * this.options.suspectAfterMs;
    if (this.isBarred || isWorthReplacing(pipeline.waiting(true), pipeline.waiting(false), urgentBeforeMs)) {
      this.#connection?.close(`the connection to ${this.address} has fallen silent, but the node answers on a new one`);
    }
  }

  #judge(): void {
    this.isDoubtful = this.isUp ? this.pipeline.isHeldBack || this.#breaker.isOpen : !this.#isFresh;
  }

  /** Whether the node has sent nothing since it was asked for a sign of life. */
  get #wasAsked(): boolean {
    return this.#askedAt > this.pipeline.vitals.receivedAt;
  }

  /** Sends a NOOP, which a node answers at once even while it is busy with slow requests. */
  #askForSign(nowMs: number): void {
    if (!this.#wasAsked) this.#askedAt = nowMs;
    this.#tell(Opcode.NOOP, this.options.suspectAfterMs);
  }

  /** Sends a request whose answer does not matter. If the pipeline is full, its answers are signs of life too. */
  #tell(opcode: number, deadlineMs: number): void {
    this.pipeline.append(rawDraft(opcode, deadlineMs)).catch(() => undefined);
  }

  /** Closes the link for good. Pending calls fail. */
  close(error: HengeError): void {
    this.#isClosed = true;
    this.pipeline.refusal = () => error;
    clearTimeout(this.#retryTimer);
    this.#spare.drop();
    this.#connection?.close(error.message);
    this.pipeline.failAll((call, isUnsent) => {
      return new HengeError(error.code, error.message, { maybeApplied: call.isWrite && !isUnsent });
    });
  }

  #connect(): void {
    if (this.#isClosed) return;
    clearTimeout(this.#retryTimer);
    try {
      const events = this.#eventsOf(() => connection);
      const connection: Connection = new Connection(this.address, this.options, events);
      this.#connection = connection;
    } catch (error) {
      // The member's address is invalid. The loss is reported later, like every other one.
      queueMicrotask(() => this.#lost(new HengeError('UNREACHABLE', String(error), { cause: error })));
    }
  }

  #eventsOf(connection: () => Connection): ConnectionEvents {
    return {
      greeted: (welcome) => this.#greeted(connection(), welcome),
      lost: (error) => this.#lost(error),
      written: () => this.pipeline.written(),
      received: () => {
        this.pipeline.vitals.receivedAt = this.options.clock();
      },
    };
  }

  #promote({ connection, welcome }: Greeted): void {
    this.#connection = connection;
    const events = this.#eventsOf(() => connection);
    connection.handOver(events, welcome);
  }

  #greeted(connection: Connection, welcome: Welcome): Pipeline {
    this.#attempts = 0;
    this.isUp = true;
    this.nodeName = welcome.nodeName;
    this.greetings++;
    this.pipeline.valueBytesMax = welcome.valueBytesMax;
    this.features = welcome.features;
    this.pipeline.gate.features = welcome.features;
    this.pipeline.lostBy = undefined;
    this.pipeline.attach((parts) => connection.write(parts));
    this.#judge();
    // Every connection subscribes to topologies, because it may be the only one left when the topology changes. A
    // failure does no harm: the first refused request shows that the topology is stale.
    this.#tell(Opcode.SUBSCRIBE, SUBSCRIBE_MS);
    this.events.up(welcome.epoch);
    return this.pipeline;
  }

  #dismissed(): void {
    const unrun = this.pipeline.detach();
    this.#spare.drop();
    this.#connection?.close(`${this.address} has ended`);
    // Behind the microtask in which the connection tells #lost.
    queueMicrotask(() => this.events.returned(unrun));
  }

  #lost(error: HengeError): void {
    this.#connection = undefined;
    this.pipeline.lostBy = error;
    const isNews = this.isUp || (this.nodeName === '' && this.#attempts === 0);
    this.isUp = false;
    this.#isFresh = false;
    this.#judge();
    this.events.down(this.pipeline.detach(), error, isNews);
    if (this.#isClosed) return;
    const spare = this.#spare.take();
    if (spare === undefined) this.#connectLater(error);
    else this.#promote(spare);
  }

  #connectLater(error: HengeError): void {
    const delayMs = reconnectDelayMs(this.#attempts++, this.options.random, error.code === 'PROTOCOL');
    // Unref: a node that is away must not keep the process alive. While calls are pending, the sweep's timer does.
    this.#retryTimer = setTimeout(() => this.#connect(), delayMs).unref();
  }
}
