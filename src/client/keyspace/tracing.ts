/**
 * Publishes every call of a keyspace, from start to outcome, on the tracing channel `henge:command` of
 * node:diagnostics_channel. It wraps the operations from outside, so their calls of each other are not published.
 */

import { tracingChannel } from 'node:diagnostics_channel';
import { appNow } from '../base/moment.js';
import { entriesOf } from './batches.js';
import type { Operations } from './operations.js';

/** The context of a call, without its client. */
export interface CommandContext {
  /** The name of the method. */
  readonly command: string;
  /** How many keys the call names; undefined for `scan`, `clear`, `invalidateTags`, `stamp`, locks and channels. */
  readonly keyCount: number | undefined;
  /** Address of the key's leader; undefined for several keys, and while the topology is unknown. */
  readonly address: string | undefined;
  /** Start time, as of performance.now(). */
  readonly startedAt: number;
  /** What the call resolved to. */
  result?: unknown;
  /** What the call rejected with. */
  error?: unknown;
}

export const commandChannel = tracingChannel<unknown, CommandContext>('henge:command');

export type Commands = Omit<Operations, 'addressOf' | 'watch'>;

/** How many keys each command names. */
const KEYS = {
  get: 'one',
  getEntry: 'one',
  has: 'one',
  ttl: 'one',
  set: 'one',
  take: 'one',
  delete: 'one',
  touch: 'one',
  getOrSet: 'one',
  increment: 'one',
  incrementEntry: 'one',
  decrement: 'one',
  append: 'one',
  setStream: 'one',
  getStream: 'one',
  getMany: 'many',
  setMany: 'many',
  deleteMany: 'many',
  touchMany: 'many',
  clear: 'none',
  invalidateTags: 'none',
  stamp: 'none',
  withLock: 'none',
  lock: 'none',
  lockHolder: 'none',
  publish: 'none',
} as const satisfies Record<Exclude<keyof Commands, 'scan'>, string>;

type Command = keyof typeof KEYS;

/** The same commands, which publish their calls as those of `client`. */
export function traced(operations: Operations, client: object): Commands {
  const contextOf = (command: string, keyCount?: number, key?: unknown): CommandContext & { client: object } => {
    const address = typeof key === 'string' || key instanceof Uint8Array ? operations.addressOf(key) : undefined;
    return { command, keyCount, address, client, startedAt: appNow() };
  };
  const trace = async (command: Command, [first, ...rest]: unknown[]): Promise<unknown> => {
    // The keys may come from an iterator, which can be read only once.
    const isList = KEYS[command] === 'many' && typeof first === 'object' && first !== null;
    const list = isList ? [...entriesOf(first as Iterable<unknown>)] : undefined;
    const context = KEYS[command] === 'none' ? contextOf(command) : contextOf(command, list?.length ?? 1, first);
    const method = operations[command] as (...words: unknown[]) => Promise<unknown>;
    return commandChannel.tracePromise(method, context, operations, list ?? first, ...rest);
  };
  const commands = (Object.keys(KEYS) as Command[]).map((command) => [
    command,
    (...words: unknown[]) => trace(command, words),
  ]);
  const scan: Commands['scan'] = (options) => traceWalk(operations.scan(options), () => contextOf('scan'));
  return { ...Object.fromEntries(commands), scan };
}

/** The call `subscribe` lasts until the subscription stands. */
export function traceSubscribe(standing: Promise<void>, client: object): void {
  const context = { command: 'subscribe', keyCount: undefined, address: undefined, client, startedAt: appNow() };
  // The subscription reports the error to its caller.
  commandChannel.tracePromise(() => standing, context).catch(() => undefined);
}

/** A scan begins with its first step, and ends when its caller has all keys, or leaves the loop. */
async function* traceWalk<T>(walk: AsyncGenerator<T>, begin: () => CommandContext): AsyncGenerator<T, void, undefined> {
  const context = begin();
  commandChannel.start.publish(context);
  commandChannel.end.publish(context);
  try {
    yield* walk;
  } catch (error) {
    context.error = error;
    commandChannel.error.publish(context);
    throw error;
  } finally {
    commandChannel.asyncStart.publish(context);
    commandChannel.asyncEnd.publish(context);
  }
}
