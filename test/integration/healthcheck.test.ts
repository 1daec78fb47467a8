/** `henge healthcheck` beside a real node. image.test.ts runs it as a container's health check. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { henge } from '../../rig/command.js';
import { scratch } from '../../rig/folders.js';
import { TestDaemon } from '../support/daemon.js';

test('the check finds a node whose configuration file has changed, and fails once the node has ended', async () => {
  using folder = scratch();
  const file = join(folder.path, 'henge.yaml');
  writeFileSync(file, 'zone: west');
  await using node = await TestDaemon.start(folder.path, `--config=${file}`);
  writeFileSync(file, 'zoen: east');
  const check = () => henge(['healthcheck', String(node.child.pid)]);

  expect(await check()).toMatchObject({ status: 0, stdout: `${node.http}/livez: ok\n` });
  await node[Symbol.asyncDispose]();
  expect(await check()).toMatchObject({ status: 1, stderr: expect.stringContaining('No henge serve runs') });
});
