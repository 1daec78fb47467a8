/**
 * What a node says of its copy of a slot, and how that is read from a PULL's response. Responses of older releases are
 * converted here, so that failover.ts knows only one form.
 */
import type { PullRequest, PullResponse } from './peer-frames.js';
import { countSlots, hasSlot, slotsOf } from './slot-bits.js';

/** native/store/coverage.h explains the first four. */
export interface Coverage {
  readonly completeIn: number;
  readonly keptSince: number;
  readonly firstHeldIn: number;
  readonly sureIn: number;
  /** The copy may have forgotten deletes and evicted items up to this epoch. */
  readonly floorEpoch: number;
}

export interface Copy extends Coverage {
  /** It led the slot, or was in sync with the leader until the failover. */
  readonly wasInSync: boolean;
  /** The numbers are a guess, because the node's release reports only some of them, or none. */
  readonly isGuess: boolean;
}

export const COVERAGE_BYTES = 16;
const SURE_BYTES = 4;

/** As `keptSince`: the copy has forgotten writes that are newer than the asking node's watermark. */
export const OUTRUN = 0xffff_ffff;

/** Marks the coverage at this index. */
export function markOutrun(bytes: Buffer, index: number): void {
  bytes.writeUInt32LE(OUTRUN, index * COVERAGE_BYTES + 4);
}

/** Whether a copy may have items from before this epoch, and was not brought up to date in it or later. */
export const isOlderThan = ({ firstHeldIn, completeIn }: Coverage, epoch: number): boolean =>
  firstHeldIn > 0 && Math.max(firstHeldIn, completeIn) < epoch;

/**
 * Reads the copies of a PULL's slots, by slot. Equal copies are one object. The coverage has four u32 for each slot,
 * and then `sureIn` of each, which 0.3.0 leaves out. Earlier releases send nothing. Their copies count as witnesses, so
 * that nothing is dropped on a guess.
 *
 * HOT while writes wait for a failover, and not compiled yet then: one short string for a slot.
 */
export function readCopies(
  { epoch, slots }: Pick<PullRequest, 'epoch' | 'slots'>,
  { coverage: bytes, slotsInSync }: Pick<PullResponse, 'coverage' | 'slotsInSync'>,
): ReadonlyMap<number, Copy> {
  const sureAt = countSlots(slots) * COVERAGE_BYTES;
  const hasSure = bytes.length === sureAt + (sureAt / COVERAGE_BYTES) * SURE_BYTES;
  const hasCoverage = hasSure || bytes.length === sureAt;
  const [copies, distinct] = [new Map<number, Copy>(), new Map<string, Copy>()];
  for (const slot of slotsOf(slots)) {
    const at = copies.size * COVERAGE_BYTES;
    const wasInSync = hasSlot(slotsInSync, slot);
    const sureIn = hasSure ? bytes.readUInt32LE(sureAt + copies.size * SURE_BYTES) : undefined;
    const words = hasCoverage ? bytes.toString('latin1', at, at + COVERAGE_BYTES) : '';
    const key = `${wasInSync} ${sureIn} ${words}`;
    let copy = distinct.get(key);
    if (copy === undefined) {
      const coverage = hasCoverage ? coverageAt(bytes, at, sureIn) : guessedCoverage(wasInSync ? epoch : 0);
      copy = { ...coverage, wasInSync, isGuess: !hasSure && !wasInSync };
      distinct.set(key, copy);
    }
    copies.set(slot, copy);
  }
  return copies;
}

function coverageAt(bytes: Buffer, at: number, sureIn: number | undefined): Coverage {
  const completeIn = bytes.readUInt32LE(at);
  return {
    completeIn,
    keptSince: bytes.readUInt32LE(at + 4),
    firstHeldIn: bytes.readUInt32LE(at + 8),
    floorEpoch: bytes.readUInt32LE(at + 12),
    sureIn: sureIn ?? completeIn,
  };
}

function guessedCoverage(completeIn: number): Coverage {
  return { completeIn, sureIn: Math.max(0, completeIn - 1), keptSince: 0, firstHeldIn: 0, floorEpoch: 0 };
}
