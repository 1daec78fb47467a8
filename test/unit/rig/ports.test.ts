/** The ports that tests and benchmarks give to their servers. */

import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { ROOT } from '../../../rig/paths.js';
import { freePort, freePorts, PORTS, rangeOutside } from '../../../rig/ports.js';

/** A dispatcher that connects nowhere: `fetch` calls it only for a port that it accepts. */
const dispatcher = {
  dispatch() {
    throw new Error('accepted');
  },
};

const causeAt = (port: number) =>
  fetch(`http://127.0.0.1:${port}/`, { dispatcher: dispatcher as never }).catch((error) => error.cause.message);

test('fetch accepts the ports of test servers, which begin above the last one that it blocks', async () => {
  expect(await causeAt(10_080)).toBe('bad port');
  for (let port = PORTS.first; port < PORTS.first + 1_000; port++) expect(await causeAt(port)).toBe('accepted');
});

test('a reserved port is given to no other process, although nothing listens on it', async () => {
  const port = await freePort();
  const program = join(ROOT, 'dist-test/test/programs/port-taker.js');
  const given = Number(execFileSync(process.execPath, [program, String(port)], { encoding: 'utf8' }));
  expect(given).toBeGreaterThanOrEqual(PORTS.first);
  expect(given).not.toBe(port);
});

test('consecutive ports include none that is reserved', async () => {
  const port = await freePort();
  expect(await freePorts(3, [port - 2])).not.toBe(port - 2);
});

test('a port on which some program listens is not given out', async ({ onTestFinished }) => {
  const server = createServer().listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  expect(await freePorts(1, [port])).not.toBe(port);
});

test('ports lie outside the ephemeral range, unless that leaves none', () => {
  expect(rangeOutside({ first: 32_768, last: 60_999 })).toEqual({ first: 10_081, last: 32_767 });
  expect(rangeOutside({ first: 1_024, last: 50_000 })).toEqual({ first: 50_001, last: 65_535 });
  expect(rangeOutside({ first: 1_024, last: 65_535 })).toEqual({ first: 10_081, last: 65_535 });
});
