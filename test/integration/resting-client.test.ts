import { execFile } from 'node:child_process';
import { mkdtempDisposable, readFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { ROOT } from '../../rig/paths.js';
import { TestDaemon } from '../support/daemon.js';

const PROGRAM = join(ROOT, 'dist-test/test/programs/resting-client.js');
/** These have seen the app's own objects, or those of a rare path. Without blank objects there are about 150. */
const DROPPED_MAX = 30;

test('the client and its adapters keep their optimized code while the app rests', async () => {
  await using folder = await mkdtempDisposable(join(tmpdir(), 'henge-resting-'));
  await using node = await TestDaemon.start(folder.path);
  const log = join(folder.path, 'v8.log');
  const flags = ['--expose-gc', '--no-concurrent-recompilation', '--log-deopt', '--no-logfile-per-isolate'];

  await promisify(execFile)(process.execPath, [...flags, `--logfile=${log}`, PROGRAM, node.address]);

  const drops = (await readFile(log, 'utf8')).matchAll(/\/dist-test\/(.*?)>.*embedded weak objects cleared/g);
  const places = [...new Set(Array.from(drops, ([, place = '']) => place))];
  const own = places.filter((place) => place.startsWith('src/'));
  expect(places.join()).toContain('resting-client.js');
  expect(own.length, own.join('\n')).toBeLessThanOrEqual(DROPPED_MAX);
});
