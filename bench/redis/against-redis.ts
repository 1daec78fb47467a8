/** `redis-benchmark -t set,get,incr -c 50` on one node and on Redis, under the equal conditions of `compare`. */
import { findProgram, HENGE, INSTALL, startServers } from '../compare/contenders/index.js';
import type { Case, Measurement } from '../suite.js';
import { freePort, isInstalled } from '../targets/process.js';
import { match, type Side, TESTS } from './redis-benchmark.js';

const SHAPE = { nodes: 1, copies: 1, memoryBytes: 256 * 2 ** 20 };
const DEPTHS = [1, 16];

export const againstRedis: Case = {
  name: 'node',
  async measure(context) {
    const program = findProgram('redis');
    if (program === undefined || !isInstalled('redis-benchmark')) {
      context.note(`Redis is not installed: skipped; ${INSTALL.redis}`);
      return [];
    }
    context.version('redis-server', program.version);
    const address = `127.0.0.1:${await freePort()}`;
    const henge = await startServers(context, HENGE, SHAPE, { henge: [`--redis=${address}`] });
    const redis = await startServers(context, program, SHAPE);
    const sides: [Side, Side] = [
      { name: HENGE.name, address, servers: henge },
      { name: program.name, address: redis.seeds[0] ?? '', servers: redis },
    ];
    const measurements: Measurement[] = [];
    for (const depth of DEPTHS) {
      for (const test of TESTS) {
        measurements.push(...(await match(context, `redis.${test}.depth${depth}`, sides, { test, depth })));
      }
    }
    await Promise.all([henge.stop(), redis.stop()]);
    return measurements;
  },
};
