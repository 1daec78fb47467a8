/**
 * Node's own timers and monotonic clock, under their usual names. The client imports them from here, because an app's
 * tests may replace the global ones, even before the client is loaded. Nodes and sockets live in real time: with fake
 * timers calls would hang while the test's time stands still, and fail when it jumps.
 *
 * `Date` is left to the app, so that a test can make values stale.
 */

import { executionAsyncResource } from 'node:async_hooks';
import { Socket } from 'node:net';
import { performance as perfHooks } from 'node:perf_hooks';
import timers from 'node:timers';
import { scheduler } from 'node:timers/promises';

type Run = () => void;

const IS_NODE = !('bun' in process.versions || 'deno' in process.versions);

/** The part of `globalThis` that the client would use. */
export interface TimeSource {
  setTimeout(run: Run, ms: number): NodeJS.Timeout;
  setInterval(run: Run, ms: number): NodeJS.Timeout;
  clearTimeout(timer: NodeJS.Timeout | undefined): void;
  readonly performance: { now(): number };
}

/** A function of @sinonjs/fake-timers, which Jest and Vitest use. Its clock keeps the original as `_NAME`. */
interface SinonFake {
  readonly clock?: Record<string, unknown>;
}

const originalOf = <F extends object>(given: F, name: string): F =>
  ((given as SinonFake).clock?.[`_${name}`] as F | undefined) ?? given;

const isReplaced = (given: { readonly name: string }, name: string): boolean => given.name !== name || 'clock' in given;

/** Fakes shadow the methods of `performance` and `scheduler`, and leave those of their classes alone. */
const methodOf = <T extends object, Name extends keyof T>(object: T, name: Name): T[Name] =>
  (Object.getPrototypeOf(object)[name] ?? object[name])?.bind(object);

type TimeoutClass = new (run: Run, ms: number, values: unknown[], repeats: boolean, hasRef: boolean) => NodeJS.Timeout;

/** node:test keeps no original within reach, but the timer of a socket is always one of Node's. */
function timeoutClass(): TimeoutClass | undefined {
  const socket = new Socket().setTimeout(1);
  const parts = Object.getOwnPropertySymbols(socket).map((symbol) => Reflect.get(socket, symbol));
  socket.setTimeout(0);
  return parts.find((part) => part?.constructor?.name === 'Timeout')?.constructor;
}

function realTime(): TimeSource {
  const performance = { now: methodOf(perfHooks, 'now') };
  const names = ['setTimeout', 'setInterval', 'clearTimeout'] as const;
  const [setTimeout, setInterval, clearTimeout] = names.map((name) => originalOf(timers[name], name));
  const isFaked = names.some((name) => isReplaced(originalOf(timers[name], name), name));
  const Timeout = isFaked && IS_NODE ? timeoutClass() : undefined;
  if (Timeout === undefined) return { setTimeout, setInterval, clearTimeout, performance } as TimeSource;
  return {
    // A new Timeout begins with its first refresh.
    setTimeout: (run, ms) => new Timeout(run, ms, [], false, true).refresh(),
    setInterval: (run, ms) => new Timeout(run, ms, [], true, true).refresh(),
    clearTimeout: (timer) => void timer?.close(),
    performance,
  };
}

const REAL_TIME = realTime();
let source = REAL_TIME;

/** For this project's tests and simulator, which move the client's time. Without an argument: real time again. */
export function takeTimeFrom(given: TimeSource = REAL_TIME): void {
  source = given;
}

export const setTimeout = (run: (value: never) => void, ms: number): NodeJS.Timeout =>
  source.setTimeout(run as Run, ms);
export const setInterval = (run: () => void, ms: number): NodeJS.Timeout => source.setInterval(run, ms);
export const clearTimeout = (timer: NodeJS.Timeout | undefined): void => source.clearTimeout(timer);
export const clearInterval = (timer: NodeJS.Timeout | undefined): void => source.clearTimeout(timer);
export const performance = { now: (): number => source.performance.now() };
export const queueMicrotask = originalOf(globalThis.queueMicrotask, 'queueMicrotask');

type Defer = <Values extends unknown[]>(run: (...values: Values) => void, ...values: Values) => void;

function realNextTick(): Defer {
  const nextTick = originalOf(process.nextTick, 'nextTick');
  // Jest's legacy fake is a mock function, which does nothing once the mocks are reset.
  return 'mock' in nextTick ? (run, ...values) => queueMicrotask(() => run(...values)) : nextTick;
}

function realSetImmediate(): Defer {
  const setImmediate = originalOf(timers.setImmediate, 'setImmediate');
  const nextIteration = isReplaced(setImmediate, 'setImmediate') ? methodOf(scheduler, 'yield') : undefined;
  return nextIteration === undefined
    ? setImmediate
    : (run, ...values) => void nextIteration().then(() => run(...values));
}

const utilization = IS_NODE ? perfHooks.eventLoopUtilization : undefined;

/** The time for which the event loop has not waited. It stands still where only a stub measures that. */
const activeMs = (): number => (source === REAL_TIME ? (utilization?.()?.active ?? 0) : 0);

/** Iterations of the event loop. The simulator replaces them. */
export const eventLoop = { nextTick: realNextTick(), setImmediate: realSetImmediate(), activeMs };

let keptTick: object | undefined;

/**
 * Keeps one of Node's tick objects alive. A major GC that finds none drops their shape, and V8 then builds every later
 * one on its slow path, at five times the cost. That is likely while an app loads its modules after it has connected.
 */
export function keepTickShape(): void {
  if (!IS_NODE || keptTick !== undefined) return;
  eventLoop.nextTick(() => {
    keptTick = executionAsyncResource();
  });
}

/**
 * A time limit for the app's own code, which the app's fake timers can end too. Returns a function that cancels it.
 */
export function limitAppTime(onLate: () => void, ms: number): () => void {
  const timer = setTimeout(onLate, ms);
  const { setTimeout: setFake, clearTimeout: clearFake } = globalThis;
  if (source !== REAL_TIME || !isReplaced(setFake, 'setTimeout')) return () => clearTimeout(timer);
  let isCancelled = false;
  // One jump of fake time may end the app's own timers too. Their promises settle first, and may cancel this.
  const fake = setFake(() => queueMicrotask(() => eventLoop.nextTick(() => isCancelled || onLate())), ms);
  return () => {
    isCancelled = true;
    clearTimeout(timer);
    // node:test would take a timer from before its last reset for another one.
    if (globalThis.setTimeout === setFake) clearFake(fake);
  };
}

const freedClocks = new WeakSet<object>();

/**
 * Node's sockets and zlib call `process.nextTick` too, and stall if a test has faked it. This lets the ticks of Node's
 * own modules pass; those of the app stay with the fake. Call it before such work. Without a fake it is one lookup.
 */
export function freeNodeTicks(): void {
  const fake = process.nextTick;
  const { clock } = fake as SinonFake;
  if (clock === undefined || freedClocks.has(clock)) return;
  freedClocks.add(clock);
  const [hold, pass] = [clock.nextTick as Defer, originalOf(fake, 'nextTick') as Defer];
  clock.nextTick = ((run, ...values) => {
    const trace = { stack: '' };
    Error.captureStackTrace(trace, fake);
    const isNodes = /[( ]node:/.test(trace.stack.split('\n')[1] ?? '');
    (isNodes ? pass : hold)(run, ...values);
  }) satisfies Defer;
}
