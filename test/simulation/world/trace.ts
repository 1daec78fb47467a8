/** The events of a run. Two runs with the same hash of their traces were the same, event for event. */
import { createHash, type Hash } from 'node:crypto';
import type { Schedule } from './schedule.js';

/** Lines of the trace that are kept to be shown. */
const NOTES_MAX = 400;
/** Number of characters of the trace that are hashed at once. */
const TRACED_MAX = 16_384;

export class Trace {
  readonly #hash: Hash = createHash('sha256');
  /** The end of the trace, which is not hashed yet. */
  #unhashed = '';
  readonly #notes: string[] = [];

  constructor(private readonly schedule: Schedule) {}

  note(text: string): void {
    const line = `${this.schedule.nowMs.toFixed(3)} ${text}`;
    this.#unhashed += `${line}\n`;
    if (this.#unhashed.length > TRACED_MAX) this.#flush();
    this.#notes.push(line);
    if (this.#notes.length > 2 * NOTES_MAX) this.#notes.splice(0, NOTES_MAX);
  }

  get notes(): readonly string[] {
    return this.#notes.slice(-NOTES_MAX);
  }

  /** Ends the trace and returns its hash. */
  end(): string {
    this.#flush();
    this.#hash.update(`${this.schedule.steps} ${this.schedule.hash}`);
    return this.#hash.digest('hex').slice(0, 16);
  }

  #flush(): void {
    this.#hash.update(this.#unhashed);
    this.#unhashed = '';
  }
}
