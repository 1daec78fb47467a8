/**
 * The permanent records as this node knows them: the newest version of each that it ever saw.
 *
 * The values of two versions tell which is newer, not their revisions, because a registry that was replaced counts
 * revisions from the beginning again. A topology has its epoch for that, other records have a counter. Revisions only
 * serve compare-and-set.
 *
 * There may even be another cluster in the registry, founded by a node that found the registry empty while this cluster
 * could not reach it. Then the cluster that was founded first is right.
 */
import type { z } from 'zod';
import { LossRecord } from '../losses.js';
import { QuotaRecord } from '../quotas.js';
import { ConfigRecord, LeadershipRecord, MemberRecord, RebalanceRecord, TopologyRecord } from '../records.js';
import { RegionsRecord } from '../regions.js';
import type { RecordKey, RegistryRecord, Revision } from '../registry.js';

export interface Revised<T> {
  readonly revision: Revision;
  readonly value: T;
}

export interface TopologyEvents {
  readonly changed: (topology: TopologyRecord) => void;
  /** The registry belongs to a cluster that was founded before this node's. */
  readonly outranked: () => void;
  /** This version cannot read the registry's topology. */
  readonly unreadable: () => void;
}

const SCHEMAS = {
  config: ConfigRecord,
  rebalance: RebalanceRecord,
  leadership: LeadershipRecord,
  regions: RegionsRecord,
  losses: LossRecord,
  quotas: QuotaRecord,
  members: MemberRecord,
};
type Other = Readonly<z.infer<(typeof SCHEMAS)[keyof typeof SCHEMAS]>>;

export class PermanentRecords {
  readonly #others = new Map<RecordKey, Revised<Other>>();
  readonly #members = new Map<string, MemberRecord>();

  constructor(
    public topology: Revised<TopologyRecord>,
    private readonly events: TopologyEvents,
  ) {}

  get rebalance(): RebalanceRecord | undefined {
    return this.#others.get('rebalance')?.value as RebalanceRecord | undefined;
  }

  get leadership(): LeadershipRecord | undefined {
    return this.#others.get('leadership')?.value as LeadershipRecord | undefined;
  }

  get regions(): RegionsRecord | undefined {
    return this.#others.get('regions')?.value as RegionsRecord | undefined;
  }

  get losses(): LossRecord | undefined {
    return this.#others.get('losses')?.value as LossRecord | undefined;
  }

  get quotas(): QuotaRecord | undefined {
    return this.#others.get('quotas')?.value as QuotaRecord | undefined;
  }

  get config(): ConfigRecord | undefined {
    return this.#others.get('config')?.value as ConfigRecord | undefined;
  }

  /** By name. */
  get memberRecords(): ReadonlyMap<string, MemberRecord> {
    return this.#members;
  }

  get keys(): readonly RecordKey[] {
    return [...this.#others.keys(), 'topology'];
  }

  revisedOf(key: RecordKey): Revised<unknown> | undefined {
    return key === 'topology' ? this.topology : this.#others.get(key);
  }

  /**
   * Takes a record from the registry. Returns whether the registry's version is older than the known one, or missing. A
   * record that cannot be read, of another release or edited by hand, changes nothing.
   */
  take(key: RecordKey, record: RegistryRecord | undefined): boolean {
    if (record === undefined) return this.revisedOf(key) !== undefined;
    const { revision } = record;
    if (key === 'topology') return this.#takeTopology(revision, TopologyRecord.safeParse(record.value).data);
    const schema: z.ZodType<Other> | undefined = SCHEMAS[key.split('/', 1)[0] as keyof typeof SCHEMAS];
    const value = schema?.safeParse(record.value).data;
    if (value === undefined) return false;
    const known = this.#others.get(key)?.value;
    if (known !== undefined && isOlder(value, known)) return true;
    this.#others.set(key, { revision, value });
    if ('name' in value) this.#members.set(value.name, value);
    return false;
  }

  #takeTopology(revision: Revision, value: TopologyRecord | undefined): boolean {
    const known = this.topology.value;
    if (value === undefined) {
      this.events.unreadable();
      return false;
    }
    if (value.cluster < known.cluster) {
      this.events.outranked();
      return false;
    }
    if (value.cluster > known.cluster || value.current.epoch < known.current.epoch) return true;
    const isNews = value.current.epoch > known.current.epoch;
    this.topology = { revision, value: isNews ? value : known };
    if (isNews) this.events.changed(value);
    return false;
  }
}

/** Of two configurations, the one of the cluster that was founded first is right. Its lease TTL only grows. */
function isOlder(found: Other, known: Other): boolean {
  const changesOf = (record: Other): number => ('counter' in record ? (record.counter ?? 0) : 0);
  if ('cluster' in found && 'cluster' in known) {
    if (found.cluster !== known.cluster) return found.cluster > known.cluster;
    if (changesOf(found) === changesOf(known)) return found.leaseTtl < known.leaseTtl;
  }
  return changesOf(found) < changesOf(known);
}
