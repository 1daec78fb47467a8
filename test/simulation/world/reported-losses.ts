/** Records the slots for which a node reports that acknowledged writes may be missing. */
import { type NativeWorker, SlotFlag } from '../../../src/store/index.js';
import { flagsOf } from '../../support/slot-words.js';
import type { SimWorld } from './parts.js';

export function noteLosses({ reportedLosses }: Pick<SimWorld, 'reportedLosses'>, native: NativeWorker): void {
  flagsOf(native).forEach((flags, slot) => {
    if ((flags & SlotFlag.POSSIBLE_LOSS) !== 0) reportedLosses.add(slot);
  });
}
