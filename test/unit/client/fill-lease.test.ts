/** How getOrSet uses a node's fill leases. The server responds with whatever a test wants. */
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { Henge } from '../../../src/index.js';
import { Hint, META_BYTES, Opcode, RequestFlag, type RequestFrame, Status } from '../../../src/protocol/index.js';
import { type Interception, PORT, ReferenceServer } from '../../support/client-server.js';
import { pass, until, useSteadyTime } from '../../support/steady-time.js';

let server: ReferenceServer;
let client: Henge;

useSteadyTime();

beforeEach(async () => {
  server = await ReferenceServer.start('a', PORT);
  client = await Henge.connect({ seeds: server.address });
});

afterEach(async () => {
  await client.close();
  await server.stop();
});

/** The response to a miss, with a token. */
function lease(hints = 0): Interception {
  const extras = Buffer.alloc(META_BYTES, 1);
  return { status: Status.NOT_FOUND, hints, extras };
}

const isRead = ({ opcode, flags }: RequestFrame): boolean =>
  opcode === Opcode.GET && (flags & (RequestFlag.LEASE | RequestFlag.NO_VALUE)) === RequestFlag.LEASE;
const said = (flag: number): number =>
  server.seen.filter(({ opcode, flags }) => opcode === Opcode.GET && (flags & flag) !== 0).length;

it('a caller waits for a value that another process loads', async () => {
  let looks = 0;
  server.intercept = (frame) => (isRead(frame) && ++looks < 5 ? lease(Hint.LOADING) : 'serve');
  await client.set('k', 'theirs');
  const load = vi.fn(() => 'ours');
  expect(await client.getOrSet('k', load)).toBe('theirs');
  expect(looks).toBe(5);
  expect(load).not.toHaveBeenCalled();
});

it('a caller asks less often the longer a load takes', async () => {
  server.intercept = (frame) => (isRead(frame) ? lease(Hint.LOADING) : 'serve');
  const asked = client.getOrSet('k', () => 'ours', { loadDeadlineMs: 1_000 });
  expect(await asked).toBe('ours');
  expect(server.count(Opcode.GET)).toBeLessThan(50);
});

it('a loaded value is stored with the token, and its caller gets it even if the node refuses it', async () => {
  server.intercept = (frame) => (isRead(frame) ? lease() : 'serve');
  expect(await client.getOrSet('k', () => 'old')).toBe('old');
  const [set] = server.seen.filter(({ opcode }) => opcode === Opcode.SET);
  expect((set?.flags ?? 0) & RequestFlag.IF_VERSION).toBe(RequestFlag.IF_VERSION);
  expect(server.items.size).toBe(0);
  expect(client.metrics().unstored).toBe(0);
});

it('a lease is given back if the load fails', async () => {
  server.intercept = (frame) => (isRead(frame) ? lease() : 'serve');
  await expect(client.getOrSet('k', () => Promise.reject(new Error('origin is down')))).rejects.toThrow('origin');
  expect(await client.getOrSet('k', () => undefined)).toBeUndefined();
  await until(() => said(RequestFlag.GIVE_BACK) === 2);
});

it('a stale value is not refreshed if another process does so or it was deleted meanwhile', async () => {
  const options = { ttl: 30, staleWhileRevalidate: '1m' } as const;
  await client.getOrSet('k', () => 'stale', options);
  await pass(50);
  const load = vi.fn(async () => {
    await client.delete('k');
    return 'old';
  });
  server.intercept = ({ flags }) => ((flags & RequestFlag.NO_VALUE) !== 0 ? lease(Hint.LOADING) : 'serve');
  expect(await client.getOrSet('k', load, options)).toBe('stale');
  await pass(1_000);
  expect(load).not.toHaveBeenCalled();
  server.intercept = () => 'serve';
  expect(await client.getOrSet('k', load, options)).toBe('stale');
  await until(() => server.count(Opcode.SET) === 2);
  expect(await client.has('k')).toBe(false);
});
