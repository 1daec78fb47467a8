/**
 * Passes a worker's news on: frames about copies, lost links and newer epochs go to the core, all other frames to the
 * code that serves clients. The daemon, the simulator and tests share it.
 */
import { FIRST_PEER_OPCODE, Opcode } from '../../protocol/index.js';
import type { ControlFrame, NativeWorker } from '../../store/index.js';
import type { WorkerCore } from './core.js';

/** The methods of the worker's core (core.ts) that take news. */
export type ClusterSide = Pick<
  WorkerCore,
  'onControl' | 'onResponses' | 'onBehind' | 'onDial' | 'lost' | 'inboundLost'
>;

/** Responds to the frames that do not concern copies, and forgets connections that have ended. */
export interface ClientSide {
  onControl(frame: ControlFrame): void;
  ended(connection: number): void;
}

export class Dispatcher {
  /** Connections on which a node only asks whether this one lives. Their end says nothing about that node. */
  readonly #probes = new Set<number>();

  constructor(
    private readonly native: NativeWorker,
    private readonly cluster: ClusterSide,
    private readonly clients: ClientSide,
  ) {}

  /** False: there was no news. */
  dispatch(): boolean {
    const news = this.native.takeNews();
    if (news === undefined) return false;
    const { ended, frames, ahead, dials } = news;
    // Ended connections come first, so that nothing below takes a lost link for one that stands.
    for (const { connection, nodeNumber, isLink } of ended) {
      const isProbe = this.#probes.delete(connection);
      this.clients.ended(connection);
      if (isLink) this.cluster.lost(connection);
      else if (nodeNumber !== 0 && !isProbe) this.cluster.inboundLost(nodeNumber);
    }
    for (const frame of frames) this.#respond(frame);
    for (const { epoch, nodeNumber } of ahead) this.cluster.onBehind(epoch, nodeNumber);
    for (const dial of dials) this.cluster.onDial(dial);
    this.cluster.onResponses();
    return true;
  }

  #respond(frame: ControlFrame): void {
    if (frame.opcode < FIRST_PEER_OPCODE) {
      this.clients.onControl(frame);
      return;
    }
    if (frame.opcode === Opcode.PROBE) this.#probes.add(frame.connection);
    const response = this.cluster.onControl(frame);
    if (response !== undefined) this.native.respond(frame.connection, response);
  }
}
