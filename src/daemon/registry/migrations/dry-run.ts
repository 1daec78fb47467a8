/** A registry whose changes stay in memory, so that a dry run can take the same steps as a real one. */
import {
  type RecordKey,
  type Registry,
  type RegistryRecord,
  type Revision,
  revisionAfter,
} from '../../../cluster/index.js';
import { MovedError } from '../moved.js';

/** What migrations need of a registry. */
export type Records = Pick<Registry, 'location' | 'get' | 'list' | 'put'>;

export class DraftRecords implements Records {
  readonly #changed = new Map<RecordKey, RegistryRecord>();

  /** Without `stored`, the draft begins empty. */
  constructor(
    readonly location: string,
    private readonly stored?: Records,
  ) {}

  async get(key: RecordKey): Promise<RegistryRecord | undefined> {
    const record = this.#changed.get(key);
    if (record === undefined) return this.stored?.get(key);
    const moved = MovedError.of(record, this.location);
    if (moved !== undefined) throw moved;
    return record;
  }

  async list(prefix: string): Promise<RegistryRecord[]> {
    const stored = (await this.stored?.list(prefix)) ?? [];
    const changed = [...this.#changed.values()].filter(({ key }) => key.startsWith(prefix));
    return [...stored.filter(({ key }) => !this.#changed.has(key)), ...changed];
  }

  async put(key: RecordKey, value: unknown, revision: Revision): Promise<Revision> {
    this.#changed.set(key, { key, value, revision: revisionAfter(revision) });
    return revisionAfter(revision);
  }
}
