/**
 * A node's part in the links between regions (docs/operating/regions.md): it runs the relay if that is its turn, reads
 * the relay's report, and tells the workers when keys become misses. A cluster without links does none of this.
 */

import { isDeepStrictEqual } from 'node:util';
import { Worker } from 'node:worker_threads';
import { canRelay, isLinked, type RegionCommand, type RegionsRecord, relayAmong } from '../../cluster/index.js';
import { FAILOVER_MS_MIN } from '../../protocol/index.js';
import type { RegionAnswer } from '../../status/region-responses.js';
import { regionWarnings } from '../../status/region-warnings.js';
import { type Knowledge, NO_REGIONS, type RegionsStatus, statusOf } from '../../status/regions.js';
import { Beat, monotonicMs } from '../../system/clock.js';
import type { Asker } from '../ipc/messages.js';
import type { OwnSide } from '../ipc/own-client.js';
import { Episodes } from './episodes.js';
import type { RegionsParts } from './parts.js';
import type { RelayBoot, RelayGap, RelayNews } from './relay-thread.js';
import { resealed } from './seal.js';

const LOOK_MS = 250;
/** After the last link is removed, the relay deletes notes and the log for this long. */
const TIDY_MS = 5_000;
const RESTART_MS = 1_000;
const HEAP_MB_MAX = 1_024;
/** The log may have this part of what the cluster can protect. */
const LOG_PART = 4;

export class Regions {
  readonly #episodes: Episodes;
  #own: OwnSide | undefined;
  #beat: Beat | undefined;
  #thread: { readonly worker: Worker; news: RelayNews } | undefined;
  #startAtMs = 0;
  #linkedAtMs = Number.NEGATIVE_INFINITY;
  #awaitedAtMs = 0;
  #latest: Knowledge['latest'];
  #links: Knowledge['links'] = new Map();
  #hasLimits = false;
  #isReading = false;
  #resealedCounter: number | undefined;

  constructor(private readonly parts: RegionsParts) {
    this.#episodes = new Episodes(parts.log);
  }

  /** The node serves. */
  begin(own: OwnSide): void {
    this.#own = { ...own, name: `relay of ${this.parts.config.name}` };
    this.look();
  }

  async close(): Promise<void> {
    this.#own = undefined;
    this.#beat?.close();
    await this.#stopRelay();
  }

  get status(): RegionsStatus {
    const record = this.#record;
    if (record === undefined || !isLinked(record)) return { ...NO_REGIONS, id: record?.id ?? null };
    const nowMs = performance.now();
    const awaitedAtMs = this.#beat === undefined ? nowMs : this.#awaitedAtMs;
    const { failoverMs = FAILOVER_MS_MIN } = this.parts.plane.view;
    const known = { record, relay: this.#relay, latest: this.#latest, awaitedAtMs, failoverMs, links: this.#links };
    return statusOf({ ...known, oldMember: this.#oldMember }, nowMs);
  }

  /** @throws ConfigError when the command cannot be done */
  async operate(command: RegionCommand, by: Asker): Promise<RegionAnswer> {
    if (command.kind === 'regions') return this.status;
    if (command.kind === 'sharing')
      return { counter: this.parts.workersCounter(), canProtect: this.#protectedBytes > 0 };
    // Most nodes never need the client, which these load.
    return (await import('./commands.js')).runCommand(this.parts, command, by);
  }

  /** Called whenever the record or the topology may have changed. */
  look(): void {
    const record = this.#record;
    if (record === undefined) return;
    const nowMs = performance.now();
    if (isLinked(record)) this.#linkedAtMs = nowMs;
    const kept = (id: string) => this.#links.get(id) ?? { knownAtMs: nowMs, freshAtMs: undefined };
    this.#links = new Map(record.links.map(({ id }) => [id, kept(id)]));
    this.#tellLimits(record);
    if (this.#own === undefined) return;
    const isNeeded = nowMs - this.#linkedAtMs < TIDY_MS;
    if (isNeeded && this.#relay === this.parts.config.name) this.#runRelay(this.#own, record);
    else void this.#stopRelay();
    if (!isNeeded) this.#beat?.close();
    if (this.#beat === undefined) this.#awaitedAtMs = nowMs;
    this.#beat = isNeeded ? (this.#beat ?? new Beat(LOOK_MS, () => this.#tick())) : undefined;
    this.#reseal(record);
  }

  get #record(): RegionsRecord | undefined {
    return this.parts.plane.records.regions;
  }

  get #relay(): string | undefined {
    return relayAmong(this.parts.plane.view.members, this.parts.plane.alive);
  }

  get #oldMember(): string | undefined {
    const { view, alive } = this.parts.plane;
    return view.members.find(({ name, state }) => state !== 'away' && alive.has(name) && !canRelay(alive, name))?.name;
  }

  get #protectedBytes(): number {
    return this.parts.config.maxProtected ?? Math.floor(this.parts.config.memory / 4);
  }

  #tick(): void {
    this.look();
    this.#episodes.note(regionWarnings(this.status, Date.now()), performance.now());
    if (this.#isReading) return;
    this.#isReading = true;
    // Without a report the lag grows, which is what the operator has to see.
    void this.#readReport()
      .catch(() => undefined)
      .finally(() => {
        this.#isReading = false;
      });
  }

  async #readReport(): Promise<void> {
    const [cache, { readReport, Vault }] = await Promise.all([this.parts.client(), import('../../regions/index.js')]);
    const latest = cache && (await readReport(new Vault(cache)));
    if (latest === undefined) return;
    this.#latest = latest;
    const links = new Map(this.#links);
    for (const { id, lagMs } of latest.report.links) {
      const known = links.get(id);
      if (known === undefined || lagMs === null) continue;
      const atMs = latest.atMs - lagMs;
      links.set(id, { ...known, freshAtMs: Math.max(known.freshAtMs ?? atMs, atMs) });
    }
    this.#links = links;
    if (this.#record !== undefined) this.#tellLimits(this.#record);
  }

  /** Workers get a deadline, so keys also become misses if this process stands still or dies. */
  #tellLimits({ links }: RegionsRecord): void {
    const offsetMs = monotonicMs() - performance.now();
    const limits = links.flatMap(({ id, prefixes, lagMsMax }) => {
      const freshAtMs = this.#links.get(id)?.freshAtMs;
      const missingAtMs = freshAtMs === undefined ? 0 : freshAtMs + lagMsMax + offsetMs;
      return lagMsMax === 0 ? [] : prefixes.map(({ prefix }) => ({ prefix, missingAtMs }));
    });
    if (limits.length > 0 || this.#hasLimits) this.parts.limitLag(limits);
    this.#hasLimits = limits.length > 0;
  }

  #runRelay(own: OwnSide, record: RegionsRecord): void {
    const { plane, config, secrets, log } = this.parts;
    const { members, rf } = plane.view;
    const share = (this.#protectedBytes * members.length) / Math.min(rf, members.length);
    const news = {
      record,
      logBytesMax: config.regionLog ?? Math.floor(share / LOG_PART),
      oldMember: this.#oldMember,
    };
    if (this.#thread !== undefined) {
      if (!isDeepStrictEqual(news, this.#thread.news)) this.#thread.worker.postMessage(news);
      this.#thread.news = news;
      return;
    }
    if (performance.now() < this.#startAtMs) return;
    const worker = new Worker(new URL('./relay-thread.js', import.meta.url), {
      workerData: { own, secrets, news } satisfies RelayBoot,
      resourceLimits: { maxOldGenerationSizeMb: HEAP_MB_MAX },
    });
    worker.unref();
    this.#thread = { worker, news };
    log.info({ event: 'relay-started' }, 'this node runs the relay for other regions');
    worker.on('message', (gap: RelayGap) => {
      const cleared = gap.prefixes.map((prefix) => `'${prefix}'`).join(', ');
      const text = `cleared ${cleared}, since invalidations of ${gap.region} may be missing: ${gap.reason}`;
      log.warn({ event: 'region-gap', ...gap }, text);
    });
    worker.on('error', (error) =>
      log.error({ event: 'relay-failed', err: error }, 'the relay failed, and starts again'),
    );
    worker.on('exit', () => {
      if (this.#thread?.worker !== worker) return;
      this.#thread = undefined;
      this.#startAtMs = performance.now() + RESTART_MS;
    });
  }

  /** The relay may end at any moment. */
  async #stopRelay(): Promise<void> {
    const worker = this.#thread?.worker;
    this.#thread = undefined;
    await worker?.terminate();
  }

  #reseal(record: RegionsRecord): void {
    const { secrets, log } = this.parts;
    if (this.#resealedCounter === record.counter) return;
    this.#resealedCounter = record.counter;
    const change = (found: RegionsRecord): RegionsRecord | undefined => {
      const links = found.links.map((link) => ({ ...link, seals: resealed(link.seals, secrets) }));
      return links.some(({ seals }, at) => seals !== found.links[at]?.seals) ? { ...found, links } : undefined;
    };
    const run = async (): Promise<unknown> =>
      change(record) && (await import('./commands.js')).changeRegions(this.parts, change);
    run().catch((error: unknown) => {
      log.warn(
        { event: 'reseal-failed', err: error },
        'the passwords of links cannot be encrypted with the new secret yet',
      );
      setTimeout(() => (this.#resealedCounter = undefined), TIDY_MS).unref();
    });
  }
}
