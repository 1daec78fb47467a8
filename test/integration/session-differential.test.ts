/**
 * Seeded requests get the same statuses, headers and bodies from a site with the framework's MemoryStore and from one
 * with Henge. `HENGE_SEED=N` runs that seed instead of the fixed ones, and `HENGE_SEED=N-M` a range.
 *
 * The apps' clock stands still between two waits. A wait moves it, and takes the same time off the node's keys. A
 * renewed cookie's expiry comes from its key, so the stores see the keys' lifetimes stand still too.
 */
// @module-tag slow
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { afterEach, beforeAll, describe, expect, it, vi } from 'vitest';
import { ROOT } from '../../rig/paths.js';
import { HengeSessionStore } from '../../src/adapters/session/index.js';
import { Henge, type Keyspace } from '../../src/index.js';
import { TestCluster } from '../support/cluster.js';
import { seededRandom } from '../support/seeded-random.js';
import { FRAMEWORKS, HOUR_MS } from '../support/session-apps.js';
import type { Site } from '../support/web.js';

const { frameworksIn, installFrameworks } = (await import(join(ROOT, 'scripts/frameworks.mjs'))) as {
  frameworksIn(name: string): string;
  installFrameworks(): Promise<boolean>;
};

const [first = 1, last = first] = (process.env.HENGE_SEED ?? '1-8').split('-').map(Number);
const SEEDS = Array.from({ length: last - first + 1 }, (_, at) => first + at);
const STEPS = 100;
const VISITORS = 3;
/** No number of waits ends near an expiry, which is whole hours away. */
const WAIT_MS = 23 * 60_000;
const INSTALL_TIMEOUT_MS = 300_000;

const VERSIONS = [
  ['oldest', frameworksIn('session-oldest')],
  ['newest', ROOT],
] as const;
const COOKIES = [
  { maxAge: HOUR_MS },
  { maxAge: HOUR_MS, secure: true, sameSite: 'strict', domain: 'shop.example' },
  { maxAge: 2 * HOUR_MS, secure: 'auto', httpOnly: false, partitioned: true, priority: 'high' },
  { sameSite: 'lax' },
];
const PATHS = [
  ...['/me', '/me', '/me', '/show', '/show', '/show', '/touch', '/save', '/reload', '/logout'],
  ...['/login/ada', '/name/bob', '/add/tea', '/add/%F0%9F%8D%B5%20', '/remember/1', '/remember/3', '/same-site/none'],
];

/** Keeps its cookie until that expires, and remembers the one before. */
class Browser {
  #cookie = { text: '', expiresAt: 0 };
  #former = this.#cookie;

  async visit(site: Site, path: string, step: number, isReplay: boolean) {
    const { text, expiresAt } = isReplay ? this.#former : this.#cookie;
    const sent = { cookie: expiresAt > Date.now() ? text : '', 'x-step': String(step), 'x-forwarded-proto': 'https' };
    const response = await fetch(site.url + path, { headers: sent });
    const set = response.headers.getSetCookie().at(-1);
    if (set !== undefined && !isReplay) {
      const expires = /Expires=([^;]+)/.exec(set)?.[1];
      const cookie = { text: set.split(';')[0] ?? '', expiresAt: expires ? Date.parse(expires) : Infinity };
      if (cookie.text !== this.#cookie.text) this.#former = this.#cookie;
      this.#cookie = cookie;
    }
    const headers = [...response.headers].filter(([name]) => name !== 'date');
    return { status: response.status, headers, body: await response.text() };
  }
}

/** Both sites give a session the same id. */
function idOf(request: { headers: Record<string, string>; ids?: number }): string {
  request.ids = (request.ids ?? 0) + 1;
  return `${request.headers['x-step']}-${request.ids}`;
}

async function wait(keys: Keyspace): Promise<void> {
  vi.setSystemTime(Date.now() + WAIT_MS);
  for await (const key of keys.scan()) {
    const leftMs = wholeMinutes(Number(await keys.ttl(key))) - WAIT_MS;
    await (leftMs > 0 ? keys.touch(key, leftMs) : keys.delete(key));
  }
}

/** All lifetimes and waits are whole minutes, and a seed takes less than a real one. */
function stopLifetimes(): Disposable {
  const keyspace: Keyspace = Object.getPrototypeOf(Henge.prototype);
  const { getEntry } = keyspace;
  return vi.spyOn(keyspace, 'getEntry').mockImplementation(async function (this: Keyspace, key, options) {
    const entry = await getEntry.call(this, key, options);
    return entry && { ...entry, ttlMs: wholeMinutes(entry.ttlMs) };
  });
}

const wholeMinutes = (ms: number): number => Math.ceil(ms / 60_000) * 60_000;

let henge: Henge;

beforeAll(async () => {
  expect(await installFrameworks()).toBe(true);
  const cluster = await TestCluster.start('a');
  henge = await Henge.connect({ seeds: cluster.seeds, deadlineMs: 20_000 });
  return async () => {
    await henge.close();
    await cluster[Symbol.asyncDispose]();
  };
}, INSTALL_TIMEOUT_MS);

afterEach(() => void vi.useRealTimers());

describe.each(FRAMEWORKS)('%s', (name, start) => {
  describe.each(VERSIONS)('in its %s version', (age, packages) => {
    const load = createRequire(join(packages, 'package.json'));

    it('is named in the manual, and gets no warning', async () => {
      const { version } = load(`${name}/package.json`);
      using warnings = vi.spyOn(process, 'emitWarning');
      await using site = await start(new HengeSessionStore(henge), { packages });

      expect((await new Browser().visit(site, '/name/ada', 0, false)).body).toBe('ada');

      expect(warnings.mock.calls.filter(([text]) => String(text).includes('henge'))).toEqual([]);
      const row = readFileSync(join(ROOT, 'docs/integrations/sessions.md'), 'utf8')
        .split(`\n| ${name} |`)[1]
        ?.split('\n')[0];
      expect(row).toContain(version);
    });

    it.each(SEEDS)('responds as with its MemoryStore (HENGE_SEED=%i)', async (seed) => {
      const random = seededRandom(seed);
      const pick = <T>(list: readonly T[]) => list[Math.floor(random() * list.length)] as T;
      const flags = { rolling: seed % 2 === 0, resave: random() < 0.3, saveUninitialized: random() < 0.5 };
      const cookie = COOKIES[(seed >> 1) % COOKIES.length] as object;
      const options = { packages, cookie, settings: { ...flags, genid: idOf, idGenerator: idOf } };
      const keys = henge.namespace(`${name}/${age}/${seed}`);
      const store = () => new HengeSessionStore(keys, { ttl: 1_000 * HOUR_MS, deadlineMs: 20_000 });
      await using reference = await start(new (load(name).MemoryStore)(), options);
      await using one = await start(store(), options);
      await using another = await start(store(), options);
      const visitors = Array.from({ length: VISITORS }, () => [new Browser(), new Browser()] as const);
      vi.useFakeTimers({ toFake: ['Date'] });
      using _lifetimes = stopLifetimes();

      for (let step = 0; step < STEPS; step++) {
        if (random() < 0.15) await wait(keys);
        const [[theirs, ours], path, isReplay] = [pick(visitors), pick(PATHS), random() < 0.1];
        // @fastify/session 10.0.0 fails to reload a session, also from its MemoryStore.
        if (path === '/reload' && name === '@fastify/session' && age === 'oldest') continue;
        const expected = await theirs.visit(reference, path, step, isReplay);
        const found = await ours.visit(pick([one, another]), path, step, isReplay);
        expect(expected.status).toBe(200);
        expect(found, `step ${step}: ${path} with ${JSON.stringify([flags, cookie])}`).toEqual(expected);
      }
    });
  });
});
