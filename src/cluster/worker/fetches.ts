/**
 * Sends this node's PULLs: the one place that asks other nodes for their items, in a failover, for a slot in doubt, and
 * from a returning member. pulls.ts is the other end.
 *
 * Callers say at every tick what they still need, and remember no requests. A peer is not asked twice for a slot in one
 * epoch, and a peer that has refused gets a pause. So a repeated request has only the slots that are still needed. That
 * matters, because this node refuses items of a slot that another node leads by now, and one refusal fails a PULL.
 */
import assert from 'node:assert';
import { backoffMs } from '../../protocol/index.js';
import type { SlotBits } from '../../store/index.js';
import type { WorkerEnv } from './env.js';
import { type PullRequest, type PullResponse, pullFrame, readPullResponse } from './peer-frames.js';
import type { Peers } from './peers.js';
import { eitherBits, hasSlot, isNoSlot, noSlots, withoutBits } from './slot-bits.js';

/** The first pause is short: a node that does not know the epoch yet learns of it in a moment, and requests wait. */
const RETRY = { firstMs: 10, msMax: 100 };

export interface Fetch extends PullRequest {
  /** The peer's number. */
  readonly number: number;
  /** Counts the requests of this worker. */
  readonly sequence: number;
}

export interface FetchListener {
  /** All items of the request have been applied here. */
  onFetched(fetch: Fetch, response: PullResponse): void;
  /** A peer's pause is over. */
  onRetry(number: number): void;
}

export class Fetches {
  /** The sequence number of the next request. */
  sequence = 0;
  readonly #underWay = new Set<Fetch>();
  /** By peer: all slots of the requests that are under way in its latest epoch. */
  readonly #asked = new Map<number, { readonly epoch: number; slots: SlotBits }>();
  readonly #pauses = new Map<number, { readonly failures: number; readonly untilMs: number }>();

  constructor(
    private readonly env: WorkerEnv,
    private readonly peers: Peers,
    private readonly listener: FetchListener,
  ) {}

  /** Slots of which items may arrive at any moment. */
  get arriving(): SlotBits {
    return [...this.#underWay].map(({ slots }) => slots).reduce(eitherBits, noSlots(this.env.arena.slots));
  }

  isBusy(number: number): boolean {
    return [...this.#underWay].some((fetch) => fetch.number === number);
  }

  /** Whether ask() would find all these slots under way. */
  hasAsked(number: number, epoch: number, slots: readonly number[]): boolean {
    const asked = this.#asked.get(number);
    return asked?.epoch === epoch && slots.every((slot) => hasSlot(asked.slots, slot));
  }

  /** Ends all pauses: they were for refusals of the last epoch's requests. */
  enter(): void {
    this.#pauses.clear();
  }

  /** Asks for those of the slots that are not under way, unless the peer has a pause or no link. */
  ask(number: number, request: PullRequest): void {
    if (this.#isPaused(number) || this.peers.linkTo(number) === undefined) return;
    const known = this.#asked.get(number);
    const asked =
      known?.epoch === request.epoch ? known : { epoch: request.epoch, slots: noSlots(this.env.arena.slots) };
    const slots = withoutBits(request.slots, asked.slots);
    if (isNoSlot(slots)) return;
    asked.slots = eitherBits(asked.slots, slots);
    this.#asked.set(number, asked);
    const fetch: Fetch = { ...request, slots, number, sequence: this.sequence++ };
    this.#underWay.add(fetch);
    this.peers.ask(number, pullFrame(fetch), (given) => {
      assert(this.#underWay.delete(fetch), "rule 18: a node's answer counts once");
      asked.slots = withoutBits(asked.slots, slots);
      const response = readPullResponse(given, slots);
      if (response === undefined) return this.#pause(fetch);
      this.#pauses.delete(number);
      this.listener.onFetched(fetch, response);
    });
  }

  #isPaused(number: number): boolean {
    return this.env.monoMs() < (this.#pauses.get(number)?.untilMs ?? 0);
  }

  /** Requests that are refused together count as one failure. */
  #pause({ number, epoch }: Fetch): void {
    if (epoch !== this.env.arena.epoch() || this.#isPaused(number)) return;
    const failures = this.#pauses.get(number)?.failures ?? 0;
    const pauseMs = backoffMs(failures, RETRY);
    this.#pauses.set(number, { failures: failures + 1, untilMs: this.env.monoMs() + pauseMs });
    // A timer may fire a little before the clock says so. The next try would then wait for a tick.
    this.env.later(pauseMs + 1, () => this.listener.onRetry(number));
  }
}
