/**
 * An open load: an app that begins calls at a fixed rate, whether or not earlier ones have ended. So a client that
 * spends a round trip on each call of a hot key falls behind, and its calls miss their deadlines.
 */
import { isDeepStrictEqual } from 'node:util';
import type { ConnectOptions, Henge } from '../../../../src/client/index.js';
import type { Build } from '../builds.js';

/** What a condition does to a node, as its clients see it. `lost` includes an overload. */
export type Harm = 'none' | 'slow' | 'lost';

export interface App {
  readonly deadlineMs: number;
  /** The build of the client, whose adapters the load must use. */
  readonly build: Build;
  readonly client: Henge;
  /** The load's name. Its keys belong in a namespace of this name, since all loads share a cluster. */
  readonly name: string;
  readonly keys: readonly string[];
  readonly harm: Harm;
  /** Registers what must end before the client closes. */
  readonly own: Own;
}

export type Own = <T extends Disposable | AsyncDisposable>(resource: T) => T;

/** Kinds of calls, by name. A call rejects if the app was not served. `draw` is a seeded number in [0, 1). */
export type Calls = Record<string, (key: string, draw: number) => Promise<unknown>>;

/** How calls are drawn. */
export interface Pace {
  /** Kinds that are drawn a tenth as often as the others. */
  readonly rare?: readonly string[];
  readonly callsPerStep?: number;
  /** No key is hot. */
  readonly isEven?: boolean;
}

export interface Load extends Pace {
  readonly name: string;
  readonly options?: ConnectOptions;
  /** It offers more than the cluster carries, so its calls may fail. Only its bystanders are compared. */
  readonly isOverload?: boolean;
  prepare(app: App): Promise<Calls>;
}

/** For writes before the load begins. */
export const STOCKED = { ack: 'all', deadlineMs: 30_000 } as const;

/** A failure that is no error of Henge's, such as a status 429. */
export const unserved = (code: string): Error => Object.assign(new Error(code), { code });

/** A call succeeded with a result that it must not have. */
export const wrong = (code: string): Error => Object.assign(unserved(code), { isWrongResult: true });

/** For a read of a key that nothing deletes. */
export function expectValue(found: unknown, expected: unknown): void {
  if (found === undefined || found === null) throw wrong('MISS');
  if (!isDeepStrictEqual(found, expected)) throw wrong('OTHER_VALUE');
}

/** For a call that hides its failure in a miss or in `false`. */
export async function present<T>(call: Promise<T>): Promise<NonNullable<T>> {
  const result = await call;
  if (!result) throw unserved('MISS');
  return result;
}

/** A set that fails leaves no old value, so its key may be a miss until a later set has succeeded. */
export class Overwrites {
  #sets = 0;
  /** The number of each key's latest set with that outcome. */
  readonly #failed = new Map<string, number>();
  readonly #succeeded = new Map<string, number>();
  /** Resolves when all sets of the key have ended. */
  readonly #ends = new Map<string, Promise<unknown>>();

  watch<T>(key: string, set: Promise<T>): Promise<T> {
    const number = ++this.#sets;
    const noteIn = (latest: Map<string, number>) => () => latest.set(key, Math.max(number, latest.get(key) ?? 0));
    const [before, end] = [this.#ends.get(key), set.then(noteIn(this.#succeeded), noteIn(this.#failed))];
    this.#ends.set(key, before?.then(() => end) ?? end);
    return set;
  }

  /** For a read that has just begun: whether it does not find the key, and a failed set is a reason. */
  async explain(key: string, read: Promise<unknown>): Promise<boolean> {
    const succeeded = this.#succeeded.get(key) ?? 0;
    const found = await read;
    if (found !== undefined && found !== false) return false;
    // A read may end before the set that it is behind has failed.
    await this.#ends.get(key);
    return (this.#failed.get(key) ?? 0) > succeeded;
  }

  /** Like `present`, for a read of this key that has just begun. */
  async present(key: string, read: Promise<unknown>): Promise<void> {
    if (!(await this.explain(key, read))) await present(read);
  }
}
