/** What the stores for limiters and caching libraries tell an app whose settings or versions are wrong. */
// @module-tag slow
import { execFile } from 'node:child_process';
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { beforeAll, expect, it } from 'vitest';
import { scratch } from '../../rig/folders.js';
import { ROOT } from '../../rig/paths.js';
import { freePort } from '../../rig/ports.js';
import { userWith, writeUsers } from '../../src/daemon/index.js';
import { TestDaemon } from '../support/daemon.js';

const run = promisify(execFile);
const BUILD_TIMEOUT_MS = 300_000;
const FRAMEWORKS = ['express-rate-limit', '@fastify/rate-limit', 'keyv', 'unstorage', 'bentocache'];
const ADAPTERS = ['bentocache', 'keyv', 'rate-limit', 'unstorage'];

/** Makes each store twice, and calls it three times. */
const APP = `
  const { HengeRateLimitStore, fastifyRateLimitStore } = require('henge/rate-limit');
  const { KeyvHenge, KeyvHenge6 } = require('henge/keyv');
  const source = JSON.parse(process.argv[2]);
  const stores = () => {
    const express = new HengeRateLimitStore(source, { name: 'a' });
    express.init({ windowMs: 1000 });
    const fastify = new (fastifyRateLimitStore(source, { name: 'a' }))({});
    const unstorage = require('henge/unstorage')(source);
    const bento = require('henge/bentocache').hengeDriver(source).factory({});
    return [
      () => express.increment('a'),
      () => new Promise((resolve) => fastify.incr('a', resolve, 1000, 5)),
      () => unstorage.getItem('a'),
      ...[new KeyvHenge(source), new KeyvHenge6(source), bento].map((store) => () => store.get('a')),
    ];
  };
  for (const call of [...stores(), ...stores()]) call().catch(call).catch(call).catch(() => {});`;

let node: TestDaemon;
const urlOf = (login: string) => `henge://${login}@${node.address}`;

function nodeWithUsers(folder: string): Promise<TestDaemon> {
  const file = join(folder, 'users.json');
  const user = (prefix: string) => userWith('right', { roles: ['read', 'write'], prefixes: [prefix] });
  writeUsers(file, { app: user(''), narrow: user('other:') });
  return TestDaemon.start(folder, `--users=${file}`);
}

beforeAll(async () => {
  await run(process.execPath, [join(ROOT, 'scripts/client.mjs')]);
  const folder = scratch();
  node = await nodeWithUsers(folder.path);
  return async () => {
    await node[Symbol.asyncDispose]();
    folder[Symbol.dispose]();
  };
}, BUILD_TIMEOUT_MS);

/** The warnings of an app, sorted. With a `version`, every framework seems to be installed in that version. */
async function warningsOf(source: object, version?: string): Promise<string[]> {
  using folder = scratch();
  const write = (path: string, text: string) => {
    mkdirSync(dirname(join(folder.path, path)), { recursive: true });
    writeFileSync(join(folder.path, path), text);
  };
  write('app.cjs', APP);
  for (const name of FRAMEWORKS) write(`node_modules/${name}/package.json`, JSON.stringify({ name, version }));
  symlinkSync(ROOT, join(folder.path, 'node_modules/henge'));
  const options = JSON.stringify({ deadlineMs: 20_000, ...source });
  const { stderr } = await run(process.execPath, ['app.cjs', options], { cwd: folder.path });
  return (stderr.match(/\[HENGE_.*/g) ?? []).sort();
}

const fromEach = (code: string, reason: string) =>
  ADAPTERS.map((adapter) => expect.stringMatching(`^\\[${code}\\] Warning: henge/${adapter}: .*${reason}`));

it('says nothing if all is well, or if no version can be found', async () => {
  expect(await warningsOf({ url: urlOf('app:right') })).toEqual([]);
});

it('warns once of a wrong URL, without its password', async () => {
  const warnings = await warningsOf({ url: 'redis://app:secret@127.0.0.1' });
  expect(warnings).toEqual(fromEach('HENGE_BAD_SETTINGS', 'a URL begins with henge://'));
  expect(warnings.join()).not.toContain('secret');
});

it('warns once of a wrong password', async () => {
  // A node locks out an address that has sent many wrong passwords.
  using folder = scratch();
  await using other = await nodeWithUsers(folder.path);
  const warnings = await warningsOf({ url: `henge://app:wrong@${other.address}`, deadlineMs: 3_000 });
  expect(warnings).toEqual(fromEach('HENGE_BAD_SETTINGS', 'password'));
});

it('warns once of a user without the right', async () => {
  expect(await warningsOf({ url: urlOf('narrow:right') })).toEqual(fromEach('HENGE_BAD_SETTINGS', ''));
});

it('warns once of a wrong port', async () => {
  const address = `127.0.0.1:${await freePort()}`;
  expect(await warningsOf({ seeds: address, deadlineMs: 1_000 })).toEqual(fromEach('HENGE_OUTAGE', address));
});

it('warns once of an unknown option', async () => {
  expect(await warningsOf({ url: urlOf('app:right'), keyPrefix: 'a' })).toEqual([expect.stringMatching('keyPrefix')]);
});

it.for(['0.9.0', '99.0.0'])('warns once of each framework in version %s', async (version) => {
  const warnings = await warningsOf({ url: urlOf('app:right') }, version);
  const named = warnings.map((text) => /^\[HENGE_UNSUPPORTED_VERSION.*: (\S+ \S+) is not/.exec(text)?.[1]);
  expect(named.sort()).toEqual(FRAMEWORKS.map((name) => `${name} ${version}`).sort());
});
