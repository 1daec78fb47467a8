/** A connection that cannot be made is reported with its reason, whatever form the error has, and is tried again. */
import dns from 'node:dns';
import { once } from 'node:events';
import { createServer } from 'node:net';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { Henge, type HengeError } from '../../../src/index.js';
import { reasonOf } from '../../../src/protocol/index.js';
import { errorOf, PORT } from '../../support/client-server.js';
import { pass, useSteadyTime } from '../../support/steady-time.js';

useSteadyTime();
afterEach(() => void vi.restoreAllMocks());

const seeds = `cache.test:${PORT}`;
const TWO_ADDRESSES = ['127.0.0.1', '127.0.0.2'].map((address) => ({ address, family: 4 }));

function lookUpAs(error: Error | null): void {
  const real = dns.lookup as (...given: unknown[]) => void;
  const lookup = (name: string, ...rest: unknown[]) =>
    name === 'cache.test' ? process.nextTick(rest.at(-1) as () => void, error, TWO_ADDRESSES) : real(name, ...rest);
  vi.spyOn(dns, 'lookup').mockImplementation(lookup as never);
}

describe.each([false, true])('with tls: %s', (tls) => {
  it('a name whose two addresses refuse is UNREACHABLE, and the error names both', async () => {
    lookUpAs(null);
    const error = await errorOf(Henge.connect({ seeds, tls, connectDeadlineMs: 100 }));
    expect(error).toMatchObject({ code: 'UNREACHABLE', retryable: true });
    expect(error.message).toContain(`connect ECONNREFUSED 127.0.0.1:${PORT}, connect ECONNREFUSED 127.0.0.2:${PORT}`);
  });

  it('a lookup that fails with only a code is UNREACHABLE, and the error names the code', async () => {
    lookUpAs(Object.assign(new Error(), { code: 'EAI_AGAIN' }));
    const error = await errorOf(Henge.connect({ seeds, tls, connectDeadlineMs: 100 }));
    expect(error).toMatchObject({ code: 'UNREACHABLE', message: expect.stringMatching(/failed: EAI_AGAIN$/) });
  });

  it('a node behind a name with two addresses is tried again within half a second', async () => {
    lookUpAs(null);
    await using client = new Henge({ seeds, tls });
    const error = await new Promise<HengeError>((resolve) => client.on('down', (_, reason) => resolve(reason)));
    expect(error.code).toBe('CONNECTION_LOST');
    await pass(1_000);
    const server = createServer((socket) => socket.destroy()).listen(PORT, '127.0.0.1');
    const isTried = await Promise.race([once(server, 'connection').then(() => true), pass(600)]);
    await once(server.close(), 'close');
    expect(isTried).toBe(true);
  });
});

it('every error has a reason', () => {
  const cycle = new Error();
  cycle.cause = cycle;
  const errors = [
    new AggregateError([new Error('one'), new AggregateError([new Error('two')]), new Error('one')], 'all failed'),
    new AggregateError([]),
    new Error('', { cause: new Error('below') }),
    cycle,
    'text',
    undefined,
  ];
  const reasons = ['all failed: one, two', 'AggregateError', 'below', 'Error', 'text', 'no reason was given'];
  expect(errors.map((error) => reasonOf(error))).toEqual(reasons);
});
