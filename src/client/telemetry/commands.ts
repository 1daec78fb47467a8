/**
 * The tracing channel `henge:command` of node:diagnostics_channel. It publishes every call of a client, from start to
 * outcome. Metrics and OpenTelemetry are ordinary subscribers.
 *
 * Methods call each other: getMany calls get for each key. Such inner calls must not be published. Therefore a traced
 * call runs on a twin of its keyspace, whose calls are not traced.
 */

import { tracingChannel } from 'node:diagnostics_channel';
import { HengeError } from '../base/errors.js';
import { entriesOf } from '../batches.js';
import { Keyspace } from '../keyspace.js';

/** The context of a call. Subscribers get the same object in all events of the call. */
export interface HengeCommand {
  /** The name of the method. */
  readonly command: string;
  /** How many keys the call names; undefined for `scan`, `clear`, `invalidateTags` and `stamp`. */
  readonly keyCount: number | undefined;
  /** Address of the key's leader; undefined for several keys, and while the topology is unknown. */
  readonly address: string | undefined;
  /** The client that makes the call. */
  readonly client: Keyspace;
  /** Start time, as of performance.now(). */
  readonly startedAt: number;
  /** What the call resolved to. */
  result?: unknown;
  /** What the call rejected with. */
  error?: unknown;
}

type Method = (this: Keyspace, ...words: unknown[]) => unknown;

const channel = tracingChannel<unknown, HengeCommand>('henge:command');

const ON_ONE_KEY = [
  ...['get', 'getEntry', 'has', 'ttl', 'set', 'take', 'delete', 'touch', 'getOrSet'],
  ...['increment', 'incrementEntry', 'decrement', 'append', 'setStream', 'getStream'],
];
const ON_MANY_KEYS = ['getMany', 'setMany', 'deleteMany', 'touchMany'];
const ON_NO_KEY = ['clear', 'invalidateTags', 'stamp'];

/** The twin of each keyspace, on which its traced calls run. A twin is its own twin. */
const twins = new WeakMap<Keyspace, Keyspace>();

/** Wraps the methods of Keyspace, so that they publish their calls. */
export function announceCommands(): void {
  for (const command of [...ON_ONE_KEY, ...ON_MANY_KEYS, ...ON_NO_KEY]) announce(command, trace);
  announce('scan', traceWalk);
}

/** Hot path of every call: without subscribers it costs one look at the channel. */
function announce(
  command: string,
  traced: (command: string, method: Method, on: Keyspace, words: unknown[]) => unknown,
) {
  const methods = Keyspace.prototype as unknown as Record<string, Method>;
  const method = methods[command] as Method;
  methods[command] = function (...words) {
    const isTraced = channel.hasSubscribers && twins.get(this) !== this;
    return isTraced ? traced(command, method, this, words) : method.apply(this, words);
  };
}

async function trace(command: string, method: Method, on: Keyspace, words: unknown[]): Promise<unknown> {
  // The keys may come from an iterator, which can be read only once.
  const isList = ON_MANY_KEYS.includes(command) && typeof words[0] === 'object' && words[0] !== null;
  const list = isList ? [...entriesOf(words[0] as Iterable<unknown>)] : undefined;
  const given = list === undefined ? words : [list, ...words.slice(1)];
  const keyCount = list === undefined && !ON_NO_KEY.includes(command) ? 1 : list?.length;
  const context = contextOf(command, on, keyCount, keyCount === undefined ? undefined : words[0]);
  return channel.tracePromise(method as (...words: unknown[]) => Promise<unknown>, context, twinOf(on), ...given);
}

/** A scan ends when its caller has all keys, or leaves the loop. */
async function* traceWalk(command: string, method: Method, on: Keyspace, words: unknown[]): AsyncGenerator<unknown> {
  const context = contextOf(command, on, undefined, undefined);
  channel.start.publish(context);
  channel.end.publish(context);
  try {
    yield* method.apply(twinOf(on), words) as AsyncGenerator<unknown>;
  } catch (error) {
    context.error = error;
    channel.error.publish(context);
    throw error;
  } finally {
    channel.asyncStart.publish(context);
    channel.asyncEnd.publish(context);
  }
}

function contextOf(command: string, on: Keyspace, keyCount: number | undefined, key: unknown): HengeCommand {
  const isKey = typeof key === 'string' || key instanceof Uint8Array;
  const address = isKey ? on.addressOf(key) : undefined;
  return { command, keyCount, address, client: on.client, startedAt: performance.now() };
}

function twinOf(keyspace: Keyspace): Keyspace {
  let twin = twins.get(keyspace);
  if (twin === undefined) {
    twin = keyspace.behind('');
    twins.set(keyspace, twin);
    twins.set(twin, twin);
  }
  return twin;
}

/** Calls `ended` after every call of every client, until the returned function is called. */
export function watchCommands(ended: (call: HengeCommand, seconds: number) => void): () => void {
  const listener = (message: unknown): void => {
    const call = message as HengeCommand;
    ended(call, (performance.now() - call.startedAt) / 1_000);
  };
  channel.asyncEnd.subscribe(listener);
  return () => channel.asyncEnd.unsubscribe(listener);
}

/** The type of an error: its HengeErrorCode, or the name of a loader's own error. */
export function errorTypeOf(error: unknown): string {
  if (error instanceof HengeError) return error.code;
  return error instanceof Error ? error.name : typeof error;
}
