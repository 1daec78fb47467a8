/**
 * Each working cache of docs/integrations/redis-libraries.md purges its entries while another node fails.
 * @module-tag slow
 */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { beforeAll, expect, onTestFinished, test } from 'vitest';
import { ROOT } from '../../rig/paths.js';
import { TestCluster } from '../support/cluster.js';

const { installSet } = (await import(join(ROOT, 'scripts/frameworks.mjs'))) as {
  installSet(name: string): Promise<boolean>;
};

beforeAll(async () => expect(await installSet('redis-libraries')).toBe(true), 600_000);

test.for(['frozen', 'killed'])('no entry outlives a purge while a node is %s', { timeout: 120_000 }, async (fault) => {
  await using cluster = await TestCluster.start('abc', '--redis=127.0.0.1:0', '--rf=2', '--memory=64mb');
  await cluster.isInSync();
  const app = fork(join(ROOT, 'test/support/redis-libraries/purges.mjs'), [cluster.node('a').redisUrl]);
  onTestFinished(() => void app.kill());
  const exited = once(app, 'exit');
  const next = async () => (await Promise.race([once(app, 'message'), exited]))[0];

  expect(await next()).toBe('deletes are held');
  await cluster.node('c').freeze();
  app.send('go on');
  expect(await next()).toBe('deletes are sent');
  const ended = next();
  if (fault === 'killed') await cluster.node('c').kill();
  const outcomes: Record<string, string> = await ended;
  app.kill();
  await cluster.node('c').kill();

  expect(outcomes).toHaveProperty(['apicache 1.6']);
  expect(Object.entries(outcomes).filter(([, outcome]) => outcome !== '0 stale')).toEqual([]);
});
