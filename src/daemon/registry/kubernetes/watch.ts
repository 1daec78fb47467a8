/**
 * Joins the streams of ConfigMaps and of Leases into one of records, for all watches of a registry. It also ends the
 * leases that lapse, since Kubernetes does not.
 *
 * The two streams have no order between them: a record may come before its Lease, and the end of a Lease before the
 * record's next holder. So a leased record is reported when both are seen, and its absence only when a read has
 * confirmed it.
 */
import { isLeased, type RecordKey, type RegistryRecord } from '../../../cluster/index.js';
import { Beat, monotonicMs } from '../../../system/clock.js';
import type { Logger } from '../../log/log.js';
import { KnownRecords, oneAtATime, type RegistryListener } from '../known.js';
import type { ApiObject, KubernetesError, Resource } from './api.js';
import type { KubernetesLease, Sightings } from './lease.js';
import { type KubernetesRecords, recordOf, type StoredRecord } from './records.js';
import { follow } from './stream.js';

/** How often leases are judged. This takes no request while all is well. */
const CHECK_MS = 500;
/** A check that comes this late was held up, perhaps with the whole machine and the leases' holders. */
const LATE_MS = 3 * CHECK_MS;
/** A lasting failure is logged this often. */
const LOG_AGAIN_MS = 60_000;

export class KubernetesWatch implements Sightings {
  #stored = new Map<RecordKey, StoredRecord>();
  #leases = new Set<string | undefined>();
  /** The records as the listeners know them. */
  readonly #shown = new Map<RecordKey, RegistryRecord>();
  readonly #listeners: { readonly prefix: string; readonly known: KnownRecords }[] = [];
  readonly #unlisted = new Set<Resource>(['configmaps', 'leases']);
  readonly #closing = new AbortController();
  readonly #check = oneAtATime(() => this.#askAboutDoubts());
  readonly #beat = new Beat(CHECK_MS, () => this.#onBeat());
  #beatAtMs = monotonicMs();
  #loggedAtMs = Number.NEGATIVE_INFINITY;

  constructor(
    private readonly records: KubernetesRecords,
    private readonly ownLeases: () => readonly KubernetesLease[],
    private readonly log: Logger | undefined,
  ) {
    const common = { signal: this.#closing.signal, failed: (error: KubernetesError) => this.#onFailure(error) };
    void follow(records.api, 'configmaps', {
      ...common,
      listed: (objects) => this.#onConfigMaps(objects),
      changed: (object, isDeleted) => this.#onConfigMap(object, isDeleted),
    });
    void follow(records.api, 'leases', {
      ...common,
      listed: (objects) => this.#onLeases(objects),
      changed: (object, isDeleted) => this.#onLease(object, isDeleted),
    });
  }

  add(prefix: string, listener: RegistryListener): void {
    const known = new KnownRecords(listener);
    this.#listeners.push({ prefix, known });
    queueMicrotask(() => known.takeAll([...this.#shown.values()].filter(({ key }) => key.startsWith(prefix))));
  }

  hasLease(name: string): boolean {
    return this.#leases.has(name);
  }

  holderOf(key: RecordKey): string | undefined {
    return this.#stored.get(key)?.lease;
  }

  close(): void {
    this.#closing.abort();
    this.#beat.close();
    for (const { known } of this.#listeners) known.close();
  }

  #onConfigMaps(objects: readonly ApiObject[]): void {
    const records = objects.flatMap((object) => this.records.decode(object) ?? []);
    this.#stored = new Map(records.map((record) => [record.key, record]));
    this.#unlisted.delete('configmaps');
    this.#showAll();
  }

  #onConfigMap(object: ApiObject, isDeleted: boolean): void {
    const record = this.records.decode(object);
    if (record === undefined) return;
    if (isDeleted) this.#stored.delete(record.key);
    else this.#stored.set(record.key, record);
    this.#show(record.key);
  }

  #onLeases(objects: readonly ApiObject[]): void {
    for (const object of objects) this.records.liveness.observe(object);
    this.#leases = new Set(objects.map(({ metadata }) => metadata.name));
    this.#unlisted.delete('leases');
    this.#showAll();
  }

  #onLease(object: ApiObject, isDeleted: boolean): void {
    const { name } = object.metadata;
    if (isDeleted) {
      this.records.liveness.forget(name);
      this.#leases.delete(name);
    } else {
      this.records.liveness.observe(object);
      if (this.#leases.has(name)) return;
      this.#leases.add(name);
    }
    for (const { key, lease } of this.#stored.values()) if (lease === name) this.#show(key);
  }

  #showAll(): void {
    for (const key of new Set([...this.#shown.keys(), ...this.#stored.keys()])) this.#show(key);
  }

  #show(key: RecordKey): void {
    if (this.#unlisted.size > 0) return;
    const record = this.#stored.get(key);
    if (record === undefined || !this.#lacksLease(record)) this.#tell(key, record);
    else if (this.#shown.has(key)) this.#check();
  }

  #lacksLease({ key, lease }: StoredRecord): boolean {
    return isLeased(key) && !this.#leases.has(lease);
  }

  #tell(key: RecordKey, stored: StoredRecord | undefined): void {
    const record = stored === undefined ? { key, revision: 0, value: undefined } : recordOf(stored);
    if (stored === undefined) this.#shown.delete(key);
    else this.#shown.set(key, record);
    for (const { prefix, known } of this.#listeners) if (key.startsWith(prefix)) known.take(record);
  }

  #onBeat(): void {
    if (monotonicMs() - this.#beatAtMs > LATE_MS) this.records.liveness.noteTrouble();
    this.#beatAtMs = monotonicMs();
    this.#check();
  }

  /** What fails here is still in doubt at the next check. */
  async #askAboutDoubts(): Promise<void> {
    if (this.#unlisted.size > 0 || this.#closing.signal.aborted) return;
    const { liveness } = this.records;
    const orphans = [...this.#stored.values()].filter((one) => this.#shown.has(one.key) && this.#lacksLease(one));
    const overdue = [...this.#leases].filter((name): name is string => name !== undefined && liveness.isOverdue(name));
    await Promise.allSettled([
      ...orphans.map((record) => this.#confirmAbsence(record)),
      ...overdue.map((name) => liveness.isAlive(name)),
      ...this.ownLeases().map((lease) => lease.verify(this)),
    ]);
  }

  async #confirmAbsence(record: StoredRecord): Promise<void> {
    const { key } = record;
    if ((await this.records.get(key)) === undefined && this.#stored.get(key) === record) this.#tell(key, undefined);
  }

  #onFailure(error: KubernetesError): void {
    if (monotonicMs() - this.#loggedAtMs < LOG_AGAIN_MS) return;
    this.#loggedAtMs = monotonicMs();
    this.log?.warn({ event: 'registry-failed' }, `the watch of the registry starts again: ${error.message}`);
  }
}
