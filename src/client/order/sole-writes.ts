/**
 * The writes that are alone on their keys, as most are. Such a write has no queue, only a place in an array. It gets
 * its queue when another call on a key of its group comes, or when it does not end with its first response.
 */

import { HengeError } from '../base/errors.js';
import { BLANK, keepShape } from '../base/shapes.js';
import { type Call, type CallTracker, Mark } from '../calls/call.js';
import type { Draft } from '../calls/request.js';
import type { KeyQueue } from './key-queue.js';
import { GROUPS, type KeyTable } from './key-table.js';
import { Place, signatureOf } from './place.js';

export class SoleWrites {
  count = 0;
  /** By the group of the key. */
  byGroup: (SoleWrite | undefined)[] = new Array(GROUPS).fill(undefined);
  /** These arrays spare each write two fields. A Float64Array would make V8 box those numbers in every Place. */
  readonly sequences: number[] = new Array(GROUPS).fill(0);
  readonly deadlinesMs: number[] = new Array(GROUPS).fill(0);
  #tracked = 0;

  constructor(readonly table: KeyTable<KeyQueue>) {}

  /** For a draft whose key has no queue, and whose group has no sole write. */
  track(draft: Draft, group: number, sequence: number): CallTracker & { readonly call: Call | undefined } {
    // See PendingCalls.rejuvenate.
    this.#tracked = (this.#tracked + 1) % GROUPS;
    if (this.#tracked === 0) this.byGroup = this.byGroup.slice();
    this.sequences[group] = sequence;
    this.deadlinesMs[group] = draft.deadlineMs;
    return new SoleWrite(this, group, draft);
  }

  enqueueAll(): void {
    for (const write of this.byGroup) write?.enqueue();
  }
}

/** Hot path: each field is stored once, as in Call. */
class SoleWrite implements CallTracker {
  declare call: Call | undefined;
  declare private readonly writes: SoleWrites;
  declare private readonly group: number;
  /** A key that is bytes may have changed, and is read from the frame. */
  declare private readonly key: string | undefined;
  declare private readonly signature: number;

  constructor(writes: SoleWrites, group: number, draft: Draft) {
    this.call = undefined;
    this.writes = writes;
    this.group = group;
    this.key = typeof draft.key === 'string' ? draft.key : undefined;
    this.signature = signatureOf(draft);
  }

  attach(call: Call): void {
    this.call = call;
    this.writes.byGroup[this.group] = this;
    this.writes.count++;
  }

  returned(): void {
    this.enqueue().returned();
  }

  resend(send: (() => void) | undefined): void {
    send?.();
  }

  succeeded(value: unknown): void {
    if (value instanceof Promise) this.enqueue().succeeded(value);
    else this.vacate();
  }

  failed(error: Error): void {
    const mayLeaveTrace = error instanceof HengeError && error.maybeApplied;
    if (mayLeaveTrace || this.call?.is(Mark.OWES_DELETE)) this.enqueue().failed(error);
    else this.vacate();
  }

  enqueue(): Place {
    const call = this.call as Call;
    const { table, sequences, deadlinesMs } = this.writes;
    const queue = table.add(this.key ?? call.key);
    const write = new Place(queue, this.signature, sequences[this.group] as number, deadlinesMs[this.group] as number);
    queue.start(write);
    write.attach(call);
    this.vacate();
    return write;
  }

  private vacate(): void {
    this.writes.byGroup[this.group] = undefined;
    this.writes.count--;
  }
}

keepShape(new SoleWrite(BLANK, 0, BLANK));
