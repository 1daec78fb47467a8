/** The client's public API. */
export type { Version } from '../protocol/index.js';
export { HengeError, type HengeErrorCode } from './base/errors.js';
export type { Key } from './base/key.js';
export type { Ttl } from './base/times.js';
export type { Count, Entry } from './calls/answer.js';
export type {
  AckLevel,
  CallOptions,
  CreateOptions,
  DeleteOptions,
  IncrementOptions,
  ReadLevel,
  ReadOptions,
  WriteOptions,
} from './calls/options.js';
export type { ChannelCounts } from './channels/channels.js';
export type { ChannelTarget, SubscribeOptions } from './channels/options.js';
export type { ChannelEvent, Subscription } from './channels/subscription.js';
export type { StoredClass } from './codec/classes.js';
export type { CompressionMethod } from './codec/compression.js';
export type { ForwardMode } from './connection/forward-mode.js';
export type { Pem, TlsOptions } from './connection/secure.js';
export { Henge, type HengeEvents, type HengeMetrics } from './henge.js';
export type { Keyspace } from './keyspace/keyspace.js';
export type { ByteSource } from './large/write-stream.js';
export type { Loader } from './loading/flight.js';
export type { GetOrSetOptions } from './loading/options.js';
export type { LockCounts } from './locks/locks.js';
export type { HeldLock, Lock, LockHolder, LockOptions } from './locks/options.js';
export type { ConnectOptions } from './options.js';
export type { Health } from './routing/health-check.js';
export type { RouteMember as Member, Topology } from './routing/router.js';
export type { ScanOptions } from './scan/options.js';
export type {
  ConditionalSetOptions,
  EntryOptions,
  GetOptions,
  InvalidateOptions,
  SetOptions,
} from './tags/call-options.js';
export { type Stamp, timeOfStamp } from './tags/options.js';
export type { HengeCommand } from './telemetry/commands.js';
export type { CallCounts } from './telemetry/metrics.js';
export type { KeyEvent } from './watch/watch.js';
