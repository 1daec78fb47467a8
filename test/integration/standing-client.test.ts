/** A client whose thread is blocked while a node leaves: none of its calls fails when it goes on. */
// @module-tag slow
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';
import { Henge } from '../../src/client/index.js';
import { TestCluster } from '../support/cluster.js';
import type { TestDaemon } from '../support/daemon.js';

const TIMEOUT_MS = 120_000;
const PROGRAM = fileURLToPath(new URL('../../dist-test/test/programs/standing-client.js', import.meta.url));
const KEYS = Array.from({ length: 300 }, (_, index) => `key-${index}`);

const said = async (client: ChildProcess): Promise<unknown> => (await once(client, 'message'))[0];

async function drain(node: TestDaemon, name: string): Promise<void> {
  const headers = { 'x-henge-operator': 'test' };
  expect((await fetch(`${node.http}/v1/members/${name}/drain`, { method: 'POST', headers })).status).toBe(202);
}

const stop = async (node: TestDaemon): Promise<void> => void node.signal('SIGTERM');

test.each([
  ['is drained', drain],
  ['stops as planned', stop],
] as const)(
  'a client that is blocked while a node %s has no failed call and reads no old value',
  { timeout: TIMEOUT_MS },
  async (_, end) => {
    await using cluster = await TestCluster.start('abc', '--rf=2');
    await using writer = await Henge.connect({ seeds: [...cluster.seeds], deadlineMs: 10_000 });
    await writer.setMany(KEYS.map((key) => [key, 'old'] as const));
    const standing = spawn(process.execPath, [PROGRAM, cluster.seeds.join(','), KEYS.join(',')], {
      stdio: ['pipe', 'inherit', 'inherit', 'ipc'],
    });
    expect(await said(standing)).toBe('ready');
    standing.send('stand');
    expect(await said(standing)).toBe('standing');

    const leaving = cluster.node('b');
    await end(end === drain ? cluster.node('a') : leaving, 'b');
    await leaving.event('draining');
    await writer.setMany(
      KEYS.map((key) => [key, 'new'] as const),
      { ack: 'quorum' },
    );
    standing.stdin?.write('.');

    expect(await said(standing)).toEqual({ failures: [], values: KEYS.map(() => 'new') });
    expect(await leaving.ended).toBe(0);
  },
);
