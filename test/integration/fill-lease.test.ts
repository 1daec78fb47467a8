/** Values that several processes miss at the same moment, or that change while they are loaded. The nodes are real. */
// @module-tag slow
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Henge } from '../../src/index.js';
import { TestCluster } from '../support/cluster.js';
import { until } from '../support/steady-time.js';

const PROCESSES = 4;
const CALLERS = 200;
const TIMEOUT_MS = 120_000;

let cluster: TestCluster;

beforeAll(async () => {
  cluster = await TestCluster.start('abc', '--rf=2', '--workers=2', '--memory=32mb');
}, TIMEOUT_MS);

afterAll(async () => {
  await cluster?.[Symbol.asyncDispose]();
});

/** Processes whose callers all ask for one key. The test plays the database from which their loaders read. */
class Stampede implements Disposable {
  /** Processes whose loader was called. */
  readonly loading: ChildProcess[] = [];
  /** The values that the callers of each process got. */
  readonly values = new Map<ChildProcess, unknown[]>();
  readonly #children: readonly ChildProcess[];

  private constructor() {
    const script = fileURLToPath(new URL('../../dist-test/test/programs/loading-client.js', import.meta.url));
    const words = [cluster.seeds.join(), String(CALLERS)];
    this.#children = Array.from({ length: PROCESSES }, () => fork(script, words));
  }

  /** Resolves when all callers have asked. */
  static async begin(key: string): Promise<Stampede> {
    const stampede = new Stampede();
    await Promise.all(stampede.#children.map((child) => once(child, 'message')));
    let asked = 0;
    for (const child of stampede.#children) {
      child.on('message', (message: 'asked' | 'loading' | { readonly values: unknown[] }) => {
        if (message === 'asked') asked++;
        else if (message === 'loading') stampede.loading.push(child);
        else stampede.values.set(child, message.values);
      });
      child.send({ key });
    }
    await until(() => asked === PROCESSES);
    return stampede;
  }

  [Symbol.dispose](): void {
    for (const child of this.#children) child.kill('SIGKILL');
  }
}

const allGot = (value: string): string[] => Array.from({ length: CALLERS }, () => value);

describe('many callers in several processes that miss a key', () => {
  it('are served by one load', { timeout: TIMEOUT_MS }, async () => {
    using stampede = await Stampede.begin('popular');
    await until(() => stampede.loading.length > 0);
    stampede.loading[0]?.send({ value: 'value' });
    await until(() => stampede.values.size === PROCESSES);
    for (const values of stampede.values.values()) expect(values).toEqual(allGot('value'));
    expect(stampede.loading).toHaveLength(1);
  });

  it('are served by a second load when the process that loads is killed', {
    tags: ['smoke'],
    timeout: TIMEOUT_MS,
  }, async () => {
    using stampede = await Stampede.begin('unlucky');
    await until(() => stampede.loading.length > 0);
    stampede.loading[0]?.kill('SIGKILL');
    await until(() => stampede.loading.length > 1);
    stampede.loading[1]?.send({ value: 'value' });
    await until(() => stampede.values.size === PROCESSES - 1);
    for (const values of stampede.values.values()) expect(values).toEqual(allGot('value'));
    expect(stampede.loading).toHaveLength(2);
  });
});

describe('a value that changes while it is loaded', () => {
  const ROUNDS = 10_000;
  const KEYS = 100;
  const DELAY_MS_MAX = 3;

  it('never stays in the cache with its old value', { timeout: TIMEOUT_MS }, async () => {
    const database = new Map<string, number>();
    await using app = await Henge.connect({ seeds: [...cluster.seeds], deadlineMs: 10_000 });
    await using cache = await Henge.connect({ seeds: [...cluster.seeds], deadlineMs: 10_000 });
    const later = () => sleep(Math.random() * DELAY_MS_MAX);
    let stored = 0;

    const change = async (key: string, value: number): Promise<void> => {
      await later();
      database.set(key, value);
      await cache.delete(key);
    };
    const load = async (key: string): Promise<number | undefined> => {
      const value = database.get(key);
      await later();
      return value;
    };
    const ask = async (key: string): Promise<void> => {
      await later();
      await app.getOrSet(key, () => load(key), { ttl: '1h' });
    };
    const rounds = async (key: string): Promise<void> => {
      for (let round = 0; round < ROUNDS / KEYS; round++) {
        await Promise.all([change(key, round), ask(key)]);
        const left = await app.get(key);
        if (left !== undefined) stored++;
        expect([undefined, round]).toContain(left);
      }
    };
    await Promise.all(Array.from({ length: KEYS }, (_, index) => rounds(`changing:${index}`)));
    expect(stored).toBeGreaterThan(0);
  });
});
