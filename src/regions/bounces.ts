/**
 * Notices keys whose sets keep crossing in both directions. An app that fills its cache by `set` does that: each
 * region's fill deletes the other's value.
 */
import { withoutDatabase } from '../client/base/reserved.js';
import type { SharedPrefix } from '../cluster/index.js';
import { nowMs } from './surroundings.js';

/** The first so many keys that arrive in a period are watched. */
const KEYS_MAX = 4_096;
const KEY_BYTES_MAX = 1_024;
const PERIOD_MS = 60_000;
/** Sets here that each follow a set from another region, within one period. */
const ROUNDS_MIN = 5;
const FOUND_MAX = 64;

export class Bounces {
  readonly #watched = new Map<string, { rounds: number; wasReplayed: boolean }>();
  /** The keys that bounce, in this period and in the last. */
  #found: [Set<string>, Set<string>] = [new Set(), new Set()];
  #periodEndMs = 0;

  get isWatching(): boolean {
    return this.#watched.size > 0;
  }

  replayed(key: Buffer): void {
    this.#turn();
    if (key.length > KEY_BYTES_MAX) return;
    const name = withoutDatabase(key).toString();
    const known = this.#watched.get(name);
    if (known !== undefined) known.wasReplayed = true;
    else if (this.#watched.size < KEYS_MAX) this.#watched.set(name, { rounds: 0, wasReplayed: true });
  }

  /** A set in this region has crossed. */
  logged(key: Buffer): void {
    const name = withoutDatabase(key).toString();
    const known = this.#watched.get(name);
    if (known?.wasReplayed !== true) return;
    known.wasReplayed = false;
    if (++known.rounds >= ROUNDS_MIN && this.#found[0].size < FOUND_MAX) this.#found[0].add(name);
  }

  /** Those of the prefixes that have such keys. */
  among(prefixes: readonly SharedPrefix[]): string[] {
    this.#turn();
    const keys = [...this.#found[0], ...this.#found[1]];
    const bounces = ({ prefix, hasLocalSets }: SharedPrefix) =>
      !hasLocalSets && keys.some((key) => key.startsWith(prefix));
    return [...new Set(prefixes.filter(bounces).map(({ prefix }) => prefix))];
  }

  #turn(): void {
    if (nowMs() < this.#periodEndMs) return;
    this.#periodEndMs = nowMs() + PERIOD_MS;
    this.#found = [new Set(), this.#found[0]];
    this.#watched.clear();
  }
}
