/** Henge evicts a copy between the import's read and its conditional write. */
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { Journal } from '../../src/cli/import/journal.js';
import { Ledger } from '../../src/cli/import/ledger.js';
import { Losses } from '../../src/cli/import/losses.js';
import { SessionKeys } from '../../src/cli/import/session-keys.js';
import { Sessions } from '../../src/cli/import/sessions.js';
import { Target } from '../../src/cli/import/target.js';
import { type Outcome, Writer } from '../../src/cli/import/writer.js';
import { Henge } from '../../src/index.js';
import { Encoding } from '../../src/protocol/index.js';
import { TestCluster } from '../support/cluster.js';

const DEADLINE_MS = 20_000;
const KEY = 'page:1';
const FILLER = 'x'.repeat(100_000);

let cluster: TestCluster;
let cache: Henge;

beforeEach(async () => {
  cluster = await TestCluster.start('a', '--memory=16mb', '--max-value=256kb');
  cache = await Henge.connect({ seeds: cluster.seeds, deadlineMs: DEADLINE_MS });
});

afterEach(async () => {
  await cache.close();
  await cluster[Symbol.asyncDispose]();
});

/** A read would count as a use of the key, and a scan does not. */
async function evict(key: string): Promise<void> {
  const isStored = async (): Promise<boolean> => {
    for await (const _ of cache.scan({ prefix: key })) return true;
    return false;
  };
  for (let at = 0; await isStored(); at++) {
    await cache.set(`filler:${at}`, FILLER);
    await cache.get(`filler:${at}`);
  }
}

/** Copies a key, and then its next value, ahead of whose write `meanwhile` runs. */
async function importTwice(key: string, meanwhile: () => Promise<unknown>): Promise<Outcome> {
  const [ledger, target] = [new Ledger(), new Target(Henge.routerOf(cache), DEADLINE_MS)];
  const writer = new Writer({
    ...{ target, ledger, journal: new Journal('', '', ledger), losses: new Losses(cache) },
    ...{ sessions: new Sessions(cache), sessionKeys: new SessionKeys(), startOver: 'none' as const },
    ...{ isDryRun: false, isPurging: false, retryMs: DEADLINE_MS },
  });
  const entry = ledger.add({ database: 0, name: key });
  const copy = (text: string): Promise<Outcome> => {
    const [bytes, expiresAt] = [Buffer.from(text.padEnd(FILLER.length)), Number.POSITIVE_INFINITY];
    const item = { value: { kind: 'strings', encoding: Encoding.UTF8, bytes }, expiresAt } as const;
    const reading = { kind: 'string', bytes, expiresAt } as const;
    return writer.apply({ entry, key, item, reading, isForStore: false, isInitial: false, ending: undefined });
  };
  await copy('old');
  vi.spyOn(target, 'write').mockImplementationOnce((...words) => meanwhile().then(() => target.write(...words)));
  return copy('new');
}

test('a copy that is evicted just before its next write is made again', async () => {
  expect(await importTwice(KEY, () => evict(KEY))).toBe('written');
  expect(await cache.get(KEY)).toMatch(/^new/);
});

test.for([
  ['deletes', () => cache.delete(KEY)],
  ['deletes after its eviction', () => evict(KEY).then(() => cache.delete(KEY))],
  ['clears', () => cache.clear()],
  ['clears after its eviction', () => evict(KEY).then(() => cache.namespace('page').clear())],
] as const)('a copy that an app %s just then stays missing', async ([, end]) => {
  expect(await importTwice(KEY, end)).toBe('conflict');
  expect(await cache.has(KEY)).toBe(false);
});

test('a session that is evicted just then stays missing, since that may hide a logout', async () => {
  expect(await importTwice('sess:1', () => evict('sess:1'))).toBe('gone');
});
