/** On the hosts of the deployed benchmarks, Redis survives the largest replies that the cases ask for. */
// @module-tag slow
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { connect } from 'node:tls';
import { expect, test } from 'vitest';
import { openSite } from '../../bench/compare/apps/site.js';
import { placeOfSeed } from '../../bench/compare/apps/stores/contract.js';
import { connectRedis } from '../../bench/compare/apps/stores/redis-client.js';
import { findProgram, type Program, startServers } from '../../bench/compare/contenders/index.js';
import type { Context } from '../../bench/suite.js';
import { CleanUps } from '../../rig/clean-ups.js';
import { obstacleToShaping } from '../../rig/network/index.js';

const ROUNDS = 4;
const READERS = 8;
const LISTS_IN_FLIGHT = 64;
const VALUE = 'x'.repeat(380);

test('Redis keeps TLS clients that are slow to read their lists', async ({ skip, onTestFinished }) => {
  const program = findProgram('redis');
  const obstacle = program ? obstacleToShaping() : 'Redis is not installed';
  skip(Boolean(obstacle), obstacle);
  const { defer, undo } = new CleanUps();
  onTestFinished(undo);
  const context = { defer } as Context;
  const site = await openSite(context);
  const ca = site.tls?.ca as string;
  const { seeds } = await startServers(context, program as Program, { ...site, nodes: 1, memoryBytes: 2 ** 29 });
  const redis = await connectRedis({ kind: 'redis', seeds, ca });
  defer(() => redis.destroy());
  await redis.set('key', VALUE);

  // The lists differ in size, so each socket fills at a different offset of a reply.
  async function readLate(keys: number) {
    const socket = connect({ ...placeOfSeed(seeds[0] as string), ca: readFileSync(ca) });
    defer(() => void socket.destroy());
    await once(socket, 'secureConnect');
    let missingBytes = LISTS_IN_FLIGHT * `*${keys}\r\n${`$${VALUE.length}\r\n${VALUE}\r\n`.repeat(keys)}`.length;
    const closed = new Promise((resolve) => socket.on('error', () => undefined).on('close', resolve));
    socket.pause().on('data', (bytes) => {
      missingBytes -= bytes.length;
      if (missingBytes === 0) socket.destroy();
    });
    for (let list = 0; list < LISTS_IN_FLIGHT; list++) {
      socket.write(`MGET${' key'.repeat(keys)}\r\n`);
      await redis.ping();
    }
    socket.resume();
    await closed;
    return missingBytes;
  }

  for (let round = 0; round < ROUNDS; round++) {
    const missingBytes = await Promise.all(Array.from({ length: READERS }, (_, reader) => readLate(100 - reader)));
    expect(missingBytes).toEqual(new Array(READERS).fill(0));
  }
});
