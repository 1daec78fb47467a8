/** The real clocks and threads for a node's links between regions. */
import { randomInt } from 'node:crypto';
import { Worker } from 'node:worker_threads';
import { Beat, monotonicMs } from '../../system/clock.js';
import type { RegionsEnv } from './parts.js';

const HEAP_MB_MAX = 1_024;

export const NODE_REGIONS_ENV: RegionsEnv = {
  monoMs: monotonicMs,
  wallMs: () => Date.now(),
  random: () => randomInt(2 ** 32) / 2 ** 32,
  every: (periodMs, run) => new Beat(periodMs, run),
  startRelay(workerData, { gap, failed, exited }) {
    const resourceLimits = { maxOldGenerationSizeMb: HEAP_MB_MAX };
    const worker = new Worker(new URL('./relay-thread.js', import.meta.url), { workerData, resourceLimits });
    worker.unref();
    worker.on('message', gap).on('error', failed).on('exit', exited);
    return { tell: (news) => worker.postMessage(news), stop: () => worker.terminate() };
  },
};
