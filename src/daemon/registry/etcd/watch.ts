/**
 * Follows the records under a prefix: reads all of them, and then streams changes from the next revision on. When the
 * stream ends (etcd restarted, its leader was lost, the revision was compacted), this starts over by reading
 * everything, so it does not matter why the stream ended.
 *
 * A stream may also die silently, with its connection open. So the watch checks it every few seconds, at any member
 * that responds. Every node does this, and the records grow with the cluster, so a check reads as little as it can:
 * etcd's revision; if that is news, the records' revisions; if those are news, their values. A reading covers all
 * changes up to its revision, so older ones from the stream are ignored. If a reading finds changes that the stream did
 * not tell, the stream is replaced.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import { z } from 'zod';
import { type Revision, revisionAfter } from '../../../cluster/index.js';
import { backoffMs, withJitter } from '../../../protocol/index.js';
import { monotonicMs } from '../../../system/clock.js';
import { KnownRecords, type RegistryListener } from '../known.js';
import { EtcdError, type EtcdStream } from './gateway.js';
import { type EtcdRecords, KeyValue } from './records.js';

/** How often the stream is checked. */
const READ_AGAIN_MS = 2_000;
/** The pause between attempts grows from the first to the second while streams last less than the third. */
const PAUSE_MS_MIN = 50;
const PAUSE_MS_MAX = 1_000;
const FOLLOWED_MS_MIN = 3_000;
export const WATCH_NOTICE_MS_MAX = READ_AGAIN_MS + PAUSE_MS_MAX;

const Event = z.object({ type: z.string().default('PUT'), kv: KeyValue });
type Event = z.infer<typeof Event>;
const WatchMessage = z.object({
  result: z.object({ canceled: z.boolean().default(false), events: z.array(Event).default([]) }),
});

export class EtcdWatch {
  readonly #known: KnownRecords;
  /** The revision of the store at the last reading. */
  #revision: Revision = 0;
  /** The listener has all changes up to this revision, from a reading, the stream or a check. */
  #toldRevision: Revision = 0;
  #isReading = false;
  /** Events that came during the present reading, which lasts some seconds at most. */
  #early: Event[] = [];
  #stream: EtcdStream | undefined;
  readonly #closing = new AbortController();

  constructor(
    private readonly records: EtcdRecords,
    private readonly prefix: string,
    listener: RegistryListener,
  ) {
    this.#known = new KnownRecords(listener);
    void this.#run();
  }

  close(): void {
    this.#closing.abort();
    this.#known.close();
    this.#stream?.close();
  }

  async #run(): Promise<void> {
    let failures = 0;
    while (!this.#closing.signal.aborted) {
      let listedMs = Number.POSITIVE_INFINITY;
      try {
        await this.#readAll();
        listedMs = monotonicMs();
        await this.#follow(revisionAfter(this.#revision));
      } catch (error) {
        if (!(error instanceof EtcdError)) throw error;
      }
      const wasFollowed = monotonicMs() - listedMs > FOLLOWED_MS_MIN;
      failures = wasFollowed ? 0 : failures + 1;
      const pauseMs = backoffMs(failures, { firstMs: PAUSE_MS_MIN, msMax: PAUSE_MS_MAX });
      await this.#pause(withJitter(pauseMs, Math.random));
    }
  }

  /** Returns whether that brought news. */
  async #readAll(): Promise<boolean> {
    this.#isReading = true;
    try {
      const { revision, records } = await this.records.list(this.prefix);
      this.#revision = revision;
      this.#toldRevision = revision;
      return this.#known.takeAll(records);
    } finally {
      this.#isReading = false;
      for (const event of this.#early.splice(0)) this.#take(event);
    }
  }

  /** Resolves when the stream is over. */
  async #follow(revision: Revision): Promise<void> {
    const stream = this.records.gateway.stream({
      path: '/v3/watch',
      body: { create_request: { ...this.records.rangeOf(this.prefix), start_revision: String(revision) } },
      message: WatchMessage,
      onMessage: ({ result }) => {
        if (result.canceled) stream.close();
        else for (const event of result.events) this.#take(event);
      },
    });
    this.#stream = stream;
    const isOver = stream.ended.then(() => true);
    while (!(await Promise.race([isOver, this.#pause(READ_AGAIN_MS)])) && !this.#closing.signal.aborted) {
      if (await this.#hasMissed()) break;
    }
    stream.close();
    await stream.ended;
  }

  #take(event: Event): void {
    if (this.#isReading) this.#early.push(event);
    if (this.#isReading || event.kv.mod_revision <= this.#revision) return;
    const { key, revision, value } = this.records.decode(event.kv);
    if (revision > this.#toldRevision) this.#toldRevision = revision;
    this.#known.take(event.type === 'DELETE' ? { key, revision: 0, value: undefined } : { key, revision, value });
  }

  async #hasMissed(): Promise<boolean> {
    try {
      return !(await this.#isFollowing()) && (await this.#readAll());
    } catch (error) {
      // No member responds. The stream may be fine, and the next reading will tell.
      if (error instanceof EtcdError) return false;
      throw error;
    }
  }

  /** Whether the stream has told everything, or is still telling. */
  async #isFollowing(): Promise<boolean> {
    const told = this.#toldRevision;
    const current = await this.records.revision(this.prefix);
    // A lower revision belongs to an etcd that was replaced.
    if (current < told) return false;
    if (current === told || this.#toldRevision > told) return true;
    // Other programs may use the same etcd.
    const { revision, records } = await this.records.listKeys(this.prefix);
    if (this.#toldRevision > told) return true;
    if (!this.#known.hasExactly(records)) return false;
    this.#toldRevision = revision;
    return true;
  }

  /** Ends early when the watch is closed. */
  #pause(ms: number): Promise<void> {
    return sleep(ms, undefined, { ref: false, signal: this.#closing.signal }).catch(() => undefined);
  }
}
