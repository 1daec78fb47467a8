/**
 * A network with delay on one machine: a process with a proxy for each node, and a timer finer than a millisecond.
 * It needs no privilege and no kernel module.
 */

import { spawnSync } from 'node:child_process';
import { FaultProxy } from '../../rig/network/index.js';
import type { Context } from '../suite.js';
import { forkScript, responseOf, whenMain } from './child.js';

/** A chunk that arrives during a sleep is delayed by so much more at most. */
const SLEEP_MS_MAX = 0.25;

/** Returns a function that resolves to an address which leads to the given one, with this round-trip time. */
export function delayedNetwork(context: Context, roundTripMs: number): (address: string) => Promise<string> {
  const child = forkScript(context, 'load/delay', roundTripMs / 2);
  return (address) => {
    child.send(address);
    return responseOf<string>(child);
  };
}

function serve(delayMs: number): void {
  // A real network does not wait for a processor. This works only as root.
  spawnSync('chrt', ['--rr', '--pid', '1', `${process.pid}`]);
  const delay = new Delay(delayMs);
  process.on('message', async (address: string) => {
    const proxy = await FaultProxy.open(address, { delayMs, timer: (run) => delay.add(run) });
    process.send?.(proxy.address);
  });
}

/** Runs things in order, each after the same delay. Nodes and clients limit what is under way, and so the queue. */
class Delay {
  readonly #queue: { readonly dueAtMs: number; readonly run: () => void }[] = [];
  readonly #never = new Int32Array(new SharedArrayBuffer(4));

  constructor(private readonly delayMs: number) {}

  add(run: () => void): void {
    if (this.#queue.push({ dueAtMs: performance.now() + this.delayMs, run }) === 1) setImmediate(this.#release);
  }

  /** Timers count whole milliseconds, and would double a short delay. So this sleeps, and reads sockets in between. */
  readonly #release = (): void => {
    const waitMs = (this.#queue[0]?.dueAtMs ?? 0) - performance.now();
    if (waitMs > 0) Atomics.wait(this.#never, 0, 0, Math.min(waitMs, SLEEP_MS_MAX));
    while ((this.#queue[0]?.dueAtMs ?? Number.POSITIVE_INFINITY) <= performance.now()) this.#queue.shift()?.run();
    if (this.#queue.length > 0) setImmediate(this.#release);
  };
}

await whenMain(import.meta.url, serve);
