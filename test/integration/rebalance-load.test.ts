/** Leadership follows load: `henge rebalance load` and `auto`, and the shares that operators see. */
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { Henge } from '../../src/client/index.js';
import type { LoadShares, SwapPlan } from '../../src/cluster/index.js';
import { TestCluster } from '../support/cluster.js';
import { commandFor, type Finished } from '../support/command.js';
import { RELEASES, TODAY } from '../support/releases/builds.js';
import { MixedCluster } from '../support/releases/mixed-cluster.js';
import { SteadyLoad } from '../support/steady-load.js';

const TIMEOUT_MS = 60_000;
const PATIENT = { timeout: 20_000, interval: 200 };
const HOT_KEYS = 24;
const KEYS = Array.from({ length: 200 }, (_, index) => `key-${index}`);

type Command = (...words: readonly string[]) => Promise<Finished>;

async function jsonOf<T>(henge: Command, ...words: readonly string[]): Promise<T> {
  const { stdout, stderr } = await henge(...words, '--json');
  expect(stdout, stderr).not.toBe('');
  return JSON.parse(stdout) as T;
}

/** Keys that node a leads. */
async function keysOfA(henge: Command): Promise<string[]> {
  const places = await jsonOf<{ key: string; node: string }[]>(henge, 'where', ...KEYS);
  return places.flatMap(({ key, node }) => (node === 'a' ? [key] : [])).slice(0, HOT_KEYS);
}

const plansSwaps = (henge: Command): Promise<SwapPlan> =>
  vi.waitFor(async () => {
    const plan = await jsonOf<SwapPlan>(henge, 'rebalance', 'load', '--dry-run');
    expect(plan.verdict).toBe('swap');
    return plan;
  }, PATIENT);

describe('a cluster with one busy node', { timeout: TIMEOUT_MS }, () => {
  let cluster: TestCluster;
  let client: Henge;
  let load: SteadyLoad;
  const henge: Command = (...words) => commandFor(cluster.node('b').address)(...words);
  const sharesNow = async () => (await jsonOf<{ load: LoadShares }>(henge, 'status')).load;
  const isAuto = async () => (await jsonOf<{ isAuto: boolean }>(henge, 'rebalance', 'status')).isAuto;

  beforeAll(async () => {
    cluster = await TestCluster.start('abc', '--rf=2', '--workers=1');
    await cluster.isInSync();
    client = await Henge.connect({ seeds: [...cluster.seeds], deadlineMs: 5_000 });
  }, TIMEOUT_MS);
  afterAll(async () => {
    await load?.stop();
    await client?.close();
    await cluster?.[Symbol.asyncDispose]();
  });

  test('is new, so leadership follows load until an operator says otherwise', async () => {
    expect(await isAuto()).toBe(true);
    expect((await henge('rebalance', 'auto', 'off')).status).toBe(0);
    await vi.waitFor(async () => expect(await isAuto()).toBe(false), PATIENT);
    expect((await henge('rebalance', 'auto', 'maybe')).stderr).toContain("Give 'auto on' or 'auto off'.");
    expect((await henge('rebalance', 'pause', '--dry-run')).stderr).toContain("Only 'load' takes --dry-run.");
  });

  test('swaps nothing without load, in a dry run, or while it is paused', async () => {
    expect(await henge('rebalance', 'load')).toMatchObject({ status: 0, stdout: expect.stringContaining('too few') });
    load = new SteadyLoad(client, await keysOfA(henge), 'quorum');
    expect((await plansSwaps(henge)).before.peak).toBeCloseTo(3, 1);
    await henge('rebalance', 'pause');
    expect(await henge('rebalance', 'load')).toMatchObject({ status: 1, stderr: expect.stringContaining('paused') });
    await henge('rebalance', 'resume');
    expect((await client.topology()).epoch).toBe(1);
  });

  test('shows the shares and the hottest slots', async () => {
    for (const words of [['status'], ['top', '--count=1']]) {
      expect((await henge(...words)).stdout).toMatch(/ load .*\na .* 100\.0 %[\s\S]*hottest slots: \d+ on a \(/);
    }
    const answer = (await (await fetch(`${cluster.node('c').http}/v1/load`)).json()) as { load: LoadShares };
    expect(answer.load.nodes.map(({ share }) => Math.round(share))).toEqual([1, 0, 0]);
  });

  test('is balanced by one command, which fails no call and need not be repeated', async () => {
    const { status, stdout } = await henge('rebalance', 'load');
    expect(stdout).toMatch(/3\.00 × its share before, 1\.\d\d × after\n\d+ slots got another leader/);
    expect(status).toBe(0);
    await load.goesOn(1_000);
    expect((await sharesNow()).peak).toBeLessThan(1.3);
    expect((await jsonOf<SwapPlan>(henge, 'rebalance', 'load')).swaps).toEqual([]);
    expect((await client.topology()).epoch).toBe(3);
    expect(load.failures).toBe(0);
  });

  test('keeps its preferred leaders through a join, as henge plan predicts', async () => {
    type Slots = { nodes: { slots?: number; slotsBefore?: number; slotsAfter?: number }[] };
    const slotsNow = async () => (await jsonOf<Slots>(henge, 'ring')).nodes.map(({ slots }) => slots);
    const { nodes } = await jsonOf<Slots>(henge, 'plan', '--add=d');
    expect(nodes.map(({ slotsBefore }) => slotsBefore)).toEqual([...(await slotsNow()), 0]);
    await cluster.startNode('d');
    await vi.waitFor(async () => expect(await slotsNow()).toEqual(nodes.map(({ slotsAfter }) => slotsAfter)), PATIENT);
    await load.stop();
    expect([load.failures, await load.lost()]).toEqual([0, []]);
  });
});

describe.for(RELEASES)('a cluster of $name', { tags: ['slow'], timeout: 2 * TIMEOUT_MS }, (release) => {
  test('swaps only when all members are upgraded, and survives a downgrade', async () => {
    await using cluster = await MixedCluster.start(release, 'abc');
    await using client = await cluster.connect(release);
    const henge: Command = (...words) => cluster.command(TODAY, ...words);
    const restart = async (build: typeof release, names: string): Promise<void> => {
      for (const name of names) {
        await cluster.stopNode(name);
        await cluster.startNode(build, name);
        await cluster.settles();
      }
    };
    const load = new SteadyLoad(client, await keysOfA(henge), 'quorum');
    try {
      await restart(TODAY, 'ab');
      expect(await henge('rebalance', 'load')).toMatchObject({ status: 1, stderr: expect.stringMatching(/upgrade c/) });
      await restart(TODAY, 'c');
      expect(await jsonOf(henge, 'rebalance', 'status')).toMatchObject({ isAuto: false });
      await plansSwaps(henge);
      expect((await henge('rebalance', 'load')).status).toBe(0);
      const ring = async () => (await jsonOf<{ nodes: unknown }>(henge, 'ring')).nodes;
      const swapped = await ring();
      await restart(release, 'abc');
      expect(await ring()).toEqual(swapped);
      await load.goesOn(1_000);
    } finally {
      await load.stop();
    }
    expect([load.failures, await load.lost()]).toEqual([0, []]);
  });
});
