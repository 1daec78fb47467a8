/**
 * A network with delay on one machine: a process that forwards connections to a node, and holds every chunk back. It
 * needs no privilege and no kernel module. Timers fire late, so the real delay is up to a millisecond longer each way.
 */
import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { fileURLToPath } from 'node:url';
import { answerOf, forkScript } from '../load/paced-process.js';
import type { Context } from '../suite.js';

/** Returns a function that resolves to an address which leads to the given one, with this round-trip time. */
export function delayedNetwork(context: Context, roundTripMs: number): (address: string) => Promise<string> {
  const child = forkScript(context, 'scale/delay', [String(roundTripMs / 2)]);
  return (address) => {
    child.send(address);
    return answerOf<string>(child);
  };
}

function serve(delayMs: number): void {
  // A real network does not wait for a processor. This works only as root.
  spawnSync('chrt', ['--rr', '--pid', '1', `${process.pid}`]);
  process.on('disconnect', () => process.exit());
  process.on('message', async (address: string) => {
    const { hostname: host, port } = new URL(`tcp://${address}`);
    const server = createServer({ noDelay: true }, (near) => {
      const far = connect({ host, port: Number(port), noDelay: true });
      forward(near, far, delayMs);
      forward(far, near, delayMs);
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    process.send?.(`127.0.0.1:${(server.address() as AddressInfo).port}`);
  });
}

/** The queue needs no limit of its own: nodes and clients limit what they have under way. */
function forward(from: Socket, to: Socket, delayMs: number): void {
  const queue: { readonly dueAtMs: number; readonly chunk: Buffer | undefined }[] = [];
  const release = (): void => {
    for (let first = queue[0]; first !== undefined; first = queue[0]) {
      const waitMs = first.dueAtMs - performance.now();
      if (waitMs > 0) return void setTimeout(release, waitMs);
      queue.shift();
      if (first.chunk === undefined) to.destroySoon();
      else to.write(first.chunk);
    }
  };
  const hold = (chunk?: Buffer): void => {
    if (queue.push({ dueAtMs: performance.now() + delayMs, chunk }) === 1) setTimeout(release, delayMs);
  };
  from.on('data', hold);
  // `close` follows every error, and ends the other connection too.
  from.on('error', () => {}).on('close', () => hold());
}

if (process.argv[1] === fileURLToPath(import.meta.url)) serve(Number(process.argv[2]));
