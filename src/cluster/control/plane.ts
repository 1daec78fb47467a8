/**
 * The control plane of one node. It takes news from the registry's watch and from the workers, keeps the node's own
 * records, and coordinates the cluster while it holds the coordinator's record.
 *
 *   records ─▶ decode() ─▶ decide() ─▶ probe, publish, renew ─▶ records
 *
 * It does one thing at a time: nothing is decided while a round of probes or a change of a record is under way. After a
 * change with an unknown outcome the record is read again first. A topology is written only over the version from which
 * it was made, and only while this node holds the coordinator's record. So if two nodes believe that they coordinate,
 * one of them is refused. Every node puts back what the registry lost (restorer.ts), and nothing is decided meanwhile.
 */

import assert from 'node:assert';
import { failoverMsOf, withoutRows } from '../../protocol/index.js';
import { absencesAfter, isWhole } from '../absences.js';
import { untilBeat } from '../beat.js';
import { lastProbeMs, PROBE_MS_MIN, probeMs, UNMEASURED_PROBE_MS } from '../health/timeouts.js';
import { hasSlowLink, VitalsMeter } from '../health/vitals.js';
import {
  AliveRecord,
  demotedIn,
  type EpochRecord,
  listedIn,
  type MemberRecord,
  memberKey,
  participantsOf,
  summaryOf,
  type TopologyMember,
  type TopologyRecord,
  type TopologyView,
  topologyView,
} from '../records.js';
import { isLeased, type RecordKey, type RegistryRecord } from '../registry.js';
import { topologyAfter } from '../tables.js';
import type { ClusterReport } from '../worker/env.js';
import { refusedNodes, whyNotJoining } from './admission.js';
import { type ClusterState, decode } from './cluster-state.js';
import { decide, isQuiet } from './coordinator.js';
import { CutOff, isSilentToMost, type Links, peersDeafTo, peersToReach } from './cut-off.js';
import type { FailureTimeouts, Liveness } from './deaths.js';
import { type ClusterHealth, Demotions } from './demotion.js';
import type { ControlEnv, Timer } from './env.js';
import { type Expectation, Leases, neverStarted, Prober } from './failure.js';
import { LoneWrites } from './lone-writes.js';
import { Member, type MemberOptions } from './member.js';
import { Outsiders } from './outsiders.js';
import { PermanentRecords, type Revised } from './permanent.js';
import { ChangeProgress, type RebalanceStatus, type Snapshot } from './progress.js';
import { isRelieved, reliefMsMax } from './relief.js';
import { Restorer } from './restorer.js';
import { StopPermit } from './stop-permit.js';
import { succession } from './succession.js';
import { Suspicions } from './suspicions.js';
import { WaysOut } from './ways-out.js';

/** Lease TTLs before a member that was never seen can be declared dead; the grace period if it never started. */
const TIMEOUT_TTLS = 2;
/** How often the control plane looks for work that has become due. */
const TICK_MS = 250;
/** The longest pause while there is nothing to decide. */
const IDLE_TICK_MS = 500;
/** The fence follows the lease at each tick, so ticks must be much shorter than a lease. */
const TICKS_PER_LEASE = 4;
/** A living member adopts a new epoch within this time. */
const ADOPT_MS_MAX = 2_000;

export interface ControlOptions
  extends FailureTimeouts,
    Pick<
      MemberOptions,
      'name' | 'incarnation' | 'membersMax' | 'rfMax' | 'features' | 'demotesSlowNodes' | 'suspectAfterMs'
    > {
  readonly number: number;
  /** The replication factor when the node started. */
  readonly rf: number;
}

export class ControlPlane {
  /** This node's lease, its alive record, and what it knows of itself. */
  readonly member: Member;
  readonly records: PermanentRecords;
  readonly stopPermit: StopPermit;
  readonly loneWrites: LoneWrites;
  readonly #leases: Leases;
  readonly #prober: Prober;
  readonly #suspicions: Suspicions;
  readonly #cutOff: CutOff;
  readonly #waysOut: WaysOut;
  readonly #restorer: Restorer;
  readonly #awaySinceMs = new Map<string, number>();
  readonly #outsiders = new Outsiders();
  readonly #progress = new ChangeProgress();
  readonly #demotions = new Demotions();
  readonly #vitals = new VitalsMeter(
    () => this.env.figures?.(),
    () => this.env.slowedWrites?.() ?? 0,
  );
  #epochSinceMs: number;
  #shownIrreplaceable: string | undefined;
  /** The last replication factor that an epoch named. A coordinator of an older release leaves it out. */
  #rf: number;
  /** A view that a peer sent before the registry's watch reported it. */
  #peerView: TopologyView | undefined;
  /** The topology record that is likely to follow the present one. */
  #draft: TopologyRecord | undefined;
  #shownView = '';
  #shownQuotas = '';
  #isChanging = false;
  /** Nothing is left to decide until there is news. */
  #isSettled = false;
  #timer: Timer | undefined;

  constructor(
    private readonly env: ControlEnv,
    private readonly options: ControlOptions,
    topology: Revised<TopologyRecord>,
  ) {
    this.records = new PermanentRecords(topology, {
      changed: (value) => this.#onTopology(value),
      outranked: () => env.misplaced('the registry belongs to a cluster that was founded before'),
      unreadable: () => env.log('topology-unreadable', {}),
    });
    this.#rf = topology.value.current.rf ?? options.rf;
    this.#restorer = new Restorer(env, this.records, () => this.#goOn());
    this.#epochSinceMs = env.monoMs();
    this.#leases = new Leases(env.monoMs());
    this.loneWrites = new LoneWrites(env, options.name);
    this.#prober = new Prober(env);
    this.#waysOut = new WaysOut(env, () => this.member.step());
    this.member = new Member(env, {
      ...options,
      cluster: topology.value.cluster,
      hasReplicas: () => this.#rf > 1,
      undialled: () => this.#waysOut.undialled,
      mayCoordinate: () => this.isMember,
      onLease: (hasLease) => this.#onLease(hasLease),
    });
    this.#suspicions = new Suspicions(env, {
      self: options.name,
      ttlMs: options.ttlMs,
      links: () => this.#links,
      member: this.member,
      alive: this.#leases.alive,
      presentMember: (name) => this.#presentMember(name),
    });
    this.#cutOff = new CutOff(env, {
      self: options.name,
      ttlMs: options.ttlMs,
      member: this.member,
      isKnownAway: () => this.view.members.some(({ name, state }) => name === options.name && state === 'away'),
    });
    this.stopPermit = new StopPermit(env, {
      self: options.name,
      member: this.member,
      view: () => this.view,
      state: () => this.state,
    });
    this.#noteAway(topology.value.current);
    this.#outsiders.note(topology.value.current);
  }

  /** Begins to act. onRecord() may have been called before. */
  start(): void {
    this.member.begin();
    this.#show();
    this.#tick();
  }

  close(done: () => void): void {
    if (this.#timer !== undefined) this.env.clearTimer(this.#timer);
    this.#timer = undefined;
    this.#restorer.close();
    this.#suspicions.close();
    this.member.close(done);
  }

  get view(): TopologyView {
    const { memberRecords, rebalance, regions, config } = this.records;
    const view = topologyView(this.#topology, this.#rf, memberRecords, rebalance, regions);
    const isBehind = this.#peerView !== undefined && this.#peerView.epoch > view.epoch;
    const newest = isBehind ? (this.#peerView as TopologyView) : view;
    const { ttlMs, isFencing } = this.options;
    const ttls = newest.members.map(({ name }) => memberRecords.get(name)?.leaseTtl ?? config?.leaseTtl ?? ttlMs);
    const failoverMs = failoverMsOf(Math.max(ttlMs, ...ttls), isFencing);
    return { ...newest, ...(view.sharing && { sharing: view.sharing }), failoverMs };
  }

  /** Progress of the change of members, by the reports of all nodes. */
  get rebalance(): RebalanceStatus {
    return this.#progress.status(this.#snapshot, this.state);
  }

  /** The coordinator swaps leaders by itself when the load is uneven. */
  get isAuto(): boolean {
    return this.records.leadership?.isAuto === true;
  }

  get alive(): ReadonlyMap<string, AliveRecord> {
    return this.#leases.alive;
  }

  get health(): ClusterHealth {
    return this.#demotions.health;
  }

  get state(): ClusterState {
    const nowMs = this.env.monoMs();
    const { memberRecords, rebalance, leadership } = this.records;
    return decode({
      topology: this.#topology,
      records: memberRecords,
      alive: this.#leases.alive,
      rf: this.#rf,
      desiredRf: rebalance?.rf ?? this.#rf,
      isPaused: rebalance?.isPaused === true,
      leadership,
      demotions: this.#demotions.desired,
      round: this.#prober.last,
      isGathering: this.#leases.isGathering(nowMs),
      isStale: (this.#peerView?.epoch ?? 0) > this.#topology.current.epoch,
      epochAgeMs: nowMs - this.#epochSinceMs,
    });
  }

  get #snapshot(): Snapshot {
    const members = this.records.memberRecords;
    return { view: this.view, alive: this.#leases.alive, members, isAuto: this.isAuto, nowMs: this.env.monoMs() };
  }

  /** This node as the topology lists it; undefined while it is not a member. */
  get self(): TopologyMember | undefined {
    return this.view.members.find(({ name }) => name === this.options.name);
  }

  get isCoordinator(): boolean {
    return this.member.coordinatorRevision !== undefined && this.isMember;
  }

  /** This node is a member, or is joining. False: it waits to be taken in. */
  get isMember(): boolean {
    return participantsOf(this.#topology.current).some(({ name }) => name === this.options.name);
  }

  /** Why nodes cannot join: this node, the coordinator, refuses them or does not reach them. */
  get unreached(): readonly string[] {
    if (!this.isCoordinator || this.#topology.current.next !== undefined) return [];
    return whyNotJoining(this.state, (name) => this.env.whySilent?.(name));
  }

  /** Why the cluster has no room for this node; undefined if it has, or if this node is a member. */
  get whyNoRoom(): string | undefined {
    if (this.isMember) return undefined;
    return refusedNodes(this.state).get(this.options.name);
  }

  /** This node is cut off from members: it has stepped aside and is not back yet, or cannot join. */
  get isCutOff(): boolean {
    return this.#cutOff.isOut || this.#waysOut.undialled?.some((name) => this.alive.has(name)) === true;
  }

  /** Some member has a lease. Without one nobody coordinates, and new nodes wait to succeed them. */
  get hasLivingMembers(): boolean {
    return this.view.members.some(({ name }) => this.#leases.alive.has(name) || this.#leases.starting.has(name));
  }

  /** Whether another node serves, and is not about to stop too. */
  get hasOthers(): boolean {
    const { name: self } = this.options;
    return this.view.members.some(
      ({ name, state, isJoining }) =>
        name !== self && state !== 'away' && isJoining !== true && this.#leases.alive.get(name)?.isResting === false,
    );
  }

  /** Whether this node rests, and the others have taken its slots over. */
  get isRelieved(): boolean {
    return isRelieved(this.options.name, this.view, this.#leases.alive);
  }

  /** How long it waits for that, given its shutdown timeout. */
  reliefMsMax(timeoutMs: number): number {
    return reliefMsMax({ name: this.options.name, hasLease: this.member.hasLease, timeoutMs }, this.view, this.alive);
  }

  /** Takes the workers' report. */
  onReport({ loneWriteEpoch = 0, ...report }: ClusterReport): void {
    this.loneWrites.record(loneWriteEpoch);
    const isAnySlow = [...this.alive.values()].some(({ vitals }) => hasSlowLink(vitals));
    const areVitalsWanted = isAnySlow || demotedIn(this.#topology.current).length > 0;
    this.member.vitals = this.#vitals.look(report.links, areVitalsWanted, this.env.monoMs());
    this.member.report(report);
    // A node that fences counts on its lease for the whole TTL, so nobody may end it earlier.
    if (!this.options.isFencing) this.#suspicions.onReport(report);
  }

  /** A worker got a view from a peer. It may come before the registry's watch reports it, or while that is down. */
  onPeerView(view: TopologyView): void {
    if (view.epoch < this.view.epoch) return;
    if (view.epoch > this.view.epoch) this.#peerView = view;
    // A worker has the peer's view now, which may lack the address of a member that started a moment ago.
    else this.#shownView = JSON.stringify(withoutRows(view));
    this.#show();
  }

  /** Takes the permanent records that a starting node has read, and shows the workers one view for all of them. */
  load(records: readonly RegistryRecord[]): void {
    for (const record of records) this.records.take(record.key, record);
    this.#show();
  }

  /** Takes what the registry's watch reports. */
  onRecord(record: RegistryRecord): void {
    const { key, value } = record;
    if (key === 'coordinator') this.member.coordinated(value !== undefined);
    else if (key.startsWith('alive/')) this.#onAlive(key.slice('alive/'.length), record);
    else if (this.records.take(key, value === undefined ? undefined : record)) {
      // The registry went back to an older state. If the topology is old or missing, any other record may be too.
      this.#restorer.doubt(...(key === 'topology' ? this.records.keys : [key]));
    }
    // Leased records are no part of the view, and every node is told of every other one's.
    if (!isLeased(key)) this.#show();
    if (key === 'leadership') this.#judgeHealth();
    this.#step();
  }

  get #topology(): TopologyRecord {
    return this.records.topology.value;
  }

  #onTopology({ current }: TopologyRecord): void {
    const { name, number } = this.options;
    this.#draft = undefined;
    this.#epochSinceMs = this.env.monoMs();
    this.#rf = current.rf ?? this.#rf;
    this.#noteAway(current);
    this.#outsiders.note(current);
    this.#judgeHealth();
    if (listedIn(current).some((member) => (member.name === name) !== (member.number === number))) {
      this.env.misplaced('the registry has another number for this node, or another node for its number');
    }
  }

  #noteAway({ away }: EpochRecord): void {
    for (const name of this.#awaySinceMs.keys()) if (!away.includes(name)) this.#awaySinceMs.delete(name);
    for (const name of away) {
      if (!this.#awaySinceMs.has(name)) this.#awaySinceMs.set(name, this.env.monoMs());
    }
  }

  #onAlive(name: string, { value, revision }: RegistryRecord): void {
    const parsed = AliveRecord.safeParse(value);
    const isDialling = parsed.data?.undialled?.length === 0;
    this.#leases.noteStarting(name, parsed.data?.isStarting === true || isDialling, this.env.monoMs());
    // A node that bootstrapped a second cluster in this registry has epochs of its own, and is about to stop.
    const isOurs = [undefined, this.#topology.cluster].includes(parsed.data?.cluster);
    if (parsed.success && isOurs && !parsed.data.isStarting) this.#leases.leased(parsed.data, this.env.monoMs());
    else if (parsed.success || value === undefined) this.#leases.lapsed(name, this.env.monoMs());
    this.#suspicions.onAlive(name, revision);
    if (name === this.options.name && value === undefined) this.member.checkLease();
  }

  #presentMember(name: string): MemberRecord | undefined {
    const { current } = this.#topology;
    const isPresent = !current.away.includes(name) && participantsOf(current).some((member) => member.name === name);
    return isPresent ? this.records.memberRecords.get(name) : undefined;
  }

  #onLease(hasLease: boolean): void {
    this.#leases.reset(this.env.monoMs());
    this.#prober.forget();
    this.#isSettled = false;
    this.env.log(hasLease ? 'lease' : 'no-lease', {});
    // A registry that loses records loses leases too. A watch that begins after that does not report what is missing.
    if (hasLease) this.#restorer.doubt(...this.records.keys);
  }

  #tick(): void {
    this.#testWaysOut();
    this.member.step();
    this.#cutOff.look(this.#links);
    this.#judgeHealth();
    this.stopPermit.tick();
    this.#succeed();
    if (!this.#isSettled) this.#step();
    const isIdle = this.#isSettled || !this.isCoordinator;
    const idleTickMs = Math.max(TICK_MS, Math.min(IDLE_TICK_MS, this.options.ttlMs / TICKS_PER_LEASE));
    this.#timer = this.env.setTimer(untilBeat(isIdle ? idleTickMs : TICK_MS, this.env.monoMs()), () => this.#tick());
  }

  /** With one copy of everything, a leader needs no link to serve its slots. */
  #testWaysOut(): void {
    const { memberRecords } = this.records;
    const mustDial = this.#rf > 1 && !this.isMember && memberRecords.get(this.options.name)?.wanted === 'in';
    const present = mustDial ? [...memberRecords.keys()].flatMap((name) => this.#presentMember(name) ?? []) : [];
    this.#waysOut.test(present.filter(({ address }) => address !== ''));
  }

  #judgeHealth(): void {
    if (this.#demotions.tick(this.state, this.env.monoMs())) this.#isSettled = false;
    const { irreplaceable } = this.#demotions;
    if (String(irreplaceable) !== this.#shownIrreplaceable) this.env.setIrreplaceable?.(irreplaceable);
    this.#shownIrreplaceable = String(irreplaceable);
  }

  /** Passes the view to the workers if it has changed: an epoch, a member's address, or how fast data may move. */
  #show(): void {
    this.#showQuotas();
    const { view } = this;
    const text = JSON.stringify(withoutRows(view));
    if (text === this.#shownView) return;
    this.#shownView = text;
    this.#progress.notice(this.#snapshot);
    // The alive record must not report an epoch without this node before it reports the dials.
    this.#testWaysOut();
    this.env.adopt(view);
  }

  /** The first call also replaces the quotas that orphaned workers have from the daemon before. */
  #showQuotas(): void {
    const quotas = this.records.quotas?.quotas ?? [];
    const text = JSON.stringify(quotas);
    if (text === this.#shownQuotas) return;
    this.#shownQuotas = text;
    this.env.setQuotas?.(quotas);
  }

  #step(): void {
    this.#isSettled = false;
    if (!this.isCoordinator || this.#isBusy) return;
    const { state } = this;
    const decision = decide(state, this.#liveness);
    this.#isSettled = decision.kind === 'nothing' && isQuiet(state, this.options.name);
    if (decision.kind === 'probe') {
      this.#probe(decision.names);
    } else if (decision.kind === 'publish') {
      const unprobed = this.#unprobed();
      if (unprobed.length > 0) this.#probe(unprobed);
      else this.#publish(decision.epoch);
    } else if (decision.kind === 'renew') {
      this.#renew(decision.member);
    } else {
      this.#copyFactor();
      this.#draftJoin();
    }
  }

  /** Builds the slot table for a newcomer while it starts its workers. Several newcomers would change it too often. */
  #draftJoin(): void {
    const before = this.#topology;
    const { base, next } = before.current;
    const [name = '', ...others] = this.#leases.starting;
    const member = this.records.memberRecords.get(name);
    if (member === undefined || others.length > 0 || next !== undefined) return;
    if (base.some((one) => one.name === name || one.number === member.number)) return;
    const { number, zone, weight } = member;
    const epoch = { ...before.current, next: [...base, { name, number, zone, weight }] };
    this.#draft = topologyAfter(before, epoch, this.#rf, this.#draft);
  }

  /** A node of an older release takes the factor from its flag, and refuses to start unless `config` has the same. */
  #copyFactor(): void {
    const { rf } = this.#topology.current;
    const { config } = this.records;
    if (rf === undefined || config === undefined || config.rf === rf) return;
    this.#change('config', { value: { ...config, rf }, revision: this.records.revisedOf('config')?.revision ?? 0 });
  }

  /** Takes the cluster over if none of its members is left. */
  #succeed(): void {
    const nowMs = this.env.monoMs();
    const members = participantsOf(this.#topology.current).map(({ name }) => name);
    const desertedMs = this.#leases.desertedMs(this.member.hasLease && !this.isMember ? members : undefined, nowMs);
    if (desertedMs === undefined || this.#isBusy) return;
    // As any newcomer, it must have noticed that it is no member, and have dropped its items.
    const { epoch, isEmptying } = this.member.copies;
    if (epoch < this.#outsiders.sinceEpoch(this.options.name) || isEmptying === true) return;
    const decision = succession(this.state, this.#liveness, desertedMs);
    if (decision.kind === 'probe') this.#probe(decision.names);
    if (decision.kind !== 'publish') return;
    this.env.log('succession', { members });
    this.#publish(decision.epoch);
  }

  get #links(): Links {
    return { current: this.#topology.current, alive: this.#leases.alive, rf: this.#rf };
  }

  get #isBusy(): boolean {
    return this.#isChanging || this.#restorer.isBusy || this.#prober.isRunning;
  }

  #probe(names: readonly string[]): void {
    this.#prober.start(
      names.map((name) => this.#expectationOf(name)),
      () => this.#step(),
    );
  }

  /** Members that were not probed since this node's lease began, so that their epoch is not known for certain. */
  #unprobed(): readonly string[] {
    const names = participantsOf(this.#topology.current).map(({ name }) => name);
    return names.filter((name) => name !== this.options.name && !this.#prober.asked.has(name));
  }

  get #liveness(): Liveness {
    const nowMs = this.env.monoMs();
    const { name: self, ttlMs, graceMs } = this.options;
    const members = this.records.memberRecords;
    const lapsed = participantsOf(this.#topology.current).flatMap(({ name }) => {
      const isExpected = (members.get(name)?.incarnation ?? '') === '';
      const sinceMs = this.#leases.lapsedAtMs(name, nowMs, isExpected ? graceMs : TIMEOUT_TTLS * ttlMs);
      return sinceMs === undefined ? [] : [[name, sinceMs] as const];
    });
    return {
      ...this.options,
      self,
      nowMs,
      lapsedAtMs: new Map(lapsed),
      longestTtlMs: this.records.config?.leaseTtl,
      leasesChangedAtMs: this.#leases.changedAtMs,
      leasesResetAtMs: this.#leases.resetAtMs,
      awaySinceMs: this.#awaySinceMs,
    };
  }

  #expectationOf(name: string): Expectation {
    const { epoch, away } = this.#topology.current;
    const member = this.records.memberRecords.get(name) ?? neverStarted(name);
    const mustHaveAdopted = !away.includes(name) && this.env.monoMs() - this.#epochSinceMs > ADOPT_MS_MAX;
    const peers = peersToReach(name, this.#links);
    const isNewcomer = !participantsOf(this.#topology.current).some((one) => one.name === name);
    return {
      member,
      incarnation: this.#leases.incarnationOf(member),
      epoch: Math.max(mustHaveAdopted ? epoch : 0, isNewcomer ? this.#outsiders.sinceEpoch(name) : 0),
      peers,
      unreached: peersDeafTo(name, this.#links),
      ...this.#probeLimitsFor(name),
    };
  }

  /**
   * A lost packet or a replaced worker must not count as a death, so a member gets a second try, unless peers agree.
   */
  #probeLimitsFor(name: string): Pick<Expectation, 'timeoutMs' | 'tries'> {
    const hasLease = this.alive.has(name);
    if (hasLease && this.#presentMember(name) === undefined) return { timeoutMs: UNMEASURED_PROBE_MS, tries: 1 };
    const link = this.member.copies.links.find(({ peer }) => peer === name);
    const isOverruled = !hasLease && this.options.suspectAfterMs !== undefined && this.#suspicions.wasSuspected(name);
    if (isOverruled) return { timeoutMs: lastProbeMs(link), tries: 1 };
    const timeoutMs = link === undefined || link.state === 'silent' ? PROBE_MS_MIN : probeMs(link, this.options.ttlMs);
    return { timeoutMs, tries: !hasLease && isSilentToMost(name, this.#links) ? 1 : 2 };
  }

  #publish(decided: EpochRecord): void {
    const { revision, value: before } = this.records.topology;
    const epoch = { ...decided, epoch: Math.max(decided.epoch, this.#newestEpochSeen() + 1) };
    assert(epoch.epoch > before.current.epoch, 'rule 6: no epoch number is published twice');
    this.env.log('publish', { ...summaryOf(epoch), before: before.current.epoch });
    const absences = absencesAfter(before, epoch, isWhole(before.current, this.#leases.alive));
    const value = { ...topologyAfter(before, epoch, this.#rf, this.#draft), ...(absences && { absences }) };
    this.#change('topology', { value, revision });
  }

  /**
   * The newest epoch of all nodes. The registry may have lost it, and its number must not be used twice. The epochs in
   * the alive records may be old too, so each member was also probed.
   */
  #newestEpochSeen(): number {
    const epochs = [...this.#leases.alive.values()].map(({ epoch }) => epoch);
    return Math.max(this.view.epoch, this.#prober.newestEpoch, ...epochs);
  }

  #renew(member: MemberRecord): void {
    const revision = this.records.revisedOf(memberKey(member.name))?.revision ?? 0;
    this.#change(memberKey(member.name), { value: { ...member, counter: (member.counter ?? 0) + 1 }, revision });
  }

  #change(key: RecordKey, { value, revision }: Revised<unknown>): void {
    const token = this.member.coordinatorRevision;
    if (token === undefined && this.isMember) return;
    this.#isChanging = true;
    // A node that succeeds all members cannot have a token yet.
    const guarded = token !== undefined && { guard: { key: 'coordinator', revision: token } as const };
    this.env.put({ key, value, revision, ...guarded }, (published) => {
      if (published === undefined) return this.#readAgain(key);
      this.records.take(key, { key, value, revision: published });
      this.#goOn();
    });
  }

  /** Another node was first, or the outcome is unknown. After a moment the record is read again. */
  #readAgain(key: RecordKey): void {
    this.env.setTimer(TICK_MS, () => {
      this.#isChanging = false;
      this.#restorer.doubt(key);
    });
  }

  #goOn(): void {
    this.#isChanging = false;
    this.#show();
    this.#step();
  }
}
