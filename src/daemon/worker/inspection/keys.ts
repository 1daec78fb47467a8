/** Responds to `explain`: this node's facts about some keys. src/client/explain/ draws the conclusions. */
import { z } from 'zod';
import { byteText, EXPLAINED_KEYS_MAX, type KeyFacts, MISS_CAUSES, readVersion } from '../../../protocol/index.js';
import type { NativeKeyFacts } from '../../../store/index.js';
import type { Rights } from '../../auth/rights.js';
import type { InspectionParts, Responder } from './question.js';

/** By the numbers of SlotState. */
const ROLES = ['none', 'leader', 'replica', 'filling', 'filling'] as const;
/** Bounds a response. The tags of any one value fit. */
const WRAPPING_BYTES_MAX = 5 * 2 ** 20;

const ExplainQuestion = z.object({ keys: z.array(z.base64().min(1)).max(EXPLAINED_KEYS_MAX) });

export function keyResponders({ native, arena }: InspectionParts): Record<string, Responder> {
  return {
    explain(content, rights): KeyFacts[] {
      const keys = ExplainQuestion.parse(content).keys.map((key) => Buffer.from(key, 'base64'));
      if (!keys.every((key) => isVisible(key, rights))) throw new Error('this user has no right to see this key');
      const storeAheadMs = arena.storeAheadMs();
      let wrappingBytes = 0;
      return keys.map((key) => {
        const found = native.inspect(key);
        wrappingBytes += found.wrapping.length;
        if (wrappingBytes > WRAPPING_BYTES_MAX) throw new Error('these keys have too many tags: ask for one at a time');
        return factsOf(found, storeAheadMs);
      });
    },
  };
}

export function isVisible(key: Buffer, rights: Rights | undefined): boolean {
  const text = byteText(key);
  return rights?.visible.some((prefix) => text.startsWith(prefix)) ?? true;
}

export function factsOf(found: NativeKeyFacts, storeAheadMs = 0): KeyFacts {
  const byMachine = (storeMs: number): number => (storeMs === 0 ? 0 : storeMs - storeAheadMs);
  const { nowMs, isHidden, hasEvictionGhost, encoding, valueBytes, memoryBytes, isProtected } = found;
  const expiresAt = byMachine(found.expiresAt);
  const writtenAtMs = byMachine(found.version.readUIntLE(2, 6));
  const cause = MISS_CAUSES[found.cause] ?? 'absent';
  const wrapping = found.wrapping.toString('base64');
  return {
    nowMs: byMachine(nowMs),
    ...(storeAheadMs !== 0 && { storeAheadMs }),
    role: ROLES[found.slotState] ?? 'none',
    write: writtenAtMs === 0 ? undefined : { version: readVersion(found.version, 0), atMs: writtenAtMs },
    item: found.isPresent ? { encoding, valueBytes, memoryBytes, expiresAt, isProtected, wrapping } : undefined,
    removal: cause === 'absent' ? undefined : { cause, atMs: byMachine(found.removedAtMs), isClear: found.isCleared },
    isHidden,
    hasEvictionGhost,
  };
}
