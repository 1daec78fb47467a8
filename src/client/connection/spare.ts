/**
 * A second connection to a silent node. It tells a slow node from a connection that was dropped without notice, by a
 * NAT or while this process was frozen: a node that greets the spare and stays silent on the old connection is healthy.
 *
 *   silence ──▶ dial ──▶ greeted ──▶ the old connection is still silent ──▶ the link takes the spare
 *                └──────────┴──▶ the old connection speaks ──▶ the spare is closed
 *
 * A link has one spare at most, and few in a row, so that clients do not flood a slow node with handshakes.
 */

import { backoffMs, Opcode } from '../../protocol/index.js';
import type { Call } from '../calls/call.js';
import { REFUSED_MS_MAX } from '../calls/retry.js';
import type { Connection, ConnectionEvents } from './connection.js';

/** Spares that may follow each other without a pause, and the mean pause between further ones. */
const BURST_MAX = 4;
const PAUSE_MS = 3_000;
/** A node that keeps stalling is short of time, and spares take more of it. So their pause grows after the burst. */
const NEEDLESS_BACKOFF = { firstMs: PAUSE_MS, msMax: 30_000 };
/** A link that has wanted no spare for this long has its whole burst again. */
const CALM_MS = BURST_MAX * PAUSE_MS;
/** A node that wakes up responds on both connections, in any order. The old one gets this much time to follow. */
const GRACE_MS = 20;

export class Spare {
  #connection: Connection | undefined;
  #greetedAt = 0;
  /** Earliest time of the next dial. */
  #nextAt = Number.NEGATIVE_INFINITY;
  /** Spares that were dialled since one was taken or the link was calm, and when the last one was. */
  #needless = 0;
  #dialledAt = Number.NEGATIVE_INFINITY;
  #wantedAt = Number.NEGATIVE_INFINITY;

  constructor(
    private readonly open: (events: Omit<ConnectionEvents, 'identify'>) => Connection,
    private readonly clock: () => number,
  ) {}

  /** The node has greeted the spare, and has had time to respond on the old connection too. */
  isReady(roundTripMs: number): boolean {
    return this.#connection?.welcome !== undefined && this.clock() - this.#greetedAt >= GRACE_MS + roundTripMs;
  }

  /** Connects, unless there is a spare or there were too many of late. A `nodeName` excludes other nodes. */
  dial(nodeName: string | undefined): void {
    const nowMs = this.clock();
    if (nowMs - this.#wantedAt >= CALM_MS) this.#needless = 0;
    this.#wantedAt = nowMs;
    const pauseMs = this.#needless > BURST_MAX ? backoffMs(this.#needless - BURST_MAX, NEEDLESS_BACKOFF) : 0;
    if (this.#connection !== undefined || nowMs < Math.max(this.#nextAt, this.#dialledAt + pauseMs)) return;
    this.#needless++;
    this.#dialledAt = nowMs;
    this.#nextAt = Math.max(this.#nextAt, nowMs - (BURST_MAX - 1) * PAUSE_MS) + PAUSE_MS;
    this.#connection = this.open({
      greeted: (welcome) => {
        this.#greetedAt = this.clock();
        if (nodeName !== undefined && welcome.nodeName !== nodeName) this.drop();
        // Nothing was asked on this connection, so any frame ends it.
        return { takeFrame: () => false };
      },
      lost: ({ code }, connection) => {
        if (connection !== this.#connection) return;
        this.#connection = undefined;
        if (code === 'PROTOCOL') this.#nextAt = this.clock() + REFUSED_MS_MAX;
      },
    });
  }

  /** Gives up a spare that was greeted to the caller. One that is still connecting is closed. */
  take(): Connection | undefined {
    const connection = this.#connection;
    if (connection?.welcome === undefined || connection.isLost) {
      this.drop();
      return undefined;
    }
    this.#connection = undefined;
    this.#needless = 0;
    return connection;
  }

  drop(): void {
    this.#connection?.close('the spare connection is not needed');
    this.#connection = undefined;
  }
}

/**
 * Whether to give up the old connection. That fails the writes on it, which may yet get a response if only one worker
 * of the node stalls. So they are waited for, until a call that the spare could serve must end by `urgentBeforeMs`.
 */
export function isWorthReplacing(sent: readonly Call[], unsent: readonly Call[], urgentBeforeMs: number): boolean {
  const isUrgent = (call: Call): boolean => call.opcode !== Opcode.NOOP && call.deadlineAt <= urgentBeforeMs;
  if (!sent.some((call) => call.isWrite)) return true;
  return unsent.some(isUrgent) || sent.some((call) => !call.isWrite && isUrgent(call));
}
