/** An ordinary user's node, on a Node that setcap allows to bind low ports. Linux hides such a process in /proc. */
// @module-tag slow
import { spawnSync } from 'node:child_process';
import { chownSync, cpSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { scratch } from '../../rig/folders.js';
import { Node, SMALL } from '../../rig/node.js';
import { ROOT } from '../../rig/paths.js';
import { Henge } from '../../src/index.js';

const NOBODY = 65_534;

test('the node serves, and its successor takes over the memory of its workers', async ({ skip }) => {
  skip(process.getuid?.() !== 0, 'only root may give a program a capability');
  using folder = scratch();
  const node = join(folder.path, 'node');
  // The user may be unable to read the clone.
  for (const path of ['dist', 'native/build/henge.node', 'package.json'])
    cpSync(join(ROOT, path), join(folder.path, path), { recursive: true });
  cpSync(process.execPath, node);
  chownSync(folder.path, NOBODY, NOBODY);
  skip(spawnSync('setcap', ['cap_net_bind_service=+ep', node]).status !== 0, 'setcap is missing, or fails here');
  skip(spawnSync(node, ['--version'], { uid: NOBODY }).status !== 0, 'a copy of this Node does not run by itself');
  const asNobody = ['setpriv', `--reuid=${NOBODY}`, `--regid=${NOBODY}`, '--clear-groups'];
  const command = [...asNobody, 'sh', '-c', 'shift; exec "$0" "$@"', node];
  const words = [`--registry=dir:${folder.path}/registry`, ...SMALL];
  await using daemon = await Node.create('a', { command, words, main: join(folder.path, 'dist/cli/main.js') });

  await daemon.start();
  await using client = await Henge.connect({ seeds: daemon.address, deadlineMs: 30_000 });
  await client.set('key', 'value');
  daemon.signal('SIGKILL');
  await daemon.ended;
  await daemon.start();

  expect(daemon.log.findLast(({ event }) => event === 'arena')).toMatchObject({ origin: 'adopted' });
  expect(await client.get('key')).toBe('value');
});
