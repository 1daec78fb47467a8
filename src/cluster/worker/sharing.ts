/** Tells native code which keys are shared with other regions (native/commands/shared_keys.h). */
import { byteList } from '../../protocol/index.js';
import { SlotState } from '../../store/index.js';
import type { TopologyView } from '../records.js';
import type { LagLimit, Sharing } from '../regions.js';
import type { WorkerEnv } from './env.js';
import { slotsOf } from './slot-bits.js';
import { SlotSets } from './survey.js';

const LEFT_MS_MAX = 2 ** 32 - 1;

export class SharedPrefixes {
  /** The counter of the record that is in use. */
  counter = 0;

  constructor(private readonly env: Pick<WorkerEnv, 'native' | 'arena' | 'monoMs'>) {}

  /** A topology from another node may have an older record, or none. */
  adopt(sharing: Sharing | undefined): void {
    if (sharing === undefined || sharing.counter <= this.counter) return;
    this.counter = sharing.counter;
    const items = sharing.prefixes.map(({ prefix, hasLocalSets }) =>
      Buffer.from(`${hasLocalSets ? '\0' : '\x01'}${prefix}`),
    );
    const local = (sharing.localPrefixes ?? []).map((prefix) => Buffer.from(`\x02${prefix}`));
    this.env.native.share(byteList([...items, ...local]), sharing.isLinked);
  }

  /**
   * With one copy, a node that has lost its memory leads its slots again without a failover. So nothing else reports
   * that its notes are gone (docs/internals/replication.md, rule 42).
   */
  started({ rf }: TopologyView): void {
    if (rf !== 1 || this.counter === 0) return;
    const { native, arena } = this.env;
    const { items, tombstones } = arena.stats();
    const [led] = slotsOf(SlotSets.read(native).inState(SlotState.PRIMARY));
    if (led !== undefined && items + tombstones === 0) native.noteLoss(led);
  }

  limitLag(limits: readonly LagLimit[]): void {
    const items = limits.map(({ prefix, missingAtMs }) => {
      const item = Buffer.from(`time${prefix}`);
      item.writeUInt32LE(Math.floor(Math.max(0, Math.min(missingAtMs - this.env.monoMs(), LEFT_MS_MAX))));
      return item;
    });
    this.env.native.limitLag(byteList(items));
  }
}
