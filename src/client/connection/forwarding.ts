/**
 * Decides which way a member's link takes: to the member's own addresses, or to a seed that forwards. The link keeps
 * its routing, retries and degraded reads either way; only the address that it dials differs.
 *
 *            down, and a trial finds that only a seed reaches the member
 *   direct ─────────────────────────────────────────────────────────────▶ through seeds
 *          ◀─────────────────────────────────────────────────────────────
 *                           a trial reaches the member itself
 *
 * Trials (trial.ts) run beside the link's own attempts, one at a time, with growing pauses. With `forward: 'always'` or
 * `'never'` there are none.
 */

import { backoffMs, withJitter } from '../../protocol/index.js';
import { steadyTimeout } from '../base/clock.js';
import type { HengeError } from '../base/errors.js';
import { clearTimeout, setTimeout } from '../base/timers.js';
import { REFUSED_MS_MAX } from '../calls/retry.js';
import type { Addresses } from './addresses.js';
import type { Connection } from './connection.js';
import type { LinkEvents, LinkOptions } from './link-events.js';
import { HANDSHAKE_ROUND_TRIPS } from './round-trip.js';
import { Trial } from './trial.js';

/** Bounds of the pause between trials. It doubles, and differs by up to a half. */
const PAUSE_MS_MIN = 100;
const PAUSE_MS_MAX = 5_000;

export interface ForwardingEvents extends Pick<LinkEvents, 'admit' | 'forwarding' | 'direct'> {
  /** A trial has made this connection. The link uses it or closes it. */
  found(connection: Connection): void;
  /** A trial has met a node that is too old. */
  tooOld(error: HengeError): void;
}

export class Forwarding {
  /** The topology says that the member is missing, so no seed is asked for it. */
  isAway = false;
  /** The error of the last trial, if that has met a node which is too old. */
  tooOld: HengeError | undefined;
  /** The link dials seeds instead of the member's addresses. */
  isThroughSeeds = false;
  #member: string | undefined;
  /** The member has responded at the address that it advertises. */
  #wasReached = false;
  /** Seeds that were dialled since the link was last up, and the one that it used then. */
  readonly #tried = new Set<string>();
  #forwarder: string | undefined;
  #trial: Trial | undefined;
  #timer: NodeJS.Timeout | undefined;
  /** Trials that have ended since the search began. */
  #trials = 0;
  #isClosed = false;
  #begunAt = 0;

  constructor(
    private readonly addresses: Addresses,
    private readonly options: LinkOptions,
    private readonly events: ForwardingEvents,
  ) {}

  /** The link is about to dial for the first time. A seed's link has no member. */
  begin(member: string | undefined): void {
    this.#begunAt = this.options.clock();
    if (member !== undefined) this.assign(member, false);
  }

  /** Seeds forward only because the member's addresses fail, so any other address of it is welcome. */
  get isMakeshift(): boolean {
    return this.isThroughSeeds && this.options.forward === 'auto';
  }

  /**
   * The link is new, no member has responded at its own address, and the first trial has yet to end. The client is
   * probably behind one address then, and reads wait for the trial instead of going to replicas.
   */
  get isPromising(): boolean {
    const { clock, suspectAfterMs, quickestMs } = this.options;
    if (clock() - this.#begunAt >= 2 * (suspectAfterMs + HANDSHAKE_ROUND_TRIPS * quickestMs())) return false;
    const isFirstTrial = this.#trials === 0 && (this.#trial !== undefined || this.#timer !== undefined);
    return isFirstTrial && !this.isAway && !this.options.forwarders.isInside;
  }

  /** The link belongs to this member. `isUp`: it is connected to it. */
  assign(member: string, isUp: boolean): void {
    if (isUp && !this.isThroughSeeds) this.#noteReached();
    if (this.#member !== undefined) return;
    this.#member = member;
    this.isThroughSeeds = this.options.forward === 'always';
    if (!isUp) this.#seekIn(this.options.suspectAfterMs / 2);
  }

  /** The seed for the link's next attempt, or for a spare connection. Undefined: the link dials the member. */
  nextSeed(): string | undefined {
    return this.isThroughSeeds ? this.#pickSeed() : undefined;
  }

  /**
   * Least pause before the link's next attempt. Each costs a forwarder a handshake, so a member that is away is seldom
   * asked for. The topology reports its return.
   */
  restMs(): number {
    return this.isThroughSeeds && this.isAway ? this.#jittered(PAUSE_MS_MAX) : 0;
  }

  /**
   * The member has responded to another link at this address. False: the link is direct, and tries the address itself.
   */
  takeOffer(address: string): boolean {
    if (this.isThroughSeeds && !this.addresses.has(address) && !this.options.forwarders.isShared(address)) {
      this.addresses.find(address);
      this.hurry();
    }
    return this.isThroughSeeds;
  }

  /** The link is up. `lostBy`: why it was down before. */
  greeted({ address, welcome }: Connection, lostBy: HengeError | undefined): void {
    const member = this.#member;
    const { forward, forwarders } = this.options;
    const isForwarded = member !== undefined && welcome?.nodeName !== member;
    this.#tried.clear();
    this.#forwarder = address;
    // A load balancer that leads to the member by chance is no direct way.
    const isByChance = this.isThroughSeeds && (forward === 'always' || forwarders.isShared(address));
    const isThroughSeeds = isForwarded || isByChance;
    if (!isThroughSeeds) {
      this.addresses.find(address);
      this.#noteReached();
    }
    const isNews = isThroughSeeds !== this.isThroughSeeds;
    this.isThroughSeeds = isThroughSeeds;
    if (isNews || !isThroughSeeds) this.#stop();
    if (member === undefined || !isNews) return;
    if (!isThroughSeeds) this.events.direct(member);
    else this.events.forwarding(member, address, lostBy);
    if (isThroughSeeds) this.#seekIn(this.#pauseMs());
  }

  /** The link's connection has ended, or an attempt to make one. */
  lost({ code }: HengeError): void {
    if (this.isThroughSeeds) return;
    // A member that has too many connections is within reach.
    if (code === 'BUSY') this.#stop();
    else if (this.#trial !== undefined || this.#trials > 0) return;
    // After this wait the topology has reported a graceful stop, and a connection that only broke has been replaced.
    else if (this.#wasReached) this.#seekIn(this.options.suspectAfterMs);
    else this.hurry();
  }

  /** The member is back, or may be at a new address: the pauses between trials begin anew. */
  hurry(): void {
    this.#trials = 0;
    if (this.#trial !== undefined) return;
    this.#stop();
    this.#seekIn(this.#wasReached && !this.isThroughSeeds ? this.options.suspectAfterMs : 0);
  }

  close(): void {
    this.#isClosed = true;
    this.#stop();
  }

  #pickSeed(): string {
    return this.options.forwarders.pick(this.#tried, this.#forwarder);
  }

  #noteReached(): void {
    if (!this.addresses.isAdvertised) return;
    this.#wasReached = true;
    this.options.forwarders.isInside = true;
  }

  #stop(): void {
    clearTimeout(this.#timer);
    this.#trial?.end();
    this.#timer = undefined;
    this.#trial = undefined;
    this.#trials = 0;
    this.tooOld = undefined;
  }

  /** Begins a trial after this time, unless one is due already. */
  #seekIn(ms: number): void {
    const member = this.#member;
    if (member === undefined || this.options.forward !== 'auto' || this.#isClosed) return;
    // Before the first trial, time in which this process was busy must not count against the link's own attempt.
    const wait = this.#trials === 0 && ms > 0 ? steadyTimeout : setTimeout;
    this.#timer ??= wait(() => void this.#seek(member), ms).unref();
  }

  async #seek(member: string): Promise<void> {
    const trial = new Trial(member, this.options, this.events.admit);
    this.#timer = undefined;
    this.#trial = trial;
    const found = await this.#run(trial);
    if (this.#trial !== trial) return;
    trial.end(found);
    this.#trial = undefined;
    this.#trials++;
    this.tooOld = trial.tooOld;
    if (trial.tooOld !== undefined) this.events.tooOld(trial.tooOld);
    // The link may be unable to use the connection. If it does use it, `greeted` ends this search.
    this.#seekIn(trial.wasRefused ? REFUSED_MS_MAX : this.#pauseMs());
    if (found !== undefined && !found.isLost) this.events.found(found);
  }

  #run(trial: Trial): Promise<Connection | undefined> | undefined {
    const { forwarders, suspectAfterMs } = this.options;
    const addresses = (): string[] => this.addresses.all.filter((address) => !forwarders.isShared(address));
    if (this.isThroughSeeds) return trial.direct(addresses());
    // An address that has worked gets more time, because a member that has just started may be slow to greet.
    const waitMs = this.#wasReached ? 2 * suspectAfterMs : suspectAfterMs / 2;
    return this.isAway ? undefined : trial.through(this.#pickSeed(), addresses, waitMs);
  }

  #pauseMs(): number {
    return this.#jittered(backoffMs(this.#trials, { firstMs: PAUSE_MS_MIN, msMax: PAUSE_MS_MAX }));
  }

  #jittered(msMax: number): number {
    return Math.ceil(withJitter(msMax, this.options.random));
  }
}
