/** An app goes on while its whole cache is dead, and uses it again when the nodes return. The processes are real. */
import { expect, test } from 'vitest';
import { Henge, HengeError } from '../../src/index.js';
import { TestCluster } from '../support/cluster.js';

const NAMES = ['a', 'b', 'c'];
/** With this many calls the test would time out if each one waited for its deadline. */
const CALLS = 500;

const outcomeOf = (call: Promise<unknown>): Promise<unknown> =>
  call.catch((error: unknown) => (error instanceof HengeError ? error.code : error));

test('calls fail and values load without delay while all nodes are dead, and the cache is used again after', {
  timeout: 120_000,
}, async () => {
  await using cluster = await TestCluster.start(NAMES.join(''), '--rf=2');
  await using client = new Henge({ seeds: [...cluster.seeds] });
  await client.set('key', 'value');

  await cluster.kill();
  while ((await outcomeOf(client.get('key'))) !== 'UNREACHABLE');
  const patient = client.set('patient', 'value', { deadlineMs: 100_000 });
  for (let call = 0; call < CALLS; call++) {
    expect(await outcomeOf(client.get(`key-${call}`))).toBe('UNREACHABLE');
    expect(await client.getOrSet(`key-${call}`, () => call)).toBe(call);
  }

  await Promise.all(NAMES.map((name) => cluster.node(name).start()));
  await patient;
  expect(await client.get('patient')).toBe('value');
});
