/**
 * The pipeline of one node: requests that are written but not yet handed to the socket (the batch), and all calls that
 * wait for a response (pending). It knows no socket and no timer, and outlives every connection to its node.
 *
 *   append ─▶ buffer ▒▒▒▒▒▒▒▒░░░░░     frames are written one after the other; those of a tick go out in one write,
 *              sent ──┘ batch ┘        later ones gather while a write is under way or there is no connection
 *
 * window/window.ts decides when a call enters the batch, and flusher.ts when a batch is written.
 * A call whose frame was not handed to the socket has provably not run.
 */

import {
  FEATURES,
  Feature,
  FOLLOWS_BYTES,
  Hint,
  Limit,
  Opcode,
  Purpose,
  REPORT_BYTES_MAX,
  RESPONSE_HEADER_BYTES,
  Status,
} from '../../protocol/index.js';
import { type Deadlines, SILENT_MS_MIN, SWEEP_MS } from '../base/deadlines.js';
import { HengeError } from '../base/errors.js';
import type { Key } from '../base/key.js';
import { type Begun, Call, FrameBuffer, Mark, type Reject, type Resolve } from '../calls/call.js';
import { Refusals } from '../calls/refusals.js';
import type { Draft } from '../calls/request.js';
import type { Destination } from '../calls/request-error.js';
import {
  complete,
  deadlineError,
  errorOf,
  fullError,
  isOutOfTurn,
  isPlainBytes,
  REFUSALS,
  unreachableError,
} from '../calls/response.js';
import type { SharedReads } from '../calls/shared-reads.js';
import { type Flushed, Flusher, HOLD_MS_MAX } from './flusher.js';
import { EXTRAS_LENGTH_AT, type FrameSink, HINTS_AT, ID_AT, STATUS_AT, type ValueSink } from './frame-reader.js';
import { roomFor, writeDeadline, writeFollows, writeFrame } from './frame-writer.js';
import { Vitals } from './health.js';
import { PendingCalls } from './pending.js';
import { REPORT_ID, ReadReports } from './read-reports.js';
import { isRenewal, type UnsentRenewal } from './renewal.js';
import { REQUIRED_FEATURES } from './required-features.js';
import { MEDIUM_BYTES } from './window/ticket.js';
import { type Sender, Window, type WindowSettings } from './window/window.js';

/** Writes to the node, in order. The connection calls `written` when the kernel has everything. */
export type Transport = (parts: readonly Buffer[]) => void;

export interface PipelineEvents {
  /** The node responded with MOVED (with its epoch), BUSY, NOT_READY or NOT_IN_SYNC: the request did not run. */
  refused(call: Call, status: number, epoch: number): void;
  /** The node pushed a frame (request id 0). It is valid only during this call. */
  pushed(frame: Buffer): void;
  /** The node runs no further requests from this connection, and has responded to all that it ran. */
  dismissed(): void;
  /** Takes back a call that has waited for the window, if its slot has moved meanwhile. */
  rerouted(call: Call): boolean;
  /** A write has left the window. Reads may have passed it, and later ones must not share their requests. */
  writeReleased(): void;
  /** These calls are about to be written, and their marks leave their levels open. */
  levelsDue(calls: readonly Call[]): void;
}

/** Holds a batch of 64 requests of a kilobyte; larger frames get a frame buffer of their own. */
const FRAME_BUFFER_BYTES = 128 * 1_024;
/** Frame buffers kept for reuse: as many as a full socket and its responses keep busy. */
const SPARE_BUFFERS_MAX = 8;
/** With fewer responses, the second write that `framesAtOnce` causes costs more than the wait that it saves. */
const SPLIT_FRAMES_MIN = 32;
/** More responses do not wait for those of other nodes, so that the reader's buffer stays small. */
const GATHERED_BYTES_MAX = 32 * 1_024;
/** The kernel may take a larger write in pieces, one in each iteration of the event loop. */
const UPLOAD_BYTES_MIN = 16 * 1_024;
/** A call does not wait for others if its deadline is shorter than so many iterations of the event loop. */
const GATHER_ITERATIONS_MIN = 4;
/** Beyond this share of a limit, a key gets only a few more writes, and leaves the rest to others. */
const NEARLY_FULL = 7 / 8;
const KEY_WRITES_MIN = 64;
/** A request that was refused more often waits for the cluster, so progress does not restore its whole deadline. */
const RENEWED_ATTEMPTS_MAX = 3;

export const bySequence = (a: Call, b: Call): number => (a.sequence - b.sequence) | 0;

/** A write whose leader was replaced is in doubt like one that was lost with its leader. */
function statusOf(bytes: Buffer, at: number): number {
  const status = bytes[at + STATUS_AT] as number;
  const isReplaced = status === Status.NOT_ENOUGH_REPLICAS && ((bytes[at + HINTS_AT] as number) & Hint.REPLACED) !== 0;
  return isReplaced ? Status.IN_DOUBT : status;
}

/** For a write that another call has taken over. */
function noteFirstResponse(first: Call, frame: Buffer): void {
  const status = statusOf(frame, 0);
  const isUnrun = REFUSALS.has(status) || isOutOfTurn(first, status, frame[HINTS_AT] as number);
  if (first.doubt !== undefined && status !== Status.IN_DOUBT)
    first.doubt.response = isUnrun ? 'unrun' : Buffer.from(frame);
}

export class Pipeline implements FrameSink, Flushed, Sender {
  /** Largest value that the node accepts; before the first hello, the protocol's limit. */
  valueBytesMax: number = Limit.VALUE_BYTES_MAX;
  /** The node, as errors name it. */
  destination: Destination | undefined;
  /** Bits of `Feature` that the present connection agreed on. */
  features: number = FEATURES;
  /** The node has other copies to wait for when it writes. */
  hasReplicas = false;
  /** How long the oldest write in flight has waited for them, as of the last sweep. */
  replicaWaitMs = 0;
  /** No open call has an earlier deadline. */
  dueAt = Number.POSITIVE_INFINITY;
  /** Set when there will never be a connection again: every new call fails with it. */
  refusal: (() => HengeError) | undefined;
  readonly vitals: Vitals;
  readonly window: Window;
  /** Least time to wait for an unreachable node, because another node may take its place. */
  timeoutMsMin = 0;
  /** Why there is no connection. */
  lostBy: HengeError | undefined;
  /** Called before a call is taken that may have to wait for a connection. */
  onDemand: (() => void) | undefined;

  readonly #pending: PendingCalls;
  readonly #reports = new ReadReports();
  readonly #refusals = new Refusals();
  /** Made once, since each call gets a copy with its own key. */
  readonly #fullErrors = new Map<string, HengeError>();

  #buffer = new FrameBuffer(FRAME_BUFFER_BYTES);
  #spare: FrameBuffer[] = [];
  /** The batch: whole parts of earlier frame buffers, then [#batchStart, end) of the current frame buffer. */
  #parts: Buffer[] = [];
  #batchStart = 0;
  #batchBytes = 0;
  #sequence = 0;
  #batchSequence = 0;
  /** The last reading of the clock. Deadlines count from it, since a reading for each call would cost too much. */
  #clockMs = 0;
  #steadyMs = 0;
  /** Number of the latest calls that have used that reading without making it. */
  #untimed = 0;
  #isFlushScheduled = false;
  /** When the first frame of the batch was written, with the time that its call had left. */
  #batchBeganAt = 0;
  /** The batch has a retry, or a call with a short deadline. */
  #isHurried = false;
  #hasQuickRequest = false;
  /** The features that the batch may need. Every first try can do with the required ones. */
  #batchFeatures = REQUIRED_FEATURES;
  /** The calls of the batch for `levelsDue`. */
  readonly #openLevels: Call[] = [];
  isQuickBatch = false;
  wave: Flushed['wave'] = 'responded';
  /** The renewals in the batch. They wait for no iteration of the event loop. */
  #renewals: Map<Call, UnsentRenewal> | undefined;

  #transport: Transport | undefined;
  #isWriting = false;
  /** The node has responded with MOVED since calls began to wait for the window. */
  #hasRedirected = false;
  /** The write under way is large, so the node may be waiting for this process. */
  #isUploading = false;
  isHeldBack = false;
  /** A backlog of responses is being read (routing/backlog.ts). No call is failed meanwhile. */
  hasBacklog = false;

  constructor(
    private readonly limits: WindowSettings,
    private readonly deadlines: Deadlines,
    private readonly events: PipelineEvents,
    private readonly flusher = new Flusher(deadlines),
  ) {
    this.vitals = new Vitals(deadlines);
    this.window = new Window(this, limits, deadlines);
    this.#pending = new PendingCalls(limits.inFlightMax);
  }

  get inFlight(): number {
    return this.#pending.count;
  }

  /** Number of calls whose callers are still waiting. */
  get awaited(): number {
    return this.#pending.calls.reduce(
      (count, call) => count + (call === undefined || call.isSettled ? 0 : 1),
      this.window.waiting.count,
    );
  }

  awaitsReport(bytes: number): boolean {
    return bytes <= REPORT_BYTES_MAX && this.#pending.calls.some((call) => call?.opcode === Opcode.OPERATE);
  }

  /** Half of a limit is used up. A call with many keys then waits for responses before it sends more. */
  get isCrowded(): boolean {
    return 2 * this.#batchBytes >= this.limits.unsentBytesMax || 2 * this.inFlight >= this.limits.inFlightMax;
  }

  /** Whether a key with so many writes in flight may add one. If not, it waits instead of failing with QUEUE_FULL. */
  hasRoomBehind(writes: number): boolean {
    const { unsentBytesMax, inFlightMax } = this.limits;
    if (this.#batchBytes >= NEARLY_FULL * unsentBytesMax) return false;
    const inFlight = Math.max(this.inFlight, writes);
    return inFlight < NEARLY_FULL * inFlightMax || writes < Math.min(KEY_WRITES_MIN, (inFlightMax - inFlight) / 2);
  }

  /**
   * Writes the request into the batch, and returns a promise of its result. `begun` gets the call that serves it.
   *
   * Hot path: one promise with its two functions and one Call are allocated; the frame is written once, in place.
   * @throws HengeError INVALID_KEY, VALUE_TOO_LARGE
   */
  append(draft: Draft, shared?: SharedReads, begun?: Begun): Promise<unknown> {
    const room = roomFor(draft);
    const isTight =
      !this.#pending.makeRoom() || this.#batchBytes >= this.limits.unsentBytesMax || this.window.waiting.singles > 0;
    if (isTight || this.#transport === undefined || this.isHeldBack || this.refusal !== undefined) {
      this.onDemand?.();
      const refusal = this.#refusalOf(draft, room);
      if (refusal !== undefined) return this.#refusals.add(refusal, draft, this.destination);
    }
    if (this.#buffer.end + room > this.#buffer.bytes.length) this.#nextBuffer(room);
    const buffer = this.#buffer;
    const id = this.#pending.nextId();
    const bytes = writeFrame(buffer, draft, id, this.valueBytesMax);
    const joined = shared?.join(draft, buffer, buffer.end, begun);
    if (joined !== undefined) return joined;

    if (this.#batchBytes === 0 || !this.#isFlushScheduled) this.readClock();
    else this.#untimed++;
    if (this.#isShort(draft.deadlineMs)) this.#isHurried = true;
    // The executor runs at once.
    let resolve!: Resolve;
    let reject!: Reject;
    const promise = new Promise<unknown>((succeed, fail) => {
      resolve = succeed;
      reject = fail;
    });
    const call = new Call(draft, this.#clockMs + draft.deadlineMs, buffer, resolve, reject);
    draft.tracker?.attach(call);
    if (this.#passesWindow(call, draft, bytes)) this.#commit(call, id);
    if (isRenewal(draft)) this.#renewals = (this.#renewals ?? new Map()).set(call, { result: promise });
    shared?.add(call);
    if (begun !== undefined) begun(call);
    return promise;
  }

  #isShort(deadlineMs: number): boolean {
    return deadlineMs < GATHER_ITERATIONS_MIN * (this.deadlines.slowIterationMs || HOLD_MS_MAX);
  }

  /** For a new call, whose frame is at the end of its buffer. */
  #passesWindow(call: Call, draft: Draft, bytes: number): boolean {
    call.start = call.buffer.end;
    call.bytes = bytes;
    call.pipeline = this;
    if (isRenewal(draft) || this.window.admit(call, draft.bulk, draft.deadlineMs, this.#steadyMs)) return true;
    if (this.#untimed > 0) this.#untimed--;
    call.deadlineAt = this.readClock() + draft.deadlineMs;
    return false;
  }

  /** Calls `run` right before the renewal with this result is first written; never if it goes another way. */
  beforeRenewal(result: Promise<unknown>, run: () => void): void {
    for (const renewal of this.#renewals?.values() ?? []) if (renewal.result === result) renewal.beforeWrite = run;
  }

  /** Takes a call whose frame was already written, for this node or another one. The call fails if there is no room. */
  adopt(call: Call): void {
    this.onDemand?.();
    const isNew = call.pipeline === undefined && call.attempts === 0 && !call.isPart;
    // The items of a bulk call wait in the window for room.
    const refusal =
      this.refusal?.() ?? (call.pacing?.bulk === undefined ? this.#lackOfRoom(isNew ? call.bytes : 0) : undefined);
    if (refusal !== undefined) {
      call.fail(refusal);
      return;
    }
    const { pacing, attempts } = call;
    const msLeft = this.deadlines.msLeft(call.deadlineAt, this.readClock());
    // The rest of a deadline would put a write that has waited in its key's queue into a further lane.
    const ownMs = (attempts === 0 ? call.tracker?.deadlineMs : undefined) ?? msLeft;
    const deadlineMs = pacing?.bulk !== undefined && attempts <= RENEWED_ATTEMPTS_MAX ? pacing.deadlineMs : ownMs;
    call.pacing = undefined;
    call.pipeline = this;
    this.#pending.makeRoom();
    if (this.window.admit(call, pacing?.bulk, deadlineMs, this.#steadyMs, ownMs - msLeft))
      this.#admit(call, !isNew || this.#isShort(msLeft), this.#clockMs);
  }

  sendWaiting(call: Call): void {
    if (this.#hasRedirected && call.pacing?.bulk !== undefined && this.events.rerouted(call)) return;
    this.#hasRedirected &&= this.window.waiting.count > 0;
    this.#pending.makeRoom();
    if (call.opcode !== Opcode.GET) this.events.writeReleased();
    this.#admit(call);
  }

  #admit(call: Call, isHurried = true, nowMs = this.readClock()): void {
    const room = call.bytes + FOLLOWS_BYTES;
    if (this.#buffer.end + room > this.#buffer.bytes.length) this.#nextBuffer(room);
    const buffer = this.#buffer;
    const id = this.#pending.nextId();
    this.#isHurried ||= isHurried;
    call.buffer.bytes.copy(buffer.bytes, buffer.end, call.start, call.start + call.bytes);
    buffer.view.setInt32(buffer.end + 8, id, true);
    writeDeadline(buffer.view, buffer.end, Math.max(1, this.deadlines.msLeft(call.deadlineAt, nowMs)));
    call.buffer = buffer;
    this.#commit(call, id);
    call.reportCallers();
  }

  /** After a long tick, untimed calls may have been made at its very end. So their deadlines count from there. */
  readClock(nowMs = this.deadlines.now()): number {
    const passedMs = nowMs - this.#clockMs;
    if (passedMs > SWEEP_MS && this.#untimed > 0) {
      for (const call of this.#pending.calls) {
        if (call === undefined || ((this.#sequence - call.sequence) | 0) > this.#untimed) continue;
        call.deadlineAt += passedMs;
        call.marks |= Mark.POSTPONED;
      }
    }
    this.#untimed = 0;
    this.#clockMs = nowMs;
    this.#steadyMs = this.deadlines.steady.at(nowMs);
    return nowMs;
  }

  #commit(call: Call, id: number): void {
    const buffer = call.buffer;
    call.id = id;
    call.start = buffer.end;
    if ((call.marks & Mark.NEEDS_ORDER) !== 0 && !this.#follow(call)) return;
    if ((call.marks & Mark.HAS_FIRST_TRY) !== 0) this.#batchFeatures |= Feature.REPEATS;
    if ((call.marks & (Mark.MUST_LAST | Mark.OF_LOCK)) !== 0) this.#openLevels.push(call);
    call.batchedAt = this.#steadyMs;
    call.issuedAt = this.#clockMs;
    this.dueAt = Math.min(this.dueAt, call.deadlineAt);
    if (call.pacing !== undefined) this.window.charge(call);
    call.sequence = this.#sequence;
    this.#sequence = (this.#sequence + 1) | 0;
    buffer.end += call.bytes;
    buffer.live++;
    if (this.#batchBytes === 0) this.#batchBeganAt = this.#clockMs;
    this.#batchBytes += call.bytes;
    if (this.vitals.timedId === 0 && call.isServedAtOnce) this.vitals.timedId = id;
    this.#hasQuickRequest ||= call.isServedAtOnce || call.isWrite;
    this.#pending.add(call);
    if (this.inFlight === 1) this.deadlines.start();
    this.#flushSoon();
  }

  /** False: the write goes back to its key's queue, since the request before it is not open on this connection. */
  #follow(call: Call): boolean {
    const earlier = call.tracker?.follows;
    const mayFollow = earlier === undefined || (earlier !== null && this.awaits(earlier));
    if (mayFollow) writeFollows(call, earlier?.id ?? 0);
    else call.handBack();
    return mayFollow;
  }

  /** Tells the node how reads of a key have ended. Near hits wait for the next request, and so cause no write. */
  report(key: Key, purpose: number, reads: number): void {
    if (!this.#takesReports) return;
    this.#reports.add(key, purpose, reads);
    if (purpose !== Purpose.NEAR_HITS) this.#flushSoon();
  }

  get #takesReports(): boolean {
    return (this.features & Feature.READ_REPORTS) !== 0;
  }

  get #hasUnsent(): boolean {
    return this.#batchBytes > 0 || this.#reports.bytes > 0;
  }

  #flushSoon(): void {
    if (this.#isFlushScheduled) return;
    this.#isFlushScheduled = true;
    this.flusher.schedule(this);
  }

  get isUrgent(): boolean {
    return (
      (this.#isHurried || this.#renewals !== undefined || this.#batchBytes >= UPLOAD_BYTES_MIN) && this.#isWritable
    );
  }

  get roundTripMs(): number {
    return this.vitals.roundTrip.usualMs;
  }

  get #isWritable(): boolean {
    return this.#transport !== undefined && !this.#isWriting && !this.isHeldBack;
  }

  endTick(nowMs: number): void {
    this.#isFlushScheduled = false;
    this.readClock(nowMs);
    this.#pending.rejuvenate();
  }

  /** Hands the batch to the connection, unless there is none or it is still writing the one before. */
  flush(nowMs: number): boolean {
    if (this.#isFlushScheduled) this.endTick(nowMs);
    if (!this.#isWritable) return false;
    if (this.#renewals !== undefined) for (const { beforeWrite } of this.#renewals.values()) beforeWrite?.();
    this.#renewals = undefined;
    if ((this.#batchFeatures & ~this.features) !== 0 && this.#refuseUnsupported()) this.#rewrite();
    this.#batchFeatures = REQUIRED_FEATURES;
    if (!this.#hasUnsent) return false;
    if (this.#openLevels.length > 0) this.events.levelsDue(this.#openLevels.splice(0));
    const hasCalls = this.#batchBytes > 0;
    if (hasCalls && nowMs - this.#batchBeganAt > SWEEP_MS) this.#updateDeadlines(nowMs);
    this.vitals.sent(nowMs, this.#owed);
    this.#isUploading = this.#batchBytes >= UPLOAD_BYTES_MIN;
    const parts = this.#parts;
    if (this.#reports.bytes > 0) parts.unshift(this.#reports.take());
    this.#parts = [];
    const buffer = this.#buffer;
    if (buffer.end > this.#batchStart) parts.push(buffer.bytes.subarray(this.#batchStart, buffer.end));
    this.#batchStart = buffer.end;
    this.#batchBytes = 0;
    this.#batchSequence = this.#sequence;
    this.#isWriting = true;
    this.isQuickBatch = this.#hasQuickRequest;
    this.#isHurried = this.#hasQuickRequest = false;
    this.#transport?.(parts);
    return hasCalls;
  }

  /** A node must not run a request whose caller has long given up. */
  #updateDeadlines(nowMs: number): void {
    const { calls } = this.#pending;
    // Until V8 has optimized such a rare function, an iterator would allocate an object for each index.
    for (let index = 0; index < calls.length; index++) {
      const call = calls[index];
      if (call === undefined || call.isSettled || !this.#isInBatch(call)) continue;
      writeDeadline(call.buffer.view, call.start, Math.max(1, this.deadlines.msLeft(call.deadlineAt, nowMs)));
    }
  }

  /** Judges the batch right before it is written, since its calls may be older than the hello. True: some failed. */
  #refuseUnsupported(): boolean {
    const refused = this.#open(false).filter(({ feature }) => feature !== 0 && (feature & this.features) === 0);
    for (const call of refused) call.fail(errorOf(Status.UNSUPPORTED, '', call));
    return refused.length > 0;
  }

  /** Writes only the renewals of the batch. The other calls stay in it, in their order. */
  flushRenewals(nowMs: number): void {
    const renewals = this.#renewals;
    if (renewals === undefined || !this.#isWritable) return;
    const calls = this.#open(false).every((call) => renewals.has(call)) ? [] : this.#takeBatch();
    for (const call of calls) if (renewals.has(call)) this.#admit(call);
    this.flush(nowMs);
    for (const call of calls) if (!renewals.has(call)) this.#admit(call);
  }

  /** Sets whether unsent requests are held back although there is a connection, because the node is suspect. */
  holdBack(isHeldBack: boolean): void {
    const isReleased = this.isHeldBack && !isHeldBack;
    this.isHeldBack = isHeldBack;
    if (isReleased && this.#hasUnsent) this.#flushSoon();
  }

  /** The kernel has taken everything that was written. */
  written(): void {
    if (this.#isUploading) this.vitals.silentSince = this.deadlines.now();
    this.#isUploading = false;
    this.#isWriting = false;
    if (this.#hasUnsent) this.#flushSoon();
  }

  /** A connection is ready: the node has greeted, and no request has been written yet. */
  attach(transport: Transport): void {
    this.#transport = transport;
    this.#isWriting = false;
    this.isHeldBack = false;
    this.vitals.received(0);
    this.vitals.timeouts = 0;
    // The new connection knows nothing of the requests that they follow.
    if (this.#open(false).some((call) => call.is(Mark.NEEDS_ORDER))) this.#rewrite();
    if (!this.#takesReports) this.#reports.clear();
    if (this.#hasUnsent) this.#flushSoon();
  }

  /** The connection is gone. Returns the calls that may have run on it; the others wait for the next connection. */
  detach(): Call[] {
    if (this.#transport === undefined) this.vitals.failedToConnect();
    else this.vitals.beginAbsence();
    this.#transport = undefined;
    this.#isWriting = false;
    return this.#take(true);
  }

  /** Removes and returns the calls that were never handed to a connection. */
  withdraw(): Call[] {
    this.#renewals = undefined;
    return [...this.#takeBatch(), ...this.window.withdraw()];
  }

  /** Handles a complete response. Hot path: allocates only what readResult does. */
  takeFrame(bytes: Buffer, view: DataView, at: number, end: number): boolean {
    const id = view.getInt32(at + ID_AT, true);
    const call = this.#pending.find(id);
    if (call === undefined || this.#isInBatch(call)) return this.#takeOther(id, bytes, at, end);
    const status = statusOf(bytes, at);
    const isRefusal = status !== Status.OK && REFUSALS.has(status);
    if (call.pacing !== undefined && !isRefusal && status !== Status.NOT_ENOUGH_REPLICAS)
      this.window.delivered(call, end - at, ((bytes[at + HINTS_AT] as number) & Hint.SERVER_BUSY) !== 0);
    if (call.doubt !== undefined && call.is(Mark.HAS_PARTS)) noteFirstResponse(call, bytes.subarray(at, end));
    this.#release(call, true);
    if (call.isSettled) return true;
    this.vitals.timeouts = 0;
    if (isRefusal) {
      this.#hasRedirected ||= status === Status.MOVED;
      call.detach();
      const epoch =
        status === Status.MOVED && end - at >= RESPONSE_HEADER_BYTES + 4 ? view.getUint32(at + 12, true) : 0;
      call.marks &= ~Mark.AWAITS_COPIES;
      if (status === Status.NOT_READY && ((bytes[at + HINTS_AT] as number) & Hint.LACKING) !== 0)
        call.marks |= Mark.AWAITS_COPIES;
      this.events.refused(call, status, epoch);
    } else if (
      status !== Status.OK &&
      call.is(Mark.NEEDS_ORDER) &&
      isOutOfTurn(call, status, bytes[at + HINTS_AT] as number)
    ) {
      call.handBack();
    } else complete(call, bytes, at, end);
    return true;
  }

  /**
   * If nearly all responses arrive together, the node is idle until their callers have made new calls, and then this
   * process is idle until the node has responded. So half of the callers go first, and both sides work at the same
   * time.
   */
  framesAtOnce(arrived: number, bytes: number): number {
    if (this.flusher.gathersResponses && bytes <= GATHERED_BYTES_MAX) return 0;
    return arrived >= SPLIT_FRAMES_MIN && 4 * arrived > 3 * this.#owed ? arrived >> 1 : arrived;
  }

  putOff(readRest: () => void): void {
    this.flusher.putOff(readRest);
  }

  /** Claims bytes that are the result as they stand, if only one caller waits for them. */
  claimValue(header: DataView): ValueSink | undefined {
    const id = header.getInt32(ID_AT, true);
    const call = this.#pending.find(id);
    if (call === undefined || this.isUnsent(call) || !isPlainBytes(call, header)) return undefined;
    return (value) => {
      if (this.#pending.find(id) !== call) return false;
      if (call.pacing !== undefined) this.window.delivered(call, RESPONSE_HEADER_BYTES + value.length);
      this.#release(call, true);
      if (call.isSettled) return true;
      this.vitals.timeouts = 0;
      call.succeed(value);
      return true;
    };
  }

  /**
   * Fails the calls whose deadline has passed. The indexes of sent calls stay taken while a response may still come.
   */
  expire(): void {
    this.replicaWaitMs = 0;
    // A busy app has often read all responses, and filled the next batch.
    if (this.#owed > 0 || this.dueAt <= this.deadlines.polledAt) this.#expireCalls();
    this.window.sweep();
  }

  #expireCalls(): void {
    const { polledAt, isBehind } = this.deadlines;
    const steadyMs = this.deadlines.steady.now();
    let isBatchThinner = false;
    this.dueAt = Number.POSITIVE_INFINITY;
    const { calls } = this.#pending;
    for (let index = 0; index < calls.length; index++) {
      const call = calls[index];
      if (call === undefined || call.isSettled) continue;
      this.dueAt = Math.min(this.dueAt, call.deadlineAt);
      if (steadyMs - call.batchedAt > this.replicaWaitMs && this.hasReplicas && call.isWrite && !this.isUnsent(call))
        this.replicaWaitMs = steadyMs - call.batchedAt;
      if (call.deadlineAt > polledAt) continue;
      if (call.pacing !== undefined) this.window.renew(call);
      if (!this.isOverdue(call.deadlineAt, call.is(Mark.POSTPONED))) continue;
      const isUnsent = this.isUnsent(call);
      call.fail(deadlineError(call, isUnsent, this.lostBy));
      this.#renewals?.delete(call);
      isBatchThinner ||= isUnsent;
      // A call that waits for replicas counts only if their leader is silent or slow itself. An overloaded node needs
      // no breaker, which would move its reads to other busy nodes.
      const isLeaderSlow = call.isServedAtOnce || this.vitals.isTooSlowFor(call);
      const isShortened = call.is(Mark.SHORTENED) || this.window.hasShortened(call);
      const isOwnDelay = isLeaderSlow && !isShortened && (!this.window.isOverloaded || this.isHeldBack);
      if (!isUnsent && isOwnDelay && (!isBehind || this.isHeldBack)) this.vitals.timedOut();
    }
    if (isBatchThinner) this.#rewrite();
  }

  fillsLink(steadyMs: number): boolean {
    return this.window.fillsLink(this.#pending.calls, steadyMs);
  }

  /** Whether a caller must be failed. A grace period is of no use if the node is down or silent. */
  isOverdue(deadlineAt: number, isPostponed = false): boolean {
    const { deadlines } = this;
    if (this.hasBacklog) return false;
    if (this.lostBy !== undefined || this.#silentMs >= SILENT_MS_MIN) return deadlineAt <= deadlines.polledAt;
    return isPostponed ? deadlines.isOverdue(deadlineAt) : deadlines.isLongOverdue(deadlineAt);
  }

  /** The real time for which the node had owed a response and sent nothing, at the last poll. */
  get #silentMs(): number {
    const isWaitingForNode = this.#owed > 0 && (!this.#isUploading || this.isHeldBack);
    return isWaitingForNode ? this.deadlines.polledAt - this.vitals.silentSince : 0;
  }

  /** See Vitals.ignoredMs. Only for sweeps. */
  ignoredMs(): number {
    const isQuick = (call: Call | undefined): boolean =>
      call !== undefined && !this.isUnsent(call) && (call.opcode === Opcode.NOOP || call.isOrdinaryRead);
    return this.#owed === 0 ? 0 : this.vitals.ignoredMs(() => !this.#isUploading && this.#pending.calls.some(isQuick));
  }

  /** Bytes of the largest request in flight. The node can send no response while that is on its way. */
  get largestSentBytes(): number {
    return this.#pending.calls.reduce(
      (bytes, call) => (call === undefined || this.isUnsent(call) ? bytes : Math.max(bytes, call.bytes)),
      0,
    );
  }

  /** Whether a response to this request may still come. */
  awaits(call: Call): boolean {
    return this.#pending.find(call.id) === call;
  }

  /** A write has failed at its deadline, and may still be on its way. */
  get hasAbandonedWrite(): boolean {
    return this.#pending.calls.some((call) => call?.isSettled && call.isWrite);
  }

  /** True if a call has been overdue for `silenceMs`, and nothing at all has arrived in that time. */
  isSilent(nowMs: number, silenceMs: number): boolean {
    if (this.quietMs(nowMs) < silenceMs) return false;
    return this.#pending.calls.some(
      (call) => call?.isSettled && this.deadlines.polledAt - call.deadlineAt >= silenceMs,
    );
  }

  /** How long the node has owed a response and sent nothing; 0 if it owes none. */
  quietMs(nowMs: number): number {
    return this.#transport === undefined || this.#owed === 0 ? 0 : this.vitals.quietMs(nowMs);
  }

  /** Makes new calls of the sent ones that `isWanted` selects, to be sent elsewhere. Late responses are ignored. */
  takeOver(isWanted: (call: Call) => boolean): Call[] {
    const calls = this.#open(true).filter(isWanted);
    for (const call of calls) if (call.pacing !== undefined) this.window.renew(call);
    return calls.map((call) => call.takeOver());
  }

  /** The sent calls (or the unsent ones) whose callers are still waiting. */
  waiting(isSent: boolean): Call[] {
    const behind = isSent ? [] : this.window.waiting.all().map(({ call }) => call);
    return [...this.#open(isSent), ...behind.filter(({ isSettled }) => !isSettled)];
  }

  #open(isSent: boolean): Call[] {
    const { calls } = this.#pending;
    return calls.filter((call): call is Call => call?.isSettled === false && this.isUnsent(call) !== isSent);
  }

  /** Fails every call, sent or not. */
  failAll({ code, message }: HengeError): void {
    for (const call of this.#pending.calls)
      call?.fail(new HengeError(code, message, { maybeApplied: call.isWrite && !this.isUnsent(call) }));
    this.#take(true);
    for (const call of this.withdraw()) call.fail(new HengeError(code, message));
  }

  #takeOther(id: number, bytes: Buffer, at: number, end: number): boolean {
    if (id !== 0) return id === REPORT_ID;
    const valueAt = at + RESPONSE_HEADER_BYTES + (bytes[at + EXTRAS_LENGTH_AT] as number);
    if (valueAt <= end) this.events.pushed(bytes.subarray(at, end));
    if (((bytes[at + HINTS_AT] as number) & Hint.FAREWELL) !== 0) this.events.dismissed();
    return valueAt <= end;
  }

  /** Number of calls that were handed to the connection and have no response yet. */
  get #owed(): number {
    return this.inFlight - ((this.#sequence - this.#batchSequence) | 0);
  }

  isUnsent(call: Call): boolean {
    return this.#isInBatch(call) || call.pacing?.isWaiting === true;
  }

  #isInBatch(call: Call): boolean {
    return ((call.sequence - this.#batchSequence) | 0) >= 0;
  }

  #release(call: Call, hasResponse: boolean): void {
    if (this.wave !== 'responded' && !this.isUnsent(call)) this.flusher.responded(this);
    if (call.id === this.vitals.timedId) this.vitals.endTiming(hasResponse);
    this.#pending.remove(call);
    if (call.pacing !== undefined) this.window.discharge(call);
    const buffer = call.buffer;
    if (--buffer.live > 0 || buffer.isRetired) return;
    if (buffer !== this.#buffer) {
      if (this.#spare.length < SPARE_BUFFERS_MAX) this.#spare.push(buffer);
    } else if (this.#batchBytes === 0) {
      buffer.end = 0;
      this.#batchStart = 0;
    }
    // A frame buffer with an unsent frame has a live call, so an emptied one is never part of the batch.
  }

  /** Removes all sent calls (or all unsent ones), and returns those that are not settled, in the order of writing. */
  #take(isSent: boolean): Call[] {
    const taken: Call[] = [];
    for (const call of this.#pending.calls) {
      if (call === undefined || this.isUnsent(call) === isSent) continue;
      call.buffer.isRetired = true;
      this.#release(call, false);
      if (!call.isSettled) taken.push(call);
    }
    if (this.#buffer.isRetired && !isSent) this.#buffer = new FrameBuffer(FRAME_BUFFER_BYTES);
    return taken.sort(bySequence);
  }

  /** Writes the batch again, without calls that were given up. */
  #rewrite(): void {
    for (const call of this.#takeBatch()) this.#admit(call);
  }

  #takeBatch(): Call[] {
    const calls = this.#take(false);
    this.#openLevels.length = 0;
    this.#parts = [];
    this.#batchBytes = 0;
    this.#batchStart = this.#buffer.end;
    this.#batchSequence = this.#sequence;
    return calls;
  }

  #nextBuffer(room: number): void {
    const full = this.#buffer;
    if (full.end > this.#batchStart) this.#parts.push(full.bytes.subarray(this.#batchStart, full.end));
    if (room > FRAME_BUFFER_BYTES) {
      this.#buffer = new FrameBuffer(room);
      this.#buffer.isRetired = true;
    } else {
      this.#buffer = this.#spare.pop() ?? new FrameBuffer(FRAME_BUFFER_BYTES);
      this.#buffer.end = 0;
    }
    this.#batchStart = 0;
    if (full.live === 0 && !full.isRetired && this.#spare.length < SPARE_BUFFERS_MAX) this.#spare.push(full);
  }

  /** The error if a new call cannot be accepted. */
  #refusalOf({ deadlineMs, bulk }: Draft, bytes: number): HengeError | undefined {
    if (this.refusal !== undefined) return this.refusal();
    if (this.isGivenUp(deadlineMs)) return unreachableError(this.lostBy);
    return this.#lackOfRoom(bytes, bulk !== undefined);
  }

  /**
   * `bytes`: 0 if the call was counted before. Single calls that wait for the window count too, except against a bulk
   * call. Their bytes refuse no small call, which would pass them.
   */
  #lackOfRoom(bytes: number, isBulk = false): HengeError | undefined {
    const { singles, singleBytes } = this.window.waiting;
    const counts = bytes > 0 && !isBulk;
    const unsentBytes = this.#batchBytes + (counts && bytes > MEDIUM_BYTES ? singleBytes : 0);
    if (bytes > 0 && unsentBytes >= this.limits.unsentBytesMax) return this.#full('bytes unsent');
    const isFull = !this.#pending.makeRoom() || (counts && this.inFlight + singles >= this.limits.inFlightMax);
    return isFull ? this.#full('requests in flight') : undefined;
  }

  #full(what: string): HengeError {
    return this.#fullErrors.getOrInsertComputed(what, fullError);
  }

  /** The node has been away for longer than the caller would wait, and no other node is likely to take its place. */
  isGivenUp(deadlineMs: number): boolean {
    return this.#awayMs >= Math.max(deadlineMs, this.timeoutMsMin);
  }

  /** How long the node has been unreachable or suspect. */
  get #awayMs(): number {
    if (this.#transport === undefined) return this.vitals.absentMs;
    if (!this.isHeldBack || this.vitals.hasSpare) return 0;
    return Math.max(this.quietMs(this.deadlines.steady.now()), this.#silentMs);
  }
}
