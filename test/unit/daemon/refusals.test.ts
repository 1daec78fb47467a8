import { expect, test } from 'vitest';
import { Refusals } from '../../../src/daemon/log/refused-connections.js';

function watched() {
  const lines: Record<string, unknown>[] = [];
  const clock = { nowMs: 0 };
  const warn = (details: unknown): void => void lines.push(details as Record<string, unknown>);
  return { lines, clock, refusals: new Refusals({ warn }, () => clock.nowMs) };
}

test('a flood of refusals is counted whole, and logged in a few lines a minute', () => {
  const { lines, clock, refusals } = watched();
  for (let i = 0; i < 1_000; i++) refusals.handshake(`10.0.0.${i % 100}`, 'certificate has expired');
  for (let i = 0; i < 1_000; i++) refusals.descriptors(2, 256);
  expect(refusals.counts).toEqual({ certificatesRefused: 1_000, outOfDescriptors: 2_000 });
  expect(lines).toHaveLength(11);

  clock.nowMs += 60_000;
  refusals.descriptors(2, 256);
  expect(lines.at(-1)).toEqual({ event: 'out-of-descriptors', limit: 256, refusals: 2_000 });
});

test.each(['sslv3 alert bad certificate', 'unsupported protocol'])('"%s" is no refused certificate', (reason) => {
  const { lines, refusals } = watched();
  refusals.handshake('10.0.0.1', reason);
  expect(refusals.counts.certificatesRefused).toBe(0);
  expect(lines).toMatchObject([{ event: 'tls-failed', reason }]);
});
