/**
 * A worker process: the native worker and the worker's core, connected to the virtual network.
 *
 * The process may be killed or paused between a native call and the moment its output leaves. That output is then lost,
 * as on a real machine. The sockets of a paused worker still accept bytes, which wait.
 */
import type { NodeRole, TopologyMember, TopologyView } from '../../../src/cluster/index.js';
import { Dispatcher, WorkerCore } from '../../../src/cluster/index.js';
import { slotsWhere } from '../../../src/cluster/worker/slot-bits.js';
import { Control } from '../../../src/daemon/worker/control.js';
import {
  helloResponseExtras,
  negotiate,
  Opcode,
  Role,
  readHello,
  responseFrame,
  Status,
} from '../../../src/protocol/index.js';
import { type ControlFrame, type NativeWorker, SlotState } from '../../../src/store/index.js';
import { statesOf } from '../../support/slot-words.js';
import { Alarm } from './alarm.js';
import { bootOf, redisPortOf } from './boot.js';
import { ChannelBugs } from './channel-mutations.js';
import { dial } from './dial.js';
import { FeedDialler, IGNORED, mailboxOf } from './feeds.js';
import { ForwarderBugs } from './forwarding-mutations.js';
import { sealShort } from './health-mutations.js';
import {
  forgetMissed,
  type Mutations,
  mutatedCore,
  mutatedNative,
  mutatedPeerRequests,
  mutatedReplies,
  mutatedRequests,
  mutatedResponses,
  mutatedTold,
  mutatedView,
  sealLong,
  undoubledFrames,
} from './mutations.js';
import type { End, EndEvents } from './network.js';
import { Output } from './output.js';
import type { Machine, Socket } from './parts.js';
import { EarlyAcknowledgements } from './safe-write-mutations.js';
import type { Event } from './schedule.js';
import { EarlyVotes } from './spill-mutations.js';
import { StreamBugs } from './stream-mutations.js';

const TICK_MS = 50;
/** So long that a busy machine changes no run. */
const SCRIPT_MS_MAX = 1_000;
/** The most bytes that a daemon's socket reads at once. */
const CHUNK_BYTES = 64 * 1024;

export class SimWorker {
  readonly native: NativeWorker;
  readonly core: WorkerCore;
  /** Serves clients. */
  readonly #control: Control;
  isPaused = false;
  isDead = false;
  readonly #node: Machine;
  readonly #dispatcher: Dispatcher;
  readonly #bugs: ForwarderBugs;
  readonly #channelBugs: ChannelBugs;
  /** The address at which the other workers of the node open feeds. */
  readonly #mailbox: string;
  readonly #streamBugs: StreamBugs;
  readonly #early: EarlyAcknowledgements | undefined;
  readonly #earlyVotes: EarlyVotes | undefined;
  readonly #sockets = new Map<number, Socket>();
  readonly #timers = new Set<Event>();
  #view: TopologyView;
  /** Topologies that the primary process sent while this process was paused. The channel keeps them in order. */
  readonly #untold: TopologyView[] = [];
  /** The newest epoch that was pushed to clients. */
  #toldEpoch = 0;
  #isReaped = false;
  #hasSaidFarewell = false;
  readonly #output: Output;
  readonly #feeds: FeedDialler;
  /** Ends the rests of streams. */
  readonly #alarm = new Alarm(this.#later.bind(this), () => this.#wake());

  constructor(node: Machine, published: TopologyView) {
    this.#node = node;
    this.#output = new Output(node, this.#sockets, this.#later.bind(this));
    this.#feeds = new FeedDialler(node, {
      isDead: () => this.isDead,
      soon: (run) => this.#later(0, run),
      failed: (source) => this.core.feeds.dialed(source, undefined),
      opened: (source, end) => this.#takeFeed(source, end),
    });
    const view = mutatedView(published, node.world.mutations);
    this.#view = view;
    this.native = node.arena.worker();
    node.world.moves.watch(node, this.native);
    node.world.timeline.watch(node.name, this.native);
    if (node.world.mutations.has('sealLong')) sealLong(this.native, () => node.monoMs);
    if (node.world.mutations.has('sealShort')) sealShort(this.native, () => node.monoMs);
    this.#streamBugs = new StreamBugs(this.native, node.world.mutations);
    if (node.world.mutations.has('defaultAcknowledgedEarly')) this.#early = new EarlyAcknowledgements(this.native);
    if (this.#mutations.has('spillClosesEarly') || this.#mutations.has('spillWritesEarly'))
      this.#earlyVotes = this.#makeEarlyVotes();
    this.core = new WorkerCore({
      self: node.identity,
      onPartition: node.world.options.onPartition,
      throttlesWrites: !node.world.mutations.has('noThrottle'),
      rebalanceBytesPerSecond: 0,
      native: mutatedNative(this.native, node.installOptions),
      dropDelayMs: node.world.options.dropDelayMs,
      arena: {
        slots: node.arena.slots,
        slotsPerSegment: node.arena.slotsPerSegment,
        epoch: () => node.arena.epoch(),
        isFenced: () => node.isFenced,
        // Half of the worlds pretend to serve many requests, and so never count as idle.
        requests: () => (node.world.seed % 16 < 8 ? Math.floor(node.monoMs) : 0),
        stats: () => node.arena.stats(),
        evictions: () => node.arena.evictions(),
        refusals: () => node.arena.refusals(),
        loneWriteEpoch: () => {
          if (!this.#mutations.has('loneWritesUntold')) return node.arena.loneWriteEpoch();
          node.arena.allowLoneWrites(node.arena.epoch());
          return 0;
        },
      },
      monoMs: () => node.monoMs,
      random: () => node.random.next(),
      later: (delayMs, run) =>
        this.#later(delayMs, () => {
          this.#enter();
          run();
          this.#settle();
        }),
      dial: (member, role) => (role === Role.FEED ? this.#feeds.dialNode(member) : this.#dial(member, role)),
      dialSibling: (workerIndex) => this.#feeds.dialSibling(workerIndex),
      report: (report) => this.#node.reported(this.#mutations.has('unsettled') ? { ...report, handOvers: 0 } : report),
      handedOver: (frame) => {
        node.world.moves.toldOfSlots(node, this.native, frame);
        for (const worker of node.workers) worker.publishSlots(frame);
      },
      wakeMaintenanceWorker: () => {
        for (const worker of node.workers) if (worker !== this) worker.wakeMaintenanceWorker();
      },
      entered: () => {
        if (this.#mutations.has('skipFailover') || this.#mutations.has('shrunkList')) this.#leadAtOnce();
        this.#tellClients();
      },
      learned: (learned) => this.#learned(learned),
      log: (event, details) => {
        this.#node.world.damage.noteEvent(event, this.native);
        this.#node.log(`worker.${event}`, details);
      },
    });
    this.#control = new Control(bootOf(node, view), node.arena, this.native, this.core);
    this.#dispatcher = new Dispatcher(this.native, mutatedCore(this.core, this.#mutations), {
      onControl: (frame) => this.#onControl(frame),
      ended: (connection) => {
        this.#control.feed.ended(connection);
        this.core.forwarder.ended(connection);
      },
    });
    this.#bugs = new ForwarderBugs(node);
    this.#channelBugs = new ChannelBugs(node.world.mutations);
    this.#mailbox = mailboxOf(node, this.native.showServing(true));
    node.world.network.listen(this.#mailbox, (end) => this.accept(end, 'feed'));
    const redisPort = redisPortOf(node.world.options);
    if (redisPort !== undefined) {
      this.native.serveRedis(redisPort);
      if (node.world.options.hasScripts) this.native.enableScripts(SCRIPT_MS_MAX);
      this.core.startForwarding();
    }
    this.#later(0, () => {
      this.core.adopt(view);
      if (node.lagLimits !== undefined) node.limitLag(node.lagLimits);
      this.#settle();
      if (this.#ticksAsInDaemons) this.core.begin();
      this.#tick();
    });
  }

  /** Accepts a connection to one of the node's ports. */
  accept(end: End, kind: 'henge' | 'redis' | 'feed'): EndEvents {
    const { native } = this;
    if (kind === 'feed') this.#enter();
    const connection =
      kind === 'henge' ? native.connect(false) : kind === 'redis' ? native.connectRedis() : native.connectSibling();
    if (connection >= 0) return this.#attach(connection, { end, kind, linkedNumber: 0 });
    // The worker has dismissed its clients and is about to end.
    end.close();
    return IGNORED;
  }

  /** The number of nodes to which this worker has a link. */
  get links(): number {
    return [...this.#sockets.values()].filter(({ linkedNumber }) => linkedNumber !== 0).length;
  }

  /** Takes a topology from the primary process. */
  adopt(published: TopologyView): void {
    if (this.isPaused || this.#untold.length > 0) this.#untold.push(published);
    else this.#adopt(published);
  }

  #adopt(published: TopologyView): void {
    if (this.isDead || published.epoch < this.#view.epoch) return;
    const view = mutatedView(published, this.#mutations);
    this.#view = view;
    this.#enter();
    this.core.adopt(view);
    this.#settle();
  }

  publishSlots(frame: Buffer): void {
    this.#soon(() => this.native.publishSlots(frame));
  }

  wakeMaintenanceWorker(): void {
    this.#soon(() => this.core.onResponses());
  }

  /** Takes a message that another worker sent through the primary process. */
  #soon(take: () => void): void {
    if (this.isDead) return;
    this.#later(0, () => {
      this.#enter();
      take();
      this.#settle();
    });
  }

  /** Pushes a new epoch to all clients. */
  #tellClients(): void {
    const { epoch } = this.core.topology as TopologyView;
    if (this.#toldEpoch >= epoch) return;
    this.#toldEpoch = epoch;
    this.#control.feed.publish();
  }

  get #mutations(): Mutations {
    return this.#node.world.mutations;
  }

  #leadAtOnce(): void {
    const states = statesOf(this.native);
    const slots = slotsWhere(states.length, (slot) => states[slot] === SlotState.FAILING_OVER);
    this.native.finishFailover(this.#node.arena.epoch(), slots, 0);
  }

  pause(): void {
    this.isPaused = true;
  }

  resume(): void {
    if (!this.isPaused || this.isDead) return;
    this.isPaused = false;
    this.#later(0, () => {
      for (const view of this.#untold.splice(0)) this.#adopt(view);
    });
    for (const [connection, socket] of [...this.#sockets]) {
      for (const bytes of socket.arrived.splice(0)) this.#received(connection, bytes);
      if (socket.isLost) this.#lost(connection);
    }
  }

  /** Kills the process between two instructions. Its worker index stays taken until it is reaped. */
  kill(): void {
    if (!this.isDead) this.#node.world.network.unlisten(this.#mailbox);
    this.isDead = true;
    for (const timer of this.#timers) timer.isCancelled = true;
    for (const { end } of this.#sockets.values()) end.close();
    this.#sockets.clear();
  }

  /** Frees what the killed process held, once. */
  reap(): void {
    if (!this.isDead || this.#isReaped) return;
    this.#isReaped = true;
    this.native.abandon();
  }

  /** Sends clients away, like the data plane does before its process ends as planned. */
  dismissClients(): void {
    this.native.showServing(false);
    this.native.dismissClients();
    for (const [connection, { kind }] of this.#sockets) {
      if (kind === 'redis' && this.#mutations.has('hastyStop')) this.#close(connection);
    }
    const tell = (): void => {
      if (this.native.waiting() > 0) this.#later(1, tell);
      else {
        this.#control.feed.sayFarewell();
        this.#hasSaidFarewell = true;
        this.#settle();
      }
    };
    tell();
  }

  /** Whether the dismissed clients and forwarding nodes have their responses, and have left. */
  get isDrained(): boolean {
    if (this.isDead) return true;
    const { clients, forwarders, sinks } = this.native.connections();
    return this.#hasSaidFarewell && clients + forwarders + sinks === 0;
  }

  /** Whether idle nodes rarely do background work (cluster/worker/ticks.ts). In other worlds they do it often. */
  get #ticksAsInDaemons(): boolean {
    return this.#node.world.options.ticksAsInDaemons ?? this.#node.world.seed % 4 === 3;
  }

  #tick(): void {
    this.#enter();
    this.native.tick();
    if (!this.#ticksAsInDaemons) this.core.tick();
    this.#settle();
    this.#later(TICK_MS, () => this.#tick());
  }

  #wake(): void {
    this.#enter();
    this.#settle();
  }

  /** Runs a callback later, unless the process is dead by then. A paused process runs it when it is resumed. */
  #later(delayMs: number, run: () => void): void {
    const event = this.#node.world.schedule.after(delayMs, () => {
      this.#timers.delete(event);
      if (this.isDead) return;
      if (this.isPaused) this.#later(10, run);
      else run();
    });
    this.#timers.add(event);
  }

  /** Runs before any code of the process: sets the memory's clock to the machine's time. */
  #enter(): void {
    this.#node.setClock();
  }

  /** Sends the native code's output to the network, and passes its events on, until there are none left. */
  #settle(): void {
    this.#dispatcher.dispatch();
    do {
      for (const { connection, bytes } of this.native.deliver()) {
        if (this.#sockets.get(connection)?.linkedNumber) this.#node.world.onLinkOutput?.(this, bytes);
        if (bytes.length > 0) this.#output.write(connection, this.#mutated(connection, bytes));
        else this.#output.finish(connection, () => this.#close(connection));
      }
    } while (this.#dispatcher.dispatch());
    this.#node.world.moves.look(this.#node, this.native);
    this.#alarm.set(this.#node.monoMs, this.native.streamsDueInMs());
  }

  #mutated(connection: number, written: Buffer): Buffer {
    const socket = this.#sockets.get(connection);
    if (socket === undefined || this.#mutations.size === 0) return written;
    const bytes = this.#channelBugs.sent(socket, written);
    if (socket.kind === 'feed') return bytes;
    const { isGreeted, number } = socket.guest;
    if (number !== 0) return this.#earlyVotes?.withoutLateResponses(bytes) ?? mutatedResponses(bytes, this.#mutations);
    if (socket.linkedNumber !== 0) {
      const { members } = this.#view;
      const isToDemoted = members.some((one) => one.number === socket.linkedNumber && one.isDemoted);
      const isToHeir = isToDemoted && members.some(({ state }) => state === 'away');
      return this.#streamBugs.sent(connection, this.#bugs.sent(socket, bytes), isToHeir);
    }
    if (isGreeted && this.#early) return this.#early.withoutTrueResponses(connection, bytes);
    return this.#bugs.sent(socket, isGreeted ? mutatedReplies(bytes, this.#mutations) : bytes);
  }

  #attach(connection: number, parts: Pick<Socket, 'end' | 'kind' | 'linkedNumber'>): EndEvents {
    const socket: Socket = {
      ...parts,
      arrived: [],
      leaving: [],
      guest: { isGreeted: false, number: 0 },
      isLost: false,
    };
    this.#sockets.set(connection, socket);
    return {
      received: (bytes) => {
        if (this.isDead) return;
        if (this.isPaused) socket.arrived.push(bytes);
        else this.#received(connection, bytes);
      },
      lost: () => {
        if (this.isDead) return;
        socket.isLost = true;
        if (!this.isPaused) this.#lost(connection);
      },
    };
  }

  #received(connection: number, arrived: Buffer): void {
    this.#enter();
    const socket = this.#sockets.get(connection);
    if (socket === undefined) return;
    const { isGreeted, number } = socket.guest;
    let bytes = arrived;
    if (isGreeted) bytes = mutatedRequests(arrived, this.#mutations, this.native);
    else if (socket.kind !== 'feed') bytes = this.#bugs.received(socket, arrived);
    if (this.#mutations.has('undoubled') && number !== 0) this.#takeUndoubled(connection, bytes);
    else if (this.#earlyVotes && number !== 0) this.#earlyVotes.take(connection, bytes);
    else if (isGreeted && this.#early) this.#takeEarly(connection, bytes, this.#early);
    else this.#execute(connection, number === 0 ? bytes : mutatedPeerRequests(bytes, this.#mutations));
    if (number !== 0) this.#node.world.moves.onResponse(this.#node, this.native, socket, bytes);
    this.#settle();
  }

  #takeEarly(connection: number, bytes: Buffer, early: EarlyAcknowledgements): void {
    const responses = early.run(connection, bytes, (frame) => this.#execute(connection, frame));
    for (const response of responses) this.#output.write(connection, response);
  }

  #makeEarlyVotes(): EarlyVotes {
    return new EarlyVotes(this.#mutations, {
      run: (connection, frame) => {
        if (!this.#node.world.isUp(this.#sockets.get(connection)?.guest.number ?? 0)) return;
        this.#enter();
        this.#execute(connection, frame);
        this.#settle();
      },
      respond: (connection, frame) => this.#output.write(connection, frame),
      later: this.#later.bind(this),
    });
  }

  #takeUndoubled(connection: number, bytes: Buffer): void {
    const isUndoubled = (slot: number): boolean =>
      this.#view.next !== undefined && statesOf(this.native)[slot] === SlotState.JOINING;
    for (const { frame, id, isSkipped } of undoubledFrames(bytes, isUndoubled)) {
      if (isSkipped) this.#output.write(connection, responseFrame({ status: Status.OK, id }));
      else this.#execute(connection, frame);
    }
  }

  #execute(connection: number, bytes: Buffer): void {
    for (let at = 0; at < bytes.length; at += CHUNK_BYTES) {
      const chunk = bytes.length <= CHUNK_BYTES ? bytes : bytes.subarray(at, at + CHUNK_BYTES);
      this.#output.spend(chunk.length);
      this.native.receive(connection, chunk);
    }
  }

  #close(connection: number): void {
    const socket = this.#sockets.get(connection);
    if (socket === undefined) return;
    socket.end.close();
    this.#lost(connection);
  }

  #lost(connection: number): void {
    const socket = this.#sockets.get(connection);
    if (socket === undefined) return;
    if (socket.kind === 'redis' && this.#mutations.has('closeUnnoticed')) return;
    this.#sockets.delete(connection);
    this.#enter();
    const mustForget = socket.linkedNumber !== 0 && this.#mutations.has('forgetInFlight');
    const missedBefore = mustForget ? this.native.peerBits(socket.linkedNumber).missed : undefined;
    this.native.lost(connection);
    this.#bugs.lost(socket);
    if (missedBefore !== undefined) forgetMissed(this.native, socket.linkedNumber, missedBefore);
    this.#settle();
  }

  #onControl(frame: ControlFrame): void {
    const { requestId: id, opcode, connection, nodeNumber } = frame;
    const guest = this.#sockets.get(connection)?.guest;
    if (guest === undefined || this.core.forwarder.take(frame, guest)) return;
    const hello = opcode === Opcode.HELLO ? readHello(frame.extras) : undefined;
    const agreement = hello && hello.role !== Role.CLIENT && negotiate(hello);
    if (agreement) {
      // Real peers prove their identity; simulated ones only state it.
      if (hello.role === Role.PEER) guest.number = Number(frame.key.toString());
      if (hello.role === Role.FEED) (this.#sockets.get(connection) as Socket).kind = 'feed';
      const extras = helloResponseExtras({ ...agreement, nodeNumber: 0, epoch: 0, valueBytesMax: 0, frameBytesMax: 0 });
      this.native.greet(connection, hello.role, guest.number, responseFrame({ status: Status.OK, id, extras }));
    } else if (this.#node.world.isDeaf(nodeNumber)) {
      this.native.respond(connection, responseFrame({ status: Status.REFUSED, id }));
    } else {
      const { frame: response, isWelcome } = this.#control.respond(frame, guest);
      if (isWelcome) this.native.greet(connection, Role.CLIENT, 0, response);
      else this.native.respond(connection, mutatedTold(response, guest.name, this.#mutations));
    }
  }

  #takeFeed(source: number, end: End): EndEvents {
    this.#enter();
    const connection = this.native.connect(true);
    const events = this.#attach(connection, { end, kind: 'feed', linkedNumber: 0 });
    this.core.feeds.dialed(source, connection);
    this.#settle();
    return events;
  }

  #dial({ address, number }: Pick<TopologyMember, 'address' | 'number'>, role: NodeRole): void {
    const isLink = role === Role.PEER;
    dial(this.#node, address, role, {
      isDead: () => this.isDead,
      soon: (run) => this.#later(0, run),
      failed: (why) => (isLink ? this.core.dialFailed(number, why) : this.core.forwardingFailed(number, why)),
      welcomed: (end, features) => {
        this.#enter();
        const connection = this.native.connect(true);
        const parts = { end, kind: isLink ? 'henge' : 'forwarding', linkedNumber: isLink ? number : 0 } as const;
        const events = this.#attach(connection, parts);
        if (isLink) this.core.dialed(number, connection);
        else this.core.forwardingDialed(number, connection, features);
        this.#settle();
        return events;
      },
    });
  }

  #learned(view: TopologyView): void {
    this.#view = view;
    this.#node.learned(view);
    this.#later(0, () => this.#settle());
  }
}
