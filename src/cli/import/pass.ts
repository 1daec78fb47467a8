/**
 * The keys of one pass, a round at a time: those that SCAN finds, and then those that the ledger has and SCAN did not
 * find. A round stays due until it is confirmed, so a pass outlives a broken connection.
 */
import { type AdapterKeys, originOf } from './adapter-keys.js';
import type { Address } from './address.js';
import type { Ledger, LedgerEntry } from './ledger.js';
import { Scan } from './scan.js';
import type { Selection, SourceKey } from './selection.js';
import type { Source } from './source.js';

interface Place {
  readonly address: Address;
  readonly database: number;
}

export interface PassParts {
  readonly number: number;
  /** The databases to scan, on each master. */
  readonly findPlaces: () => Promise<Place[]>;
  readonly source: Source;
  readonly selection: Selection;
  readonly adapterKeys: AdapterKeys;
  readonly ledger: Ledger;
  readonly roundKeys: number;
  /** Another process has taken the address of a server. */
  readonly onRestart: () => void;
}

export class Pass {
  /** The places that are not scanned to their end. */
  #places: Place[] | undefined;
  #scan: Scan | undefined;
  readonly #entries: Iterator<LedgerEntry>;
  #found: SourceKey[] = [];
  #round: SourceKey[] | undefined;

  constructor(private readonly parts: PassParts) {
    this.#entries = parts.ledger.entries();
  }

  /** Undefined at the end. An empty round lets changes and the stop run. @throws Broken, Refused */
  async next(): Promise<SourceKey[] | undefined> {
    const { roundKeys, adapterKeys } = this.parts;
    if (this.#round !== undefined) return this.#round.filter((key) => adapterKeys.withAlias(key).some(this.#isDue));
    const found = this.#found.length > 0 ? this.#found : ((await this.#scanned()) ?? this.#missed());
    if (found === undefined) return undefined;
    // SCAN returns a few more keys than it was asked for, which are not worth a round of their own.
    this.#round = found.splice(0, found.length < 2 * roundKeys ? found.length : roundKeys);
    this.#found = found;
    return this.#round;
  }

  /** The last round was copied. */
  confirm(): void {
    this.#round = undefined;
  }

  async #scanned(): Promise<SourceKey[] | undefined> {
    const { findPlaces, source, selection, roundKeys, onRestart, adapterKeys } = this.parts;
    this.#places ??= await findPlaces();
    const [place, ...later] = this.#places;
    if (place === undefined) return undefined;
    const { address, database } = place;
    this.#scan ??= new Scan(selection, roundKeys, source.headroom.replies, onRestart);
    const scan = this.#scan;
    const names = await scan.next(await source.serverAt(address).connection(database));
    if (scan.isDone) [this.#places, this.#scan] = [later, undefined];
    const keys = names.map((name) => ({ database, name }));
    // Earlier rounds are complete, so either name shows that the key was in one.
    return scan.isRepeating ? keys.filter((key) => adapterKeys.withAlias(key).every(this.#isDue)) : keys;
  }

  #missed(): SourceKey[] | undefined {
    const { ledger, selection, number, roundKeys } = this.parts;
    const missed: SourceKey[] = [];
    while (missed.length < roundKeys) {
      const step = this.#entries.next();
      if (step.done) break;
      if (ledger.passOf(step.value) === number) continue;
      const key = ledger.keyOf(step.value);
      if (selection.has(originOf(key))) missed.push(key);
    }
    return missed.length > 0 ? missed : undefined;
  }

  readonly #isDue = (key: SourceKey): boolean => {
    const entry = this.parts.ledger.find(key);
    return entry === undefined || this.parts.ledger.passOf(entry) !== this.parts.number;
  };
}
