/**
 * Gives one node at a time the stop permit (`henge prepare-stop`).
 *
 *   no obstacle ─▶ claim in the alive record ─▶ the registry has it ─▶ read all records, probe all members ─▶ permit
 *
 * A node writes its claim before it reads the others', so of two that ask at once at least one sees the other. It
 * withdraws, and tries again at its caller's next request; callers pause for a random time. A claim ends with the
 * node's lease, and from then on the missing node is the obstacle (stop-obstacles.ts). It also ends when its time is
 * over, so a caller that never stops the node blocks nobody for good.
 *
 * The node serves as usual throughout, and a signal stops it with or without a permit.
 */

import { UNMEASURED_PROBE_MS } from '../health/timeouts.js';
import { AliveRecord, type TopologyMember } from '../records.js';
import type { ControlEnv } from './env.js';
import { neverStarted, Prober } from './failure.js';
import type { Member } from './member.js';
import { isUnreplicated, obstacleToStop, type StopFacts, type StopObstacle } from './stop-obstacles.js';

/** A caller that has not asked again for so long has given up. A script has time to start the command anew. */
const CALLER_SILENT_MS_MAX = 10_000;

export interface StopVerdict {
  readonly mayStop: boolean;
  readonly code: StopObstacle['code'] | 'checking' | 'spared' | 'unreplicated' | 'not-a-member' | 'bad-files';
  readonly reason: string;
}

const SPARED: StopVerdict = { mayStop: true, code: 'spared', reason: 'the other nodes have all its items' };
const CHECKING: StopVerdict = { mayStop: false, code: 'checking', reason: 'the other nodes are being checked' };
const CLAIMING: StopVerdict = { ...CHECKING, reason: 'the registry has not confirmed its turn' };
const NO_REGISTRY: StopObstacle = { code: 'no-registry', reason: 'the registry does not answer' };

interface Claim {
  /** Tells this claim from a withdrawn one that the registry's watch still shows. */
  readonly id: number;
  phase: 'written' | 'checking' | 'checked' | 'granted';
}

export class StopPermit {
  #claim: Claim | undefined;
  /** Why the last claim failed its check. */
  #failure: StopObstacle | undefined;
  #wantedUntilMs: number | undefined;
  #loggedReason = '';

  constructor(
    private readonly env: ControlEnv,
    private readonly parts: { readonly self: string; readonly member: Member; readonly facts: () => StopFacts },
  ) {}

  /** A caller waits for this node's permit, or has got it. */
  get isWanted(): boolean {
    return this.#wantedUntilMs !== undefined;
  }

  /** Takes the next step. The caller repeats this until the node may stop, and then has `holdMs` to stop it. */
  ask(holdMs: number, whyUnwritable?: string): StopVerdict {
    const verdict = this.#advance(whyUnwritable);
    const { mayStop, code, reason } = verdict;
    const untilMs = this.env.monoMs() + (mayStop ? holdMs : CALLER_SILENT_MS_MAX);
    if (mayStop || this.#claim?.phase !== 'granted') this.#wantedUntilMs = untilMs;
    if (code !== 'checking' && reason !== this.#loggedReason) {
      this.env.log(mayStop ? 'stop-allowed' : 'stop-waits', { code, reason });
      this.#loggedReason = reason;
    }
    return verdict;
  }

  cancel(): void {
    this.#wantedUntilMs = undefined;
    this.#failure = undefined;
    this.#loggedReason = '';
    this.#setClaim(undefined);
  }

  /** Called at every tick. */
  look(): void {
    if (this.#wantedUntilMs === undefined || this.env.monoMs() < this.#wantedUntilMs) return;
    if (this.#claim?.phase === 'granted') this.env.log('stop-expired', {});
    this.cancel();
  }

  #advance(whyUnwritable: string | undefined): StopVerdict {
    const facts = this.parts.facts();
    const self = facts.view.members.find(({ name }) => name === this.parts.self);
    if (self === undefined) return { mayStop: true, code: 'not-a-member', reason: 'it is not a member' };
    if (isUnreplicated(facts.view)) {
      const reason = 'there are no replicas to wait for, so its items are lost unless it has an --arena';
      return { mayStop: true, code: 'unreplicated', reason };
    }
    // A member that is away needs no claim, and so no lease: it is an obstacle to all others as it is.
    const isAway = self.state === 'away';
    const obstacle = (isAway ? undefined : this.#registryObstacle(whyUnwritable)) ?? obstacleToStop(self, facts);
    const claim = this.#claim;
    if (obstacle !== undefined) {
      // An earlier caller may be about to use its permit.
      if (claim?.phase !== 'granted') this.#setClaim(undefined);
      return { mayStop: false, ...obstacle };
    }
    if (claim?.phase === 'checked' || claim?.phase === 'granted' || (isAway && !this.parts.member.hasLease)) {
      this.#setClaim({ id: claim?.id ?? this.env.monoMs(), phase: 'granted' });
      return SPARED;
    }
    if (claim === undefined) this.#setClaim({ id: this.env.monoMs(), phase: 'written' });
    else if (claim.phase === 'written' && facts.alive.get(self.name)?.stopClaim === claim.id) this.#check(self, claim);
    return this.#pending;
  }

  get #pending(): StopVerdict {
    if (this.#failure !== undefined) return { mayStop: false, ...this.#failure };
    return this.#claim?.phase === 'written' ? CLAIMING : CHECKING;
  }

  /** This comes before other obstacles: they are read from records, which are stale if nobody can write them. */
  #registryObstacle(whyUnwritable: string | undefined): StopObstacle | undefined {
    if (whyUnwritable === undefined) return this.parts.member.hasLease ? undefined : NO_REGISTRY;
    return { code: 'no-registry', reason: `the registry refuses writes: ${whyUnwritable}` };
  }

  /** The watch may lag behind the registry, and a lease outlives its node by some seconds. */
  #check(self: TopologyMember, claim: Claim): void {
    claim.phase = 'checking';
    const end = (obstacle: StopObstacle | undefined): void => {
      if (this.#claim !== claim) return;
      this.#failure = obstacle;
      if (obstacle === undefined) claim.phase = 'checked';
      else this.#setClaim(undefined);
    };
    this.env.list('alive/', (listed) => {
      if (listed === undefined) return end(NO_REGISTRY);
      const records = listed.flatMap(({ value }) => AliveRecord.safeParse(value).data ?? []);
      const alive = new Map(records.filter(({ isStarting }) => !isStarting).map((record) => [record.name, record]));
      const facts = { ...this.parts.facts(), alive };
      const obstacle = obstacleToStop(self, facts);
      // A member may be away because it reaches nobody.
      if (obstacle !== undefined || self.state === 'away') end(obstacle);
      else this.#probeOthers(facts, end);
    });
  }

  #probeOthers({ view, members }: StopFacts, done: (obstacle: StopObstacle | undefined) => void): void {
    const others = view.members.flatMap(({ name }) =>
      name === this.parts.self ? [] : (members.get(name) ?? neverStarted(name)),
    );
    const expected = others.map((member) => ({
      member,
      incarnation: member.incarnation,
      epoch: view.epoch,
      timeoutMs: UNMEASURED_PROBE_MS,
      tries: 1,
    }));
    const prober = new Prober(this.env);
    prober.start(expected, () => {
      const unfit = others.find(({ name }) => prober.last?.examined.get(name)?.fitness !== 'fit');
      done(unfit && { code: 'member-down', reason: `${unfit.name} does not answer` });
    });
  }

  #setClaim(claim: Claim | undefined): void {
    this.#claim = claim;
    this.parts.member.claimStop(claim?.id);
  }
}
