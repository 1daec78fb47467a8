/**
 * Learns newer topologies from other nodes. Normally the registry informs the primary process, which informs its
 * workers. But that process may be dead, or slow, while a peer is an epoch ahead already and refuses what this node
 * sends. So a worker that hears of a newer epoch asks the node that named it.
 *
 * If that node goes on responding with an older topology, it is broken. Slots that this node stopped serving because of
 * the newer epoch are then served again.
 */
import { Status } from '../../protocol/index.js';
import { SlotFlag } from '../../store/index.js';
import { TopologyView } from '../records.js';
import type { WorkerEnv } from './env.js';
import { type PeerResponse, topologyFrame } from './peer-frames.js';
import type { PeerLink, Peers } from './peers.js';
import { withoutBits } from './slot-bits.js';
import { SlotSets } from './survey.js';

const RETRY_MS = 250;
/** All workers of a node know an epoch much sooner after the first one has installed it. */
const DOUBT_MS = 5_000;

export class TopologyNews {
  #epochKnown = 0;
  #epochWanted = 0;
  /** The node that most likely knows the wanted epoch. */
  #source: number | undefined;
  #isAsking = false;
  #askAtMs = 0;
  #doubtAtMs = 0;

  constructor(
    private readonly env: WorkerEnv,
    private readonly peers: Peers,
    private readonly adopt: (view: TopologyView) => void,
  ) {}

  /** Some node uses a newer epoch, whose topology this node has not got yet. */
  get isBehind(): boolean {
    return this.#epochWanted > this.#epochKnown;
  }

  /** This node uses a topology of this epoch. */
  known(epoch: number): void {
    this.#epochKnown = epoch;
  }

  /** Some node uses this epoch: `node`, if it is given. */
  heard(epoch: number, node?: number): void {
    if (epoch <= this.#epochKnown) return;
    if (epoch > this.#epochWanted) {
      this.#epochWanted = epoch;
      this.#askAtMs = 0;
      this.#doubtAtMs = this.env.monoMs() + DOUBT_MS;
    }
    this.#source = node ?? this.#source;
    this.tick();
  }

  tick(): void {
    const nowMs = this.env.monoMs();
    if (!this.isBehind || this.#isAsking || nowMs < this.#askAtMs) return;
    this.#askAtMs = nowMs + RETRY_MS;
    const link = this.#link();
    if (link === undefined) return;
    this.#isAsking = true;
    link.send(topologyFrame(), (response) => this.#onResponse(response, link.number));
  }

  /** A link to the node that knows the epoch, or else to any node. */
  #link(): PeerLink | undefined {
    const wanted = this.#source === undefined ? undefined : this.peers.linkTo(this.#source);
    if (wanted !== undefined) return wanted;
    if (this.#source !== undefined) this.peers.returned(this.#source);
    const { linked } = this.peers;
    const any = linked[Math.floor(this.env.random() * linked.length)];
    return any === undefined ? undefined : this.peers.linkTo(any);
  }

  #onResponse({ status, value }: PeerResponse, node: number): void {
    this.#isAsking = false;
    let view: TopologyView | undefined;
    try {
      if (status === Status.OK) view = TopologyView.parse(JSON.parse(value.toString()));
    } catch (error) {
      // The peer may be of another release. The topology then comes from the registry.
      this.env.log('topology-unreadable', { error: String(error) });
    }
    if (view === undefined) this.#source = undefined;
    else if (view.epoch > this.#epochKnown) this.adopt(view);
    else if (node === this.#source && this.env.monoMs() >= this.#doubtAtMs) this.#forgetWanted();
  }

  #forgetWanted(): void {
    this.#epochWanted = this.#epochKnown;
    const sets = SlotSets.read(this.env.native);
    // A slot that was also given away waits for the next epoch (docs/internals/replication.md, rule 34).
    const mayServe = withoutBits(sets.flagged(SlotFlag.DEPOSED), sets.flagged(SlotFlag.GIVEN));
    this.env.native.clearFlags(mayServe, SlotFlag.DEPOSED);
  }
}
