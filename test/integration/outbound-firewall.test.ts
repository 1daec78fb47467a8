/** A node starts behind a firewall that lets others connect to it, but drops the connections that it opens. */
// @module-tag slow
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { Cluster } from '../../rig/cluster.js';
import { commandFor } from '../../rig/command.js';
import { Network, obstacleToNetwork } from '../../rig/network/index.js';
import { Henge } from '../../src/client/index.js';

const SLOW = { timeout: 120_000 };
const KEYS = Array.from({ length: 200 }, (_, index) => `key-${index}`);
/** A join or a return of so few items takes less than a second. */
const WATCHED_MS = 4_000;

test.for([
  { members: 'ab', arrival: 'joins', warning: /c cannot join: it cannot open connections to a at \S+, b at / },
  { members: 'ab', open: 'a', arrival: 'joins', warning: /c cannot join: it cannot open connections to b at / },
  { members: 'a', arrival: 'joins', warning: /c cannot join: it cannot open connections to a at / },
  { members: 'ab', arrival: 'returns', warning: /cannot reach a/ },
  { members: 'a', arrival: 'returns', warning: /cannot reach a/ },
])('a node that $arrival leads no slots until it can dial $members: $warning', SLOW, async (trial, { skip }) => {
  const obstacle = obstacleToNetwork();
  skip(obstacle !== undefined, obstacle);
  const isReturn = trial.arrival === 'returns';
  await using network = await Network.open();
  const [near, far] = [network.addLocalHost(), await network.addHost()];
  const places = { a: { host: near }, b: { host: near }, c: { host: far } };
  const options = { places, hasArenas: true, words: ['--insecure', '--rf=2', '--grace=5m'] };
  await using cluster = await new Cluster(options).bootstrap(`${trial.members}${isReturn ? 'c' : ''}`);
  await cluster.isInSync();
  await using client = await Henge.connect({ seeds: cluster.seeds, deadlineMs: 10_000 });
  await Promise.all(KEYS.map((key) => client.set(key, key)));
  if (isReturn) await cluster.node('c').stop();
  const blocked = [...trial.members].filter((name) => name !== trial.open);
  const ports = blocked.map((name) => Number(cluster.node(name).address.split(':')[1]));
  network.cut(ports.map((toPort) => ({ from: far, to: near, toPort })));
  const { log } = cluster.node('a');
  const from = log.length;

  await cluster.startNode('c');
  // The log has a warning as it first was, perhaps before the second dial had failed.
  const status = async () => (await commandFor(cluster.node('a').address)('status', '--json')).stdout;
  await expect.poll(isReturn ? async () => JSON.stringify(cluster.log) : status).toMatch(trial.warning);
  await sleep(WATCHED_MS);

  const epochs = log.slice(from).filter(({ event }) => event === 'topology');
  expect(epochs.filter(({ away, returning }) => ![away, returning].flat().includes('c'))).toEqual([]);
  network.mend();
  await cluster.settles(client);
  expect(await client.getMany(KEYS)).toEqual(KEYS);
});
