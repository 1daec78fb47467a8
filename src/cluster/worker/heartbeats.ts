/**
 * Every half second, and when an epoch begins, each link carries a heartbeat, which is answered.
 *
 * The heartbeat tells the receiver
 * - that the sender lives;
 * - the watermark: "you have every write that I made before W". If the receiver takes over, it asks the other copies
 *   only for younger items (docs/internals/replication.md, rule 38). Writes in flight to the receiver, or missed by it,
 * hold W
 *   back;
 * - whether it has all that the sender wrote in earlier epochs (docs/internals/replication.md, rule 36).
 *
 * The answer tells the sender
 * - that the link lives. A link whose heartbeat stays unanswered is hung up: a connection can be half open for minutes
 *   before TCP notices, and quorum writes would wait for it;
 * - the incarnation of the receiver's arena. A new incarnation needs a full resync (NativeWorker.meet);
 * - whether the receiver waits to be declared in sync. It may have been detached, or have missed an epoch, unnoticed by
 *   the sender; catch-up.ts then declares it again;
 * - the *withheld* slots: the receiver leads them, and would declare the sender in sync if it had no hidden items there
 *   (docs/internals/replication.md, rule 66).
 *
 * Both carry readings of the nodes' clocks (clocks.ts).
 *
 * A replica is *detached* if its leader is silent for a second and a half, or if a connection from the leader broke. It
 * may then be promoted and serve degraded reads, but no `nearest` reads.
 */
import type { ControlFrame, SlotBits } from '../../store/index.js';
import type { Clocks } from './clocks.js';
import type { WorkerEnv } from './env.js';
import { type Heartbeat, heartbeatAnswer, heartbeatFrame, INCARNATION_BYTES, readHeartbeat } from './peer-frames.js';
import type { PeerLink, Peers } from './peers.js';
import { bothBits, eitherBits, isNoSlot, noSlots } from './slot-bits.js';
import { SlotSets } from './survey.js';

const HEARTBEAT_MS = 500;
/** A tick may come so much earlier than half a second after the one before. */
const EARLY_MS_MAX = 10;
/** A peer that is silent for longer may be lost. */
const LATE_MS = 1_000;
const SILENT_MS_MAX = 1_500;
/** More than a stall of a busy machine; a member that is silent for longer is about to be declared away. */
const UNANSWERED_MS_MAX = 5_000;

export interface HeartbeatNews {
  readonly onEpoch: (epoch: number, number: number) => void;
  /** A peer was not declared in sync in some slot. */
  readonly onLacking: (number: number) => void;
}

interface Beat {
  nextAtMs: number;
  /** When the oldest unanswered heartbeat was sent. */
  unansweredSinceMs: number | undefined;
  /** The link to which all of this applies. */
  readonly link: PeerLink;
  /** The newest epoch in which the peer has answered. */
  epoch: number;
  /** Incarnation of the peer's arena; undefined until the peer has answered on this link. */
  incarnation: string | undefined;
  /** The withheld slots of its last answer. */
  withheld?: SlotBits;
}

export class Heartbeats {
  readonly #beats = new Map<number, Beat>();
  readonly #silent = new Set<number>();
  /** Each peer's last heartbeat that detachSilent() has seen. A later one may have reached any worker. */
  readonly #heardAtMs = new Map<number, number>();
  #incarnation: { readonly drops: number; readonly text: string } | undefined;
  /** The slots' states at the last heartbeat. All peers ask, and the states seldom change in between. */
  #sets: SlotSets | undefined;
  /** Some peer is late with a heartbeat or an answer. */
  isAnyLate = false;

  constructor(
    private readonly env: WorkerEnv,
    private readonly peers: Peers,
    private readonly clocks: Clocks,
    private readonly news: HeartbeatNews,
  ) {}

  /** Incarnation of a peer's arena; undefined until the peer has answered on the present link. */
  incarnationOf(number: number): string | undefined {
    const beat = this.#beats.get(number);
    return beat !== undefined && beat.link === this.peers.linkTo(number) ? beat.incarnation : undefined;
  }

  /** Slots whose leaders have sent this node all their items in this epoch, and cannot declare it in sync. */
  withheldIn(epoch: number): SlotBits {
    const sets = [...this.#beats.values()].flatMap((beat) =>
      beat.epoch === epoch && beat.withheld ? [beat.withheld] : [],
    );
    return sets.reduce(eitherBits, noSlots(this.env.arena.slots));
  }

  tick(): void {
    const nowMs = this.env.monoMs();
    this.isAnyLate = false;
    const due: Beat[] = [];
    for (const number of this.peers.linked) {
      const beat = this.#beatOf(number, this.peers.linkTo(number) as PeerLink);
      if (beat.unansweredSinceMs !== undefined && nowMs - beat.unansweredSinceMs > LATE_MS) this.isAnyLate = true;
      if (beat.unansweredSinceMs !== undefined && nowMs - beat.unansweredSinceMs > UNANSWERED_MS_MAX) {
        this.env.log('link-silent', { peer: number });
        this.peers.linkTo(number)?.hangUp();
      } else if (nowMs >= beat.nextAtMs || this.#isEpochNews(beat)) {
        beat.nextAtMs = nowMs + HEARTBEAT_MS - EARLY_MS_MAX;
        due.push(beat);
      }
    }
    if (due.length > 0) this.#sendAll(due);
  }

  /** Whether to announce the epoch at once: the peer has not responded in it, and no heartbeat is in flight. */
  #isEpochNews({ epoch, unansweredSinceMs }: Beat): boolean {
    return unansweredSinceMs === undefined && epoch < this.env.arena.epoch();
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

  /** Takes a peer's heartbeat and returns the answer; undefined if the frame is malformed. */
  receive(frame: ControlFrame): Buffer | undefined {
    const beat = readHeartbeat(frame.extras, frame.key.toString());
    if (beat === undefined) return undefined;
    // In a later epoch the sender may lead fewer slots, and its watermark covers only those that it leads.
    const isOfThisEpoch = beat.epoch === this.env.arena.epoch();
    const watermarkMs = isOfThisEpoch ? beat.watermarkMs : this.env.native.peerNews(frame.nodeNumber).watermarkMs;
    this.env.native.heard(frame.nodeNumber, BigInt(`0x${beat.incarnation}`), watermarkMs);
    if (isOfThisEpoch && beat.hasAllBefore) this.env.native.noteProven(frame.nodeNumber, beat.epoch);
    if (this.incarnationOf(frame.nodeNumber) === undefined) this.clocks.heard(frame.nodeNumber, beat.clocks);
    this.news.onEpoch(beat.epoch, frame.nodeNumber);
    this.#sets = SlotSets.read(this.env.native, this.#sets);
    const { hidden } = this.#sets;
    const isWithholding = beat.readsWithheld && !isNoSlot(hidden);
    const withheld = isWithholding ? bothBits(hidden, this.env.native.peerBits(frame.nodeNumber).synced) : undefined;
    const answer = {
      epoch: this.env.arena.epoch(),
      incarnation: this.#ownIncarnation(),
      isLacking: !isNoSlot(this.#sets.lacking),
      clocks: this.clocks.read(),
    };
    return heartbeatAnswer(frame.requestId, answer, withheld);
  }

  /** The incarnation changes when the node drops its items, so leaders resync it in full (rule 46). */
  #ownIncarnation(): string {
    const drops = this.env.native.drops();
    if (this.#incarnation?.drops !== drops) {
      const incarnation = BigInt(`0x${this.env.self.incarnation}`) ^ BigInt(drops);
      this.#incarnation = { drops, text: incarnation.toString(16).padStart(16, '0') };
    }
    return this.#incarnation.text;
  }

  #beatOf(number: number, link: PeerLink): Beat {
    let beat = this.#beats.get(number);
    if (beat === undefined || beat.link !== link) {
      beat = { nextAtMs: 0, unansweredSinceMs: undefined, link, epoch: 0, incarnation: undefined };
      this.#beats.set(number, beat);
      this.clocks.forget(number);
    }
    return beat;
  }

  /** Makes all frames first: sending wakes the I/O thread, and the other native calls would wait for its lock. */
  #sendAll(beats: readonly Beat[]): void {
    const { native } = this.env;
    const [epoch, incarnation, clocks] = [this.env.arena.epoch(), this.#ownIncarnation(), this.clocks.read()];
    const frames = beats.map(({ link: { number } }) => {
      const watermarkMs = native.watermarkMs(number);
      return heartbeatFrame({ epoch, incarnation, clocks, watermarkMs, hasAllBefore: native.hasAllBefore(number) });
    });
    for (let at = 0; at < beats.length; at++) this.#send(beats[at] as Beat, frames[at] as Buffer);
  }

  #send(beat: Beat, frame: Buffer): void {
    const { number } = beat.link;
    const sentAtMs = this.env.monoMs();
    beat.unansweredSinceMs ??= sentAtMs;
    beat.link.send(frame, ({ extras, value }) => {
      // An answer that never comes, because the link was lost, has no extras.
      const answer = readHeartbeat(extras, value.toString('utf8', 0, INCARNATION_BYTES));
      if (answer === undefined) return;
      beat.withheld = value.subarray(INCARNATION_BYTES);
      this.clocks.answered(number, answer.clocks, sentAtMs);
      this.#onAnswer(number, beat, answer);
    });
  }

  #onAnswer(number: number, beat: Beat, answer: Heartbeat): void {
    beat.unansweredSinceMs = undefined;
    if (this.env.native.meet(number, BigInt(`0x${answer.incarnation}`))) this.env.log('peer-empty', { peer: number });
    beat.incarnation = answer.incarnation;
    beat.epoch = answer.epoch;
    this.news.onEpoch(answer.epoch, number);
    if (answer.isLacking && answer.epoch === this.env.arena.epoch()) this.news.onLacking(number);
  }
}
