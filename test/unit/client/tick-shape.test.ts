import { createHook } from 'node:async_hooks';
import { setImmediate as iteration } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { expect, it } from 'vitest';

it('one tick object outlives a major GC', async () => {
  // A module of its own, since a client of another test may have kept its tick.
  const { keepTickShape } = await import('../../../src/client/base/timers.js?own' as string);
  const ticks: WeakRef<object>[] = [];
  const hook = createHook({ init: (_id, _type, _trigger, resource) => void ticks.push(new WeakRef(resource)) });
  hook.enable();
  process.nextTick(() => {});
  keepTickShape();
  hook.disable();
  await iteration();
  setFlagsFromString('--expose-gc');
  runInNewContext('gc')();
  expect(ticks.map((tick) => tick.deref() !== undefined)).toEqual([false, true]);
});
