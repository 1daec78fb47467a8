/** Redis Sentinel: a process on each host. A majority of them promotes the replica of an unreachable master. */
import { execFile } from 'node:child_process';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import type { Scope } from '../clean-ups.js';
import type { Host } from '../network/index.js';
import { freePort } from '../ports.js';
import { launch } from '../process.js';
import type { Program } from '../programs.js';

/** The name under which clients ask for the master. */
export const MASTER_NAME = 'cache';
const MEET = { pollMs: 100, waitMs: 30_000 };

export interface SentinelOptions {
  readonly program: Program;
  /** HOST:PORT of a master with one replica. */
  readonly master: string;
  readonly hosts: readonly Host[];
  readonly downAfterMs: number;
  /** A command that runs each process, such as `taskset -c 0`. */
  readonly prefix: readonly string[];
}

/** Resolves to their addresses when each knows the others and the replica. They stop with the scope. */
export async function startSentinels(scope: Scope, options: SentinelOptions): Promise<string[]> {
  const { program, hosts } = options;
  const addresses: string[] = [];
  for (const host of hosts) addresses.push(await startSentinel(scope, host, options));
  const complete = `slaves=1,sentinels=${hosts.length}`;
  const untilMs = performance.now() + MEET.waitMs;
  for (const address of addresses) {
    const info = () => promisify(execFile)(program.cli ?? 'redis-cli', ['-u', `redis://${address}`, 'info']);
    while (!(await info()).stdout.includes(complete)) {
      if (performance.now() > untilMs) throw new Error(`the sentinels of ${program.name} did not find each other`);
      await sleep(MEET.pollMs);
    }
  }
  return addresses;
}

async function startSentinel(scope: Scope, host: Host, options: SentinelOptions): Promise<string> {
  const { program, master, hosts, downAfterMs, prefix } = options;
  const folder = await mkdtemp(join(tmpdir(), 'henge-bench-sentinel-'));
  scope.defer(() => rm(folder, { recursive: true, force: true }));
  const [file, port] = [join(folder, 'sentinel.conf'), await freePort()];
  const settings = [
    `port ${port}`,
    `bind ${host.ip}`,
    // Only this machine reaches the rig's hosts.
    'protected-mode no',
    `sentinel monitor ${MASTER_NAME} ${master.replace(':', ' ')} ${(hosts.length >> 1) + 1}`,
    `sentinel down-after-milliseconds ${MASTER_NAME} ${downAfterMs}`,
  ];
  await writeFile(file, settings.join('\n'));
  const [command = '', ...words] = [...prefix, program.server, file, '--sentinel'];
  const sentinel = await launch({ name: `the sentinel of ${program.name}`, command, words, port, host });
  scope.defer(() => sentinel.stop());
  return `${host.ip}:${port}`;
}
