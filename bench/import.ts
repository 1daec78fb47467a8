/**
 * `henge import` of a million keys from one Redis into one node. First a plain copy, for its speed and memory. Then
 * --follow while an app writes, deletes and expires keys, and the source cuts the import's connection once; afterwards
 * every key is compared.
 */
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Churn, differences, fill } from './import/churn.js';
import { type Ended, RunningImport } from './import/running.js';
import { connectTo, startSource } from './import/source.js';
import type { Suite } from './suite.js';
import { BenchCluster } from './targets/cluster.js';
import { temporaryFolder } from './targets/folders.js';
import { freePort, memoryBytesOf } from './targets/process.js';

const SAMPLE_MS = 250;

export const importSuite: Suite = {
  name: 'import',
  summary: 'henge import of a million keys from Redis, and --follow under random changes',
  async run(context) {
    const keys = context.isQuick ? 100_000 : 1_000_000;
    const [{ port }, hengePort] = [await startSource(context, 'redis-server'), await freePort()];
    const words = [`--redis=127.0.0.1:${hengePort}`, '--workers=1'];
    const cluster = await BenchCluster.start(context, { nodes: 1, rf: 1, memory: '512mb', words });
    const [redis, henge] = [connectTo(context, port), connectTo(context, hengePort)];
    const folder = temporaryFolder(join(tmpdir(), 'henge-import-'), context.defer);
    const start = (state: string, ...more: string[]): RunningImport => {
      const place = [`redis://127.0.0.1:${port}`, `--seeds=${cluster.seeds}`, `--state=${join(folder, state)}`];
      const running = new RunningImport([...place, ...more]);
      context.defer(() => running[Symbol.dispose]());
      return running;
    };
    await fill(redis, keys);

    const plain = start('plain');
    let memoryBytes = 0;
    const sampler = setInterval(() => {
      memoryBytes = Math.max(memoryBytes, memoryBytesOf(plain.pid));
    }, SAMPLE_MS);
    const { copied, durationMs } = resultOf(await plain.ended.finally(() => clearInterval(sampler)));
    context.note(`copied ${copied.count} keys in ${durationMs} ms`);
    await henge.flushall();

    const seed = Number(process.env.HENGE_SEED ?? 1);
    const churn = new Churn(redis, keys, seed);
    context.defer(() => churn.stop());
    const following = start('follow', '--follow');
    await following.follows();
    await redis.client('KILL', 'TYPE', 'PUBSUB');
    await following.says('"phase":"comparing"');
    await churn.stop();
    const { conflicts, passes } = resultOf(await following.stop());
    context.note(`followed ${churn.commands} changes in ${passes} passes (HENGE_SEED=${seed})`);
    const different = await differences([redis], henge);
    for (const line of different) context.note(line);
    return [
      { id: 'import.keys', unit: 'keys/s', values: [(1_000 * copied.count) / durationMs] },
      { id: 'import.memory', unit: 'bytes', values: [memoryBytes] },
      { id: 'import.follow.differences', unit: 'keys', values: [different.length + conflicts.count] },
    ];
  },
};

function resultOf({ status, stderr, result }: Ended) {
  if (status !== 0) throw new Error(`henge import ended with status ${status}:\n${stderr}`);
  return result;
}
