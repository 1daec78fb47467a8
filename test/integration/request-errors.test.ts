/** Errors say which request has failed and where, and have its key only as a field. */
// @module-tag slow
import { inspect } from 'node:util';
import { expect, it } from 'vitest';
import { scratch } from '../../rig/folders.js';
import { pause } from '../../rig/process.js';
import { Henge } from '../../src/index.js';
import { TestDaemon } from '../support/daemon.js';

it('a deadline names operation and node, for each caller of a shared read too', async () => {
  using folder = scratch();
  await using daemon = await TestDaemon.start(folder.path);
  const { address, workerPids } = daemon;
  await using cache = await Henge.connect({ seeds: address, connectDeadlineMs: 30_000, deadlineMs: 30_000 });
  const sessions = cache.namespace('session');
  const bytes = Buffer.from('secret\xff', 'latin1');
  await sessions.set('secret', 'text');
  const refused = await sessions.increment('secret').catch((error: unknown) => error);
  await Promise.all(workerPids.map(pause));
  const reads = [200, 400].map((deadlineMs) => sessions.get('secret', { deadlineMs }));
  const calls = [...reads, cache.set(bytes, 1, { deadlineMs: 200 })];
  const errors = await Promise.all(calls.map((call) => call.catch((error: unknown) => error)));
  for (const pid of workerPids) process.kill(pid, 'SIGCONT');

  const message = `no answer came within the deadline (get on node 'a' at ${address})`;
  const read = { code: 'DEADLINE', operation: 'get', node: 'a', address, key: 'session:secret', message };
  expect(errors).toMatchObject([read, read, { operation: 'set', key: bytes, maybeApplied: true }]);
  expect(refused).toMatchObject({ code: 'NOT_A_NUMBER', operation: 'increment', key: 'session:secret' });
  for (const print of [(value: unknown) => inspect(value), (value: unknown) => JSON.stringify(value)])
    expect(print([refused, ...errors])).not.toContain('secret');
});
