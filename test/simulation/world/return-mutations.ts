/** Planted bugs that the stories of returns/ must catch. */
import { factsOf } from '../../../src/daemon/worker/inspection/keys.js';
import { Opcode, RequestFlag, type RequestFrame, readResponse, requestFrame } from '../../../src/protocol/index.js';
import { REPLICAS_MAX, ReplicaRole } from '../../../src/ring/index.js';
import type { Installation, NativeWorker } from '../../../src/store/index.js';
import { framesOf } from '../../support/frames.js';

/** The id of a request that no client has sent. */
const PLANTED_ID = 2 ** 32 - 1;
const { LEVEL_MASK, IF_ABSENT, KEEP_TTL, LEASE } = RequestFlag;

/**
 * The arena learns that its node was given up from replica sets in which it is no member. These replica sets never tell
 * it.
 */
export function asMember(installation: Installation, self: number): Installation {
  const [replicaSets, roles] = [[...installation.replicaSets], [...installation.roles]];
  if (!replicaSets.includes(self)) {
    const at = replicaSets.indexOf(0);
    [replicaSets[at], roles[at]] = [self, ReplicaRole.AWAY];
  }
  // No slot has the first replica set.
  const rest: number[] = Array(REPLICAS_MAX - 1).fill(0);
  return {
    ...installation,
    replicaSetOf: installation.replicaSetOf.map((setIndex) => setIndex + 1),
    replicaSets: Uint16Array.of(self, ...rest, ...replicaSets),
    roles: Uint8Array.of(ReplicaRole.MEMBER, ...rest, ...roles),
  };
}

/** The plain set that an `ifAbsent` or `keepTtl` at `one` amounts to for a missing key; otherwise undefined. */
export function asBlindWrite(frame: RequestFrame, native: NativeWorker): Buffer | undefined {
  const { opcode, flags } = frame;
  const isDerived = opcode === Opcode.SET && (flags & LEVEL_MASK) === 0 && (flags & (IF_ABSENT | KEEP_TTL)) !== 0;
  if (!isDerived || !isMissing(frame, native)) return undefined;
  return requestFrame({ ...frame, flags: flags & ~(IF_ABSENT | KEEP_TTL) });
}

/** Puts a delete before a request for the fill lease of a missing key; undefined for other requests. */
export function afterDelete(frame: RequestFrame, native: NativeWorker): Buffer | undefined {
  if (frame.opcode !== Opcode.GET || (frame.flags & LEASE) === 0 || !isMissing(frame, native)) return undefined;
  return Buffer.concat([requestFrame({ opcode: Opcode.DELETE, id: PLANTED_ID, key: frame.key }), requestFrame(frame)]);
}

/** Leaves out the responses to those deletes. */
export const withoutPlanted = (responses: Buffer): Buffer =>
  Buffer.concat(framesOf(responses).filter((frame) => readResponse(frame, 0).id !== PLANTED_ID));

const isMissing = ({ key }: RequestFrame, native: NativeWorker): boolean =>
  factsOf(native.inspect(key)).item === undefined;
