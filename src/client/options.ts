/** The options of a client. Each part declares and parses its own, and this file joins them. */

import { checkOptions, parseFlag, warnOfSurplus } from './base/arguments.js';
import { type CallDefaultOptions, callDefaultsOf } from './base/call-options.js';
import { wrongArgument } from './base/errors.js';
import { channelSettingsOf } from './channels/options.js';
import { type ValueOptions, valueSettingsOf } from './codec/settings.js';
import { type CompressionOptions, parseCompression } from './compression/options.js';
import { type ConnectionOptions, connectionSettingsOf } from './connection/options.js';
import { isUrl } from './connection/seeds.js';
import { type LargeOptions, largeSettingsOf } from './large/settings.js';
import { type LoadingOptions, loadingSettingsOf } from './loading/options.js';
import { type NearOptions, parseNear } from './near/options.js';
import { type RoutingOptions, routingSettingsOf } from './routing/options.js';
import type { LateDeleteOptions } from './writing/late-deletes.js';

/** Options of `new Henge` and `Henge.connect`. Each has a default. */
export interface ConnectOptions
  extends ConnectionOptions,
    RoutingOptions,
    CallDefaultOptions,
    ValueOptions,
    CompressionOptions,
    LargeOptions,
    LoadingOptions,
    LateDeleteOptions,
    NearOptions {}

/** ConnectOptions with every default filled in. */
export type ClientSettings = Readonly<ReturnType<typeof settingsOf>>;

/** Other options are ignored with a warning. */
const NAMES: Readonly<Record<keyof ConnectOptions, true>> = {
  url: true,
  seeds: true,
  addressMap: true,
  forward: true,
  hashTags: true,
  user: true,
  password: true,
  tls: true,
  name: true,
  connectDeadlineMs: true,
  deadlineMs: true,
  ttl: true,
  ack: true,
  read: true,
  zone: true,
  suspectAfterMs: true,
  hedge: true,
  compression: true,
  largeValues: true,
  classes: true,
  messagePack: true,
  inFlightMax: true,
  unsentBytesMax: true,
  loadsMax: true,
  loadDeadlineMs: true,
  near: true,
  hotKeys: true,
  waitUntil: true,
  lateDeletes: true,
};

/** Checks a client's options. @throws HengeError INVALID_ARGUMENT */
export function settingsOf(options: ConnectOptions) {
  checkOptions(options, NAMES, 'the client', "{ seeds: '10.0.0.1:7411' }", warnOfSurplus);
  const connection = connectionSettingsOf(options);
  return {
    ...connection,
    ...routingSettingsOf(options),
    ...callDefaultsOf(options),
    ...channelSettingsOf(options),
    ...valueSettingsOf(options),
    ...loadingSettingsOf(options),
    compression: parseCompression(options.compression),
    large: largeSettingsOf(options.largeValues),
    lateDeletes: parseFlag('lateDeletes', options.lateDeletes, true),
    near: parseNear(options, connection.hashTags),
  };
}

/** The options of `new Henge(url, options)`, or of `new Henge(options)`. @throws HengeError INVALID_ARGUMENT */
export function optionsOf(
  first: string | ConnectOptions | undefined,
  more: ConnectOptions | undefined,
): ConnectOptions {
  const url = first instanceof URL ? first.href : first;
  if (!isUrl(url)) return (url === undefined ? (more ?? {}) : url) as ConnectOptions;
  checkOptions(more ?? {}, NAMES, 'the client', "{ ttl: '1h' }", warnOfSurplus);
  if (more?.url !== undefined) throw wrongArgument('the URL was given twice');
  return { ...more, url };
}

/** Whether the options name no cluster. Those that are not an object are left to `settingsOf`, which refuses them. */
export function lacksCluster(options: ConnectOptions): boolean {
  const isObject = typeof options === 'object' && options !== null && !Array.isArray(options);
  return isObject && options.url === undefined && options.seeds === undefined;
}
