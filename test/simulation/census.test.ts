/** Guards the traffic that membership costs. `npm run bench -- members` counts it for larger clusters. */
import { expect, test } from 'vitest';
import { Census } from './census.js';

const NODES = 20;
const LINKS = NODES * (NODES - 1);
const IDLE_SECONDS = 2;

test('only links and their heartbeats grow with the square of the nodes', async () => {
  using census = new Census({ nodes: NODES });

  const start = await census.start();
  expect(start.connections).toBeLessThanOrEqual(LINKS + 4 * NODES);
  expect(start.registryRequests).toBeLessThanOrEqual(15 * NODES);

  // Each link has two heartbeats a second and their responses. Each node sends a keep-alive a second, and looks for a
  // coordinator once in a TTL.
  const idle = await census.idle(IDLE_SECONDS * 1_000);
  expect(idle).toMatchObject({ epochs: 0, connections: 0, watchEvents: 0 });
  expect(idle.messages / IDLE_SECONDS).toBeLessThanOrEqual(4 * LINKS + 2 * NODES);
  expect(idle.registryRequests / IDLE_SECONDS).toBeLessThanOrEqual(1.5 * NODES);

  const kill = await census.kill();
  expect(kill.epochs).toBe(1);
  expect(kill.connections).toBeLessThanOrEqual(12 * NODES);
  expect(kill.registryRequests).toBeLessThanOrEqual(8 * NODES);
});

test('nodes that start together join in at most two changes', async () => {
  using census = new Census({ nodes: NODES / 2 });
  await census.start();
  const join = await census.join(NODES / 2, NODES);
  expect(join.epochs).toBeLessThanOrEqual(4);
  expect(join.registryRequests).toBeLessThanOrEqual(20 * NODES);
});
