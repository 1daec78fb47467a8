/**
 * Records in this node's member record the epochs in which it took writes without a quorum of copies
 * (docs/internals/replication.md, rule 19). The record outlives the node's arena, so the others learn that they missed
 * writes even if these are lost. The writes do not wait for it.
 */
import { MemberRecord, memberKey } from '../records.js';
import type { ControlEnv } from './env.js';

/** Older epochs matter little: a later one that is uncovered makes the same items stale. */
const EPOCHS_MAX = 16;

export class LoneWrites {
  #recordedEpoch = 0;
  /** Callers that wait for the write under way; undefined if there is none. */
  #waiting: (() => void)[] | undefined;

  constructor(
    private readonly env: Pick<ControlEnv, 'get' | 'put'>,
    private readonly name: string,
  ) {}

  /** Makes one attempt. The workers repeat their report, and with it this call. */
  record(epoch: number, done?: () => void): void {
    if (epoch <= this.#recordedEpoch) done?.();
    else if (this.#waiting === undefined) this.#write(epoch, done === undefined ? [] : [done]);
    else if (done !== undefined) this.#waiting.push(() => this.record(epoch, done));
  }

  #write(epoch: number, waiting: (() => void)[]): void {
    this.#waiting = waiting;
    const end = (isRecorded: boolean): void => {
      if (isRecorded) this.#recordedEpoch = epoch;
      this.#waiting = undefined;
      for (const done of waiting) done();
    };
    const key = memberKey(this.name);
    this.env.get(key, (found) => {
      const member = MemberRecord.safeParse(found?.record?.value).data;
      if (member === undefined || found?.record === undefined) return end(false);
      const { loneWriteEpochs: epochs = [], counter = 0 } = member;
      if (epochs.includes(epoch)) return end(true);
      const value = { ...member, loneWriteEpochs: [...epochs, epoch].slice(-EPOCHS_MAX), counter: counter + 1 };
      this.env.put({ key, value, revision: found.record.revision }, (revision) => end(revision !== undefined));
    });
  }
}
