/** The steps of docs/start/from-redis.md, with the commands of that page, while apps use both systems. */
// @module-tag slow
import { randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import type { Redis } from 'ioredis';
import { describe, expect, test } from 'vitest';
import { seededRandom } from '../../src/bench/workload/seeded-random.js';
import { ImportStage, SEED, sourceProgram } from '../support/import.js';

const linesOf = (page: string, pattern: RegExp): string[][] =>
  [...readFileSync(`docs/${page}.md`, 'utf8').matchAll(pattern)].map(([, words = '']) => words.split(' '));
const [DRY_RUN = [], MOVE = []] = linesOf(
  'start/from-redis',
  /^ +(?:npx |node_modules\/\.bin\/)henge import redis:\S+ (.*)$/gm,
);
const RIGHTS = linesOf('start/from-redis', /^ACL SETUSER import (.*)$/gm).flat();
const EVENTS = 'notify-keyspace-events';
const DAY_SECONDS = 86_400;

/** How frameworks store a session's data under their prefixes. */
const STORES: Record<string, (redis: Redis, key: string, data: string) => Promise<unknown>> = {
  'sess:': (redis, key, data) => redis.set(key, JSON.stringify({ cookie: { expires: null }, data }), 'KEEPTTL'),
  'PHPREDIS_SESSION:': (redis, key, data) => redis.set(key, `data|s:${data.length}:"${data}";`, 'KEEPTTL'),
  ':1:django.contrib.sessions.cache': (redis, key, data) =>
    redis.set(key, Buffer.from(`\x80\x05${data}`, 'latin1'), 'KEEPTTL'),
  'spring:session:sessions:': (redis, key, data) => redis.hset(key, 'sessionAttr:data', data),
};
const keysOf = (...users: string[]): string[] =>
  users.flatMap((user) => Object.keys(STORES).map((prefix) => prefix + user)).sort();
const save = (redis: Redis, data: string, ...users: string[]) =>
  Promise.all(
    users.flatMap((user) => Object.entries(STORES).map(([prefix, store]) => store(redis, prefix + user, data))),
  );
const renew = (redis: Redis, seconds: number, ...users: string[]) =>
  Promise.all(keysOf(...users).map((key) => redis.expire(key, seconds)));

for (const product of ['redis', 'valkey'] as const) {
  const program = sourceProgram(product);

  describe.skipIf(program === undefined)(`the guide's move from ${product}`, { timeout: 120_000 }, () => {
    const stage = new ImportStage(program, 'a', '--rf=1');
    const keysIn = async (redis: Redis): Promise<string[]> => (await redis.keys('*')).sort();

    /** Steps 3 to 5. */
    async function move(switchApps: () => Promise<unknown>, words: string[] = [], url = stage.url) {
      const running = stage.start([url, ...MOVE, ...words]);
      await running.follows();
      await switchApps();
      const ended = await running.stop();
      expect(ended).toMatchObject({ status: 0 });
      return ended.result;
    }

    async function caughtUp(): Promise<void> {
      const mark = randomUUID();
      await stage.redis.set(mark, 'x');
      await expect.poll(() => stage.henge.exists(mark)).toBe(1);
      await stage.redis.del(mark);
      await expect.poll(() => stage.henge.exists(mark)).toBe(0);
    }

    /** Lets the source evict, and resolves to the URL of the guide's user. */
    async function allowEvictions(events: string, ...rights: string[]): Promise<string> {
      const configure = (policy: string, flags: string) =>
        stage.redis.call('config', 'set', 'maxmemory-policy', policy, EVENTS, flags);
      await configure('volatile-lru', events);
      stage.ofTest.defer(async () => void (await configure('noeviction', '')));
      await stage.redis.call('acl', 'setuser', 'import', 'reset', ...RIGHTS, ...rights);
      return stage.url.replace('//', '//import:PASSWORD@');
    }

    /** Evicts all keys that have a lifetime. */
    async function evict(): Promise<void> {
      await stage.redis.config('SET', 'maxmemory', 1);
      await expect.poll(() => stage.redis.info('keyspace')).not.toMatch(/expires=[1-9]/);
      await stage.redis.config('SET', 'maxmemory', 0);
    }

    test(`no entry is stale, and the unchanged ones are warm (HENGE_SEED=${SEED})`, {
      tags: product === 'redis' ? ['smoke'] : [],
    }, async () => {
      const [databases, random] = [[stage.database(0), stage.database(3)], seededRandom(SEED)] as const;
      const rows = Array.from({ length: 400 }, (_, at) => {
        const [old, moved] = databases[at % 3 === 0 ? 1 : 0];
        return {
          old,
          moved,
          key: Buffer.from(`${at % 5 ? 'row' : '\xff'}:${at}`, 'latin1'),
          version: 0,
          isWarm: at % 2 === 0,
        };
      });
      await Promise.all(rows.map(({ old, key, isWarm }) => isWarm && old.set(key, 0)));

      await move(async () => {
        for (let step = 0; step < 1_500; step++) {
          const row = rows[Math.floor(random() * rows.length)] as (typeof rows)[0];
          const [cache, choice] = [random() < 0.5 ? row.old : row.moved, random()];
          if (choice < 0.3) row.version++;
          if (choice < 0.2) await cache.del(row.key);
          else if (choice < 0.3 || !(await cache.expire(row.key, DAY_SECONDS))) await cache.set(row.key, row.version);
        }
      });

      for (const { moved, key, version, isWarm } of rows) {
        expect(isWarm && version === 0 ? ['0'] : [null, `${version}`], `${key}`).toContain(await moved.get(key));
      }
    });

    test('logouts hold on either side, and all other users stay signed in', async () => {
      const { redis, henge } = stage;
      await save(redis, 'in', 'idle', 'shopper', 'leftOld', 'leftNew', 'emptied', 'expired', 'expiredShopper');
      expect((await stage.run(...DRY_RUN)).result.sessions).toBe(await redis.dbsize());

      await move(async () => {
        await save(henge, 'in, with tea', 'shopper', 'leftOld', 'emptied', 'expiredShopper', 'newcomer');
        await Promise.all([redis.del(keysOf('leftOld')), henge.del(keysOf('leftNew')), save(redis, '', 'emptied')]);
        await save(redis, 'in, saved late', 'leftNew');
        await renew(redis, 5, 'expired', 'expiredShopper');
        await caughtUp();
        await renew(henge, DAY_SECONDS, 'expired');
        expect(await henge.exists(keysOf('leftOld', 'leftNew', 'emptied'))).toBe(0);
        await expect.poll(() => redis.exists(keysOf('expired', 'expiredShopper'))).toBe(0);
      });
      await stage.run('--purge-conflicts');

      expect(await keysIn(henge)).toEqual(keysOf('idle', 'shopper', 'expired', 'expiredShopper', 'newcomer'));
    });

    test.for([
      { by: 'the import', events: 'gK', rights: [] },
      { by: 'the operator', events: 'eE', rights: ['-config'] },
    ])(
      'evictions sign nobody out, and logouts among them hold, with notifications by $by',
      async ({ events, rights }) => {
        const { redis, henge } = stage;
        const url = await allowEvictions(events, ...rights);
        const users = ['reader', 'renewed', 'shopper', 'leftBefore'];
        await Promise.all([save(redis, 'in', ...users, 'leftAfter'), redis.set('page', 'old', 'EX', DAY_SECONDS)]);
        await renew(redis, DAY_SECONDS, ...users);

        const switchApps = async () => {
          await renew(henge, DAY_SECONDS, 'renewed', 'leftAfter');
          await Promise.all([save(henge, 'in, with tea', 'shopper', 'leftBefore'), henge.expire('page', DAY_SECONDS)]);
          await Promise.all([redis.del(keysOf('leftBefore')), evict(), redis.unlink(keysOf('leftAfter'))]);
        };
        await move(switchApps, [], url);

        expect(await keysIn(henge)).toEqual(keysOf('reader', 'renewed', 'shopper'));
        expect(Object.values((await redis.config('GET', EVENTS)) as object)).toContain(events);
      },
    );

    test.for([
      { next: 'follows', changed: undefined },
      { next: 'only copies', changed: undefined },
      { next: 'only copies', changed: 'xeE' },
    ])('after a killed import, one that $next restores the notifications (changed: $changed)', async (row) => {
      const url = await allowEvictions('gK');
      const flags = async () => Object.values((await stage.redis.config('GET', EVENTS)) as object).at(-1);
      await (await stage.follow(url)).stop('SIGKILL');
      await stage.start([url, '--dry-run']).ended;
      expect(await flags()).toBe('geKE');
      if (row.changed) await stage.redis.config('SET', EVENTS, row.changed);

      await (row.next === 'follows' ? (await stage.follow(url)).stop() : stage.start([url]).ended);
      expect(await flags()).toBe(row.changed ?? 'gK');

      await stage.redis.config('SET', EVENTS, 'geKE');
      await stage.start([url]).ended;
      expect(await flags()).toBe('geKE');
    });

    test('without notifications the import warns, and an eviction counts as a logout', async () => {
      const url = await allowEvictions('', '-config|set');
      await stage.redis.set('sess:ada', 'in', 'EX', DAY_SECONDS);
      expect((await move(evict, [], url)).warnings.join()).toContain(`Make sure that its ${EVENTS} has E and e`);
      expect(await keysIn(stage.henge)).toEqual([]);
    });

    test('without a purge, a followed logout ends a session of any name, and a missed one known ones', async () => {
      const { redis, henge } = stage;
      await Promise.all([save(redis, 'in', 'missed'), redis.set('f3a9', 'in')]);
      const running = await stage.follow();
      await Promise.all([save(henge, 'in, with tea', 'missed'), henge.set('f3a9', 'in, with tea')]);
      await redis.del('f3a9');
      await running.stop();
      await redis.del(keysOf('missed'));
      await stage.run();
      expect(await keysIn(henge)).toEqual([]);
    });

    test("without --match the purge spares another app's keys, and names them", async () => {
      await stage.redis.set('row:1', 'copied');
      const { warnings } = await move(() => stage.henge.mset('row:2', 'filled', 'cart:7', 'tea'));
      expect(await keysIn(stage.henge)).toEqual(['cart:7', 'row:1']);
      expect(warnings.join()).toContain('"cart*"');
      await stage.run('--purge-conflicts', '--match=cart*');
      expect(await keysIn(stage.henge)).toEqual(['row:1']);
    });

    test('--session-keys decides which keys the purge spares', async () => {
      await move(
        () => stage.henge.mset('visitor:1', 'in', 'talks:sessions', 'cached'),
        ['--session-keys=visitor:*', '--match=*'],
      );
      expect(await keysIn(stage.henge)).toEqual(['visitor:1']);
    });

    test.for(['--keyv=users', '--decode'])(
      "the purge keeps to the selection, and to its adapters' keys (%s)",
      async (option) => {
        const [, other] = stage.database(1);
        await stage.redis.set('users::copied', '{"value":1}');
        const fill = () =>
          Promise.all([stage.henge.mset('keyv/users:filled', 1, 'keyv/shop:a', 1), other.set('users::a', 1)]);
        expect((await move(fill, [option, '--match=users::*'], `${stage.url}/0`)).purged).toBe(1);
        expect((await stage.henge.keys('keyv*')).sort()).toEqual(['keyv/shop:a', 'keyv/users:copied']);
        expect(await keysIn(other)).toEqual(['users::a']);
      },
    );
  });
}
