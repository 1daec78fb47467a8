/** Weighs the facts of several nodes about one key: whose word counts, and which removal was the last. Pure. */

import type { Explanation } from './explanation.js';
import type { NodeFacts } from './inquiry.js';

/** A version's time may be this far ahead of the clock of the node that noted the item's removal. */
export const SLACK_MS = 1_000;

/** The copy that reads get: the leader's, or else the newest. Undefined: no copy that responded can tell. */
export function decidingCopy(all: readonly NodeFacts[]): NodeFacts | undefined {
  const versionOf = ({ write }: NodeFacts): string => write?.version ?? '';
  const newestFirst = [...all].sort((a, b) => (versionOf(a) < versionOf(b) ? 1 : -1));
  return (
    newestFirst.find(({ role }) => role === 'leader') ??
    newestFirst.find(({ role, write }) => role === 'replica' || (role === 'filling' && write !== undefined))
  );
}

export type Absence = Pick<
  Explanation,
  'state' | 'sinceMs' | 'rememberedBy' | 'isCleared' | 'isProbablyEvicted' | 'isWithheld'
>;

/** Why the deciding copy lacks the key. */
export function absenceOf(deciding: NodeFacts, all: readonly NodeFacts[]): Absence {
  if (deciding.isHidden && !deciding.removal?.atMs)
    return { state: deciding.removal?.cause ?? 'absent', isWithheld: true };
  const witness = witnessOf(deciding, all);
  if (witness?.removal === undefined)
    return { state: 'absent', ...(deciding.hasEvictionGhost && { isProbablyEvicted: true }) };
  const { cause, atMs, isClear } = witness.removal;
  return { state: cause, sinceMs: atMs, rememberedBy: witness.node, ...(isClear && { isCleared: true }) };
}

/** A removal counts only if nothing shows that the key was stored again after it. */
function witnessOf(deciding: NodeFacts, all: readonly NodeFacts[]): NodeFacts | undefined {
  const isOutdated = (facts: NodeFacts): boolean =>
    all.some(({ write }) => {
      if (write === undefined || write.version <= (facts.write?.version ?? '')) return false;
      return write.atMs > removedAtMs(facts) + SLACK_MS;
    });
  const witnesses = all.filter((facts) => facts.removal !== undefined && !isOutdated(facts));
  if (witnesses.includes(deciding)) return deciding;
  if (all.some(({ item }) => item !== undefined)) return undefined;
  const last = lastToRemove(witnesses);
  return deciding.hasEvictionGhost && last?.removal?.cause !== 'evicted' ? undefined : last;
}

const removedAtMs = ({ removal }: NodeFacts): number => removal?.atMs ?? 0;

export const lastToRemove = (all: readonly NodeFacts[]): NodeFacts | undefined =>
  [...all].sort((a, b) => removedAtMs(b) - removedAtMs(a))[0];
