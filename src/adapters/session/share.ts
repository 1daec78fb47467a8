/**
 * Rations the nodes' protected share among sessions.
 *
 * Anybody can make a site create sessions, and most of those are never asked for again. If they were all protected,
 * they would leave no room for a login or other items. So they get half of the share. Visitors who come back get most
 * of the rest, but not all: a crawler can keep its cookies too.
 *
 * The nodes' statistics say how full the share is. They are fetched in the background, and no write waits for them.
 */
import type { Henge } from '../../index.js';

const SPARE_PART = 1 / 2;
const ORDINARY_PART = 7 / 8;
/** The nodes are asked again after this time, or after this many bytes, so that a fast flood is seen early too. */
const MEASURE_MS_MAX = 5_000;
const MEASURE_BYTES_MAX = 128 * 1_024;

export class ProtectedShare {
  /** For each node, the part of its share that is taken. */
  readonly #parts = new Map<string, number>();
  #emptiest = 0;
  #fullest = 0;
  #measuredAt = Number.NEGATIVE_INFINITY;
  #bytesSince = 0;

  constructor(private readonly client: Henge) {}

  /** Whether to protect so many bytes that may never be read. */
  canSpare(bytes: number): boolean {
    return this.#grant(bytes, this.#fullest <= SPARE_PART);
  }

  /** Whether to protect so many bytes that are in use. One full node must not cost the others' sessions their place. */
  hasRoom(bytes: number): boolean {
    return this.#grant(bytes, this.#emptiest <= ORDINARY_PART);
  }

  /** A node has refused to protect an item. */
  noteFull(): void {
    this.#fullest = 1;
  }

  #grant(bytes: number, isGranted: boolean): boolean {
    if (isGranted) this.#bytesSince += bytes;
    if (this.#bytesSince > MEASURE_BYTES_MAX || performance.now() - this.#measuredAt > MEASURE_MS_MAX) {
      this.#bytesSince = 0;
      this.#measuredAt = performance.now();
      // The last figures stand during an outage, which the writes report.
      this.#measure().catch(() => {});
    }
    return isGranted;
  }

  async #measure(): Promise<void> {
    const { members } = await this.client.topology();
    const names = members.filter(({ state }) => state !== 'away').map(({ name }) => name);
    for (const name of this.#parts.keys()) if (!names.includes(name)) this.#parts.delete(name);
    await Promise.all(names.map((name) => this.#measureNode(name)));
  }

  /** Each response counts at once, because another node may be slow. */
  async #measureNode(name: string): Promise<void> {
    const { protectedBytes, protectedBytesMax, protectedReserveBytes = 0 } = await this.client.stats(name);
    // A node that cannot protect has none of these figures.
    this.#parts.set(name, (Number(protectedBytes) - Number(protectedReserveBytes)) / Number(protectedBytesMax) || 0);
    this.#emptiest = Math.min(...this.#parts.values());
    this.#fullest = Math.max(...this.#parts.values());
  }
}
