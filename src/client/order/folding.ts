/**
 * Folds waiting calls that begin with a plain set. From that set on the key's state is known, so the client can work out
 * their results, and one blind write of the last state stands for all of them. Pure.
 */

import { Opcode, RequestFlag } from '../../protocol/index.js';
import { AnswerKind, copyOfDraft, type Draft } from '../calls/call.js';
import { hasWrapper } from '../codec/codec.js';

const { KEEP_TTL, LEVEL_MASK, LOCAL } = RequestFlag;

export interface Coalesced {
  readonly draft: Draft;
  /** The result of the call at this index. @throws HengeError */
  resultOf(response: unknown, index: number): unknown;
}

/** A value with a wrapper may be missing although it is stored. */
export function canFold(first: Draft, later: Draft): boolean {
  const { opcode, flags, answer, encoding } = later;
  if (first.opcode !== Opcode.SET || (first.flags & ~(LEVEL_MASK | LOCAL)) !== 0 || hasWrapper(first.encoding))
    return false;
  if (opcode === Opcode.GET) return answer === AnswerKind.VALUE && flags === 0;
  if (opcode === Opcode.SET) return (flags & ~KEEP_TTL) === first.flags && !hasWrapper(encoding);
  return (opcode === Opcode.DELETE || opcode === Opcode.TOUCH) && flags === first.flags;
}

export function fold(drafts: readonly Draft[]): Coalesced {
  const first = drafts[0] as Draft;
  let stored: Draft | undefined;
  let expiry = first;
  const found = drafts.map((draft) => {
    const before = stored;
    const keepsTtl = before !== undefined && (draft.flags & KEEP_TTL) !== 0;
    if (draft.opcode === Opcode.TOUCH || (draft.opcode === Opcode.SET && !keepsTtl)) expiry = draft;
    if (draft.opcode === Opcode.SET) stored = draft;
    else if (draft.opcode === Opcode.DELETE) stored = undefined;
    return before;
  });
  const draft = Object.assign(copyOfDraft(stored ?? first), { flags: first.flags, deadlineMs: first.deadlineMs });
  draft.extras.set(expiry.extras);
  if (stored === undefined)
    Object.assign(draft, {
      opcode: Opcode.DELETE,
      answer: AnswerKind.FOUND,
      value: undefined,
      encoding: 0,
      extrasBytes: 0,
    });
  return { draft, resultOf: (_, index) => resultOf(drafts[index] as Draft, found[index]) };
}

function resultOf({ answer, decoder, key }: Draft, found: Draft | undefined): unknown {
  if (answer === AnswerKind.FOUND) return found !== undefined;
  if (answer !== AnswerKind.VALUE || found === undefined) return undefined;
  const { encoding, value } = found;
  if (typeof value === 'number' || typeof value === 'bigint') return value;
  return decoder?.open({ encoding, bytes: Buffer.from(value as string) }, { key, flags: 0, answer, deadlineAt: 0 });
}
