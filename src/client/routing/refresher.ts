/** Fetches the topology when the known one will not do: once for all callers, and again after a failure. */

import { Opcode, type ResponseFrame } from '../../protocol/index.js';
import { HengeError } from '../base/errors.js';
import { setTimeout } from '../base/timers.js';
import { rawDraft } from '../calls/call.js';
import type { NodeLink } from '../connection/link.js';
import { parseTopology, type Topology } from './router.js';

const DEADLINE_MS = 1_000;
const PAUSE_MS = 100;
/** Bounds the time that a caller waits while all nodes are silent. */
const NODES_ASKED_MAX = 3;

interface Owner {
  readonly routes: object | undefined;
  readonly isClosed: boolean;
  lastError: HengeError | undefined;
  allLinks(): Iterable<NodeLink>;
}

async function askTopology(link: NodeLink): Promise<Topology> {
  const answer = (await link.pipeline.append(rawDraft(Opcode.TOPOLOGY, DEADLINE_MS))) as ResponseFrame;
  return parseTopology(answer.value.toString());
}

export class Refresher {
  #fetching: Promise<void> | undefined;
  #isDue = false;

  constructor(
    private readonly owner: Owner,
    private readonly adopt: (topology: Topology) => void,
  ) {}

  /** The link that is most likely to answer, if one is up. */
  get bestLink(): NodeLink | undefined {
    const up = [...this.owner.allLinks()].filter((link) => link.isUp);
    return up.find((link) => !link.isDoubtful) ?? up[0];
  }

  /** Asks this node, and the next one if it fails: a node that was drained may end at any moment. */
  async askFirst(link: NodeLink, asked: readonly NodeLink[] = []): Promise<Topology> {
    try {
      return await askTopology(link);
    } catch (error) {
      const failed = [...asked, link];
      const next = [...this.owner.allLinks()].find((other) => other.isUp && !failed.includes(other));
      if (next === undefined || failed.length === NODES_ASKED_MAX || this.owner.isClosed) throw error;
      return this.askFirst(next, failed);
    }
  }

  /** Never rejects. */
  refresh(link: NodeLink): Promise<void> {
    this.#fetching ??= this.#fetchFrom(link).finally(() => {
      this.#fetching = undefined;
    });
    return this.#fetching;
  }

  async #fetchFrom(link: NodeLink): Promise<void> {
    try {
      this.adopt(await askTopology(link));
    } catch (cause) {
      const error = cause instanceof HengeError ? cause : new HengeError('PROTOCOL', String(cause), { cause });
      this.owner.lastError = error;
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
      const link = this.bestLink;
      if (link !== undefined) void this.refresh(link);
    }, PAUSE_MS);
  }
}
