/** The hit ratio curve of real nodes. Reads are uniform, so the true ratio is the share of the items that fit. */
import { expect, test } from 'vitest';
import { commandFor } from '../../rig/command.js';
import { seededRandom } from '../../src/bench/workload/index.js';
import { Henge } from '../../src/client/index.js';
import { readUsage } from '../../src/usage/gather.js';
import { TestCluster } from '../support/cluster.js';

const TIMEOUT_MS = 60_000;
const NODE = ['--memory=16mb', '--max-value=256kb', '--workers=1'];
const VALUE = Buffer.alloc(10_000);
/** About as many such values as a node holds, by the factor of its memory. */
const FITTING = { 0.25: 210, 0.5: 630, 1: 1_440, 2: 3_080 };
const IN_FLIGHT = 20;

async function clientOf(cluster: TestCluster): Promise<Henge> {
  await cluster.isInSync();
  return Henge.connect({ seeds: [...cluster.seeds], deadlineMs: 10_000 });
}

async function repeat(times: number, call: (at: number) => Promise<unknown>): Promise<void> {
  for (let from = 0; from < times; from += IN_FLIGHT) {
    await Promise.all(Array.from({ length: IN_FLIGHT }, (_, at) => call(from + at)));
  }
}

async function fillAndRead(client: Henge, items: number, reads: number): Promise<void> {
  const random = seededRandom(1);
  await repeat(items, (at) => client.set(`item:${at}`, VALUE));
  await repeat(reads, async () => {
    const key = `item:${Math.floor(random() * items)}`;
    if ((await client.get(key)) === undefined) await client.set(key, VALUE);
  });
}

/** Also checks what holds for every curve. */
async function ratiosOf(client: Henge): Promise<Record<number, number>> {
  const { curve, total } = await readUsage(client);
  const ratios = curve.map(({ hitRatio }) => hitRatio);
  expect(ratios).toEqual(ratios.toSorted((a, b) => a - b));
  expect(curve).toContainEqual({ memoryFactor: 1, hitRatio: expect.closeTo(total.hitRatio as number, 3) });
  return Object.fromEntries(curve.map(({ memoryFactor, hitRatio }) => [memoryFactor, hitRatio]));
}

test('free memory can go, and more does not help against expiries', { timeout: TIMEOUT_MS }, async () => {
  await using cluster = await TestCluster.start('a', ...NODE);
  await using client = await clientOf(cluster);
  expect((await readUsage(client)).curve).toEqual([]);

  await fillAndRead(client, 500, 15_000);
  const roomy = await ratiosOf(client);
  expect([roomy[0.5], roomy[1], roomy[4]]).toEqual([1, 1, 1]);
  expect(roomy[0.25]).toBeCloseTo(FITTING[0.25] / 500, 1);

  await repeat(1_000, (at) => client.set(`brief:${at}`, 1, { ttl: 1 }));
  await expect.poll(() => client.get('brief:999')).toBeUndefined();
  await repeat(1_000, (at) => client.get(`brief:${at}`));

  const ratios = await ratiosOf(client);
  expect(ratios[1]).toBeCloseTo(15 / 16, 1);
  expect([ratios[0.5], ratios[4]]).toEqual([ratios[1], ratios[1]]);
});

test('replicas take memory, in the curve and in a plan', { timeout: TIMEOUT_MS, tags: ['slow'] }, async () => {
  await using cluster = await TestCluster.start('ab', '--rf=2', ...NODE);
  await using client = await clientOf(cluster);
  const plan = async (...words: string[]) => (await commandFor(cluster.node('a').address)('plan', ...words)).stdout;
  expect(await plan('--add', 'c')).toContain('too little traffic');

  const items = 4_000;
  await fillAndRead(client, items, 24_000);

  const ratios = await ratiosOf(client);
  for (const factor of [0.5, 2] as const) expect(ratios[factor]).toBeCloseTo(FITTING[factor] / items, 1);
  expect(JSON.parse(await plan('--add', 'c', '--add', 'd', '--json'))).toMatchObject({
    hitRatioBefore: expect.closeTo(FITTING[1] / items, 1),
    hitRatioAfter: expect.closeTo(ratios[2] as number, 1),
  });
  expect(await plan('--rf', '1')).toMatch(/the hit ratio is 3\d\.\d % now, and expected to be [78]\d\.\d % then/);
});
