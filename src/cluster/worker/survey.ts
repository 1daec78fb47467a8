/**
 * States and flags of this node's slots, as sets of slots. The start of an epoch competes with requests for the
 * processor, so background work handles sets instead of single slots.
 */
import { type NativeWorker, type SlotBits, SlotFlag, SlotState } from '../../store/index.js';
import type { Layout } from './layout.js';
import { bothBits, eitherBits } from './slot-bits.js';

const STATES = Object.keys(SlotState).length;
const FLAGS = Object.keys(SlotFlag).length;

/** Which slots are in which state, and which have which flag, at one moment. Nobody changes the sets it returns. */
export class SlotSets {
  readonly #views: SlotBits[] = [];
  readonly #ledWith: SlotBits[] = [];
  #lacking: SlotBits | undefined;

  /** @param all as NativeWorker.slotSets() gives them */
  private constructor(private readonly all: Uint8Array) {}

  /** The present sets; `before` itself if nothing has changed since. */
  static read(native: Pick<NativeWorker, 'slotSets'>, before?: SlotSets): SlotSets {
    const all = native.slotSets(before?.all);
    return before?.all === all ? before : new SlotSets(all);
  }

  inState(state: SlotState): SlotBits {
    return this.#set(state);
  }

  /** Slots that this node leads and serves. */
  get led(): SlotBits {
    return this.inState(SlotState.PRIMARY);
  }

  /** Slots of which this node's copy was not declared in sync, or is detached. */
  get lacking(): SlotBits {
    this.#lacking ??= eitherBits(
      this.inState(SlotState.JOINING),
      bothBits(this.inState(SlotState.REPLICA), this.flagged(SlotFlag.DETACHED)),
    );
    return this.#lacking;
  }

  /** Slots that this node leads and whose older items it keeps from clients (recovery.ts). */
  get hidden(): SlotBits {
    return this.#set(STATES + FLAGS);
  }

  /** Slots led here that may lack acknowledged writes. During a failover, an absent member may have the only copy. */
  get doubtful(): SlotBits {
    return eitherBits(this.ledWith(SlotFlag.POSSIBLE_LOSS), this.inState(SlotState.FAILING_OVER));
  }

  /** Slots that this node leads and that wait for other nodes' copies. The hidden ones are among them. */
  get awaiting(): SlotBits {
    return this.#set(STATES + FLAGS + 1);
  }

  /** @param flag one bit of SlotFlag */
  flagged(flag: number): SlotBits {
    return this.#set(STATES + 31 - Math.clz32(flag));
  }

  /** Slots that this node leads and serves and that have this flag. Worked out once, because every tick asks. */
  ledWith(flag: number): SlotBits {
    this.#ledWith[flag] ??= bothBits(this.led, this.flagged(flag));
    return this.#ledWith[flag];
  }

  #set(number: number): SlotBits {
    const bytes = this.all.length / (STATES + FLAGS + 2);
    this.#views[number] ??= this.all.subarray(number * bytes, (number + 1) * bytes);
    return this.#views[number];
  }
}

/** What all background work of a tick starts from. The same object as long as nothing has changed. */
export interface Survey {
  readonly layout: Layout;
  readonly sets: SlotSets;
}
