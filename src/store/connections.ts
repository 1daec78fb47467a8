/** The part of the addon that is about a worker's connections: how they are served, and what is reported of them. */
import type { FeedDial } from './channels.js';
import type { NativeCertificates } from './tls.js';

/** The system interface that reads and writes sockets. */
export type Io = 'epoll' | 'io_uring';
/** `auto` is io_uring where the kernel allows it. */
export const IO_CHOICES = ['auto', 'epoll', 'io_uring'] as const;
export type IoChoice = (typeof IO_CHOICES)[number];

export interface EngineOptions {
  readonly io: IoChoice;
  /** Clients served at once. Links to and from other nodes do not count. */
  readonly clientsMax: number;
  /** 0: never. */
  readonly idleTimeoutMs: number;
  /** Exempts Redis clients that have signed in from that timeout. */
  readonly keepsIdleRedis?: boolean | undefined;
  /** Connections from listening sockets then speak TLS. */
  readonly certificates?: NativeCertificates | undefined;
}

/** Bytes to send on a connection. Without bytes: close the connection. */
export interface Carried {
  readonly connection: number;
  readonly bytes: Buffer;
}

/** A worker's reports to JavaScript, besides responses on links. Connections that ended come first. */
export interface WorkerNews {
  readonly ended: readonly EndedConnection[];
  readonly frames: readonly ControlFrame[];
  /** Epochs that other nodes are in and that are not installed here. */
  readonly ahead: readonly { readonly epoch: number; readonly nodeNumber: number }[];
  readonly dials: readonly FeedDial[];
}

export interface EndedConnection {
  readonly connection: number;
  /** Number of the node at the other end; 0: a client, or a connection without a hello. */
  readonly nodeNumber: number;
  /** This node had opened it. */
  readonly isLink: boolean;
}

export interface ConnectionCounts {
  readonly open: number;
  readonly clients: number;
  /** Clients that watch keys. */
  readonly watchers: number;
  /** Part of `clients`. */
  readonly redisClients: number;
  /** Connections on which other nodes forward requests to this one. */
  readonly forwarders: number;
  /** Clients that have subscribed to channels, and feeds on which other workers get messages. */
  readonly subscribers: number;
  readonly sinks: number;
  /** Subscribers that go to another node when this one is about to stop: all but Redis clients. */
  readonly movableSubscribers: number;
  /** Messages from publishers; to subscribers, counted for each subscription; and gaps that subscribers had. */
  readonly published: number;
  readonly delivered: number;
  readonly messageGaps: number;
  readonly redisCommands: number;
  /** Redis commands that got MOVED. */
  readonly redisRedirects: number;
  /** Reads of Redis clients that replicas served, once for each slot of a command. */
  readonly redisDegradedReads: number;
  readonly redisWritesRepeated: number;
  readonly redisWritesUncertain: number;
  readonly redisWritesDropped: number;
  /** Requests, and batches of Redis commands, that were sent to other nodes; and those whose end is not known. */
  readonly forwarded: number;
  readonly forwardsInDoubt: number;
  /** Requests at `quorum` or `all` that were refused because too few copies could have confirmed them. */
  readonly tooFewCopies: number;
  /** Requests that were refused because too few peers had granted the node to serve. */
  readonly ungranted: number;
  /** Writes that outran a copy, and were slowed to its pace. */
  readonly slowedWrites: number;
  readonly accepted: number;
  /** Closed because there were too many, or because they did not read. */
  readonly refused: number;
  readonly timedOut: number;
  readonly unsentBytes: number;
}

/** What clients have sent since the last look. */
export interface WorkerTraffic {
  readonly clients: readonly { readonly connection: number; readonly requests: number }[];
  /** All requests for single keys. */
  readonly requests: number;
  /** The keys of a uniform sample of them. Only the first 256 bytes of a key are kept. */
  readonly keys: readonly { readonly slot: number; readonly key: Buffer; readonly isOwn: boolean }[];
  /** The present size of each of these keys' values. */
  readonly valueBytes: readonly number[];
}

/** What a socket has carried since the last look (native/server/io/socket_meter.h). */
export interface SocketTraffic {
  readonly connection: number;
  /** It is this worker's link to a peer. */
  readonly isReplication: boolean;
  /** It is that of a client, or of a node that forwards to this one. */
  readonly isClient: boolean;
  readonly sentBytes: number;
  readonly receivedBytes: number;
}

/** The bytes that wait for the network: of clients' requests and responses, and for the copies on other nodes. */
export interface QueuedBytes {
  readonly serving: number;
  readonly replication: number;
}

/** A frame that JavaScript responds to: hello, topology, subscribe, stats. Buffers are copies. */
export interface ControlFrame {
  readonly connection: number;
  /** Number of the node at the other end; 0: a client, or a connection without a hello. */
  readonly nodeNumber: number;
  readonly requestId: number;
  readonly opcode: number;
  readonly extras: Buffer;
  readonly key: Buffer;
  readonly value: Buffer;
}
