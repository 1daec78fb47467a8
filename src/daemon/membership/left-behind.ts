/**
 * Finds the slots in which a graceful stop leaves acknowledged writes on no other node. Their new leaders cannot know:
 * they were in sync, and serve as after a crash.
 *
 * While this node leads a slot, its arena says what each replica has missed. It forgets that when it rests. From then
 * on the evidence is each replica's lag, and whether the new leader has fetched what it lacked.
 */
import {
  type AliveRecord,
  type ClusterReport,
  hasSlot,
  installationOf,
  isTakingOver,
  slotsWhere,
  type TopologyMember,
  type TopologyView,
} from '../../cluster/index.js';
import { REPLICAS_MAX, SLOTS } from '../../ring/index.js';
import type { NativeArena, SlotBits } from '../../store/index.js';

/** Less lag is a write on its way over a sound link. */
const LAG_MS_MIN = 30;
/** With this lag in the new epoch, a new leader that serves without having fetched items has given up waiting. */
const BACKLOG_MS_MIN = 1_000;

interface Plane {
  readonly view: TopologyView;
  readonly alive: ReadonlyMap<string, AliveRecord>;
}

type Report = Pick<ClusterReport, 'epoch' | 'links'>;

export class LeftBehind {
  /** The last topology in which this node did not rest, and its last report from then. */
  #leading: TopologyView;
  #lastLinks: Report['links'] = [];
  /** By name: the longest lag since then, and whether the link is silent now. */
  readonly #links = new Map<string, { readonly lagMs: number; readonly isSilent: boolean }>();
  /** Node numbers. */
  readonly #fetchers = new Set<number>();
  readonly #takingOver = new Set<number>();

  /** To be made when the stop begins. */
  constructor(
    private readonly self: number,
    private readonly plane: Plane,
    report: Report,
  ) {
    this.#leading = plane.view;
    this.onReport(report);
  }

  onReport({ epoch, links }: Report): void {
    if (!this.#isResting) this.#leading = this.plane.view;
    if (epoch <= this.#leading.epoch) {
      this.#lastLinks = links;
      return;
    }
    for (const { peer, lagMs, state } of links)
      this.#links.set(peer, {
        lagMs: Math.max(lagMs, this.#links.get(peer)?.lagMs ?? 0),
        isSilent: state === 'silent',
      });
  }

  /** A node has fetched items for a failover. */
  onFetched(number: number): void {
    this.#fetchers.add(number);
    this.#takingOver.delete(number);
  }

  /** Call this before the workers end: afterwards the others take over without this node. */
  endWait(): void {
    const { view, alive } = this.plane;
    for (const { name, number } of view.members)
      if (isTakingOver(alive.get(name), view.epoch)) this.#takingOver.add(number);
  }

  /** Call this when the workers have ended. */
  slots(arena: Pick<NativeArena, 'worker' | 'epoch'>): SlotBits {
    if (this.#isResting && arena.epoch() > this.#leading.epoch)
      return this.#slotsWhere((replicas) => replicas.every(this.#hasLagged) && replicas.slice(0, 1).some(this.#lacks));
    const native = arena.worker();
    try {
      const owed = this.#leading.members.filter(({ number }) => native.readLink(number).owedMs >= LAG_MS_MIN);
      const missed = new Map(owed.map(({ number }) => [number, native.peerBits(number).missed]));
      return this.#slotsWhere((replicas, slot) =>
        replicas.map(({ number }) => missed.get(number)).every((bits) => bits !== undefined && hasSlot(bits, slot)),
      );
    } finally {
      native.close();
    }
  }

  get #isResting(): boolean {
    return this.plane.view.members.some(({ number, isResting }) => number === this.self && isResting);
  }

  readonly #hasLagged = ({ name }: TopologyMember): boolean =>
    [this.#links.get(name), this.#lastLinks.find(({ peer }) => peer === name)].some(
      (link) => (link?.lagMs ?? 0) >= LAG_MS_MIN,
    );

  readonly #lacks = ({ name, number }: TopologyMember): boolean => {
    const { lagMs = 0, isSilent = false } = this.#links.get(name) ?? {};
    return this.#takingOver.has(number) || (!this.#fetchers.has(number) && (isSilent || lagMs >= BACKLOG_MS_MIN));
  };

  /** Among the slots that this node led. One without a replica that stays is in doubt, and its failover reports it. */
  #slotsWhere(isLeft: (replicas: readonly TopologyMember[], slot: number) => boolean): SlotBits {
    const { view, alive } = this.plane;
    const staying = view.members.filter(
      ({ name, state, isJoining }) =>
        (state === 'in' || state === 'drain') && !isJoining && alive.get(name)?.isResting === false,
    );
    const members = new Map(staying.map((member) => [member.number, member]));
    const { replicaSetOf, replicaSets } = installationOf(this.#leading, false);
    return slotsWhere(SLOTS, (slot) => {
      const at = (replicaSetOf[slot] as number) * REPLICAS_MAX;
      if (replicaSets[at] !== this.self) return false;
      const replicas = [...replicaSets.subarray(at + 1, at + REPLICAS_MAX)].flatMap((one) => members.get(one) ?? []);
      return replicas.length > 0 && isLeft(replicas, slot);
    });
  }
}
