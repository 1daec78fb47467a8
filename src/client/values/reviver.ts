/**
 * Reads values for a client with registered classes. Connections decode answers without knowing their client, so such
 * a client asks them for the bytes, and decodes these itself.
 */

import { RequestFlag, type ResponseFrame } from '../../protocol/index.js';
import { entryOf, type Kept, type Lease } from '../calls/answer.js';
import { AnswerKind, type Draft } from '../calls/call.js';
import type { Classes } from './classes.js';
import { decodeValueSoon, decodeWithFreshnessSoon } from './codec.js';

/** Takes requests: the fleet, or a step on the way to it. */
export interface Sender {
  issue(draft: Draft): Promise<unknown>;
}

export class Reviver implements Sender {
  constructor(
    private readonly next: Sender,
    private readonly classes: Classes,
  ) {}

  issue(draft: Draft): Promise<unknown> {
    const { classes } = this;
    switch (draft.answer) {
      case AnswerKind.VALUE:
        return this.#frame(draft).then(
          (it) => it && decodeValueSoon(it.encoding, it.value, 0, it.value.length, classes),
        );
      case AnswerKind.ENTRY:
        return this.#frame(draft).then((frame) => frame && entryOf(frame, classes));
      case AnswerKind.FRESHNESS:
        return this.#keptOrLease(draft).then<unknown>((found) =>
          'bytes' in found ? decodeWithFreshnessSoon(found.encoding, found.bytes, classes) : found,
        );
      default:
        return this.next.issue(draft);
    }
  }

  #frame(draft: Draft): Promise<ResponseFrame | undefined> {
    draft.answer = AnswerKind.RAW;
    return this.next.issue(draft) as Promise<ResponseFrame | undefined>;
  }

  #keptOrLease(draft: Draft): Promise<Kept | Lease> {
    draft.answer = AnswerKind.KEPT;
    draft.flags |= RequestFlag.WANT_META;
    return this.next.issue(draft) as Promise<Kept | Lease>;
  }
}
