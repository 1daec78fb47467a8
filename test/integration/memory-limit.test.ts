/** Real nodes in a control group with little memory, below the group of this process. */
// @module-tag slow
import { execFileSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { mkdirSync, mkdtempSync, readFileSync, rmdirSync, rmSync, statfsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, type TestContext, test } from 'vitest';
import { scratch } from '../../rig/folders.js';
import { Henge } from '../../src/client/index.js';
import { TestDaemon } from '../support/daemon.js';

const LIMIT = '256M';
const TMPFS = 0x01021994;
const SLOW = { timeout: 120_000 };

/** A group with a limit, and a child of it in which commands run. Its files are in `memory` and on `disk`. */
function container({ skip }: TestContext) {
  const membership = readFileSync('/proc/self/cgroup', 'utf8');
  const version1 = /:memory:(.*)/.exec(membership)?.[1];
  const own = version1 === undefined ? /^0::(.*)/m.exec(membership)?.[1] : `/memory${version1}`;
  const parent = `/sys/fs/cgroup${own}/henge-test-${randomUUID()}`;
  const group = join(parent, 'node');
  const disk = scratch();
  try {
    mkdirSync(group, { recursive: true });
    writeFileSync(join(parent, version1 === undefined ? 'memory.max' : 'memory.limit_in_bytes'), LIMIT, { flag: 'r+' });
    if (!/^SwapTotal: +0 /m.test(readFileSync('/proc/meminfo', 'utf8'))) throw new Error('the machine has swap');
    if (statfsSync(disk.path).type === TMPFS) throw new Error('the temporary folder is in memory');
  } catch (error) {
    disk[Symbol.dispose]();
    for (const folder of [group, parent]) isRemoved(folder);
    skip(`no control group that limits memory: ${(error as Error).message}`);
  }
  const memory = mkdtempSync('/dev/shm/henge-test-');
  const enter = ['-c', `echo $$ > ${group}/cgroup.procs && exec "$@" 2>>${disk.path}/errors`, 'sh'];
  return {
    memory,
    disk: disk.path,
    errors: () => readFileSync(join(disk.path, 'errors'), 'utf8'),
    run: (...words: readonly string[]) => execFileSync('sh', [...enter, ...words]),
    launch: (...words: readonly string[]) => TestDaemon.launch(['sh', ...enter], disk.path, ...words),
    async [Symbol.asyncDispose]() {
      rmSync(memory, { recursive: true });
      disk[Symbol.dispose]();
      await expect.poll(() => isRemoved(group) && isRemoved(parent), { timeout: 30_000 }).toBe(true);
    },
  };
}

function isRemoved(group: string): boolean {
  try {
    rmdirSync(group);
    return true;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'ENOENT';
  }
}

/** Starts the node, lets `use` work with it, and stops it gracefully. */
async function serve(launched: TestDaemon, use: (client: Henge) => Promise<unknown> = async () => {}): Promise<void> {
  await using node = launched;
  await node.ready();
  const client = await Henge.connect({ seeds: node.address, deadlineMs: 30_000 });
  await use(client).finally(() => client.close());
  node.signal('SIGTERM');
  expect(await node.ended).toBe(0);
}

test('an arena that does not fit is refused with a size that does', SLOW, async (context) => {
  await using box = container(context);
  const arena = `--arena=${box.memory}/arena`;
  for (const words of [[], [arena]]) {
    await using node = await box.launch('--memory=240mb', ...words);
    expect(await node.ended).toBe(2);
  }
  const size = /do not fit: .* --memory (\d+mb) fits/.exec(box.errors())?.[1];

  // A start that was killed while it allocated leaves zeros.
  box.run('fallocate', '--length=200M', `${box.memory}/arena`);
  await serve(await box.launch(`--memory=${size}`, arena));
});

test('an arena in memory restarts and shrinks with its items, or says what it needs', SLOW, async (context) => {
  await using box = container(context);
  const start = (size: string) => box.launch(`--memory=${size}`, `--arena=${box.memory}/arena`);
  const isKept = async (client: Henge) => expect(await client.get('key')).toBe('value');
  await serve(await start('160mb'), (client) => client.set('key', 'value'));
  await serve(await start('128mb'), async (client) => {
    await isKept(client);
    for (let i = 0; i < 200; i++) await client.set(`large-${i}`, Buffer.alloc(500_000, 'x'));
  });

  await using refused = await start('152mb');
  expect(await refused.ended).toBe(1);
  expect((await refused.event('fatal')).msg).toMatch(/both files do not fit.*--memory 134217728/);
  await serve(await start('128mb'), isKept);
});

test('page cache and an arena on a disk leave memory free, and a shortage may pass', SLOW, async (context) => {
  await using box = container(context);
  box.run('dd', 'if=/dev/zero', `of=${box.disk}/cached`, 'bs=1M', 'count=160', 'conv=fsync');
  await serve(await box.launch('--memory=128mb'));

  box.run('fallocate', '--length=140M', `${box.memory}/other`);
  await using node = await box.launch('--memory=128mb');
  expect(await node.ended).toBe(1);
  expect((await node.event('fatal')).msg).toMatch(/while other processes or files use memory/);
  await serve(await box.launch('--memory=240mb', `--arena=${box.disk}/arena`));
});
