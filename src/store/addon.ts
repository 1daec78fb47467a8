/**
 * The interface of the native addon (native/addon/). Only this folder knows it.
 *
 * The addon checks every argument, and throws a TypeError or RangeError for a programmer's error. What can go wrong in
 * operation (no memory, a foreign file) throws an Error with a `code` of its own, such as NO_MEMORY.
 */
import { ENUMS, type Word } from '../protocol/index.js';
import type { NativeChannels } from './channels.js';
import type {
  Carried,
  ConnectionCounts,
  EngineOptions,
  Io,
  QueuedBytes,
  SocketTraffic,
  WorkerNews,
  WorkerTraffic,
} from './connections.js';
import type { NativeDescriptors, NativeRefusals } from './descriptors.js';
import type { ArenaFinding, ArenaOrigin } from './finding.js';
import type { NativeForwarding } from './forwarding.js';
import type { NativeHeartbeats } from './heartbeats.js';
import type { NativeInspection } from './inspection.js';
import type { NativeQuotas } from './quotas.js';
import type { NativeRefusedCommands } from './refused-commands.js';
import type { NativeSharing } from './sharing.js';
import type { Installation, Installed, PeerBits, PeerNews, Reigns, SlotBits } from './slots.js';
import type { NativeStreams, StreamReport } from './streams.js';
import type { CertificateFiles, CertificatePems, NativeCertificates, NativeTlsStream, TlsState } from './tls.js';
import type { NativeUsage } from './usage.js';

/** Options of an arena. Sizes are in bytes. Missing geometry is chosen from `bytes`. */
export interface ArenaOptions {
  /** All the memory the arena may use, its own tables included. At least 8 MiB in production geometry. */
  readonly bytes: number;
  /** Largest value stored; larger than `bytes / 16` is refused with `VALUE_TOO_LARGE`. */
  readonly valueBytesMax: number;
  /** A lower limit for clients. A file states it until it holds a larger value, so that a rollback needs no copy. */
  readonly valueBytesUsual?: number;
  /** A file made for a node of another name is refused with `WRONG_NODE`, one of another number is made anew. */
  readonly nodeName: string;
  readonly nodeNumber: number;
  /** The highest replication factor that a new arena has room for; 5 when missing. */
  readonly copies?: number;
  /** A file with room for this factor is good enough. With `mayWiden` it is migrated anyway, if that loses nothing. */
  readonly copiesMin?: number;
  readonly mayWiden?: boolean;
  /** False: createLater() refuses a file that must be migrated with `NEEDS_COPY`. */
  readonly mayCopy?: boolean;
  /** Only so much of a new arena is allocated at once; all when missing. */
  readonly startBytes?: number;
  /** Path of an arena that outlives the daemon; anonymous memory (memfd) when missing. */
  readonly file?: string;
  /** Tests and the simulator: small worlds and a clock of their own. */
  readonly geometry?: Partial<ArenaGeometry>;
  readonly isClockManual?: boolean;
  readonly seed?: bigint;
  /**
   * Key of the hashes. All nodes of a cluster have the same one, because deletions travel as hashes. It is secret,
   * since otherwise somebody could choose keys that collide.
   */
  readonly hashSeed?: bigint;
  /** The newest epoch of the cluster. A file that was in a later one is made anew. */
  readonly epochMax?: number;
  /** A moment at which the node's memory was in use. A file that was last used before it is an old copy: made anew. */
  readonly usedAtMsMin?: number;
}

export interface ArenaGeometry {
  readonly segments: number;
  readonly slotsPerSegment: number;
  readonly regionBytes: number;
  readonly pageBytes: number;
}

export interface Collected {
  /** Item records (src/protocol/spec.ts). */
  readonly bytes: Buffer;
  readonly items: number;
  /** Those of them that the receiver stores: no floors and no ghosts. */
  readonly records: number;
  /** Cursor for the next call; 0: the segment is done. */
  readonly next: number;
}

/** Operations whose duration workers measure. */
export const TIMED = ENUMS.Timed.map((name) => name.toLowerCase() as Lowercase<Word<'Timed'>>);

export interface Durations {
  /** Bucket i counts operations that took less than 2^i microseconds; the last one counts all longer ones. */
  readonly microseconds: readonly number[];
  readonly seconds: number;
}

/** Every byte of the memory belongs to one of these (native/store/memory.h). */
export const MEMORY_KINDS = {
  items: 'live items and tombstones',
  dead: 'overwritten, deleted or evicted',
  ends: 'rests of full regions',
  open: 'regions that workers are filling',
  free: 'free regions',
  index: 'the index',
  ghosts: 'what is remembered of evicted items',
  copies: 'accounts of copies on other nodes',
  tables: 'slots, segments, counters, events',
} as const;
export type MemoryKind = keyof typeof MEMORY_KINDS;

/** Sums over all workers since the arena was made; a worker's death takes nothing away. All plain numbers. */
export interface NativeStats {
  readonly items: number;
  /** Bytes in live records, their headers included. */
  readonly bytes: number;
  readonly memoryUsed: number;
  readonly memoryLimit: number;
  readonly tombstones: number;
  /** Bytes of items that are protected from eviction, and the most that clients may protect. */
  readonly protectedBytes: number;
  readonly protectedBytesMax: number;
  /** The protected bytes in the reserve and in the allowances of Henge's own keys. They are beside that limit. */
  readonly protectedReserveBytes: number;
  /** Clients' writes refused at that limit, and protected items that this node had no room to protect. */
  readonly protectionsRefused: number;
  readonly protectionsLost: number;
  /** The reserve (native/store/protection.h): its size, the room that any kind may take, and items that found none. */
  readonly reserveBytesMax: number;
  readonly reserveBytesFree: number;
  readonly reserveOverflows: number;
  readonly hits: number;
  readonly misses: number;
  /** Reads that are neither: of markers, chunks and locks, and polls. Counted since the node's start. */
  readonly otherReads: number;
  readonly sets: number;
  readonly deletes: number;
  readonly increments: number;
  readonly appends: number;
  readonly touches: number;
  readonly evictions: number;
  /** Part of `evictions`: the index was full, and had no memory to grow. */
  readonly evictionsForIndex: number;
  /** Part of `evictions`: another node streamed an item that found no room. */
  readonly evictionsOnArrival: number;
  /** How often a segment's index moved all its entries at once: keys crowded it, or a process died in it. */
  readonly indexRebuilds: number;
  /** Items that were removed because newer writes may have been lost with other nodes. */
  readonly staleItemsDropped: number;
  readonly expirations: number;
  readonly busy: number;
  readonly moved: number;
  readonly outOfMemory: number;
  readonly protocolErrors: number;
  /** Refused Redis commands since the node started. */
  readonly redisRefused: number;
  /** Writes that a copy on another node refused, for want of memory or a lock. They are sent again. */
  readonly refusals: number;
  /** Events sent to watchers, and how often a watcher had lost some. */
  readonly events: number;
  readonly eventGaps: number;
  readonly bytesIn: number;
  readonly bytesOut: number;
  /** Requests on keys, from clients and from leaders that write to copies here. Items that are moved do not count. */
  readonly requests: number;
  readonly scrubs: number;
  readonly workerDeaths: number;
  /** The longest time for which a hand-over kept a slot of this node from taking writes, since the memory was made. */
  readonly sealedMicrosecondsMax: number;
  /** In the order of TIMED. */
  readonly durations: readonly Durations[];
  /** Bytes; together `memoryLimit`. */
  readonly memory: Readonly<Record<MemoryKind, number>>;
  /** Memory regions, all and free ones. */
  readonly regionsTotal: number;
  readonly regionsFree: number;
  /** The same as `memory.index`. */
  readonly indexBytes: number;
}

/** Sums over keys and versions (native/replication/whole_slots.cc). */
interface Digest {
  /** Items, tombstones and version ghosts above the floor, and their number. */
  readonly sum: bigint;
  readonly items: number;
  /** Live items that are not above it. */
  readonly liveSum: bigint;
  /** The cursor of the next step; 0: the slot is done. */
  readonly next: number;
}

/**
 * One worker's index in the arena, and its connections.
 *
 * After serve() a native thread has the sockets, and requests never wait for JavaScript. Without serve() the caller
 * carries the bytes: connect(), receive(), lost() and tick() tell the worker what happens, and deliver() returns what
 * it sends. The simulator and tests do that.
 *
 * A connection may end at any time, and takeNews() reports it later. Calls about a connection that has ended are
 * ignored.
 */
export interface NativeWorker
  extends NativeHeartbeats,
    NativeChannels,
    NativeForwarding,
    NativeInspection,
    NativeSharing,
    NativeStreams,
    NativeUsage {
  /**
   * Begins to serve. Returns the system interface in use: epoll if io_uring was chosen and the kernel refuses it.
   * `onNews` is called when takeNews() or takeResponses() have something.
   */
  serve(options: EngineOptions, onNews: () => void): Io;
  /** Accepts connections from a listening socket, which belongs to the worker from now on. */
  listen(descriptor: number): void;
  stopListening(): void;
  /**
   * Takes an open socket. The worker copies `descriptor`, so the caller should close its own. Returns the connection;
   * -1 if there is no room for it. `isDialled`: this node opened it, and linkUp() will say to which node. `stream`:
   * the connection speaks TLS, and the stream belongs to the worker from now on.
   */
  adopt(descriptor: number, isDialled: boolean, stream?: NativeTlsStream): number;
  /** IP address of the other end; empty: it has none. */
  address(connection: number): string;
  /** The name that a Redis client has set; empty: none. */
  redisName(connection: number): string;
  /** Undefined: the connection speaks no TLS. */
  tls(connection: number): TlsState | undefined;

  /** Opens a connection whose bytes the caller carries. */
  connect(isDialled: boolean): number;
  receive(connection: number, bytes: Uint8Array): void;
  /** The connection has ended. */
  lost(connection: number): void;
  /**
   * Every 100 ms or so. Background work, bounded to about a millisecond: expiry, eviction ahead of need, learning,
   * requests and connections that have waited too long.
   */
  tick(): void;
  /** Runs what has arrived since the last call, and returns all bytes that connections are sent, in order. */
  deliver(): Carried[];

  /** Accepts a hello with `response`, and runs the frames behind it. False: as many clients are served as may be. */
  greet(
    connection: number,
    role: number,
    nodeNumber: number,
    response: Uint8Array,
    /** Bits of UserRole, and prefixes of keys, u16 length + prefix. Missing: the client may do everything. */
    roles?: number,
    prefixes?: Uint8Array,
  ): boolean;
  /** Sends the response to a control frame, or a pushed frame. */
  respond(connection: number, frame: Uint8Array): void;
  /** From now on the connection gets the farewell, and perhaps the frames of publishSlots(). */
  subscribe(connection: number, isToldOfSlots: boolean): void;
  /** Sends a frame to subscribers that are told of slots, unless they are behind with reading. */
  publishSlots(frame: Uint8Array): void;
  /** Closes a connection after all its responses were sent. */
  finish(connection: number): void;
  hangUp(connection: number): void;
  /** Runs no more requests of clients. */
  dismissClients(): void;
  /** Sends a frame to clients that subscribed, if it is not empty, and ends all clients' connections. */
  sayFarewell(frame: Uint8Array): void;

  /**
   * Makes a connection that this node opened, and that a peer has greeted, this worker's link to the peer. Writes to
   * slots that this node leads go out on it, and responses come in. False: the connection is gone, or there is a link
   * to that node.
   */
  linkUp(connection: number, nodeNumber: number): boolean;
  /**
   * Sends a request from JavaScript on a link. `frame` is a whole frame; it is copied, and gets the next id of the
   * link, which is returned. takeResponses() has the response later. 0: the link is gone, or too many requests are
   * under way on it.
   */
  request(connection: number, frame: Uint8Array): number;
  /** Responses to request() and stream(). `status` is 0xff when the link was lost. */
  takeResponses(): LinkResponse[];
  /** Number of requests that have run or were forwarded, and wait for other nodes. Redis commands do not count. */
  waiting(): number;
  /** Undefined: there is no news, and takeResponses() has nothing either. */
  takeNews(): WorkerNews | undefined;
  connections(): ConnectionCounts;
  takeRefusals(): NativeRefusals;
  takeTraffic(): WorkerTraffic;
  /** The sockets that have carried most since the last call. */
  takeSockets(): SocketTraffic[];
  /** In those sockets, at this moment. */
  queuedBytes(): QueuedBytes;

  // The methods below take segment locks one after the other, which takes microseconds to some milliseconds.

  /** Installs an epoch. Undefined: this one, or a newer one, is installed already. */
  install(installation: Installation): Installed | undefined;
  /**
   * Sets of slots, one behind the other: those in each SlotState, those with each bit of SlotFlag, those with
   * hidden items, and those that wait for other copies. Returns `known`, the result of an earlier call, where nothing
   * has changed since.
   */
  slotSets(known?: Uint8Array): Uint8Array;
  reigns(): Reigns;
  peerBits(nodeNumber: number): PeerBits;
  /**
   * The slots of `led` that are not in the peer's `synced`, although they are in `held` or the peer may believe that it
   * is in sync there. Undefined: there are none. Much cheaper than peerBits().
   */
  unsyncedSlots(nodeNumber: number, led: SlotBits, held: SlotBits): SlotBits | undefined;
  peerNews(nodeNumber: number): PeerNews;
  /**
   * Notes a peer's heartbeat. The watermark counts only if it is of the memory that the peer had at its last response.
   * If the peer turns out to have another memory, the last watermark of the old one stays until the peer leads nothing
   * any more. For tests: heartbeats are noted without JavaScript.
   */
  heard(nodeNumber: number, incarnation: bigint, watermarkMs: number): void;
  /** Marks REPLICA slots that this node leads as DETACHED. Nothing else is touched. */
  detach(nodeNumber: number): void;
  /**
   * Collects items of a segment's slots (bit i of `mask`: its i-th slot) that were written at `sinceMs` or later,
   * tombstones included. Starts at `cursor` (0 to begin), and stops at `bytesMax` or after a few hundred buckets of the
   * index. `isHotOnly`: only items with hits. For samples and tests: stream() sends items without JavaScript.
   */
  collect(
    segment: number,
    mask: number,
    cursor: number,
    sinceMs: number,
    bytesMax: number,
    isHotOnly: boolean,
  ): Collected;
  /** The number of items and tombstones that a segment has of the slots in `mask`. */
  recordsIn(segment: number, mask: number): number;
  /** Tombstones of deletes and fill leases that have expired on this node, modulo 2^32. */
  expiredTombstones(): number;
  /** Estimates the bytes that a walk over these slots sends (native/replication/slot_bytes.h). */
  bytesIn(slots: SlotBits): number;
  /** Counts items by their slots' groups, in a sample of the index (native/replication/item_counts.h). */
  countItems(groups: Uint8Array, first: number, end: number, stride: number): Buffer;
  /**
   * Notes that the writes that a peer missed in these slots are about to be sent: clears missed and whole. If this
   * worker dies before it reports how that ended, they are missed again. Younger versions than the returned moment
   * are written later.
   */
  beginCatchUp(nodeNumber: number, slots: SlotBits): number;
  /** The catch-up of these slots could not be finished: the peer misses writes again, from `sinceMs` on. */
  failCatchUp(nodeNumber: number, slots: SlotBits, sinceMs: number): void;
  /** The slots that have forgotten a version of this time or later. */
  forgottenSince(ms: number): SlotBits;
  /** Declares a peer in sync where this node leads and the peer misses nothing. Returns these slots. */
  declareSynced(nodeNumber: number, slots: SlotBits): SlotBits;
  /** FAILING_OVER becomes PRIMARY with these flags, in the slots that are still in `epoch`. */
  finishFailover(epoch: number, slots: SlotBits, flags: number): void;
  /** 16 bytes for each slot, and then 4 for each: which epochs this copy covers (cluster/worker/coverage.ts). */
  coverage(slots: SlotBits): Buffer;
  /** Hides the items of epochs before `staleBefore` from clients, in slots with a possible loss; 0 shows all. */
  hide(slots: SlotBits, staleBefore: number): void;
  /** Makes quorums wait that depend on a key last written before `awaitedBefore`, in such slots; 0 ends that. */
  awaitCopies(slots: SlotBits, awaitedBefore: number): void;
  /** Those of the slots whose floors refuse only the keys that were forgotten (native/store/forgotten_keys.h). */
  knowingForgotten(slots: SlotBits): SlotBits;
  /** One step of removing the hidden items. `cursor` is 0 to begin. Returns the next cursor, 0 at the end. */
  dropHidden(slots: SlotBits, cursor: number): number;
  /** Refuses other nodes' items of epochs before `epoch`. With `resyncs` the replicas drop theirs. */
  raiseFloors(slots: SlotBits, epoch: number, resyncs: boolean): void;

  // A slot changes hands in the middle of an epoch (native/replication/hand_over.cc).

  /**
   * Seals at most `slotsMax` of these slots: they take no writes until they are handed to `goal`. Only slots that this
   * node leads, and whose copies are in sync as far as they must be, are sealed. Returns them.
   */
  seal(goal: number, slots: SlotBits, slotsMax: number): SlotBits;
  /** Sets when the node's copies slow down the writers that outrun them: bits of `Throttling`. */
  setThrottling(nodeNumber: number, bits: number): void;
  /** Lets sealed slots take writes again. `isGivenToo`: given ones too, because the goal did not take them. */
  unseal(slots: SlotBits, isGivenToo: boolean): void;
  /** Gives away the sealed slots that have no write in flight: from now on the goal may take them. Returns them. */
  give(slots: SlotBits): SlotBits;
  /**
   * Settles those of these slots that have no write in flight; they were sealed with this node itself as their goal.
   * They take writes again, and acknowledgements count by the new list of members. Returns them.
   */
  settle(slots: SlotBits): SlotBits;
  /** Notes that `leader` leads these slots, which were given to it or are being taken over here. */
  yield(leader: number, epoch: number, slots: SlotBits): void;
  /** Clears MERGING, POSSIBLE_LOSS or DEPOSED. */
  clearFlags(slots: SlotBits, flags: number): void;
  /**
   * One step of removing all items of those slots in which this node takes no part; other slots are left alone.
   * `cursor` is 0 to begin. Returns the next cursor, 0 at the end.
   */
  drop(slots: SlotBits, cursor: number): number;
  /** The slots that this node has yet to drop before it may enter the cluster. None if a replica set names it. */
  leftOvers(): SlotBits;
  /** One step of summing a slot, from `cursor` on (0 to begin). The floor divides the sums. */
  digestStep(slot: number, cursor: number, floorEpoch: number, floorMs: number): Digest;
  /** All steps at once, without a floor. For tests: requests would wait as long as the slot is large. */
  digest(slot: number): Digest;
  /** The slot's floor, and whether its segment has evicted items. */
  forgotten(slot: number): { readonly floorEpoch: number; readonly floorMs: number; readonly hasEvicted: boolean };
  /** Grows when this node begins or ends dropping its items, because it has missed clears that its peers forgot. */
  drops(): number;
  /** Items that were removed or refused because of a clear, modulo 2^32. */
  discardedByClears(): number;
  /** Whether this is the live worker with the lowest worker index, which does the node's background work. */
  isMaintenanceWorker(): boolean;

  /** Closes all connections and gives the worker index back. Open regions are sealed. */
  close(): void;
  /** Ends as if the worker's process had been killed and reaped. The simulator runs all nodes in one process. */
  abandon(): void;
}

export interface LinkResponse {
  readonly connection: number;
  readonly requestId: number;
  readonly status: number;
  readonly extras: Buffer;
  readonly value: Buffer;
  /** Only in the response to stream(). */
  readonly report?: StreamReport;
}

export interface Pulse {
  readonly pid: number;
  /** Grows with every block of input that the worker runs, and at least twice a second. */
  readonly beat: number;
  /** The worker has been silent for a second, and others may wait for a segment that it has locked. */
  readonly holdsLock: boolean;
}

export interface NativeArena extends NativeQuotas, NativeRefusedCommands {
  readonly origin: ArenaOrigin;
  /** Set if createLater() copied the file: its former layout, the items kept, and the records that did not fit. */
  readonly migration?: { readonly layout: number; readonly items: number; readonly dropped: number };
  /** Random number made with the memory (hex), the same across warm restarts. */
  readonly incarnation: string;
  /** The path by which other processes can open the memory while this one lives: `/proc/PID/fd/N`, or the file. */
  readonly path: string;
  worker(): NativeWorker;
  /** Declares the process `pid` dead: its locks are scrubbed, its regions sealed. Returns the worker indexes freed. */
  reap(pid: number): number;
  /** Slots of this memory, and slots of a segment: 16,384 and 16 in production. */
  readonly slots: number;
  readonly slotsPerSegment: number;
  /** Links that all workers together can have to other nodes. */
  readonly linksMax: number;
  /** The largest value that it stores. An arena that was taken over keeps the limit of its workers. */
  readonly valueBytesMax: number;
  /** The highest replication factor that the arena has room for. */
  readonly rfMax: number;
  /** Installs an epoch, segment by segment under the locks. Undefined: this or a newer one is installed already. */
  install(installation: Installation): Installed | undefined;
  /**
   * Prepares a memory that an earlier process left. `isWhole`: nothing can have been lost, so the node leads its slots
   * again; else it takes them over. Its copies are JOINING.
   */
  resume(isWhole: boolean): void;
  epoch(): number;
  /** How far the store's clock is ahead of the machine's, after that has jumped. Otherwise 0. */
  storeAheadMs(): number;
  /** When the memory was last in use, by its own clock. Never goes back, except in an older copy of a file. */
  usedAtMs(): number;
  /** Sets the most bytes that clients may protect from eviction, up to half of the memory. */
  limitProtected(bytes: number): void;
  /** Sets the largest value of Redis clients, within `valueBytesUsual` and `valueBytesMax`. */
  limitRedisValues(bytes: number): void;
  /** No stored value is larger. Only a measurement lowers this. */
  largestValueBytes(): number;
  /** Has the workers measure `largestValueBytes` in the background: exactly, if it is above `floorBytes`. */
  measureValues(floorBytes: number): void;
  /** The slots of the values that were dropped for their size, since the last call. */
  takeOversizedSlots(): number[];
  /** While they are barred, no set is made, and hashes and sorted sets keep the form of 0.7.0. */
  barCollections(areBarred: boolean): void;
  /** A bit for each Redis database in which this node holds a set, or a collection with pages. */
  databasesWithCollections(): number;
  /** Since the last call, with a bit for each database. A replica's eviction is its database * SLOTS + its slot. */
  takeIndexLosses(): Record<'dropped' | 'evicted' | 'refused' | 'unstored', number> & { evictedCopies: number[] };
  /** Sets the threshold of the slow log, which holds for all workers until a CONFIG SET. */
  limitSlow(microseconds: number): void;
  /** Writes are refused (NOT_READY) from this moment on the monotonic clock; 0: never. */
  setFence(deadlineMs: number): void;
  /** Whether that moment has passed. */
  isFenced(): boolean;
  stats(): NativeStats;
  /** Single figures of stats(), for callers that look many times a second. */
  requests(): number;
  evictions(): number;
  refusals(): number;
  /** The last epoch in which this node got a write for a slot without a quorum of copies; 0: none. */
  loneWriteEpoch(): number;
  /** The registry has that epoch, so such writes may be acknowledged. */
  allowLoneWrites(epoch: number): void;
  /** Signs of life of each worker. */
  pulses(): readonly Pulse[];
  /** Manual clocks only: the machine's, in milliseconds since 1970, and the monotonic one. */
  setClock(wallMs: number, steadyMs: number): void;
  /** `clean`: all workers have stopped, so a file is synced and marked as clean. */
  close(clean: boolean): void;
}

export interface Addon extends NativeDescriptors {
  create(options: ArenaOptions): NativeArena;
  /** As create(), on another thread, since gigabytes take seconds. Migrates a file of another layout or size first. */
  createLater(options: ArenaOptions): Promise<NativeArena>;
  /** Looks at `options.file` on another thread, and changes nothing. */
  examineLater(options: ArenaOptions): Promise<ArenaFinding>;
  /** The name of the node that made a file, which may be in use. Empty: it is no arena that this version can read. */
  arenaOwner(path: string): string;
  attach(path: string): NativeArena;
  /**
   * Attaches to a memory whose creator died, and takes the creator's part. Workers may be using the memory.
   * @throws Error `IN_USE` when the creator lives
   */
  takeOver(path: string): NativeArena;
  /** @throws Error `TLS` with a sentence when a file cannot be used */
  certificates(files: CertificateFiles, pems: CertificatePems): NativeCertificates;
  /** Ends this process after `ms`, whatever its threads wait for. */
  exitWithin(ms: number, status: number): void;
}
