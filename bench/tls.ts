/**
 * What TLS costs: the same server with TLS and without it, in alternating rounds. One load is a Node process with
 * Henge's client and 64 calls in flight. The other is the native load generator with 50 connections and 1 or 32
 * requests in flight on each, which also measures redis-server.
 */

import { execFileSync } from 'node:child_process';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { formatNumber } from '../src/bench/report/index.js';
import { fill, load } from './load/native.js';
import { runRound } from './load/round.js';
import { MAIN } from './paths.js';
import { alternate, type Context, type Measurement, type Suite } from './suite.js';
import type { Target } from './targets/process.js';
import { CORES, installed, start, type TlsFiles } from './targets/targets.js';

const KEYS = 100_000;
const CONNECTIONS = 50;
const IN_FLIGHT = 64;

interface Side {
  readonly target: Target;
  /** Undefined for connections without TLS. */
  readonly tls: TlsFiles | undefined;
}

export const tlsSuite: Suite = {
  name: 'tls',
  summary: 'the same server with TLS and without it, and what that costs redis-server',
  async run(context) {
    const tls = await certificates(context);
    const measurements: Measurement[] = [];
    for (const name of await installed(context, ['henge', 'redis-server'])) {
      const sides: Side[] = [];
      for (const files of [undefined, tls]) {
        const target = await start(context, name, { core: CORES.server, ...(files && { tls: files }) });
        await fill(target, KEYS, wordsFor(files));
        sides.push({ target, tls: files });
      }
      const tail = name === 'henge' ? '' : `.${name}`;
      for (const depth of [1, 32]) {
        const measure = (side: Side, seconds: number) => requestsPerSecond(side, depth, seconds);
        measurements.push(await compare(context, `tls.depth${depth}${tail}`, sides, measure));
      }
      // This case comes last, because it writes values that the native generator would reject.
      if (name === 'henge') measurements.push(await compare(context, 'tls.inflight64', sides, callsPerSecond));
    }
    return measurements;
  },
};

async function compare(
  context: Context,
  id: string,
  sides: readonly Side[],
  measure: (side: Side, seconds: number) => Promise<number>,
): Promise<Measurement> {
  const [rounds, seconds] = context.isQuick ? [3, 1.5] : [9, 4];
  const speeds: { readonly tls: number[]; readonly plain: number[] } = { tls: [], plain: [] };
  await alternate(sides, rounds, async (side, round) => {
    const speed = await measure(side, seconds);
    const name = side.tls === undefined ? 'plain' : 'tls';
    speeds[name].push(speed);
    context.note(`${id} round ${round + 1} ${name}: ${formatNumber(Math.round(speed))} /s`);
  });
  return { id, unit: 'ops/s', values: speeds.tls, against: { name: 'without TLS', values: speeds.plain } };
}

async function callsPerSecond({ target, tls }: Side, seconds: number): Promise<number> {
  const shape = { inFlight: IN_FLIGHT, keys: KEYS, seed: 1, warmUpMs: seconds * 250, durationMs: seconds * 1_000 };
  const seeds = [`${target.host}:${target.port}`];
  const round = { ...shape, driver: 'henge', seeds, ca: tls?.ca, isFilling: true } as const;
  return (await runRound(round)).operationsPerSecond;
}

async function requestsPerSecond({ target, tls }: Side, depth: number, seconds: number): Promise<number> {
  const shape = { connections: CONNECTIONS, keys: KEYS, depth, seconds, 'warm-up': seconds / 5 };
  const result = await load(target, { ...shape, ...wordsFor(tls) });
  return result.operations / result.seconds;
}

const wordsFor = (tls: TlsFiles | undefined): Record<string, string> =>
  tls === undefined ? {} : { 'tls-cert': tls.cert, 'tls-key': tls.key, 'tls-ca': tls.ca };

async function certificates(context: Context): Promise<TlsFiles> {
  const folder = await mkdtemp(join(tmpdir(), 'henge-bench-'));
  context.defer(() => rm(folder, { recursive: true, force: true }));
  execFileSync(process.execPath, [MAIN, 'cert', 'bench', '--dir', folder]);
  return { cert: join(folder, 'bench.crt'), key: join(folder, 'bench.key'), ca: join(folder, 'ca.crt') };
}
