/**
 * Sends this node's items of some slots to another node, which must catch up, or has asked for them (PULL).
 *
 * The engine walks, sends the batches and counts their responses (native/server/streams/streams.h). This class orders
 * one *run* after the other, each at the speed that the pace allows (pace.ts), and decides what follows a refusal.
 * Items are applied by version, so sending one twice does no harm.
 *
 * Every run begins with a probe. So a stream ends only after the receiver has responded to a frame, even if there is no
 * item to send. The receiver then has this node's clear marks (docs/internals/replication.md, rule 16).
 */
import { Status } from '../../protocol/index.js';
import type { Portion, WalkPosition } from '../../store/index.js';
import type { WorkerEnv } from './env.js';
import { FULL_SPEED, type Lane, URGENT_SPEED } from './pace.js';
import type { PeerResponse } from './peer-frames.js';
import { LINK_LOST, type PeerLink } from './peers.js';

/** Rest after a BUSY response. The receiver's lock is held, or its memory is short; that may be over by then. */
const BUSY_REST_MS = 100;
/** How often the walk goes back to the same position after a BUSY response. */
const BUSY_RESPONSES_MAX = 50;

const START: WalkPosition = { segment: 0, portion: 0, cursor: 0, records: 0 };
const isBefore = (a: WalkPosition, b: WalkPosition): boolean =>
  (a.segment - b.segment || a.portion - b.portion || a.cursor - b.cursor) < 0;

/** `stale`: the receiver is in another epoch, or does not expect these slots from this node. */
export type StreamEnd = 'done' | 'lost' | 'stale' | 'refused';

export interface StreamOptions {
  readonly link: PeerLink;
  readonly epoch: number;
  readonly portions: readonly Portion[];
  /** Send only the items that have hits. */
  readonly isHotOnly?: boolean;
  /** See StreamOrder. */
  readonly replicatedAfterMs?: number | undefined;
  /** The pace of a move. */
  readonly lane?: Lane;
  /** Calls wait for these items. Not for moves. */
  readonly isUrgent?: boolean;
  /** Whether a run that begins now must leave the receiver a round trip for an earlier request. */
  readonly awaitsProbe?: () => boolean;
  readonly onEnd: (end: StreamEnd) => void;
}

export class ItemStream {
  #at = START;
  /** The id of the run under way; 0: there is none. */
  #run = 0;
  /** BUSY responses since the walk last got further, and when it may go on. */
  #busy = { responses: 0, untilMs: 0 };
  #isEnded = false;
  bytes = 0;
  items = 0;

  constructor(
    private readonly env: Pick<WorkerEnv, 'monoMs' | 'native'>,
    private readonly options: StreamOptions,
  ) {}

  /** Items and tombstones sent. Unlike `items`, this counts none twice if the walk went back. */
  get records(): number {
    return this.#at.records;
  }

  /** Begins a run if one is due. Call it with every tick: the stream is not told when a pause or a rest ends. */
  pump(): void {
    const { link, epoch, portions, isHotOnly = false, isUrgent, lane, awaitsProbe, replicatedAfterMs } = this.options;
    if (this.#isEnded || this.#run !== 0 || this.env.monoMs() < this.#busy.untilMs) return;
    const speed = lane !== undefined ? lane.speed() : isUrgent ? URGENT_SPEED : FULL_SPEED;
    if (speed === undefined) return;
    const order = { ...speed, epoch, portions, isHotOnly, awaitsProbe: awaitsProbe?.() ?? false, from: this.#at };
    this.#run = link.stream({ ...order, replicatedAfterMs }, (response) => this.#onRunEnd(response));
  }

  /** Stops without calling `onEnd`. */
  stop(): void {
    this.#isEnded = true;
    if (this.#run !== 0) this.env.native.stopStream(this.options.link.connection, this.#run);
  }

  #onRunEnd({ status, report }: PeerResponse): void {
    this.#run = 0;
    if (this.#isEnded) return;
    if (report !== undefined) {
      if (isBefore(this.#at, report.next)) this.#busy.responses = 0;
      this.#at = report.next;
      this.items += report.items;
      this.bytes += report.bytes;
      this.options.lane?.ran(report);
    }
    if (status === Status.OK) {
      if (report?.isComplete === true) this.#end('done');
      else this.pump();
    } else if (status === Status.BUSY && this.#busy.responses < BUSY_RESPONSES_MAX) {
      this.#busy = { responses: this.#busy.responses + 1, untilMs: this.env.monoMs() + BUSY_REST_MS };
    } else {
      this.#end(status === LINK_LOST ? 'lost' : status === Status.STALE ? 'stale' : 'refused');
    }
  }

  #end(end: StreamEnd): void {
    this.#isEnded = true;
    this.options.onEnd(end);
  }
}
