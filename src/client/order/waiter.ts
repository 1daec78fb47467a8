/** A call that cannot be sent yet, with a draft of its own. */

import { isWrite } from '../../protocol/index.js';
import { HengeError } from '../base/errors.js';
import type { Reject, Resolve } from '../calls/call.js';
import type { Draft } from '../calls/request.js';
import { requestError } from '../calls/request-error.js';

/** What a call does besides sending its draft. */
export interface Steps {
  /** Completes the draft, side by side with earlier calls. */
  readonly prepare?: (() => Promise<void>) | undefined;
  /** Runs instead of the draft, alone on its key. Its requests must be `isUnordered`. */
  readonly run?: ((deadlineMs: number) => Promise<unknown>) | undefined;
  /** Called if the draft is sent instead of `run`. */
  readonly onSent?: (() => void) | undefined;
  /** The sequence that a stream got when it was called. A blind write since then supersedes it. */
  readonly madeAs?: number | undefined;
}

/** A call with a deadline. */
export interface Timed {
  readonly draft: Pick<Draft, 'opcode' | 'key' | 'deadlineMs'>;
  readonly sinceMs: number;
}

/** The sequences of the last open writes before a read: of one that can change its result, and of a plain delete. */
export interface Ahead {
  readonly writtenBy: number;
  readonly deletedBy: number;
}

export const NO_WRITE = -1;

export interface Waiter {
  readonly draft: Draft;
  readonly sequence: number;
  readonly signal: AbortSignal | undefined;
  readonly steps: Steps | undefined;
  readonly resolve: Resolve;
  readonly reject: Reject;
  /** Its deadline counts from here, or from its queue's last progress. */
  sinceMs: number;
  /** When the call was made, on the steady clock. */
  readonly steadySinceMs: number;
  /** `coalesced`: the request of an earlier write stands for it. */
  state: 'preparing' | 'encoding' | 'ready' | 'coalesced' | 'gone';
  /** The writes that a read waits for, once it is in its key's queue. */
  ahead?: Ahead;
}

/** Roughly the memory of a waiting request besides its value. */
const REQUEST_BYTES = 1_024;

export const heldBytesOf = ({ value }: Draft): number =>
  REQUEST_BYTES + (typeof value === 'object' || typeof value === 'string' ? value.length : 0);

export function lateError(request: Pick<Draft, 'opcode' | 'key'>, code: HengeError['code'] = 'DEADLINE'): Error {
  const message = "the deadline passed behind this client's earlier calls on the key; the request did not run";
  return requestError(new HengeError(code, message), request, undefined);
}

export function noResponseError(draft: Draft): Error {
  const error = new HengeError('DEADLINE', 'no answer came within the deadline', {
    maybeApplied: isWrite(draft.opcode),
  });
  return requestError(error, draft, undefined);
}

export function fail(waiter: Waiter, error: Error): void {
  waiter.state = 'gone';
  waiter.reject(error);
}
