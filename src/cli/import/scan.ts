/**
 * The SCAN of one database of one server, which goes on after a broken connection. A cursor means something only to
 * the process that gave it, so each new connection is asked for the server's run id. If that is unknown or has changed,
 * the scan begins again.
 */
import { type Budget, WORD_BYTES } from './budget.js';
import type { Connection } from './connection.js';
import { nameOf, type Selection, wireOf } from './selection.js';

type Step = [cursor: Buffer, keys: Buffer[]];

/** Names may be long, so the first step is small, and the next ones grow by this factor at most. */
const GROWTH = 4;
/** A step's part of what the source may buffer. */
const STEP_PART = 1 / 4;
/** After a long name, steps stay small for this many names, in case more long ones follow. */
const CAUTIOUS_NAMES = 500;

export class Scan {
  isDone = false;
  /** Some names have come before, because the scan had to begin again. */
  isRepeating = false;
  #cursor = '0';
  #count = 1;
  #longest = { bytes: 1, namesLeft: 0 };
  #connection: Connection | undefined;
  #runId: string | undefined;
  /** The source takes the next step while the keys of the last one are copied. */
  #ahead: Promise<Step> | undefined;

  constructor(
    private readonly selection: Selection,
    private readonly countMax: number,
    private readonly replies: Budget,
    private readonly onRestart: () => void,
  ) {}

  /** The next selected names. Some may come twice. @throws Broken, Refused */
  async next(connection: Connection): Promise<string[]> {
    if (connection !== this.#connection) await this.#resumeOn(connection);
    const [cursor, keys] = await (this.#ahead ?? this.#step(connection));
    const bytes = keys.reduce((sum, key) => sum + key.length + WORD_BYTES, 1);
    const bytesMax = this.replies.bytesMax * STEP_PART;
    const grown = this.#count * Math.min(GROWTH, bytesMax / bytes);
    this.#count = Math.ceil(Math.min(this.countMax, grown, this.replies.bytesMax / this.#recentBytesMax(keys)));
    this.#cursor = cursor.toString();
    this.isDone = this.#cursor === '0';
    this.#ahead = this.isDone ? undefined : this.#step(connection);
    // The next call gets the error, or takes the step again on a new connection.
    this.#ahead?.catch(() => {});
    return keys.map(nameOf).filter((name) => this.selection.hasName(name));
  }

  /** Takes the names of a step, and returns the length of the longest recent one. */
  #recentBytesMax(keys: readonly Buffer[]): number {
    const bytes = keys.reduce((most, key) => Math.max(most, key.length), 1);
    this.#longest.namesLeft -= this.#count;
    if (2 * bytes > this.#longest.bytes || this.#longest.namesLeft <= 0)
      this.#longest = { bytes, namesLeft: CAUTIOUS_NAMES };
    return this.#longest.bytes;
  }

  #step(connection: Connection): Promise<Step> {
    const words = ['match', wireOf(this.selection.pattern), 'count', String(this.#count)];
    return connection.call('scan', this.#cursor, ...words) as Promise<Step>;
  }

  async #resumeOn(connection: Connection): Promise<void> {
    const runId = /^run_id:(\w+)/m.exec(String(await connection.callIfAllowed('info', 'server')))?.[1];
    if (this.#cursor !== '0' && (runId === undefined || runId !== this.#runId)) {
      this.#cursor = '0';
      this.isRepeating = true;
      if (runId !== this.#runId) this.onRestart();
    }
    [this.#connection, this.#runId, this.#ahead] = [connection, runId, undefined];
  }
}
