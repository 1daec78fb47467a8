/**
 * Tells whether the registry carries this node's reports of broken links (docs/internals/replication.md, rule 29).
 * Pure.
 *
 * A lease does not show that: its renewals are small, and pass a path that drops the large packets of records. The
 * proof is the node's own alive record, which has been written and read when the registry's watch reports it.
 */
import type { AliveRecord } from '../records.js';
import { Silence } from './silence.js';

export type Faults = Pick<AliveRecord, 'unreachable' | 'unanswered' | 'unheard'>;

const listsOf = ({ unreachable = [], unanswered = [], unheard = [] }: Faults = {}): string =>
  JSON.stringify([unreachable, unanswered, unheard]);

export class Echo {
  readonly #wait = new Silence();
  #calmLooks = 0;
  #echoed: Faults | undefined;
  #isAwaited = false;

  /**
   * Returns for how long a report has been awaited while the lease held. `echoed` is this node's record as the watch
   * last reported it. Any new version ends the wait, since reports may change faster than a slow registry shows them.
   */
  look(
    now: { readonly own: Faults; readonly echoed: Faults | undefined; readonly hasLease: boolean },
    nowMs: number,
  ): number {
    const { own, echoed, hasLease } = now;
    if (!hasLease || echoed !== this.#echoed) this.#isAwaited = false;
    this.#echoed = echoed;
    const waitedMs = this.#wait.look(this.#isAwaited ? this.#calmLooks : ++this.#calmLooks, nowMs);
    this.#isAwaited ||= hasLease && listsOf(own) !== listsOf(echoed);
    return waitedMs;
  }
}
