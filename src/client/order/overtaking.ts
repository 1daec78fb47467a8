/**
 * Pipelining to a node without Feature.ORDER, which may refuse one request and run the next. A write goes behind others
 * only if the order can still be restored should it overtake them:
 *
 *   a plain set or delete behind a plain set   It *supersedes* the refused write, which succeeds without being repeated
 *   an equal request, as of a hot counter      The two swap callers: the earlier caller gets the earlier result
 */

import { Opcode, RequestFlag } from '../../protocol/index.js';
import type { Call } from '../calls/call.js';
import { type Candidate, isBlind, type Place, signatureOf } from './place.js';

const { LEVEL_MASK, LOCAL } = RequestFlag;

export class Overtaking {
  readonly #supersedes: boolean;
  #supersededBefore = 0;

  constructor(first: Place) {
    this.#supersedes = first.opcode === Opcode.SET && isBlind(first);
  }

  admits(request: Candidate, last: Place): boolean {
    const { flags } = request;
    if (this.#supersedes) {
      // It must reach all copies and regions that the last write would.
      const reaches = (flags & LEVEL_MASK) >= (last.flags & LEVEL_MASK) && (flags & LOCAL) <= (last.flags & LOCAL);
      return reaches && isBlind(request);
    }
    if (last.signature !== signatureOf(request) || request.value !== undefined) return false;
    const { extras } = last;
    return extras.compare(request.extras, 0, extras.length) === 0;
  }

  endIfSuperseded(write: Place): boolean {
    if (write.position >= this.#supersededBefore) return false;
    write.call?.succeed(resultOf(write));
    return true;
  }

  /**
   * For a write that has its response. Returns the write that ends with it, and its result. `first` is the key's first
   * write, if any was refused.
   */
  repair(write: Place, value: unknown, first: Place | undefined): { write: Place; value: unknown } | undefined {
    const { state, previous, position } = write;
    if (state !== 'sent' || previous === undefined) return undefined;
    if (!this.#supersedes) return first && { write: swapWithRefused(write, first), value };
    const hasOvertaken = previous.position === position - 1 && previous.isRefused;
    this.#supersededBefore = Math.max(this.#supersededBefore, position);
    for (let it = write.previous; it?.isRefused; it = write.previous) it.call?.succeed(resultOf(it));
    return hasOvertaken && write.opcode === Opcode.DELETE ? { write, value: resultOf(write) } : undefined;
  }
}

/** The result of a blind write without a response: that of a delete follows from the write before it. */
const resultOf = ({ opcode, isBehindSet }: Place): boolean | undefined =>
  opcode === Opcode.SET ? undefined : isBehindSet;

/** Gives the call that has its response to the earliest write that was refused, and returns that write. */
function swapWithRefused(write: Place, first: Place): Place {
  let other = first;
  while (other !== write && !other.isRefused) other = other.next as Place;
  if (other === write) return write;
  const [responded, refused] = [write.call as Call, other.call as Call];
  responded.swapCallers(refused);
  Object.assign(write, { call: refused, state: other.state, resume: other.resume });
  other.attach(responded);
  return other;
}
