/** A node behind a faulty proxy stays out of the cluster, is named meanwhile, and joins when the proxy works. */
import { expect, test } from 'vitest';
import { henge } from '../../rig/command.js';
import { FaultProxy } from '../../rig/network/index.js';
import { freeAddress } from '../../rig/ports.js';
import { TestCluster } from '../support/cluster.js';

const SLOW = { timeout: 90_000 };
const PATIENT = { timeout: 30_000 };
/** More than any frame of a sign-in has. */
const LARGE_BYTES = 1_500;

const FAULTS = {
  'closes connections': { why: /closed the connection|ECONNRESET/, strike: (proxy: FaultProxy) => proxy.cut() },
  'drops large packets': {
    why: /large packets get no answer/,
    strike: (proxy: FaultProxy) => {
      proxy.filter = ({ bytes }) => (bytes.length > LARGE_BYTES ? 'drop' : 'pass');
    },
  },
};

test.for(Object.entries(FAULTS))('a node does not join while a proxy before a member %s', SLOW, async ([, fault]) => {
  const { why, strike } = fault;
  using proxy = await FaultProxy.open([]);
  await using cluster = new TestCluster({ words: ['--rf=2'] });
  const seed = await freeAddress();
  proxy.target = seed;
  const member = await cluster.startNode('a', { address: seed, advertised: async () => proxy.address });
  const run = (...words: string[]) => henge([...words, `--seeds=${seed}`, '--forward=always']);
  const waiting = async () => JSON.parse((await run('rebalance', 'status', '--json')).stdout).waiting;
  strike(proxy);

  await cluster.startNode('b');

  await expect.poll(waiting, PATIENT).toEqual([{ name: 'b', obstacle: expect.stringMatching(why) }]);
  await expect.poll(async () => (await run('status')).stdout, PATIENT).toContain('b cannot join');
  expect(await run('remove', 'b')).toMatchObject({ status: 1, stderr: expect.stringMatching(/waits to join/) });
  expect(await run('prepare-stop', 'b')).toMatchObject({ status: 0, stdout: expect.stringMatching(/b may stop/) });
  expect(cluster.log.filter(({ event }) => event === 'member-joined')).toEqual([]);
  proxy.mend();
  proxy.filter = () => 'pass';
  await member.event('member-joined');
});
