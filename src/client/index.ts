/** The client's public API. */
export type { Version } from '../protocol/index.js';
export type { Count, Entry } from './calls/answer.js';
export { HengeError, type HengeErrorCode } from './errors.js';
export type { ForwardMode } from './forward-mode.js';
export { Henge, type HengeEvents, type HengeMetrics } from './henge.js';
export type { Keyspace } from './keyspace.js';
export type { ByteSource } from './large/write-stream.js';
export type { Pem, TlsOptions } from './node/secure.js';
export type {
  AckLevel,
  CallOptions,
  ConditionalSetOptions,
  ConnectOptions,
  CreateOptions,
  DeleteOptions,
  GetOrSetOptions,
  IncrementOptions,
  Key,
  ReadLevel,
  ReadOptions,
  ScanOptions,
  SetOptions,
  Ttl,
  WriteOptions,
} from './options.js';
export type { Health } from './routes/health-check.js';
export type { RouteMember as Member, Topology } from './routes/router.js';
export type { EntryOptions, GetOptions, InvalidateOptions } from './tags/call-options.js';
export { type Stamp, timeOfStamp } from './tags/options.js';
export type { HengeCommand } from './telemetry/commands.js';
export type { CallCounts } from './telemetry/metrics.js';
export type { StoredClass } from './values/classes.js';
export type { CompressionMethod } from './values/compression.js';
export type { Loader } from './values/flight.js';
export type { KeyEvent } from './watch.js';
