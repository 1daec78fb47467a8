/**
 * Requests that pause before they are sent again. A refusal pauses its whole slot, so that new requests do not run into
 * it too, until all delays and fetches for the slot are over. Reads skip the pause for a leader that is not ready, as
 * other copies can serve them. A read that no copy could serve pauses alone, and so does a call that waits for the
 * absent copies of its key. The order of calls is not kept here, but in order/.
 */

import { Status } from '../../protocol/index.js';
import { type Slot, slotOf } from '../../ring/index.js';
import type { Deadlines } from '../base/deadlines.js';
import { HengeError } from '../base/errors.js';
import { type Call, Mark } from './call.js';

/** Most requests that wait, as many as one node may have in flight. Further ones fail with QUEUE_FULL. */
const HELD_MAX = 65_536;

interface Queue {
  readonly calls: Call[];
  /** Status with which its newest call was refused. */
  status: number;
  /** Number of pauses and fetches that the queue still waits for. */
  reasons: number;
}

export class HeldCalls {
  /** By slot, or by the call that waits alone. */
  readonly #queues = new Map<Slot | Call, Queue>();
  count = 0;

  /**
   * `release` receives each call that need not wait any longer, in order. `errorFor` makes the error of a call whose
   * deadline has passed.
   */
  constructor(
    private readonly release: (call: Call) => void,
    private readonly errorFor: (call: Call, status: number) => HengeError,
  ) {}

  /** Whether a new request for the slot must join its queue. */
  blocks(slot: Slot, isOrdinaryRead: boolean): boolean {
    if (this.count === 0) return false;
    const queue = this.#queues.get(slot);
    return queue !== undefined && !(isOrdinaryRead && queue.status === Status.NOT_READY);
  }

  add(call: Call, status: number, reason: Promise<unknown>): void {
    const id =
      status === Status.NOT_READY && (call.isOrdinaryRead || call.is(Mark.AWAITS_COPIES)) ? call : slotOf(call.key);
    const queue = this.#queues.get(id) ?? { calls: [], status, reasons: 0 };
    if (!this.#insert(queue, call)) return;
    this.#queues.set(id, queue);
    queue.status = status;
    queue.reasons++;
    void reason.then(() => this.#settle(id, queue));
  }

  /** Adds a new call to its slot's queue. Only for slots for which `blocks` is true. */
  queue(call: Call): void {
    const queue = this.#queues.get(slotOf(call.key));
    if (queue !== undefined) this.#insert(queue, call);
  }

  expire(deadlines: Pick<Deadlines, 'isOverdue'>): void {
    for (const { calls, status } of this.#queues.values()) {
      for (const call of calls) {
        if (!call.isSettled && deadlines.isOverdue(call.deadlineAt)) call.fail(this.errorFor(call, status));
      }
    }
  }

  failAll(error: HengeError): void {
    for (const { calls } of this.#queues.values()) for (const call of calls) call.fail(error);
    this.#queues.clear();
    this.count = 0;
  }

  #insert(queue: Queue, call: Call): boolean {
    if (this.count >= HELD_MAX) {
      call.fail(new HengeError('QUEUE_FULL', `over ${HELD_MAX} requests are waiting to be sent again`));
      return false;
    }
    queue.calls.push(call);
    this.count++;
    return true;
  }

  #settle(id: Slot | Call, queue: Queue): void {
    if (--queue.reasons > 0 || this.#queues.get(id) !== queue) return;
    this.#queues.delete(id);
    this.count -= queue.calls.length;
    for (const call of queue.calls) if (!call.isSettled) this.release(call);
  }
}
