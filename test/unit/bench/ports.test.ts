/** The ports that tests and benchmarks give to their servers. */
import { expect, test } from 'vitest';
import { PORTS } from '../../../rig/ports.js';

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
