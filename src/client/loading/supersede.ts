/**
 * Ends a successful load. Its result supersedes the key's old value, so if the result is not stored, the old value is
 * removed. Both happen only if the key has not changed since the loader began.
 *
 * A value that may be used when stale is stored with the time until which it is fresh, and expires only later. The time
 * is of this machine's clock, so clock skew between machines changes how long a value is fresh.
 */

import { isProvisional } from '../../protocol/index.js';
import { HengeError, type HengeErrorCode } from '../base/errors.js';
import type { WriteOptions } from '../calls/options.js';
import { type Lease, tokenOf } from '../calls/response.js';
import type { LoadTags } from '../tags/load-tags.js';
import type { FillBase, Filled } from './fill-base.js';
import { itemTtlMsOf, type Task, ttlMsOf } from './options.js';

/** The node works, and has refused this value. After other errors the caller does not wait for another deadline. */
const REFUSALS: readonly HengeErrorCode[] = ['VALUE_TOO_LARGE', 'OUT_OF_MEMORY', 'PROTECTED_FULL', 'INVALID_ARGUMENT'];

interface Loaded {
  readonly task: Task;
  readonly filled: Filled;
  readonly lease: Lease;
  readonly tags: LoadTags;
  /** Why there is no lease. */
  readonly cacheError: HengeError | undefined;
}

/** Gives whether the key was written, which ends its lease. Throws or rejects only for the caller's own mistakes. */
export function supersede(base: FillBase, loaded: Loaded): Promise<boolean> | boolean {
  const { task, filled, lease, tags } = loaded;
  const freshMs = ttlMsOf(task, filled.output, base.settings);
  if (freshMs === undefined || filled.value === undefined) return remove(base, loaded, true);
  if (filled.stampError !== undefined) return giveUp(base, loaded, filled.stampError);
  if (lease.condition === undefined) {
    const why = 'the leader of this key could not be reached, or gave no fill lease';
    return giveUp(base, loaded, loaded.cacheError ?? new HengeError('NOT_READY', why));
  }
  const { protect, deadlineMs, jitter } = task.options;
  const ttlMs = jitter ? Math.ceil(freshMs * (1 - jitter * base.router.random())) : freshMs;
  const ttl = itemTtlMsOf(task.options, ttlMs);
  const freshUntil = ttl === ttlMs ? undefined : Date.now() + ttlMs;
  const ifVersion = tokenOf(lease);
  const ack = ackOf(loaded);
  const write = ifVersion
    ? { ifVersion, ttl, protect, ack, deadlineMs }
    : { ifAbsent: true, ttl, protect, ack, deadlineMs };
  const stored = base.cache
    .store(task, filled.value, freshUntil, write, filled.tagging)
    .then(wasWritten, (error: unknown) => giveUp(base, loaded, error));
  const marked = tags.finishMarkers(protect ? ttl : 0);
  return marked === undefined ? stored : Promise.all([stored, marked]).then(([isWritten]) => isWritten);
}

const wasWritten = (): boolean => true;

/** A key in doubt refuses a fill above level `one`. At `one` the value is cached, and loses against absent copies. */
function ackOf({ task, lease }: Loaded): WriteOptions['ack'] {
  const token = tokenOf(lease);
  return token && isProvisional(token) ? 'one' : task.options.ack;
}

/** The value cannot be stored. */
async function giveUp(base: FillBase, loaded: Loaded, error: unknown): Promise<boolean> {
  const removal = Promise.resolve(remove(base, loaded, false));
  void loaded.task.background?.add(removal);
  const isWritten = (!(error instanceof HengeError) || REFUSALS.includes(error.code)) && (await removal);
  if (!(error instanceof HengeError) || error.code === 'INVALID_ARGUMENT') throw error;
  base.unstored(loaded.task.key, error);
  return isWritten;
}

function remove(base: FillBase, loaded: Loaded, reportsFailure: boolean): Promise<boolean> | false {
  const { task, lease } = loaded;
  const version = tokenOf(lease);
  if (!lease.hasItem || version === undefined) return false;
  return base.cache.remove(task, version, ackOf(loaded)).then(wasWritten, (error: HengeError) => {
    if (reportsFailure) base.unstored(task.key, error);
    return false;
  });
}
