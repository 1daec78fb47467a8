/** How much room Henge has for an import, and whether it evicts during it. */
import type { Henge } from '../../client/index.js';
import { type ClusterReport, readCluster } from '../report.js';

/** Share of a node's memory that items can use: docs/sizing.md. */
const USABLE = 0.9;

export class Room {
  /** Items that the nodes have evicted since the start. */
  evicted = 0;
  /** The counter of each node when it last answered. */
  readonly #evictions = new Map<string, number>();

  private constructor(
    private readonly cluster: Henge,
    private readonly first: ClusterReport,
  ) {
    this.#count(first);
  }

  static async of(cluster: Henge): Promise<Room> {
    return new Room(cluster, await readCluster(cluster));
  }

  /** The copies that each key gets. */
  get rf(): number {
    return Math.min(this.first.rf, this.first.nodes.length);
  }

  /** Of all nodes together, at the start. */
  get freeBytes(): number {
    return Math.floor(
      this.first.nodes.reduce((sum, node) => sum + Math.max(0, node.memoryLimit * USABLE - node.bytes), 0),
    );
  }

  get wasEmpty(): boolean {
    return this.first.nodes.every(({ isAnswering, items }) => isAnswering && items === 0);
  }

  /** Updates `evicted`. A cluster that does not answer is the copier's to report. */
  async look(): Promise<void> {
    const report = await readCluster(this.cluster).catch(() => undefined);
    if (report !== undefined) this.#count(report);
  }

  #count({ nodes }: ClusterReport): void {
    for (const { name, evictions } of nodes.filter(({ isAnswering }) => isAnswering)) {
      this.evicted += Math.max(0, evictions - (this.#evictions.get(name) ?? evictions));
      this.#evictions.set(name, evictions);
    }
  }
}
