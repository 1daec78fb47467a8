/**
 * Watches the cluster while `henge verify` runs: whether it is changing, and whether nodes evict items.
 *
 * The cluster is polled twice a second. A change is a new epoch, a member whose state is not `in`, or a node that does
 * not respond. The clients report lost connections and degraded reads at once.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Henge } from '../../client/index.js';
import { type ClusterReport, readCluster } from '../report.js';

const POLL_INTERVAL_MS = 500;
/** Nodes respond within milliseconds. After this time one of them is silent, and the report waits for its deadline. */
const SILENT_MS = 1_000;
/** A node that uses less of its memory has no reason to evict. Its evictions excuse no missing key. */
const FULL_SHARE = 0.5;

export class Watch {
  readonly epochFirst: number;
  epochLast: number;
  /** As of the last report or event. */
  isChanging = false;
  #wasChanging = false;
  /** Slots are being handed over to other members. */
  #isMoving = false;
  #evicted = 0;
  readonly #evictions = new Map<string, number>();
  #reading: Promise<void> | undefined;
  #readingSinceMs = 0;
  readonly #stop = new AbortController();
  readonly #polling: Promise<void>;

  private constructor(
    private readonly cluster: Henge,
    first: ClusterReport,
  ) {
    this.epochFirst = first.epoch;
    this.epochLast = first.epoch;
    this.#take(first);
    this.#evicted = 0;
    this.#polling = this.#poll();
  }

  /** Polls through the first client, and listens to the events of all. */
  static async start(cluster: Henge, ...others: readonly Henge[]): Promise<Watch> {
    const watch = new Watch(cluster, await readCluster(cluster));
    const see = () => watch.#see(true);
    for (const each of [cluster, ...others]) {
      each.on('down', see).on('degraded', see);
      each.on('topology', ({ epoch, next }) => {
        watch.#isMoving = next !== undefined;
        watch.#seeEpoch(epoch);
      });
    }
    return watch;
  }

  /** Whether a change was seen since the last call. */
  hasChanged(): boolean {
    const isSilent = this.#reading !== undefined && performance.now() - this.#readingSinceMs > SILENT_MS;
    const hasChanged = this.#wasChanging || this.isChanging || isSilent;
    this.#wasChanging = false;
    return hasChanged;
  }

  /** Whether a full node has evicted anything since the start. Reads new figures for the result. */
  async hasEvicted(): Promise<boolean> {
    await this.#reading;
    await this.#read();
    return this.#evicted > 0;
  }

  async stop(): Promise<void> {
    this.#stop.abort();
    await this.#polling;
  }

  async #poll(): Promise<void> {
    while (!this.#stop.signal.aborted) {
      await this.#read();
      // An abort rejects the sleep; the condition then ends the loop.
      await sleep(POLL_INTERVAL_MS, undefined, { signal: this.#stop.signal }).catch(() => undefined);
    }
  }

  /** Callers at the same time share one report. */
  #read(): Promise<void> {
    if (this.#reading !== undefined) return this.#reading;
    this.#readingSinceMs = performance.now();
    this.#reading = readCluster(this.cluster)
      .then(
        (report) => this.#take(report),
        // No node responds, which is a change if anything is. Calls that fail meanwhile are counted elsewhere.
        () => this.#see(true),
      )
      .finally(() => {
        this.#reading = undefined;
      });
    return this.#reading;
  }

  #take({ epoch, nodes }: ClusterReport): void {
    this.#see(this.#isMoving || nodes.some(({ state }) => state !== 'in'));
    this.#seeEpoch(epoch);
    for (const { name, isAnswering, evictions, memoryUsed, memoryLimit } of nodes) {
      if (!isAnswering) continue;
      const before = this.#evictions.get(name) ?? 0;
      // A counter that fell belongs to a new memory, which began at 0.
      const evicted = evictions >= before ? evictions - before : evictions;
      if (memoryUsed >= FULL_SHARE * memoryLimit) this.#evicted += evicted;
      this.#evictions.set(name, evictions);
    }
  }

  /** Ignores older epochs: a report may be older than an event that came meanwhile. */
  #seeEpoch(epoch: number): void {
    if (epoch <= this.epochLast) return;
    this.epochLast = epoch;
    this.#see(true);
  }

  #see(isChanging: boolean): void {
    this.isChanging = isChanging;
    if (isChanging) this.#wasChanging = true;
  }
}
