/** Opens a worker's feeds of channels: to other nodes like any connection, and to siblings by their mailboxes. */
import type { TopologyMember } from '../../../src/cluster/index.js';
import { Role } from '../../../src/protocol/index.js';
import { SIBLING } from '../../../src/store/index.js';
import { dial } from './dial.js';
import type { End, EndEvents } from './network.js';
import type { Machine } from './parts.js';

/** The worker that opens feeds. */
export interface FeedOpener {
  isDead(): boolean;
  soon(run: () => void): void;
  failed(source: number): void;
  opened(source: number, end: End): EndEvents;
}

export const IGNORED: EndEvents = { received: () => {}, lost: () => {} };

/** The address at which the other workers of a node reach the one with this index. */
export const mailboxOf = ({ name }: Machine, workerIndex: number): string => `${name}:worker-${workerIndex}`;

export class FeedDialler {
  constructor(
    private readonly node: Machine,
    private readonly worker: FeedOpener,
  ) {}

  dialNode({ address, number }: Pick<TopologyMember, 'address' | 'number'>): void {
    dial(this.node, address, Role.FEED, {
      ...this.worker,
      failed: () => this.worker.failed(number),
      welcomed: (end) => this.worker.opened(number, end),
    });
  }

  dialSibling(workerIndex: number): void {
    const { node, worker } = this;
    node.world.network.connect(node.name, mailboxOf(node, workerIndex), {
      failed: () => worker.soon(() => worker.failed(SIBLING + workerIndex)),
      opened: (end) => {
        if (!worker.isDead()) return worker.opened(SIBLING + workerIndex, end);
        end.close();
        return IGNORED;
      },
    });
  }
}
