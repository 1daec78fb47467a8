/**
 * `henge import` of a million keys from one Redis into one node. `copy` gives its speed and memory. In `follow` an app
 * writes, deletes and expires keys meanwhile, and the source cuts the import's connection once; afterwards every key is
 * compared.
 */
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { temporaryFolder } from '../rig/folders.js';
import { Churn, differences, fill } from '../rig/import/churn.js';
import { type Ended, RunningImport } from '../rig/import/running.js';
import { connectTo } from '../rig/import/source.js';
import { cpuSecondsOf, memoryBytesOf } from '../rig/process.js';
import { HENGE, type Program, startServers } from './compare/contenders/index.js';
import { installedRedis } from './measure/programs.js';
import { type Context, type Measurement, measureCases, type Suite } from './suite.js';

const SHAPE = { nodes: 1, copies: 1, memoryBytes: 512 * 2 ** 20 };
const SAMPLE_MS = 250;

export const importSuite: Suite = {
  name: 'import',
  summary: 'henge import of a million keys from Redis, and --follow under random changes',
  async run(context) {
    const program = installedRedis(context);
    if (program === undefined) return [];
    return measureCases(context, [
      { name: 'copy', measure: () => copy(context, program) },
      { name: 'follow', measure: () => follow(context, program) },
    ]);
  },
};

async function copy(context: Context, program: Program): Promise<Measurement[]> {
  const { keys, start } = await prepare(context, program);
  using running = start();
  let [memoryBytes, cpuSeconds] = [0, 0];
  const sampler = setInterval(() => {
    memoryBytes = Math.max(memoryBytes, memoryBytesOf(running.pid));
    cpuSeconds = Math.max(cpuSeconds, cpuSecondsOf(running.pid));
  }, SAMPLE_MS);
  const { copied, durationMs } = resultOf(await running.ended.finally(() => clearInterval(sampler)));
  if (copied.count !== keys) throw new Error(`henge import copied ${copied.count} of ${keys} keys`);
  return [
    { id: 'import.keys', unit: 'keys/s', values: [(1_000 * keys) / durationMs] },
    { id: 'import.cpu', unit: 'us/key', values: [(1e6 * cpuSeconds) / keys] },
    { id: 'import.memory', unit: 'bytes', values: [memoryBytes] },
  ];
}

async function follow(context: Context, program: Program): Promise<Measurement[]> {
  const { keys, start, redis, henge } = await prepare(context, program);
  const seed = Number(process.env.HENGE_SEED ?? 1);
  const churn = new Churn(redis, keys, seed);
  context.defer(() => churn.stop());
  using running = start('--follow');
  await running.follows();
  await redis.client('KILL', 'TYPE', 'PUBSUB');
  await running.says('"phase":"comparing"');
  await churn.stop();
  const { conflicts, passes } = resultOf(await running.stop());
  context.note(`followed ${churn.commands} changes in ${passes} passes (HENGE_SEED=${seed})`);
  const different = await differences([redis], henge);
  for (const line of different) context.note(line);
  return [{ id: 'import.follow.differences', unit: 'keys', values: [different.length + conflicts.count] }];
}

/** A filled source, and an empty node. */
async function prepare(context: Context, program: Program) {
  const keys = context.isQuick ? 100_000 : 1_000_000;
  const [source] = (await startServers(context, program, SHAPE)).seeds;
  const target = await startServers(context, HENGE, SHAPE, { henge: ['--redis=127.0.0.1:0'], isUnconfined: true });
  const [redis, henge] = [connectTo(context, source), connectTo(context, target.henge?.node('a').redis)];
  const state = join(temporaryFolder(join(tmpdir(), 'henge-import-'), context.defer), 'state');
  await fill(redis, keys);
  const start = (...more: string[]): RunningImport => {
    const running = new RunningImport([`redis://${source}`, `--seeds=${target.seeds}`, `--state=${state}`, ...more]);
    context.defer(() => running[Symbol.dispose]());
    return running;
  };
  return { keys, start, redis, henge };
}

function resultOf({ status, stderr, result }: Ended) {
  if (status !== 0) throw new Error(`henge import ended with status ${status}:\n${stderr}`);
  return result;
}
