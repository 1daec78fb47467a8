import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { EventLoopLag, NO_LAG } from '../../../src/daemon/telemetry/event-loop-lag.js';

it('a blocked event loop is reported, and a reading without samples is 0', async () => {
  const lag = new EventLoopLag();
  await sleep(300);
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 500);
  await sleep(20);
  expect(lag.take().max).toBeGreaterThan(0.29);
  expect(lag.take()).toEqual(NO_LAG);
});
