/**
 * What an adapter tells the app, because most frameworks swallow a cache's errors. Nothing here throws.
 *
 *   const warnings = new Warnings('henge/keyv');
 *   warnings.once(code, text)    says something once in a process
 *   warnings.failed(error)       a call failed: warns of bad settings, an outage or a value that is too large
 *   warnings.succeeded()         a call worked, so a later outage is a new one
 *
 * `Connection.run` calls the last two itself. versions.ts warns of a framework's version. The client warns of options
 * that it does not know. Next.js loads this file in its edge runtime too, so it imports only types.
 */
import type { HengeErrorCode } from '../../index.js';
import { isDueToSettings, rootReasonOf } from '../../protocol/failure.js';

export type WarningCode = `HENGE_${string}`;

/** Calls fail and succeed in turn while a part of the cluster is down. Failures this close are one outage. */
const OUTAGE_QUIET_MS = 60_000;
/** Bounds the memory if an app makes stores with ever new settings. The oldest text is forgotten. */
const TEXTS_MAX = 100;
/** An error ends with its operation and node, which differ within one outage. */
const OF_ONE_REQUEST = / \([^()]*\)$/;

const OUTAGE_CODES: readonly unknown[] = [
  'UNREACHABLE',
  'DEADLINE',
  'CONNECTION_LOST',
  'NOT_READY',
  'NOT_ENOUGH_REPLICAS',
  'MOVED',
  'BUSY',
  'QUEUE_FULL',
  'CLOSED',
] satisfies HengeErrorCode[];
const FOREIGN_CODES: readonly unknown[] = ['CORRUPT_VALUE', 'WRONG_TYPE', 'NOT_A_NUMBER'] satisfies HengeErrorCode[];
const REFUSAL_CODES: readonly unknown[] = [
  'VALUE_TOO_LARGE',
  'OUT_OF_MEMORY',
  'PROTECTED_FULL',
  'INVALID_ARGUMENT',
] satisfies HengeErrorCode[];

/** Without a size, so that it is written once. */
const TOO_LARGE =
  "a value is too large and was not stored; see the client's option largeValues, and the nodes' --max-value";

/** When each text was written. An app has many stores, and they meet the same trouble. */
const writtenAt = new Map<string, number>();

export class Warnings {
  #hasBadSettings = false;
  #failedAt = Number.NEGATIVE_INFINITY;
  #hasRecovered = true;

  /** `adapter` begins each text. By default the texts are process warnings. */
  constructor(
    private readonly adapter: string,
    private readonly write: (text: string, code: WarningCode) => void = emitWarning,
  ) {}

  once(code: WarningCode, text: string): void {
    this.#tell(code, text, Number.POSITIVE_INFINITY);
  }

  /** With `isOpening`, the error comes from making the client, so it cannot concern one entry. */
  failed(error: unknown, isOpening = false): void {
    const { code } = Object(error) as { code?: unknown };
    if (isDueToSettings(error)) this.#badSettings(error);
    else if (OUTAGE_CODES.includes(code)) this.#outage(error);
    else if (code === 'VALUE_TOO_LARGE') this.once('HENGE_VALUE_TOO_LARGE', TOO_LARGE);
    else if (isOpening) this.#badSettings(error);
  }

  /** A key holds something that the adapter has not written. */
  foreign(): void {
    this.once(
      'HENGE_FOREIGN_VALUE',
      'a value cannot be read and counts as missing; does another program write its key?',
    );
  }

  succeeded(): void {
    this.#hasRecovered = true;
  }

  #badSettings(error: unknown): void {
    if (this.#hasBadSettings) return;
    this.#hasBadSettings = true;
    this.once('HENGE_BAD_SETTINGS', `calls of the cache fail; check the settings: ${rootReasonOf(error)}`);
  }

  #outage(error: unknown): void {
    const now = performance.now();
    const isNew = this.#hasRecovered && now - this.#failedAt >= OUTAGE_QUIET_MS;
    this.#failedAt = now;
    this.#hasRecovered = false;
    if (!isNew) return;
    const text = `the cache is unavailable; check that it runs, and its address: ${rootReasonOf(error)}`;
    this.#tell('HENGE_OUTAGE', text, OUTAGE_QUIET_MS);
  }

  #tell(code: WarningCode, message: string, quietMs: number): void {
    const text = `${this.adapter}: ${message}`;
    const trouble = code === 'HENGE_OUTAGE' ? text.replace(OF_ONE_REQUEST, '') : text;
    const [now, last] = [performance.now(), writtenAt.get(trouble)];
    if (last !== undefined && now - last < quietMs) return;
    writtenAt.set(trouble, now);
    if (writtenAt.size > TEXTS_MAX) writtenAt.delete(writtenAt.keys().next().value as string);
    this.write(text, code);
  }
}

/** Whether a call has failed for what its key holds. */
export function isForeign(error: unknown): boolean {
  return FOREIGN_CODES.includes((Object(error) as { code?: unknown }).code);
}

/** Whether a write has failed for its item, so that the cache still works, and still has the key's old value. */
export function isRefusal(error: unknown): boolean {
  return REFUSAL_CODES.includes((Object(error) as { code?: unknown }).code);
}

function emitWarning(text: string, code: WarningCode): void {
  // Next's bundler warns of Node's APIs in code for the edge runtime, even if that never runs.
  (Reflect.get(globalThis, 'process') as NodeJS.Process).emitWarning(text, { code });
}
