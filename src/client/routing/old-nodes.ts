/**
 * The levels of sessions, tags and locks beside a node that lacks Feature.SAFE_WRITES. Such a node acknowledges level 0
 * before its replicas have the write, and refuses `quorum` as a sole member.
 *
 *   mark        among nodes with the feature    otherwise
 *   MUST_LAST   level 0                         `quorum` if enough copies are there, else level 0
 *   OF_LOCK     `quorum`                        level 0 on a sole member, else `quorum`
 *
 * A level is chosen whenever the request is written to a connection, so it fits every retry and every new leader.
 */

import { Feature, Status } from '../../protocol/index.js';
import { HengeError } from '../base/errors.js';
import { type Call, Mark } from '../calls/call.js';
import { errorOf } from '../calls/response.js';
import type { NodeLink } from '../connection/link.js';
import type { ClusterMap } from './cluster-map.js';
import { copiesOf } from './quorum.js';

/** The same for reads and writes. */
const Level = { DEFAULT: 0, QUORUM: 1 } as const;
/** The epoch is the first part of a version. */
const EPOCH_DIGITS = 8;

/** For calls with one of the marks, right before they are written to this link. */
export function chooseLevels(map: ClusterMap, link: NodeLink, calls: readonly Call[]): void {
  const topology = map.routes?.topology;
  // An old replica or successor does not wait for the grants of a new leader, so every present member counts.
  const isBesideOld = mayBeOld(link) || map.hasPresentMember(mayBeOld);
  const copies = isBesideOld ? copiesOf(topology) : undefined;
  const isSole = copies === 'alone' || (isBesideOld && topology?.members.length === 1 && topology.nextRf !== undefined);
  for (const call of calls) {
    // An overwrite at level 0 must not wait for the quorum of a late delete before it.
    const isQuorum = call.is(Mark.OF_LOCK) ? !isSole : copies === 'enough' && call.tracker?.isSuperseded !== true;
    call.level = isQuorum ? Level.QUORUM : Level.DEFAULT;
    if (call.is(Mark.OF_LOCK) && isSole && call.isWrite) distrustAfter(map.epoch, call);
  }
}

/** A leader holds a write at `quorum` until its deadline, even if its replica is away. The caller repeats it. */
export function giveUpQuorums(map: ClusterMap): void {
  if (copiesOf(map.routes?.topology) === 'enough') return;
  for (const { pipeline, isDoubtful } of map.allLinks()) {
    // A silent node's writes end with its connection (connection/link.ts).
    for (const call of isDoubtful ? [] : pipeline.waiting(true)) {
      if (call.is(Mark.MUST_LAST) && call.level === Level.QUORUM)
        call.fail(errorOf(Status.NOT_ENOUGH_REPLICAS, '', call));
    }
  }
}

/** A forwarder names only its own features. */
const mayBeOld = (link: NodeLink | undefined): boolean =>
  link?.isForwarded !== false || ((link.welcome?.features ?? 0) & Feature.SAFE_WRITES) === 0;

/** In a later epoch the node may have peers, so its own copy grants no lock. */
function distrustAfter(epoch: number, call: Call): void {
  const check = (version: unknown): unknown => {
    if (typeof version !== 'string' || Number.parseInt(version.slice(0, EPOCH_DIGITS), 16) <= epoch) return version;
    throw new HengeError('NOT_READY', 'the cluster changed while the lock was written', { maybeApplied: true });
  };
  call.chain((result) => result.then(check));
}
