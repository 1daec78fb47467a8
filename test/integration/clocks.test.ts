/** Nodes whose machines have wrong clocks. The processes are real, and libfaketime sets their clocks. */
// @module-tag slow
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import type { LogLine } from '../../rig/daemon.js';
import { scratch } from '../../rig/folders.js';
import { Henge } from '../../src/client/index.js';
import { TestCluster } from '../support/cluster.js';
import { behindClock, hasFaketime, setClock } from '../support/machine-clock.js';

const TIMEOUT_MS = 90_000;
const KEYS = Array.from({ length: 600 }, (_, index) => `key-${index}`);

const isReturning = (name: string) => (line: LogLine) => (line.returning as readonly string[]).includes(name);
const isWhole = (line: LogLine) => (line.away as unknown[]).length + (line.returning as unknown[]).length === 0;

interface Scene {
  readonly cluster: TestCluster;
  readonly client: Henge;
  /** Sets the clock of node a ahead by this time. */
  readonly setAhead: (ms: number) => void;
}

/** Starts three nodes with two copies. The clock of the first node can be set. */
async function play(aheadMs: number, scene: (parts: Scene) => Promise<void>): Promise<void> {
  using folder = scratch();
  const clock = join(folder.path, 'clock');
  setClock(clock, aheadMs);
  const places = { a: { command: behindClock(clock) } };
  await using cluster = await TestCluster.startIn(places, 'abc', '--rf=2');
  await using client = await Henge.connect({ seeds: [...cluster.seeds], deadlineMs: 5_000 });
  await scene({ cluster, client, setAhead: (ms) => setClock(clock, ms) });
}

const writeAll = (client: Henge) => Promise.all(KEYS.map((key, index) => client.set(key, index, { ack: 'quorum' })));

describe.runIf(hasFaketime)('a node', { timeout: TIMEOUT_MS }, () => {
  test('two seconds ahead leads slots, and its acknowledged writes survive its death', () =>
    play(2_000, async ({ cluster, client }) => {
      await writeAll(client);
      expect(await cluster.node('a').metric('henge_copy_refusals_total')).toBe(0);
      expect(await cluster.node('a').metric('henge_slots')).toBeGreaterThan(0);
      const aheadSeconds = () => cluster.node('a').metric('henge_clock_ahead_seconds');
      await expect.poll(aheadSeconds, { timeout: TIMEOUT_MS }).toBeCloseTo(2, 0);

      cluster.node('a').killAll();
      expect(await client.getMany(KEYS)).toEqual(KEYS.map((_, index) => index));
    }));

  test('a minute ahead reports it, and leads no slots until its clock is right', () =>
    play(60_000, async ({ cluster, client, setAhead }) => {
      await cluster.topology('b', isReturning('a'));
      expect(await cluster.node('a').event('clock-off')).toMatchObject({ level: 'error' });
      const readiness = () => fetch(`${cluster.node('a').http}/readyz`);
      await expect.poll(async () => (await readiness()).status, { timeout: TIMEOUT_MS }).toBe(503);
      expect(JSON.stringify(await (await readiness()).json())).toContain('clock');
      await writeAll(client);

      const told = cluster.node('b').log.length;
      setAhead(0);
      await cluster.topology('b', isWhole, told);
      await cluster.node('a').event('clock-right');
      expect(await client.getMany(KEYS)).toEqual(KEYS.map((_, index) => index));
    }));
});
