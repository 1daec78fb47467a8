/** Users can tell which build they run: by today's commands, and by docs/operating/upgrading.md. */
// @module-tag slow
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { ROOT } from '../../rig/paths.js';
import { EARLY_RELEASES, FIRST_RELEASE, RELEASES, TODAY } from '../support/releases/builds.js';
import { MixedCluster } from '../support/releases/mixed-cluster.js';

const SLOW = { timeout: 120_000 };
const OLD = [...EARLY_RELEASES, ...(FIRST_RELEASE ? [FIRST_RELEASE] : [])];

test.for(RELEASES)('doctor and status name a node of $name beside a node of today', SLOW, async (release) => {
  await using cluster = await MixedCluster.start(release, 'a', { hasUsers: false });
  await cluster.startNode(TODAY, 'b');
  await cluster.settles();
  const [old, today] = await Promise.all(
    [release, TODAY].map(async (build) => (await cluster.command(build, '--version')).stdout.trim()),
  );
  const text = `the nodes run different versions: ${old} on a; ${today} on b`;
  const findings: unknown = JSON.parse((await cluster.command(TODAY, 'doctor', '--json')).stdout);
  expect(findings).toContainEqual(expect.objectContaining({ level: 'warning', text }));
  expect(await cluster.command(TODAY, 'status')).toMatchObject({ status: 0, stdout: expect.stringContaining(text) });
  expect((await cluster.command(release, 'doctor')).stdout).toContain('the nodes run different versions');
});

test.for(OLD)('the upgrade page tells $name from the other builds of 0.1.0', SLOW, async (release) => {
  await using cluster = await MixedCluster.start(release, 'a', { hasUsers: false });
  expect((await cluster.command(release, '--version')).stdout).toBe('0.1.0\n');
  const { stdout: help } = await cluster.command(release, '--help');
  const metrics = await (await fetch(`${cluster.node('a').http}/metrics`)).text();
  const seen = [
    ...['invalidate', 'doctor'].filter((command) => help.includes(`\n  ${command} `)).slice(0, 1),
    ...['henge_redis_connections', 'henge_frames_total'].filter((metric) => metrics.includes(`\n${metric}`)),
  ];
  const lines = readFileSync(join(ROOT, 'docs/operating/upgrading.md'), 'utf8').split('\n');
  const row = lines.find((line) => line.includes(`| ${release.name} |`));
  expect(row?.match(/(?<=\| `)\w+/g)).toEqual(seen);
});
