/** Reads what the real `redis-cli monitor` and `valkey-cli monitor` print. */
import { spawn } from 'node:child_process';
import { expect, onTestFinished, test } from 'vitest';
import { CleanUps } from '../../rig/clean-ups.js';
import { connectTo, startSource } from '../../rig/import/source.js';
import { textRequests } from '../../src/bench/workload/trace-text.js';
import { sourceProgram } from '../support/import.js';

const ALL_BYTES = Buffer.from([...Array(256).keys()]);

test.for(['redis', 'valkey'] as const)(
  'a capture of %s gives the requests that were sent',
  async (product, { skip }) => {
    const { server, cli = '' } = sourceProgram(product) ?? skip(`${product} is not installed`);
    const scope = new CleanUps();
    onTestFinished(scope.undo);
    const { port } = await startSource(scope, server);
    const redis = connectTo(scope, port);
    await redis.ping();
    const monitor = spawn(cli, ['-p', String(port), 'monitor']);
    scope.defer(() => void monitor.kill());
    let text = '';
    monitor.stdout.on('data', (bytes) => {
      text += bytes;
    });
    await expect.poll(() => text, { timeout: 10_000 }).toContain('OK');

    await redis.set(ALL_BYTES, ALL_BYTES, 'EX', 60);
    await redis.mset('a" "b', 'é', '\\', '');
    await redis.mget(ALL_BYTES, '\\');
    await redis.setex('\\', 5, '\\x41');
    await redis.eval('redis.call("incr", KEYS[1])\nredis.call("expire", KEYS[1], 9)', 1, 'n');
    await redis.multi().del('\\', 'n').hset('h', 'f', 'v').exec();
    await redis.auth('default', 'hunter2');
    await redis.select(3);
    await redis.get('n');
    await expect.poll(() => text, { timeout: 10_000 }).toContain('"get" "n"\n');

    const trace = textRequests(text);
    const requests = [...trace];
    const ids = [...new Set(requests.map(({ id }) => id))];
    expect(requests.map(({ kind, id, size, ttlMs }) => [kind, ids.indexOf(id), size, ttlMs].join(' ').trim())).toEqual([
      ...['set 0 256 60000', 'set 1 2', 'set 2 0', 'getMany 0', 'getMany 2', 'set 2 4 5000'],
      ...['increment 3', 'touch 3  9000', 'delete 2', 'delete 3', 'get 4'],
    ]);
    expect(trace.omissions?.warnings).toEqual([
      'commands that cannot be replayed: 4 (EVAL 1, MULTI 1, HSET 1, EXEC 1)',
    ]);
  },
);
