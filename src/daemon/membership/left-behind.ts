/**
 * Finds the slots in which a graceful stop leaves acknowledged writes on no other node. Their new leaders cannot know:
 * they were in sync, and serve as after a crash.
 *
 * While this node leads a slot, its arena says what each replica has missed. Afterwards it says whether writes are
 * stranded there (native/replication/stranded.h).
 */
import { type AliveRecord, hasSlot, installationOf, type TopologyView } from '../../cluster/index.js';
import { REPLICAS_MAX } from '../../ring/index.js';
import type { NativeArena, SlotBits } from '../../store/index.js';

/** Less lag is a write on its way over a sound link. */
const LAG_MS_MIN = 30;

interface Plane {
  readonly view: TopologyView;
  readonly alive: ReadonlyMap<string, AliveRecord>;
}

/** Call this when the workers have ended. A slot without a copy that stays is in doubt, and its failover reports it. */
export function slotsLeftBehind(self: number, { view, alive }: Plane, arena: Pick<NativeArena, 'worker'>): number[] {
  const staying = view.members
    .filter(({ state, isJoining }) => (state === 'in' || state === 'drain') && !isJoining)
    .filter(({ name, number }) => number !== self && alive.get(name)?.isResting === false)
    .map(({ number }) => number);
  const { replicaSetOf, replicaSets } = installationOf(view, false);
  const native = arena.worker();
  try {
    const stranded = native.stranded();
    const owed = staying.filter((number) => native.readLink(number).owedMs >= LAG_MS_MIN);
    const missed = new Map(owed.map((number) => [number, native.peerBits(number).missed]));
    return [...replicaSetOf.keys()].filter((slot) => {
      const at = (replicaSetOf[slot] as number) * REPLICAS_MAX;
      const others = [...replicaSets.subarray(at, at + REPLICAS_MAX)].filter((number) => staying.includes(number));
      const isMissed = (bits: SlotBits | undefined): boolean => bits !== undefined && hasSlot(bits, slot);
      return others.length > 0 && (hasSlot(stranded, slot) || others.every((number) => isMissed(missed.get(number))));
    });
  } finally {
    native.close();
  }
}
