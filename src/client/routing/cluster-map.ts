/**
 * The cluster as one client knows it: the newest topology with its routes, and a link to every member.
 *
 *   seeds ──▶ topology ──▶ members ──▶ links         a newer one comes by push, by a redirect, or with a new connection
 *
 * A newer topology is fetched once, however many requests were refused. A pushed topology names its slot tables without
 * containing them: the client already has them unless the list of members changed. When another node takes over from a
 * lost one, requests that still wait for the lost node are handed back and sent to the new leader.
 *
 * A new client is cold: it dials only the members that its calls need. A moment later it dials the others, so that a
 * failover finds them connected. A short script has ended by then.
 */

import {
  FAILOVER_MS_MIN,
  HANDED_SLOTS_BYTES,
  Opcode,
  type Outline,
  readHandedSlots,
  readResponse,
  type TopologyDelta,
} from '../../protocol/index.js';
import { NO_NODE, type Slot, slotOf } from '../../ring/index.js';
import { steadyTimeout } from '../base/clock.js';
import type { Deadlines } from '../base/deadlines.js';
import { closedError, HengeError } from '../base/errors.js';
import { clearTimeout, queueMicrotask } from '../base/timers.js';
import { type Call, ReadFlag } from '../calls/call.js';
import type { Quota } from '../calls/copy-read.js';
import { unreachableError } from '../calls/response.js';
import { SizesByPrefix } from '../calls/value-sizes.js';
import type { Identification } from '../connection/connection.js';
import type { Welcome } from '../connection/credentials.js';
import { Flusher } from '../connection/flusher.js';
import { Forwarders } from '../connection/forwarders.js';
import { NodeLink } from '../connection/link.js';
import type { LinkEvents, LinkOptions } from '../connection/link-events.js';
import { WaitingReads } from '../connection/window/waiting-reads.js';
import { Backlog } from './backlog.js';
import { CopyChoice } from './copy-choice.js';
import { isFromSlowNode } from './hand-overs.js';
import { ClusterIdentity } from './identity.js';
import { LeavingLinks } from './leaving.js';
import type { RouterSettings } from './options.js';
import { Refresher } from './refresher.js';
import { Revisions } from './revisions.js';
import { isRepublished, parsePushed, type RouteMember, Routes, type Topology } from './routes.js';
import { SeedLinks } from './seed-links.js';
import { Timeline } from './timeline.js';
import { Waiters } from './waiters.js';
import { Watches } from './watches.js';

export interface ClusterEvents extends Pick<LinkEvents, 'forwarding' | 'direct' | 'writeReleased'> {
  topology(topology: Topology): void;
  /** The first topology of a cluster that has replaced the one before, or was restored from a backup. */
  replaced(topology: Topology): void;
  up(address: string): void;
  down(address: string, error: HengeError): void;
  /** A node refused the call: see PipelineEvents. */
  refused(link: NodeLink, call: Call, status: number, epoch: number): void;
  /** The calls were on a connection that broke. */
  lost(link: NodeLink, calls: readonly Call[], error: HengeError): void;
  /** See LinkEvents.abandoned. */
  abandoned(link: NodeLink, writes: readonly Call[], error: HengeError): void;
  /** The calls were not sent, and must be routed again. */
  returned(link: NodeLink, calls: readonly Call[]): void;
  levelsDue(link: NodeLink, calls: readonly Call[]): void;
}

/** After the time of this many failovers, a new leader for a lost node's keys is overdue. */
const OVERDUE_FAILOVERS = 2;
/** Share of the nodes that must be reachable for a failover to be likely soon. */
const FAILOVER_SHARE_MIN = 0.5;
/** Caps the cold time. That is half of `suspectAfterMs`, so replicas are ready when a leader is suspected. */
const COLD_MS_MAX = 250;
/** Differs from every cluster's id. */
const RESTORED = 'restored';

export class ClusterMap {
  /** Hot path: the only link, if the cluster has one node. Then keys need no slot. */
  only: NodeLink | undefined;
  /** The link to a member that is not away is missing or doubtful, so every request must be checked. */
  hasDoubtfulLink = false;
  /** Undefined until a node has sent the topology. */
  routes: Routes | undefined;
  lastError: HengeError | undefined;
  /** The last time that a node has stated. */
  failoverMs = FAILOVER_MS_MIN;
  readonly watches = new Watches();
  readonly waitingReads = new WaitingReads();

  /** By index in the topology's members; undefined for a member without an address. */
  #links: readonly (NodeLink | undefined)[] = [];
  #choice: CopyChoice | undefined;
  /** Callers of `learn`, with the epochs that they wait for. */
  readonly #learners = new Map<() => void, number>();
  readonly #seeds: SeedLinks;
  readonly #leaving = new LeavingLinks((link, calls) => this.events.returned(link, calls));
  readonly #revisions = new Revisions();
  #isCold = true;
  #coldTimer: NodeJS.Timeout | undefined;
  readonly #identity: ClusterIdentity;
  readonly #timeline: Timeline;
  /** The id of the cluster that was given up, or RESTORED, until the first topology of the next one. */
  #formerId: string | undefined;
  /** When a node last told the topology. */
  #toldAt = 0;

  readonly refresher = new Refresher(this, (topology) => this.#adoptTopology(topology));
  readonly #waiters: Waiters;
  readonly #backlog: Backlog;
  readonly #linkOptions: LinkOptions;
  #isFailoverLikely = true;
  isClosed = false;

  constructor(
    private readonly settings: RouterSettings,
    private readonly events: ClusterEvents,
    deadlines: Deadlines,
    random: () => number,
  ) {
    this.#identity = new ClusterIdentity(settings.seeds, deadlines.now);
    this.#timeline = new Timeline(deadlines.now);
    this.#waiters = new Waiters(deadlines);
    this.#backlog = new Backlog(deadlines);
    this.#linkOptions = {
      ...settings,
      deadlines,
      flusher: new Flusher(deadlines),
      clock: deadlines.steady.now,
      random,
      forwarders: new Forwarders(settings.seeds, random),
      quickestMs: () => this.quickestMs,
      sizes: new SizesByPrefix(),
      waitingReads: this.waitingReads,
      copiesIdOf: (key) => (this.only === undefined ? (this.routes?.copiesIdOf(slotOf(key)) ?? 0) : 0),
    };
    this.#seeds = new SeedLinks(settings.seeds, (address) => {
      const link = this.#makeLink(address, undefined);
      link.wake();
      return link;
    });
  }

  get epoch(): number {
    return this.routes?.topology.epoch ?? 0;
  }

  get hasLostNode(): boolean {
    return this.hasDoubtfulLink && this.#links.some((link) => link?.isLost && !link.forwarding.isAway);
  }

  hasPresentMember(isWanted: (link: NodeLink | undefined) => boolean): boolean {
    return this.#links.some((link, at) => this.routes?.topology.members[at]?.state !== 'away' && isWanted(link));
  }

  get isCrowded(): boolean {
    for (const link of this.#links) if (link?.pipeline.isCrowded) return true;
    return false;
  }

  /** The memory of the requests of bulk calls that wait for their windows. */
  get waitingBulkBytes(): number {
    let bytes = 0;
    for (const link of this.#links) bytes += link?.pipeline.window.waiting.bulkBytes ?? 0;
    return bytes;
  }

  /** The round trip to the nearest node. */
  get quickestMs(): number {
    const measured = this.#links.flatMap((link) => (link?.isUp ? link.roundTrip.lastingMs : []));
    return measured.length === 0 ? 0 : Math.min(...measured);
  }

  /**
   * A caller waits for the topology, a call may still get a response, or a node with an open breaker must be probed.
   */
  get needsSweeps(): boolean {
    const isBusy = ({ pipeline, isUp, isBarred }: NodeLink): boolean =>
      pipeline.inFlight + pipeline.window.waiting.count > 0 || (isUp && isBarred);
    return this.#waiters.count > 0 || this.#backlog.isOpen || [...this.allLinks()].some(isBusy);
  }

  /** Largest value that all connected nodes accept. */
  get valueBytesMax(): number {
    let bytes = Number.POSITIVE_INFINITY;
    for (const link of this.#links) if (link !== undefined) bytes = Math.min(bytes, link.pipeline.valueBytesMax);
    return bytes;
  }

  /** The same, but undefined until a node has stated its limit. */
  get statedValueBytesMax(): number | undefined {
    if (this.#links.some((link) => link !== undefined && link.greetings > 0)) return this.valueBytesMax;
    return [...this.allLinks()].find((link) => link.greetings > 0)?.pipeline.valueBytesMax;
  }

  /** The error of the first seed whose node this client refuses. */
  get tooOldSeed(): HengeError | undefined {
    return this.#seeds.links.find(({ tooOld }) => tooOld)?.tooOld;
  }

  /** Waits for the topology, with an address for the member `name`. Resolves to whether the topology is known. */
  async isKnownWithin(deadlineMs: number, name?: string): Promise<boolean> {
    const isUnheard = (member: RouteMember): boolean => member.name === name && member.address === '';
    const isKnown = (): boolean => this.isClosed || this.routes?.topology.members.some(isUnheard) === false;
    const isFutile = (): boolean => this.routes === undefined && this.#seeds.links.every(({ tooOld }) => tooOld);
    if (!isKnown()) await this.#waiters.until(() => isKnown() || isFutile(), deadlineMs);
    return this.routes !== undefined;
  }

  /** Waits for the first connections to the members that may lead slots, as long as they get on. */
  async connected(deadlineMs: number): Promise<void> {
    this.#warmUp();
    const isAwaited = ({ name, state }: RouteMember, member: number): boolean =>
      state !== 'away' && this.#links[member]?.isConnecting === true && !this.isIdle(name);
    const isDone = (): boolean => !this.routes?.topology.members.some(isAwaited);
    if (!isDone()) await this.#waiters.until(isDone, deadlineMs);
  }

  /** Whether the member is demoted and leads nothing, so that no call needs it. */
  isIdle(name: string): boolean {
    return this.routes?.idle.includes(name) === true;
  }

  /** Whether a request that any node can serve should go to another one. */
  isSlow(link: NodeLink): boolean {
    if (link.isDoubtful || this.routes?.topology.members[this.#links.indexOf(link)]?.isDemoted) return true;
    return this.#links.some((other) => other?.isUp && !other.isDoubtful && link.isMuchSlowerThan(other));
  }

  *allLinks(): Generator<NodeLink> {
    for (const link of this.#links) if (link !== undefined) yield link;
    yield* this.#seeds.links;
    yield* this.#leaving.links;
  }

  /**
   * The link to the slot's leader. Undefined only if the client is closed, the slot has no leader, or its leader has no
   * address yet.
   */
  leaderOf(slot: Slot): NodeLink | undefined {
    return this.#links[this.routes?.leaderOf(slot) ?? NO_NODE];
  }

  /**
   * Whether a call with this deadline should fail at once: no node can be reached that leads the slot, or will
   * lead it in time (docs/client/connecting.md, "When the cache is down").
   */
  isUnreachable(link: NodeLink | undefined, deadlineMs: number): boolean {
    if (link !== undefined) return link.pipeline.isGivenUp(deadlineMs) || (link.isBarred && !this.#isFailoverLikely);
    if (this.routes !== undefined) return false;
    return this.#seeds.links.every((seed) => seed.pipeline.isGivenUp(deadlineMs));
  }

  get isCutOff(): boolean {
    return ![...this.allLinks()].some((link) => link.isUp);
  }

  /** `link`: the one that the call needs, if that is known. */
  unreachable(link?: NodeLink): HengeError {
    return this.isClosed ? closedError() : unreachableError(this.whyLost(link));
  }

  /** Why the link has no connection. A call without a link would have taken any node, so the last error is its own. */
  whyLost(link: NodeLink | undefined): HengeError | undefined {
    return link === undefined && this.isCutOff ? (this.tooOldSeed ?? this.lastError) : link?.pipeline.lostBy;
  }

  /** The leader, but for a `nearest` read the copy that copyOf chooses, unless all copies are doubtful. */
  serverOf(slot: Slot, readLevel: number): NodeLink | undefined {
    const copy = readLevel === ReadFlag.NEAREST ? this.copyOf(slot, undefined) : undefined;
    return copy ?? this.leaderOf(slot);
  }

  /** The best copy other than `except`: see CopyChoice. */
  copyOf(slot: Slot, except: NodeLink | undefined): NodeLink | undefined {
    return this.routes && this.#choice?.best(slot, except);
  }

  noteLagging(link: NodeLink, slot: Slot): void {
    this.#choice?.noteLagging(link, slot);
  }

  /** The slot's hand-over in this epoch, if it is from a slow node to a quick one. */
  slowHandOverOf(slot: Slot): { readonly former: NodeLink; readonly goal: NodeLink } | undefined {
    const [former, goal] = this.routes?.handOverOf(slot).map((member) => this.#links[member]) ?? [];
    return former && goal && isFromSlowNode(former, goal) ? { former, goal } : undefined;
  }

  /** The copies that an ordinary read may ask instead of the leader; undefined if there are too few. */
  detourOf(slot: Slot): readonly Quota<NodeLink>[] | undefined {
    const isUsable = (member: number): boolean => this.#links[member]?.isDoubtful === false;
    const quotas = this.routes?.detourOf(slot, isUsable);
    return quotas?.map((quota) => ({ ...quota, copies: quota.copies.flatMap((member) => this.#links[member] ?? []) }));
  }

  /**
   * A member of the slot's replica set stops gracefully and still responds, so the slot's leader will get all its
   * writes.
   */
  hasStoppingCopy(slot: Slot): boolean {
    const members = this.routes?.topology.members ?? [];
    const isStopping = (member: number): boolean =>
      members[member]?.isResting === true && this.#links[member]?.isDoubtful === false;
    return this.routes?.replicaSetOf(slot).some(isStopping) === true;
  }

  /** A node refused the slot in this epoch. True: another node leads it now, or will in a moment. */
  turn(slot: Slot, link: NodeLink, epoch: number): boolean {
    if (epoch !== this.routes?.topology.epoch) return false;
    return this.routes.turn(slot, this.#links.indexOf(link));
  }

  /** The empty name stands for a seed that responds and is no member. */
  linkNamed(nodeName: string): NodeLink | undefined {
    if (nodeName === '') return this.#seeds.links.find((link) => link.isUp);
    return this.#links[this.routes?.topology.members.findIndex(({ name }) => name === nodeName) ?? -1];
  }

  /** Asks a node for the topology, and adopts it when it is newer. @throws HengeError */
  async fetchTopology(): Promise<Topology> {
    const link = this.refresher.bestLink() ?? [...this.allLinks()][0];
    if (link === undefined) throw this.unreachable();
    this.#adoptTopology(await this.refresher.askFirst(link));
    if (this.routes === undefined) throw this.unreachable();
    return this.routes.topology;
  }

  /** Resolves when an epoch that this node has named is known, from whichever node, or could not be fetched. */
  async learn(epoch: number, link: NodeLink): Promise<void> {
    if (epoch <= this.epoch) return;
    const told = Promise.withResolvers<void>();
    this.#learners.set(told.resolve, epoch);
    await Promise.race([told.promise, this.#fetchEpoch(epoch, link)]);
    this.#learners.delete(told.resolve);
  }

  /** Asks the node twice at most, and a quicker one before it. Callers share the fetches. */
  async #fetchEpoch(epoch: number, link: NodeLink): Promise<void> {
    if (this.isSlow(link)) await this.refresher.refresh(this.refresher.bestLink() ?? link);
    for (let tries = 0; tries < 2 && epoch > this.epoch; tries++) await this.refresher.refresh(link);
  }

  sweep(): void {
    this.#backlog.look(this.allLinks());
    for (const link of this.allLinks()) link.readRest();
    this.#noteFullLink();
    for (const link of this.allLinks()) link.sweep();
    this.#waiters.look();
    this.#leaving.closeIdle();
  }

  /** On a full link, one connection can starve the others. Their silence then says little about their nodes. */
  #noteFullLink(): void {
    const steadyMs = this.#linkOptions.deadlines.steady.now();
    const isFull = this.#links.some((link) => link?.pipeline.fillsLink(steadyMs));
    for (const { pipeline } of this.allLinks()) {
      if (pipeline.window.isOverloaded || (isFull && pipeline.window.reads > 0))
        pipeline.vitals.crowdedOutAt = steadyMs;
    }
  }

  close(error: HengeError): void {
    this.isClosed = true;
    clearTimeout(this.#coldTimer);
    this.watches.close();
    this.#backlog.end();
    for (const link of this.allLinks()) link.close(error);
    this.#links = [];
    this.#seeds.reset();
    this.#leaving.links = [];
    this.only = undefined;
    this.routes = undefined;
    this.#waiters.look();
  }

  /** Connects to the seeds, unless there are links to them. */
  trySeeds(): void {
    this.#seeds.dial([...this.allLinks()]);
  }

  /** Dials all members, and from now on each new one. */
  #warmUp(): void {
    this.#isCold = false;
    clearTimeout(this.#coldTimer);
    for (const link of this.#links) link?.wake();
  }

  #makeLink(address: string, memberName: string | undefined): NodeLink {
    const link: NodeLink = new NodeLink(address, memberName, this.#linkOptions, {
      admit: (welcome, at) => this.#admit(welcome, at),
      misled: (nodeName, at) => this.#misled(nodeName, at),
      refused: (call, status, epoch) => {
        this.#nameEpoch(link);
        this.events.refused(link, call, status, epoch);
      },
      abandoned: (writes, error) => this.events.abandoned(link, writes, error),
      pushed: (frame) => this.#pushed(link, frame),
      up: (epoch) => this.#up(link, epoch),
      down: (calls, error, isNews) => this.#down(link, calls, error, isNews),
      returned: (calls) => this.events.returned(link, calls),
      rerouted: (call) => this.#reroute(link, call),
      levelsDue: (calls) => this.events.levelsDue(link, calls),
      doubtChanged: () => this.#doubtChanged(link),
      forwarding: this.events.forwarding,
      direct: this.events.direct,
      writeReleased: this.events.writeReleased,
    });
    return link;
  }

  *#admit(welcome: Welcome, address: string): Identification {
    if (!this.#identity.admits(welcome)) return `is node '${welcome.nodeName}' of another cluster`;
    const refusal = yield* this.#timeline.examine(welcome);
    // A switch closes the connection that is in this handshake.
    if (refusal !== undefined) queueMicrotask(() => this.#vote(welcome, address));
    return refusal;
  }

  /** Only where a failover can keep a write is it worth the request (connection/node-clock.ts). */
  #nameEpoch(link: NodeLink): void {
    const { clock, isUp, forwarding } = link;
    const isWanted = clock?.isNamed || (this.hasOtherCopies && this.#links.length > 1 && this.#links.includes(link));
    if (isWanted && isUp && !forwarding.isAway) clock?.name(this.epoch);
  }

  #reroute(link: NodeLink, call: Call): boolean {
    const isForAnyCopy = call.opcode === Opcode.GET && call.level >= ReadFlag.NEAREST;
    if (isForAnyCopy || this.leaderOf(slotOf(call.key)) === link) return false;
    this.events.returned(link, [call]);
    return true;
  }

  #up(link: NodeLink, epoch: number): void {
    this.#nameEpoch(link);
    const others = this.#links.filter((other) => other !== link);
    // An outage of all nodes is ending: the others will return or be replaced, so calls wait for them again.
    const isFirst = !others.some((other) => other?.isUp);
    if (isFirst) for (const other of others) other?.expect();
    this.#look();
    this.events.up(link.address);
    if (!link.forwarding.isThroughSeeds) this.#seeds.onResponse(link.address);
    const isSeed = link.memberName === undefined;
    if (isSeed) this.linkNamed(link.nodeName)?.offer(link.address);
    if (isSeed || (isFirst && this.#seeds.links.length > 0) || epoch > this.epoch) void this.refresher.refresh(link);
    else if (link.greetings > 1) this.#confirmTopology();
    if (!isSeed) this.#leaving.add(this.#seeds.prune(this.#links));
    this.#waiters.look();
  }

  #misled(nodeName: string, address: string): void {
    const link = this.linkNamed(nodeName);
    if (link !== undefined) link.offer(address);
    else if (this.isCutOff) this.#seeds.dial(this.#seeds.links, [address]);
  }

  #down(link: NodeLink, calls: readonly Call[], error: HengeError, isNews: boolean): void {
    this.lastError = error;
    if (isNews && link.greetings > 0) this.#identity.noteContact();
    if (isNews && !this.isClosed) this.events.down(link.address, error);
    this.#look();
    this.events.lost(link, calls, error);
    this.#returnReads(link);
    if (this.isClosed) return;
    const { id } = this.#identity;
    if (this.#identity.followSuccessor(link, [...this.allLinks()])) {
      this.#timeline.reset();
      this.#forgetCluster(id, this.settings.seeds);
    } else if (isNews && link.greetings > 0) this.#confirmTopology();
    if (this.routes !== undefined && this.isCutOff) this.#warmUp();
    // All addresses may have changed while no node was reachable.
    if (this.isCutOff) this.trySeeds();
    else if (link.greetings === 0 && this.#links.includes(link)) this.#seeds.search([...this.allLinks()]);
  }

  /** If no connection has lasted since the topology was told, a restored cluster may be in the same epoch again. */
  #confirmTopology(): void {
    const link = this.refresher.bestLink();
    const hasLasted = ({ isUp, greetedAt }: NodeLink): boolean => isUp && greetedAt <= this.#toldAt;
    if (link !== undefined && ![...this.allLinks()].some(hasLasted)) void this.refresher.refresh(link);
  }

  /** A node of another timeline was refused at this address. A forwarder counts once, however many links use it. */
  #vote(welcome: Welcome, address: string): void {
    if (this.isClosed) return;
    const isBehind = (link: NodeLink): boolean => link.isUp && this.#timeline.isBehind(link.welcome as Welcome);
    const staying = [...this.allLinks()].filter((link) => !link.isDoubtful && !isBehind(link));
    const nodes = new Set(staying.map((link) => (link.isUp ? link.welcome?.nodeName : link)));
    if (this.#timeline.follow(welcome, nodes.size)) this.#forgetCluster(RESTORED, [...this.settings.seeds, address]);
    else for (const link of staying) link.check();
  }

  /** Starts again like a new client. Unsent calls wait for the next topology, and those in flight fail. */
  #forgetCluster(id: string | undefined, seeds: readonly string[]): void {
    const links = [...this.allLinks()];
    if (this.routes !== undefined) this.#formerId = id;
    this.#links = [];
    this.#seeds.reset();
    this.only = undefined;
    this.routes = undefined;
    this.#look();
    this.#seeds.dial([], seeds);
    this.#leaving.add(links);
    this.#leaving.closeAll();
  }

  #doubtChanged(link: NodeLink): void {
    this.#look();
    if (!link.isDoubtful) return;
    if (this.hasOtherCopies) {
      // Calls that no other copy can serve stay: repeating them would only give a slow node more to do.
      const isWanted = (call: Call): boolean =>
        (call.isOrdinaryRead || call.isPart) && this.detourOf(slotOf(call.key)) !== undefined;
      this.events.returned(link, link.pipeline.takeOver(isWanted));
    }
    this.#returnReads(link);
  }

  /** Hands back the calls that wait for a doubtful link, because other copies may serve them. */
  #returnReads(link: NodeLink): void {
    if (this.hasOtherCopies && !this.isClosed) this.events.returned(link, link.pipeline.withdraw());
  }

  get hasOtherCopies(): boolean {
    return (this.routes?.topology.rf ?? 1) > 1;
  }

  #look(): void {
    const members = this.routes?.topology.members ?? [];
    const expected = this.#links.filter((_, member) => members[member]?.state !== 'away');
    this.hasDoubtfulLink = expected.some((link) => link?.isDoubtful !== false);
    const reached = expected.filter((link) => link?.isDormant || (link?.isUp && !link.isDoubtful));
    const mayLead = ({ name, state }: RouteMember): boolean =>
      state !== 'away' && state !== 'gone' && !this.isIdle(name);
    const leading = members.flatMap((member, at) => (mayLead(member) ? (this.#links[at] ?? []) : []));
    this.watches.look(this.epoch, leading);
    this.#isFailoverLikely = reached.length >= expected.length * FAILOVER_SHARE_MIN;
    for (const link of this.#links) {
      if (link !== undefined)
        link.pipeline.timeoutMsMin = this.#isFailoverLikely ? OVERDUE_FAILOVERS * this.failoverMs : 0;
    }
  }

  #pushed(link: NodeLink, frame: Buffer): void {
    const { extras, value } = readResponse(frame, 0);
    if (extras.length === HANDED_SLOTS_BYTES) this.routes?.follow(readHandedSlots({ extras, value }));
    else if (extras.length > 0) this.watches.hear(link, extras, value);
    else this.#learnPushed(link, value);
  }

  #learnPushed(link: NodeLink, value: Buffer): void {
    try {
      const told = JSON.parse(value.toString()) as Outline | TopologyDelta;
      if (link.welcome !== undefined && Number.isInteger(told.epoch)) this.#timeline.note(link.welcome, told.epoch);
      const outline = 'base' in told ? this.#resolve(link, told) : this.#revisions.note(told);
      if (outline === undefined) return;
      const { epoch, topology } = parsePushed(JSON.stringify(outline), this.routes?.topology);
      if (topology === undefined) void this.learn(epoch, link);
      else this.#adoptTopology(topology);
    } catch (error) {
      // An invalid push changes nothing: the next refused request asks for the topology again.
      this.lastError = new HengeError('PROTOCOL', 'a node sent a topology that cannot be used', { cause: error });
    }
  }

  /** The topology that a delta leads to. Undefined if that is unknown: the node is then asked, unless it is behind. */
  #resolve(link: NodeLink, delta: TopologyDelta): Outline | undefined {
    const outline = this.#revisions.resolve(delta);
    if (outline !== undefined || delta.epoch < this.epoch) return outline;
    if (delta.changes === undefined && delta.epoch > this.epoch) void this.learn(delta.epoch, link);
    else link.subscribe();
    return undefined;
  }

  /** Adopts a topology that is newer than ours, or has newer addresses. @throws Error when no routes follow */
  #adoptTopology(told: Topology): void {
    const topology = this.#revisions.note(told);
    if (this.isClosed || topology.epoch < this.epoch) return;
    const before = this.routes?.topology;
    if (before !== undefined && isRepublished(before, topology)) this.#formerId = RESTORED;
    const isNews = topology.epoch !== before?.epoch || this.#formerId !== undefined;
    this.#timeline.epoch = topology.epoch;
    this.#toldAt = this.#linkOptions.deadlines.now();
    if (this.routes === undefined || isNews) this.routes = new Routes(topology);
    else this.routes.topology = topology;
    this.failoverMs = topology.failoverMs ?? this.failoverMs;
    // A link that is being closed takes no more calls, even if its node is a member again.
    const known = [...this.allLinks()].filter((link) => !this.#leaving.links.includes(link));
    this.#use(this.routes, known);
    for (const link of this.#links) if (link !== undefined) this.#nameEpoch(link);
    this.#seeds.prune(this.#links);
    this.#leaving.add(known.filter((link) => !this.#links.includes(link) && !this.#seeds.links.includes(link)));
    if (isNews) {
      for (const link of this.#links) if (link?.isDoubtful) this.events.returned(link, link.pipeline.withdraw());
      // The cluster that seemed gone may have come back first.
      if (this.#formerId !== undefined && this.#formerId !== this.#identity.id) this.events.replaced(topology);
      this.#formerId = undefined;
      this.events.topology(topology);
    }
    for (const { name, state } of before?.members ?? []) {
      const isAway = topology.members.find((member) => member.name === name)?.state === 'away';
      if (state === 'away' && !isAway) this.linkNamed(name)?.expect();
    }
    for (const [resolve, epoch] of this.#learners) if (epoch <= topology.epoch) resolve();
    this.#waiters.look();
  }

  #use(routes: Routes, known: readonly NodeLink[]): void {
    const { members } = routes.topology;
    const prefersUnix = this.settings.seeds.every((seed) => seed.startsWith('unix:'));
    this.#links = members.map(({ name, address, unix, state }) => {
      const advertised = prefersUnix && unix !== undefined ? `unix:${unix}` : address;
      const wanted = this.settings.addressMap.get(name) ?? this.settings.addressMap.get(advertised) ?? advertised;
      const link = wanted === '' ? undefined : this.#linkFor(name, wanted, known);
      if (link === undefined) return undefined;
      link.forwarding.isAway = state === 'away';
      link.pipeline.hasReplicas = members.length > 1 && this.hasOtherCopies;
      return link;
    });
    const coldMs = Math.min(this.settings.suspectAfterMs / 2, COLD_MS_MAX);
    if (this.#isCold) this.#coldTimer ??= steadyTimeout(() => this.#warmUp(), coldMs).unref();
    else this.#warmUp();
    this.#choice = new CopyChoice(routes, this.#links, this.settings.zone, this.#linkOptions.deadlines.now);
    this.only = members.length === 1 ? this.#links[0] : undefined;
    this.#look();
  }

  #linkFor(name: string, address: string, known: readonly NodeLink[]): NodeLink {
    const link =
      known.find((one) => one.memberName === name) ??
      known.find((one) => one.memberName === undefined && one.nodeName === name) ??
      known.find((one) => one.memberName === undefined && one.nodeName === '' && one.address === address);
    link?.assign(name, address);
    return link ?? this.#makeLink(address, name);
  }
}
