/**
 * Remembers which records a watch has reported to its listener, so that it reports each change once.
 *
 * Registries pass records on in the order in which they read them. So every difference from what was told is news, also
 * a lower revision: the registry may have been replaced by an empty or restored one.
 */
import { isDeepStrictEqual } from 'node:util';
import type { RecordKey, RegistryRecord } from '../../cluster/index.js';

/** Gets revision 0 and no value for a record that is gone. */
export type RegistryListener = (record: RegistryRecord) => void;

export class KnownRecords {
  readonly #told = new Map<RecordKey, RegistryRecord>();
  #isClosed = false;

  constructor(private readonly listener: RegistryListener) {}

  close(): void {
    this.#isClosed = true;
  }

  /** Takes the full list of records. Reported records that it lacks are gone. Returns whether anything changed. */
  takeAll(records: readonly RegistryRecord[]): boolean {
    const present = new Set(records.map(({ key }) => key));
    const gone = [...this.#told.keys()].filter((key) => !present.has(key));
    const all = [...gone.map((key): RegistryRecord => ({ key, revision: 0, value: undefined })), ...records];
    return all.map((record) => this.take(record)).includes(true);
  }

  /** Whether exactly these records were reported, with these revisions. Their values are not compared. */
  hasExactly(records: readonly Pick<RegistryRecord, 'key' | 'revision'>[]): boolean {
    const isTold = ({ key, revision }: (typeof records)[number]) => this.#told.get(key)?.revision === revision;
    return records.length === this.#told.size && records.every(isTold);
  }

  /** Takes one record, without a value if it is gone. Returns whether it changed. */
  take(record: RegistryRecord): boolean {
    const known = this.#told.get(record.key);
    const isSame = known?.revision === record.revision && isDeepStrictEqual(known.value, record.value);
    if (isSame || (known === undefined && record.value === undefined)) return false;
    if (record.value === undefined) this.#told.delete(record.key);
    else this.#told.set(record.key, record);
    if (!this.#isClosed) this.listener(record);
    return true;
  }
}

/**
 * Returns a function that runs `read`, but never twice at a time. A call during a run leads to one more run, because
 * the present one may miss the latest change. Errors are ignored: the next poll reads everything again, and
 * Registry.get() reports them.
 */
export function oneAtATime(read: () => Promise<unknown>): () => void {
  let isReading = false;
  let isWanted = false;
  return async () => {
    isWanted = true;
    if (isReading) return;
    isReading = true;
    while (isWanted) {
      isWanted = false;
      await read().catch(() => undefined);
    }
    isReading = false;
  };
}
