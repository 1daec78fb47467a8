/** The part of the addon that is about other regions: native/commands/shared_keys.h and region_notes.h. */

export interface NativeSharing {
  /** Takes a `byteList` with one byte, 1 if sets cross, and the text of each prefix that other regions follow. */
  share(prefixes: Uint8Array, isLinked: boolean): boolean;
  /** Takes a `byteList` with the u32 milliseconds until its keys are misses, and the text of each prefix. */
  limitLag(limits: Uint8Array): boolean;
  /** Tells the relay that this slot, which this node has just begun to lead, may lack acknowledged writes. */
  noteLoss(slot: number): void;
}
