/**
 * Finds the write that may overtake a refused `set` or `delete`: a later one of its key, which is already in the
 * pipeline. If the node runs that one, the refused write is not sent again, since it would undo it.
 *
 * A pipeline indexes its writes by key only while the node refuses some.
 */

import { Opcode, RequestFlag } from '../../protocol/index.js';
import { AnswerKind, type Call } from '../calls/call.js';
import type { PendingCalls } from './pending.js';

const { IF_ABSENT, IF_VERSION, KEEP_TTL, LOCAL } = RequestFlag;
/** The results of a `set`, and of a `delete` that removed nothing. Only the node can give the others. */
const RESULTS = new Map<AnswerKind, unknown>([
  [AnswerKind.DONE, undefined],
  [AnswerKind.FOUND, false],
]);

export class Overtakers {
  /** The last write of each key that replaces whatever the key has. */
  readonly #lastOf = new Map<string, { readonly call: Call; readonly sequence: number }>();
  /** The calls before this position are in the index. */
  #indexedUpTo: number | undefined;

  constructor(private readonly pending: PendingCalls) {}

  /**
   * Lets the overtaker's success resolve the refused call, and returns a function that tells whether the node has yet
   * to respond to the overtaker. Undefined: there is none. `nextSequence` is the position of the pipeline's next call.
   */
  watch(refused: Call, nextSequence: number): (() => boolean) | undefined {
    if (!RESULTS.has(refused.answer) || !overwrites(refused)) return undefined;
    if (this.#indexedUpTo !== nextSequence) this.#index(nextSequence);
    const last = this.#lastOf.get(textOf(refused));
    if (last === undefined || !isBefore(refused.sequence, last.sequence)) return undefined;
    const { call } = last;
    const { attempts } = call;
    const isRelevant = (): boolean => !refused.isSettled && call.attempts === attempts;
    const isOpen = (): boolean => isRelevant() && !call.isSettled && this.pending.find(call.id) === call;
    if (!isOpen() || !standsFor(call, refused)) return undefined;
    call.onEnd((hasSucceeded) => {
      if (hasSucceeded && isRelevant()) refused.succeed(RESULTS.get(refused.answer), 0);
    });
    return isOpen;
  }

  forget(): void {
    if (this.#indexedUpTo === undefined) return;
    this.#lastOf.clear();
    this.#indexedUpTo = undefined;
  }

  #index(nextSequence: number): void {
    const from = this.#indexedUpTo;
    this.#indexedUpTo = nextSequence;
    for (const call of this.pending.calls) {
      if (call === undefined || (from !== undefined && isBefore(call.sequence, from)) || !overwrites(call)) continue;
      const key = textOf(call);
      const last = this.#lastOf.get(key);
      const { sequence } = call;
      if (last === undefined || isBefore(last.sequence, sequence)) this.#lastOf.set(key, { call, sequence });
    }
  }
}

function overwrites({ opcode, flags }: Call): boolean {
  if (opcode === Opcode.DELETE) return (flags & IF_VERSION) === 0;
  return opcode === Opcode.SET && (flags & (IF_ABSENT | IF_VERSION | KEEP_TTL)) === 0;
}

/**
 * Whether the write reaches all copies and regions that the refused one would. The refused call's attempts include the
 * one to come, so a write with as many was called earlier, and has only been sent again sooner.
 */
function standsFor({ attempts, level, flags }: Call, refused: Call): boolean {
  return attempts < refused.attempts && level >= refused.level && (flags & LOCAL) <= (refused.flags & LOCAL);
}

const textOf = ({ key }: Call): string => key.toString('latin1');

/** Positions wrap at 32 bits. */
const isBefore = (sequence: number, other: number): boolean => ((sequence - other) | 0) < 0;
