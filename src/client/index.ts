/** The client's public API. */
export type { MissCause, Version } from '../protocol/index.js';
export type { PublishedTable, RingMember } from '../ring/index.js';
export type { WaitUntil } from './base/background.js';
export type {
  AckLevel,
  CallDefaultOptions,
  CallOptions,
  CreateOptions,
  DeleteOptions,
  IncrementOptions,
  ReadLevel,
  ReadOptions,
  StoreOptions,
  WriteOptions,
} from './base/call-options.js';
export { HengeError, type HengeErrorCode } from './base/errors.js';
export type { Key } from './base/key.js';
export type { Ttl } from './base/times.js';
export type { Count, Entry } from './calls/response.js';
export type { ChannelCounts } from './channels/channels.js';
export type { ChannelTarget, SubscribeOptions } from './channels/options.js';
export type { ChannelEvent, Subscription } from './channels/subscription.js';
export type { StoredClass, StoredClasses } from './codec/classes.js';
export type { MessagePackForm } from './codec/codec.js';
export type { CompressionMethod } from './codec/compression.js';
export type { ValueOptions } from './codec/settings.js';
export type { CompressionOptions } from './compression/options.js';
export type { ConnectionOptions } from './connection/options.js';
export type { Pem, TlsOptions } from './connection/secure.js';
export type { ForwardMode } from './connection/seeds.js';
export type { ExplainedCopy, ExplainedTag, ExplainedValue, Explanation } from './explain/explanation.js';
export { Henge, type HengeEvents, type HengeMetrics } from './henge.js';
export type { HotKeysOptions } from './hot-keys/options.js';
export type { ValuesByKey } from './keyspace/batches.js';
export type { Keyspace } from './keyspace/keyspace.js';
export type { NamespaceOptions } from './keyspace/namespace-options.js';
export type { CommandContext } from './keyspace/tracing.js';
export type { LargeOptions, LargeValuesOption } from './large/settings.js';
export type { ByteSource } from './large/write-stream.js';
export type { BatchLoader, Loader } from './loading/loader.js';
export type { LoaderRun } from './loading/loader-run.js';
export type {
  GetOrSetManyOptions,
  GetOrSetOptions,
  LoadingOptions,
  LoadOptions,
} from './loading/options.js';
export type { StandardSchema, TypeCheck } from './loading/validator.js';
export type { LockCounts } from './locks/locks.js';
export type { HeldLock, Lock, LockHolder, LockOptions } from './locks/options.js';
export type { NearCounts } from './near/near.js';
export type { NearOptions } from './near/options.js';
export type { ConnectOptions } from './options.js';
export type { ReadOutcome } from './reading/counts.js';
export type { Health } from './routing/health-check.js';
export type { RoutingOptions } from './routing/options.js';
export type { RouteMember as Member, Topology } from './routing/routes.js';
export type { ScanOptions } from './scan/options.js';
export type { FoundKey } from './scan/walk.js';
export type { ClientOrUrl, ClientSource } from './source.js';
export type {
  ConditionalSetOptions,
  EntryOptions,
  GetOptions,
  InvalidateOptions,
  SetOptions,
} from './tags/call-options.js';
export { type Stamp, type StampOptions, type TagOptions, timeOfStamp } from './tags/options.js';
export type { HengeCommand } from './telemetry/commands.js';
export type { HengeLoad } from './telemetry/loads.js';
export type { CallCounts, NamespaceCounts } from './telemetry/metrics.js';
export type { KeyEvent } from './watch/watch.js';
export type { DeleteCounts, LateDeleteOptions } from './writing/late-deletes.js';
