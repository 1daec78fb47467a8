/**
 * Reads values for a client with registered classes. Connections decode answers without knowing their client, so such
 * a client asks them for the bytes, and decodes these itself.
 */

import type { Lease } from '../calls/answer.js';
import { AnswerKind, type Draft, type Found } from '../calls/call.js';
import type { Opener } from './opener.js';

/** Takes requests: the fleet, or a step on the way to it. */
export interface Sender {
  issue(draft: Draft): Promise<unknown>;
}

export class Reviver implements Sender {
  constructor(
    private readonly next: Sender,
    private readonly opener: Opener,
    private readonly clock: { readonly now: number },
  ) {}

  issue(draft: Draft): Promise<unknown> {
    const { answer, flags } = draft;
    const isDecoded = answer === AnswerKind.VALUE || answer === AnswerKind.ENTRY || answer === AnswerKind.FRESHNESS;
    if (!isDecoded) return this.next.issue(draft);
    const key = typeof draft.key === 'string' ? draft.key : Buffer.from(draft.key);
    const reading = { key, flags, answer, deadlineAt: this.clock.now + draft.deadlineMs };
    draft.answer = AnswerKind.FOUND_BYTES;
    return this.next.issue(draft).then((found) => this.opener.open(found as Found | Lease, reading));
  }
}
