/**
 * Observes the slots that move during a change of members: when a slot is sealed, given away and opened again, and
 * which phase the change is in. It wraps the workers' native calls, and changes nothing.
 *
 * In runs without faults a slot must take writes again within 50 ms after it was sealed. This is checked here, on the
 * node that sealed it: either it takes writes again, or it knows that the other node does.
 */

import { FrameReader } from '../../../src/client/connection/frame-reader.js';
import type { TopologyView } from '../../../src/cluster/index.js';
import { isNoSlot, slotsOf } from '../../../src/cluster/worker/slot-bits.js';
import { Opcode, readHandedSlots, readRequest, readResponse } from '../../../src/protocol/index.js';
import { type NativeWorker, type SlotBits, SlotFlag, SlotState } from '../../../src/store/index.js';
import { framesOf, opcodeOf } from '../../support/frames.js';
import { flagsOf, statesOf } from '../../support/slot-words.js';
import type { Schedule } from './schedule.js';
import type { Timeline } from './timeline.js';

/** The longest time that a hand-over may delay a write. */
export const WAIT_MS_MAX = 50;

/**
 * `doubling`: the change was published, and receivers get new writes. `streaming`: items are sent. `sealed`, `given`: a
 * slot was sealed, or given away. `ending`: all nodes but one are done.
 */
export const PHASES = ['doubling', 'streaming', 'sealed', 'given', 'ending'] as const;
export type Phase = (typeof PHASES)[number];

/** A phase of a change, and the two nodes it concerns. */
export interface Moment {
  readonly phase: Phase;
  readonly source: string;
  readonly receiver: string;
}

/** The part of the world that this file needs. */
interface Watched {
  readonly schedule: Schedule;
  readonly timeline: Timeline;
  readonly view: TopologyView;
  /** The name of the node to which a slot will be handed over. */
  goalOf(slot: number): string;
  note(text: string): void;
  violation(text: string): void;
}

interface Named {
  readonly name: string;
}

export class Moves {
  /** The longest time that a slot was sealed. */
  longestMs = 0;
  readonly #sealed = new Map<string, Map<number, number>>();
  /** A reader for each connection of a peer, because the network may split frames. */
  readonly #readers = new WeakMap<object, FrameReader>();
  #told: (moment: Moment) => void = () => {};
  #toldOfLeader: (name: string, slots: readonly number[]) => void = () => {};

  constructor(
    private readonly world: Watched,
    /** The run has planned changes and no faults. */
    private readonly isQuiet: boolean,
  ) {}

  /** Calls `told` at each phase that a slot or the change reaches. */
  onPhase(told: (moment: Moment) => void): void {
    this.#told = told;
  }

  /** Calls `told` when a node begins to serve quorums as the leader of slots. */
  onLeader(told: (name: string, slots: readonly number[]) => void): void {
    this.#toldOfLeader = told;
  }

  tell(moment: Moment): void {
    this.#told(moment);
  }

  /** Wraps the native calls of this worker to observe them. */
  watch(node: Named, native: NativeWorker): void {
    const [seal, give] = [native.seal.bind(native), native.give.bind(native)];
    const noted = (goal: number, sealed: SlotBits): SlotBits => {
      if (isNoSlot(sealed)) return sealed;
      const { nowMs } = this.world.schedule;
      const known = this.#sealed.get(node.name) ?? new Map<number, number>();
      this.#sealed.set(node.name, known);
      for (const slot of slotsOf(sealed)) if (!known.has(slot)) known.set(slot, nowMs);
      this.tell({ phase: 'sealed', source: node.name, receiver: this.#nameOf(goal) });
      return sealed;
    };
    native.seal = (goal, slots, slotsMax) => noted(goal, seal(goal, slots, slotsMax));
    native.give = (slots) => {
      const given = give(slots);
      if (!isNoSlot(given)) this.tell({ phase: 'given', source: node.name, receiver: this.#goalOf(given) });
      return given;
    };
    const finishFailover = native.finishFailover.bind(native);
    native.finishFailover = (epoch, slots, flags) => {
      finishFailover(epoch, slots, flags);
      // A leader that holds quorums back for its doubt is checked when it lets them in.
      if (flags !== (SlotFlag.POSSIBLE_LOSS | SlotFlag.MERGING)) this.#led(node, native, slots);
    };
    const clearFlags = native.clearFlags.bind(native);
    native.clearFlags = (slots, flags) => {
      clearFlags(slots, flags);
      if ((flags & SlotFlag.MERGING) !== 0) this.#led(node, native, slots);
    };
  }

  /** A node sends these frames on a link. */
  sent({ name }: Named, bytes: Buffer): void {
    if (this.world.view.next === undefined) return;
    const isBatch = (frame: Buffer) => opcodeOf(frame) === Opcode.ITEMS && readRequest(frame, 0).value.length > 0;
    if (framesOf(bytes).some(isBatch)) this.tell({ phase: 'streaming', source: name, receiver: this.#newcomer(name) });
  }

  /** A node has responded to these bytes of another node, which may have handed slots over to it. */
  onResponse(node: Named, native: NativeWorker, socket: object, bytes: Buffer): void {
    const reader = this.#readers.getOrInsertComputed(socket, () => this.#readerFor(node, native));
    for (let at = 0; at < bytes.length;) {
      const count = bytes.copy(reader.space(), 0, at);
      if (!reader.read(count)) throw new Error(`${node.name} got a malformed frame from a peer`);
      at += count;
    }
  }

  #readerFor(node: Named, native: NativeWorker): FrameReader {
    const takeFrame = (bytes: Buffer, _: DataView, at: number, end: number): boolean => {
      const frame = bytes.subarray(at, end);
      if (opcodeOf(frame) === Opcode.HANDOVER) this.#led(node, native, readRequest(frame, 0).value);
      return true;
    };
    return new FrameReader({ takeFrame }, Number.POSITIVE_INFINITY);
  }

  /** A node tells clients of slots that it has handed over. It must not serve them any more. */
  toldOfSlots({ name }: Named, native: NativeWorker, frame: Buffer): void {
    const handed = readHandedSlots(readResponse(frame, 0));
    const [states, flags] = [statesOf(native), flagsOf(native)];
    const isServed = (slot: number): boolean =>
      states[slot] === SlotState.PRIMARY && ((flags[slot] as number) & SlotFlag.GIVEN) === 0;
    const served = [...slotsOf(handed.slots)].find(isServed);
    if (served !== undefined)
      this.world.violation(`${name} told clients that it gave away slot ${served}, and serves it`);
  }

  #led({ name }: Named, native: NativeWorker, slots: SlotBits): void {
    const states = statesOf(native);
    this.#toldOfLeader(
      name,
      [...slotsOf(slots)].filter((slot) => states[slot] === SlotState.PRIMARY),
    );
  }

  /** Notes which of the sealed slots are open again. */
  look({ name }: Named, native: NativeWorker): void {
    const known = this.#sealed.get(name);
    if (known === undefined) return;
    const [states, flags] = [statesOf(native), flagsOf(native)];
    for (const [slot, sinceMs] of known) {
      const isShut = states[slot] === SlotState.PRIMARY && ((flags[slot] as number) & SlotFlag.SEALED) !== 0;
      if (isShut) continue;
      known.delete(slot);
      this.#opened(name, slot, sinceMs);
    }
    if (known.size === 0) this.#sealed.delete(name);
  }

  /** Forgets the sealed slots of a node that has died. */
  forget(name: string): void {
    this.#sealed.delete(name);
  }

  #opened(name: string, slot: number, sinceMs: number): void {
    const tookMs = this.world.schedule.nowMs - sinceMs;
    this.world.note(`opened ${name} ${slot} ${tookMs}`);
    this.world.timeline.seals.push({ ...this.world.timeline.entry(name, sinceMs), slot });
    this.longestMs = Math.max(this.longestMs, tookMs);
    if (this.isQuiet && tookMs > WAIT_MS_MAX) {
      this.world.violation(`slot ${slot} of ${name} was sealed for ${tookMs.toFixed(1)} ms`);
    }
  }

  #nameOf(number: number): string {
    return this.world.view.members.find((member) => member.number === number)?.name ?? '';
  }

  #goalOf(slots: Uint8Array): string {
    const slot = slotsOf(slots).next().value ?? 0;
    return this.world.goalOf(slot);
  }

  /** A node that will receive data from `source`. */
  #newcomer(source: string): string {
    const { members, next = [] } = this.world.view;
    const joining = members.find(({ isJoining }) => isJoining === true)?.name;
    return joining ?? next.find(({ name }) => name !== source)?.name ?? '';
  }
}
