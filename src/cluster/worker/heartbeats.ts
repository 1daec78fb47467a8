/**
 * What follows from heartbeats. Native code sends, answers and reads them (native/server/sessions/heartbeats.h), and
 * reports only those that bring news.
 *
 * - A link whose heartbeat stays unanswered is hung up.
 * - A peer that waits to be declared in sync may have been detached, or have missed an epoch, unnoticed by this node;
 *   catch-up.ts then declares it again.
 * - A replica is *detached* if its leader is silent for a second and a half, or if a connection from the leader broke.
 *   It may then be promoted and serve degraded reads, but no `nearest` reads.
 */
import type { HeartbeatAnswer, HeartbeatNews, SlotBits } from '../../store/index.js';
import type { WorkerEnv } from './env.js';
import type { Peers } from './peers.js';
import { eitherBits, noSlots } from './slot-bits.js';

/** A peer that is silent for longer may be lost. */
const LATE_MS = 1_000;
const SILENT_MS_MAX = 1_500;

export interface HeartbeatListener {
  /** A peer has sent a heartbeat that may be news. */
  readonly onHeard: (number: number) => void;
  readonly onEpoch: (epoch: number, number: number) => void;
  /** A peer was not declared in sync in some slot. */
  readonly onLacking: (number: number) => void;
}

export class Heartbeats {
  /** Each peer's last answer on its latest link. */
  readonly #answers = new Map<number, HeartbeatAnswer>();
  readonly #silent = new Set<number>();
  /** Each peer's last heartbeat that detachSilent() has seen. A later one may have reached any worker. */
  readonly #heardAtMs = new Map<number, number>();
  /** Some peer is late with a heartbeat or an answer. */
  isAnyLate = false;

  constructor(
    private readonly env: WorkerEnv,
    private readonly peers: Peers,
    private readonly listener: HeartbeatListener,
  ) {
    env.native.beginHeartbeats(BigInt(`0x${env.self.incarnation}`));
  }

  /** Incarnation of a peer's arena; undefined until the peer has answered on the present link. */
  incarnationOf(number: number): string | undefined {
    const answer = this.#answers.get(number);
    return answer !== undefined && this.#isOfPresentLink(answer) ? answer.incarnation.toString(16) : undefined;
  }

  /** Slots whose leaders have sent this node all their items in this epoch, and cannot declare it in sync. */
  withheldIn(epoch: number): SlotBits {
    const sets = [...this.#answers.values()].flatMap((answer) => (answer.epoch === epoch ? [answer.withheld] : []));
    return sets.reduce(eitherBits, noSlots(this.env.arena.slots));
  }

  /** A peer may have a new link, which gets its first heartbeat at once. */
  dialed(number: number, connection: number): void {
    if (this.peers.linkTo(number)?.connection === connection) this.#answers.delete(number);
    this.tick();
  }

  tick(): void {
    const late = this.env.native.pulse();
    this.isAnyLate = late !== undefined;
    for (const number of late?.silent ?? []) {
      this.env.log('link-silent', { peer: number });
      this.peers.linkTo(number)?.hangUp();
    }
  }

  /** Detaches this node's replicas of slots whose leaders have gone silent. */
  detachSilent(numbers: readonly number[]): void {
    const nowMs = this.env.monoMs();
    for (const number of numbers) {
      if (nowMs - (this.#heardAtMs.get(number) ?? Number.NEGATIVE_INFINITY) <= LATE_MS) continue;
      const { heardAtMs } = this.env.native.peerNews(number);
      if (heardAtMs > 0) this.#heardAtMs.set(number, heardAtMs);
      const silentMs = heardAtMs > 0 ? nowMs - heardAtMs : 0;
      if (silentMs > LATE_MS) this.isAnyLate = true;
      if (silentMs <= SILENT_MS_MAX) this.#silent.delete(number);
      else if (!this.#silent.has(number)) {
        this.#silent.add(number);
        this.env.native.detach(number);
        this.env.log('peer-silent', { peer: number });
      }
    }
  }

  hear({ heard, answers }: HeartbeatNews): void {
    for (const { nodeNumber, epoch } of heard) {
      this.listener.onHeard(nodeNumber);
      this.listener.onEpoch(epoch, nodeNumber);
    }
    for (const answer of answers) {
      const { nodeNumber, epoch } = answer;
      if (answer.isEmptied) this.env.log('peer-empty', { peer: nodeNumber });
      if (!this.#isOfPresentLink(answer)) continue;
      this.#answers.set(nodeNumber, answer);
      this.listener.onEpoch(epoch, nodeNumber);
      if (answer.isLacking && epoch === this.env.arena.epoch()) this.listener.onLacking(nodeNumber);
    }
  }

  #isOfPresentLink({ nodeNumber, connection }: HeartbeatAnswer): boolean {
    return this.peers.linkTo(nodeNumber)?.connection === connection;
  }
}
