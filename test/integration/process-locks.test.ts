/** Leases in a folder, between versions of Node that pad the names of abstract sockets and those that do not. */
import { execFile, spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { scratch } from '../../rig/folders.js';
import { ROOT } from '../../rig/paths.js';
import { LeaseFiles } from '../../src/daemon/registry/directory/lease-files.js';
import { lockPlace } from '../../src/daemon/registry/directory/process-lock.js';
import { DirectoryRegistry } from '../../src/daemon/registry/directory/registry.js';
import { makeFolders } from '../../src/daemon/registry/directory/versions.js';

/** Longer than a test, so that only the lock can end a lease. */
const TTL_MS = 600_000;
const NEW_NODE = process.version.startsWith('v20.')
  ? join(ROOT, 'node_modules/.cache/node-24/bin/node')
  : process.execPath;

/** `path` is code for the address that releases up to 0.3.0 make of a token. */
describe.each([
  { version: 20, node: process.execPath, path: String.raw`('\0henge-' + process.argv[1]).padEnd(108, '\0')` },
  { version: 24, node: NEW_NODE, path: String.raw`'\0henge-' + process.argv[1]` },
])('a released node on Node $version', ({ node, path }) => {
  beforeEach(({ skip }) => skip(!existsSync(node), 'npm test installs other releases of Node with micromamba only'));

  test('keeps its lease until its process ends', async () => {
    using folder = scratch();
    await makeFolders(folder.path);
    const token = randomUUID();
    const holder = spawn(node, ['--eval', `net.createServer().listen(${path}, () => console.log('held'))`, token]);
    const leases = new LeaseFiles(folder.path, () => undefined);
    onTestFinished(() => {
      holder.kill();
      leases.close();
    });
    await once(holder.stdout, 'data');
    writeFileSync(join(leases.folder, token), JSON.stringify({ ttlMs: TTL_MS, place: lockPlace() }));

    expect(await leases.isAlive(token)).toBe(true);
    holder.kill();
    await expect.poll(() => leases.isAlive(token)).toBe(false);
  });

  test("finds the lock of this build's lease", async () => {
    using folder = scratch();
    const registry = await DirectoryRegistry.open(folder.path);
    const lease = await registry.openLease(TTL_MS);
    try {
      const reader = `const socket = net.connect(${path}, () => { console.log('held'); socket.destroy(); })`;
      const tokens = readdirSync(join(folder.path, '.leases'));
      expect((await promisify(execFile)(node, ['--eval', reader, ...tokens])).stdout).toBe('held\n');
    } finally {
      await lease.close();
      registry.close();
    }
  });
});
