/** Every arena that a node does not use gets a log line with its cause. */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { scratch } from '../../../rig/folders.js';
import { clearUnusableArena } from '../../../src/daemon/arena/unusable.js';
import type { Logger } from '../../../src/daemon/log/log.js';
import { type ArenaOptions, loadAddon } from '../../../src/store/index.js';
import { bootId } from '../../../src/system/processes.js';

const MIB = 2 ** 20;
const USUAL = { bytes: 32 * MIB, valueBytesMax: MIB, nodeName: 'a', nodeNumber: 1, hashSeed: 7n };

/** Opens the arena as a node does. Resolves to whether it kept its content, and to the log. */
async function open(file: string, changes: Partial<ArenaOptions> = {}, isClean = true) {
  const lines: object[] = [];
  const note = (line: object) => lines.push(line);
  const options = { ...USUAL, ...changes, file, incarnation: '' };
  await clearUnusableArena(options, { info: note, warn: note, error: note } as unknown as Logger);
  const arena = await loadAddon().createLater(options);
  const isKept = arena.origin !== 'new';
  arena.close(isClean);
  return { isKept, lines };
}

test.for([
  ['other-cluster', { hashSeed: 8n }],
  ['other-cluster', { hashSeed: 8n, bytes: 40 * MIB }],
  ['other-number', { nodeNumber: 2 }],
  ['old-copy', { usedAtMsMin: Date.now() + 3_600_000 }],
  ['old-copy', { usedAtMsMin: Date.now() + 3_600_000, bytes: 40 * MIB }],
] as const)('an arena is discarded with the cause %s (%#)', async ([cause, changes]) => {
  using folder = scratch();
  const file = join(folder.path, 'arena');
  expect(await open(file)).toEqual({ isKept: false, lines: [] });
  expect(await open(file)).toEqual({ isKept: true, lines: [] });
  expect(await open(file, changes)).toMatchObject({ isKept: false, lines: [{ event: 'arena-discarded', cause }] });
  // It had no items.
  expect(readdirSync(folder.path)).toEqual(['arena']);
});

test('an arena that was open when the machine restarted is discarded as unclean', async () => {
  using folder = scratch();
  const file = join(folder.path, 'arena');
  await open(file, {}, false);
  const content = readFileSync(file);
  content.write('another boot', content.indexOf(bootId()));
  writeFileSync(file, content);
  expect(await open(file)).toMatchObject({ isKept: false, lines: [{ event: 'arena-discarded', cause: 'unclean' }] });
});
