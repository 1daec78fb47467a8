/**
 * The relay of a region: turns its notes into its log, and follows the logs of other regions. One node runs it at a
 * time. All its state is in the cluster, so another node can go on at any moment, also while this one still runs.
 */
import { type Henge, HengeError } from '../client/index.js';
import { followersOf, localPrefixesOf, type RegionLink, type RegionsRecord } from '../cluster/index.js';
import { NoteKind, reasonOf } from '../protocol/index.js';
import { Bounces } from './bounces.js';
import { Following } from './following.js';
import { REPORT_KEY } from './keys.js';
import { gapRecord, recordOf, recordsIn } from './log-records.js';
import { type LogSurroundings, LogWriter } from './log-writer.js';
import { Notes, type Taken } from './notes.js';
import type { Origin } from './origin.js';
import type { Journals } from './replay.js';
import { type LinkReport, type RelayReport, readReport } from './report.js';
import { backlogOf, firstKept, readStandings, type Standing } from './retention.js';
import { Bell, Loops, nowMs, sleep, Troubles } from './surroundings.js';
import { Vault } from './vault.js';
import { allEnded } from './walks.js';

/** Bytes of notes in a batch. */
const BATCH_BYTES = 64 * 1_024;
/** The pause after a batch that was not full. Each batch costs two writes and a message, however small it is. */
const BATCH_PAUSE_MS = 4;
const BEAT_MS = 250;
const RETRY_MS = 50;
const LOSS = 'it may have lost acknowledged writes';
const OWN_LOSS = 'this cluster may have lost acknowledged writes';

export interface RelayEnv extends LogSurroundings {
  /** A client of this cluster, with all rights. */
  readonly cache: Henge;
  readonly journals?: Journals;
  /** @throws Error if the link cannot be used on this node */
  connect(link: RegionLink): Origin;
  logBytesMax(): number;
  /** The shared prefixes of a link have been cleared. */
  onGap(link: RegionLink, reason: string): void;
}

export class Relay {
  readonly #loops = new Loops();
  readonly #bell = new Bell();
  readonly #troubles = new Troubles();
  readonly #bounces = new Bounces();
  readonly #vault: Vault;
  readonly #log: LogWriter;
  readonly #notes: Notes;
  /** By the link's id: its follower, or why it has none. */
  readonly #followings = new Map<string, Following | string>();
  /** The first report goes on from the lags that the relay before has reported. */
  #hasReported = false;
  /** Notes that are not in the log yet. */
  #taken: Taken | undefined;
  #standings: readonly Standing[] = [];
  #beatAtMs = Number.NEGATIVE_INFINITY;

  constructor(
    private readonly env: RelayEnv,
    private record: RegionsRecord,
  ) {
    this.#vault = new Vault(env.cache);
    this.#log = new LogWriter(this.#vault, env);
    this.#notes = new Notes(env.cache, () => this.#bell.ring(), this.#troubles);
    this.#run('log', () => this.#drain(), { ms: 0, failedMs: RETRY_MS });
    this.#run('trim', () => this.#trim(), { ms: BEAT_MS });
    this.#run('report', () => this.#report(), { ms: BEAT_MS });
    this.adopt(record);
  }

  adopt(record: RegionsRecord): void {
    this.record = record;
    for (const [id, following] of this.#followings) {
      if (record.links.some((link) => link.id === id)) continue;
      this.#followings.delete(id);
      if (typeof following !== 'string') void following.close();
    }
    for (const link of record.links) {
      const before = this.#followings.get(link.id);
      if (typeof before === 'object' && before.link.counter === link.counter) continue;
      if (typeof before === 'object') void before.close();
      this.#followings.set(link.id, this.#follow(link, typeof before === 'object' ? before.freshAtMs : undefined));
    }
    this.#bell.ring();
  }

  async close(): Promise<void> {
    this.#loops.isClosed = true;
    this.#bell.ring();
    this.#notes.close();
    await Promise.all(this.#running.map((following) => following.close()));
  }

  get #running(): Following[] {
    return [...this.#followings.values()].filter((one) => typeof one !== 'string');
  }

  #run(name: string, step: () => Promise<void>, pause: { ms: number; failedMs?: number }): void {
    this.#loops.run(
      () => step().then(() => this.#troubles.end(name)),
      pause,
      (error) => this.#troubles.note(name, error),
    );
  }

  #follow(link: RegionLink, freshAtMs: number | undefined): Following | string {
    const { wallMs, onGap, journals } = this.env;
    const parts = { vault: this.#vault, id: this.record.id, bounces: this.#bounces, wallMs, onGap, journals };
    try {
      return new Following(
        { ...parts, localPrefixes: () => localPrefixesOf(this.record) },
        link,
        this.env.connect(link),
        freshAtMs,
      );
    } catch (error) {
      return reasonOf(error);
    }
  }

  /** Notes are deleted last, so the next relay finds those that may not be in the log. */
  async #drain(): Promise<void> {
    if (this.#notes.isCongested) return sleep(BATCH_PAUSE_MS);
    this.#taken ??= this.#notes.take(BATCH_BYTES);
    const taken = this.#taken;
    const deleteNotes = await this.#notes.prepareToDelete(taken);
    // Notes prove a follower of which this relay may not have heard.
    if (followersOf(this.record).length + taken.keys.length > 0) await this.#append(taken);
    // Replayed deletes may be among the lost writes.
    if (taken.hasLoss && (await this.#notes.hasOpenLoss(taken)))
      await allEnded(this.#running.map((following) => following.clear(OWN_LOSS)));
    this.#taken = undefined;
    deleteNotes();
    if (this.#notes.hasMore && taken.records.length >= BATCH_BYTES / 4) return;
    if (taken.keys.length > 0) await sleep(BATCH_PAUSE_MS);
    if (!this.#notes.hasMore) await this.#bell.wait(BEAT_MS);
  }

  async #append({ records, hasGap, hasLoss, completeAtMs }: Taken): Promise<void> {
    const gaps = hasGap ? [gapRecord(hasLoss ? LOSS : 'it had no room to note all changes')] : [];
    const all = Buffer.concat([records, ...gaps]);
    if (all.length > 0 || completeAtMs !== undefined || nowMs() - this.#beatAtMs >= 2 * BEAT_MS) {
      await this.#appendFitting(all, completeAtMs);
      this.#beatAtMs = nowMs();
    }
    if (!this.#bounces.isWatching) return;
    for (const { kind, bytes } of recordsIn(records)) if (kind === NoteKind.SET) this.#bounces.logged(bytes);
  }

  /** Nodes may take only small values. A record that does not fit alone becomes a gap. */
  async #appendFitting(records: Buffer, completeAtMs: number | undefined): Promise<void> {
    try {
      await this.#log.append(records, completeAtMs);
    } catch (error) {
      const isUnfit = error instanceof HengeError && ['VALUE_TOO_LARGE', 'OUT_OF_MEMORY'].includes(error.code);
      if (!isUnfit || records.length === 0) throw error;
      const each = recordsIn(records).map(({ kind, bytes }) => recordOf(kind, bytes));
      if (each.length === 1) return this.#log.append(gapRecord('it had no room for a change in its log'), completeAtMs);
      await this.#appendFitting(Buffer.concat(each.slice(0, each.length >> 1)), undefined);
      await this.#appendFitting(Buffer.concat(each.slice(each.length >> 1)), completeAtMs);
    }
  }

  /** The head is taken first: a follower that comes later begins after its end. */
  async #trim(): Promise<void> {
    const { head } = this.#log;
    if (head === undefined) return;
    this.#standings = await readStandings(this.#vault, followersOf(this.record));
    await this.#log.trim(firstKept(head, this.#standings, this.env.logBytesMax()));
  }

  async #report(): Promise<void> {
    const before = await readReport(this.#vault);
    for (const following of this.#hasReported ? [] : this.#running) {
      const lagMs = before?.report.links.find(({ id }) => id === following.link.id)?.lagMs;
      if (before !== undefined && typeof lagMs === 'number') following.freshAtMs ??= before.atMs - lagMs;
    }
    this.#hasReported = true;
    const { head } = this.#log;
    const isFollowed = head !== undefined && followersOf(this.record).length > 0;
    const report: RelayReport = {
      links: [...this.#followings].map(([id, one]) => (typeof one === 'string' ? brokenLink(id, one) : one.report)),
      followers: this.#standings.map((one) => ({
        id: one.id,
        backlogBytes: backlogOf(head, one),
        silentMs: one.silentMs,
      })),
      logBytes: isFollowed ? head.end.offset - head.first.offset : 0,
      logBytesMax: this.env.logBytesMax(),
      bouncing: this.#bounces.among(this.record.links.flatMap(({ prefixes }) => prefixes)),
      error: this.#troubles.lasting(this.env.cache.failoverMs) ?? null,
    };
    await this.#vault.writeTimed(REPORT_KEY, report);
  }
}

const brokenLink = (id: string, error: string): LinkReport => ({
  id,
  error,
  lagMs: null,
  backlogBytes: 0,
  replayed: 0,
  gaps: 0,
  lastGap: null,
});
