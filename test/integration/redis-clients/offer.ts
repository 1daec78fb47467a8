/** What the Redis port offers, and how it refuses the rest. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { ROOT } from '../../../rig/paths.js';
import type { SharedCluster } from './shared-cluster.js';

const PAGE = readFileSync(join(ROOT, 'docs/integrations/redis.md'), 'utf8');

/** For each feature that is not offered, the words that name it in the error, and its common commands. */
const NOT_OFFERED = [
  ['functions', ['FCALL name 0']],
  ['lists', ['LPUSH key a', 'RPOP key', 'LRANGE key 0 -1', 'BLPOP key 0']],
  ['digests', ['DELEX key IFDEQ 0', 'SET key a IFDNE 0']],
  ['sorted sets', ['ZUNIONSTORE key 1 a', 'ZRANDMEMBER key', 'BZPOPMIN key 0']],
  ['streams', ['XADD key * a b', 'XREAD BLOCK 0 STREAMS key $']],
] as const;

export function describeOffer(cluster: SharedCluster): void {
  describe.each([2, 3] as const)('with RESP%i', (protocol) => {
    it.each(NOT_OFFERED)('commands of %s get one clear error, and the connection goes on', async (feature, lines) => {
      const redis = cluster.ioredis('a', { protocol });
      for (const [index, line] of lines.entries()) {
        const [name = '', ...words] = line.split(' ');
        const refusal = new RegExp(`^UNSUPPORTED Henge does not offer .*${feature}`);
        await expect(redis.call(name, ...words), line).rejects.toThrow(refusal);
        expect(await redis.incr('commands'), line).toBe(index + 1);
      }
      expect(await redis.keys('*')).toEqual(['commands']);
    });
  });

  it('a transaction with a command that is not offered changes nothing', async () => {
    const redis = cluster.ioredis('a');
    await expect(redis.multi().set('key', 'value').lpush('keys', 'key').exec()).rejects.toThrow(/^EXECABORT/);
    expect(await redis.get('key')).toBeNull();
  });

  it("the lock of docs/integrations/redis.md obeys only its holder's token", async () => {
    const redis = cluster.ioredis('a');
    const [take = '', extend = '', release = ''] = PAGE.match(/^\w+ lock:report .+$/gm) ?? [];
    const follow = (line: string, token: string) => {
      const [name = '', ...words] = line.replaceAll('TOKEN', token).split(' ');
      return redis.call(name, ...words);
    };
    expect(await follow(take, 'mine')).toBe('OK');
    expect(await Promise.all([take, extend, release].map((line) => follow(line, 'yours')))).toEqual([null, null, 0]);
    expect(await Promise.all([extend, release].map((line) => follow(line, 'mine')))).toEqual(['OK', 1]);
  });

  it('docs/integrations/redis-libraries.md lists exactly the commands of COMMAND LIST', async () => {
    const page = readFileSync(join(ROOT, 'docs/integrations/redis-libraries.md'), 'utf8');
    const table = /^## Commands\n.*?^(\|.*?)\n\n/ms.exec(page)?.[1] ?? '';
    const ofBothPorts = table.replace(/^\| \[cluster port.*/m, '');
    const listed = Array.from(ofBothPorts.matchAll(/`([A-Z_]+)\b[^`]*`/g), ([, name = '']) => name.toLowerCase());
    const offered = (await cluster.ioredis('a').call('COMMAND', 'LIST')) as string[];
    expect(offered).toContain('get');
    expect(new Set(listed)).toEqual(new Set(offered.map((name) => name.split('|')[0])));
  });
}
