/**
 * Tells a worker's clients the topology. Every node pushes every change, so that a client relies on no single node.
 * To keep that cheap, a client with Feature.TOPOLOGY_DELTAS gets only the difference from the push before.
 */
import { createHash } from 'node:crypto';
import type { TopologyView } from '../../cluster/index.js';
import {
  changesBetween,
  Feature,
  Hint,
  hasNewTable,
  type Outline,
  responseFrame,
  Status,
  type TopologyDelta,
  withoutRows,
} from '../../protocol/index.js';
import type { NativeWorker } from '../../store/index.js';

/** 72 bits in base64. A client compares a revision with a few dozen others. */
const REVISION_CHARACTERS = 12;

interface Snapshot {
  readonly outline: Outline;
  readonly revision: string;
}

interface Client {
  readonly features: number;
  /** The topology at its hello. A client fetches the slot tables of that epoch when it connects. */
  readonly first: Outline;
  /** The base of its next delta; undefined until it subscribes. */
  base?: Snapshot;
  /** Its last push was a delta, which it may have been unable to apply. */
  hasDelta?: boolean;
}

export class TopologyFeed {
  readonly #clients = new Map<number, Client>();
  readonly #snapshots = new WeakMap<TopologyView, Snapshot>();

  constructor(
    private readonly native: Pick<NativeWorker, 'respond' | 'subscribe' | 'sayFarewell'>,
    private readonly topology: () => TopologyView,
  ) {}

  greeted(connection: number, features: number): void {
    this.#clients.set(connection, { features, first: this.#snapshot.outline });
  }

  ended(connection: number): void {
    this.#clients.delete(connection);
  }

  /** The value of the response to TOPOLOGY. */
  textFor(connection: number): string {
    const client = this.#clients.get(connection);
    const revision = client !== undefined && takesDeltas(client) ? this.#snapshot.revision : undefined;
    return JSON.stringify({ ...this.topology(), revision });
  }

  /** A client that lacks the base of a delta subscribes again, and gets the whole outline. */
  subscribe(connection: number): void {
    const client = this.#clients.get(connection);
    if (client === undefined) return;
    this.native.subscribe(connection, (client.features & Feature.HANDED_SLOTS) !== 0);
    client.base = this.#snapshot;
    const { outline, revision } = client.base;
    if (client.hasDelta) this.native.respond(connection, pushFrame({ ...outline, revision }));
    client.hasDelta = false;
  }

  /** Tells all subscribers that the topology has changed. */
  publish(): void {
    const snapshot = this.#snapshot;
    const frames = new Map<Snapshot | undefined, Buffer>();
    for (const [connection, client] of this.#clients) {
      if (client.base === undefined) continue;
      client.hasDelta = takesDeltas(client);
      const base = client.hasDelta ? client.base : undefined;
      const frame = frames.get(base) ?? pushFrame(base === undefined ? snapshot.outline : deltaOf(base, snapshot));
      frames.set(base, frame);
      client.base = snapshot;
      this.native.respond(connection, frame);
    }
  }

  /**
   * The last frame to subscribers names the next leaders, and says that no outstanding request has run or will run.
   * Slot tables that are newer than a connection go before it: the client may have slept, and can ask here no more.
   */
  sayFarewell(): void {
    const { outline } = this.#snapshot;
    const whole = pushFrame(this.topology());
    for (const [connection, { first, base }] of this.#clients) {
      if (base !== undefined && hasNewTable(first, outline)) this.native.respond(connection, whole);
    }
    this.native.sayFarewell(pushFrame(outline, Hint.FAREWELL));
  }

  get #snapshot(): Snapshot {
    const view = this.topology();
    const snapshot = this.#snapshots.get(view) ?? snapshotOf(view);
    this.#snapshots.set(view, snapshot);
    return snapshot;
  }
}

const takesDeltas = ({ features }: Client): boolean => (features & Feature.TOPOLOGY_DELTAS) !== 0;

const pushFrame = (value: object, hints = 0): Buffer =>
  responseFrame({ status: Status.OK, id: 0, hints, value: Buffer.from(JSON.stringify(value)) });

function snapshotOf(view: TopologyView): Snapshot {
  const outline = withoutRows(view);
  const hash = createHash('sha256').update(JSON.stringify(outline)).digest('base64');
  return { outline, revision: hash.slice(0, REVISION_CHARACTERS) };
}

function deltaOf(base: Snapshot, { outline, revision }: Snapshot): TopologyDelta {
  return { epoch: outline.epoch, revision, base: base.revision, changes: changesBetween(base.outline, outline) };
}
