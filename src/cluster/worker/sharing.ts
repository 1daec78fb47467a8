/** Tells native code which keys are shared with other regions (native/commands/shared_keys.h). */
import { byteList } from '../../protocol/index.js';
import type { LagLimit, Sharing } from '../regions.js';
import type { WorkerEnv } from './env.js';

const LEFT_MS_MAX = 2 ** 32 - 1;

export class SharedPrefixes {
  /** The counter of the record that is in use. */
  counter = 0;

  constructor(private readonly env: Pick<WorkerEnv, 'native' | 'monoMs'>) {}

  /** A topology from another node may have an older record, or none. */
  adopt(sharing: Sharing | undefined): void {
    if (sharing === undefined || sharing.counter <= this.counter) return;
    this.counter = sharing.counter;
    const items = sharing.prefixes.map(({ prefix, hasLocalSets }) =>
      Buffer.from(`${hasLocalSets ? '\0' : '\x01'}${prefix}`),
    );
    this.env.native.share(byteList(items), sharing.isLinked);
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
