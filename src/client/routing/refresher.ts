/** Fetches the topology when the known one will not do: once for all callers, and again after a failure. */

import { backoffMs, Opcode, type ResponseFrame } from '../../protocol/index.js';
import { HengeError } from '../base/errors.js';
import { clearInterval, setInterval, setTimeout } from '../base/timers.js';
import { rawDraft } from '../calls/request.js';
import type { NodeLink } from '../connection/link.js';
import { parseTopology, type Topology } from './routes.js';

/** Doubles while a node misses it. The next request queues behind the late response, and would miss it too. */
const DEADLINE = { firstMs: 1_000, msMax: 8_000 };
/** The deadline for a distant node: a new TCP connection needs several round trips for two slot tables. */
const ROUND_TRIPS = 6;
const PAUSE_MS = 100;
/** Bounds the time that a caller waits while all nodes are silent. */
const NODES_ASKED_MAX = 3;

interface Owner {
  readonly routes: object | undefined;
  readonly isClosed: boolean;
  lastError: HengeError | undefined;
  allLinks(): Iterable<NodeLink>;
  isSlow(link: NodeLink): boolean;
}

async function askTopology(link: NodeLink, missed = 0): Promise<Topology> {
  const deadlineMs = Math.max(backoffMs(missed, DEADLINE), Math.ceil(ROUND_TRIPS * link.roundTrip.lastingMs));
  const response = (await link.pipeline.append(rawDraft(Opcode.TOPOLOGY, deadlineMs))) as ResponseFrame;
  return parseTopology(response.value.toString());
}

export class Refresher {
  readonly #fetching = new Map<NodeLink, Promise<void>>();
  /** Deadlines that each node has missed in a row. */
  readonly #missed = new WeakMap<NodeLink, number>();
  #isDue = false;

  constructor(
    private readonly owner: Owner,
    private readonly adopt: (topology: Topology) => void,
  ) {}

  /** The link that is most likely to respond soon, if one is up. */
  bestLink(except: readonly NodeLink[] = []): NodeLink | undefined {
    const up = [...this.owner.allLinks()].filter((link) => link.isUp && !except.includes(link));
    return up.find((link) => !this.owner.isSlow(link)) ?? up.find((link) => !link.isDoubtful) ?? up[0];
  }

  /** Asks this node, and the next one if it turns out slow or fails: a node that was drained may end at any moment. */
  askFirst(first: NodeLink): Promise<Topology> {
    const { owner } = this;
    const asked: NodeLink[] = [];
    const open = new Set<NodeLink>();
    const next = (): NodeLink | undefined =>
      asked.length < NODES_ASKED_MAX && !owner.isClosed ? this.bestLink(asked) : undefined;
    const { promise, resolve, reject } = Promise.withResolvers<Topology>();
    const ask = (link: NodeLink): void => {
      asked.push(link);
      open.add(link);
      askTopology(link).then(resolve, (error) => {
        open.delete(link);
        if (open.size > 0) return;
        const other = next();
        if (other === undefined) reject(error);
        else ask(other);
      });
    };
    const timer = setInterval(() => {
      const other = next();
      if (other !== undefined && !owner.isSlow(other) && [...open].every((link) => owner.isSlow(link))) ask(other);
    }, PAUSE_MS).unref();
    ask(first);
    return promise.finally(() => clearInterval(timer));
  }

  /** Joins a fetch under way, unless that waits for a slow node and this one is quick. Never rejects. */
  refresh(link: NodeLink): Promise<void> {
    for (const [asked, fetching] of this.#fetching) {
      if (asked === link || !this.owner.isSlow(asked) || this.owner.isSlow(link)) return fetching;
    }
    const fetching = this.#fetchFrom(link).finally(() => this.#fetching.delete(link));
    this.#fetching.set(link, fetching);
    return fetching;
  }

  async #fetchFrom(link: NodeLink): Promise<void> {
    const missed = this.#missed.get(link) ?? 0;
    this.#missed.delete(link);
    try {
      this.adopt(await askTopology(link, missed));
    } catch (cause) {
      const error = cause instanceof HengeError ? cause : new HengeError('PROTOCOL', String(cause), { cause });
      this.owner.lastError = error;
      if (error.code === 'DEADLINE') this.#missed.set(link, missed + 1);
      // No redirect may ever come: the calls of this client may all be for a node that has left.
      if (this.owner.routes === undefined || error.retryable) this.refreshSoon();
    }
  }

  /** If no link is up, the next one that comes up tells its node's epoch. */
  refreshSoon(): void {
    if (this.#isDue || this.owner.isClosed) return;
    this.#isDue = true;
    setTimeout(() => {
      this.#isDue = false;
      const link = this.bestLink();
      if (link !== undefined) void this.refresh(link);
    }, PAUSE_MS);
  }
}
