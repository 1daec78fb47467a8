/**
 * Runs every snippet of docs/integrations/integrations.md as it is printed there, through the built package, on a real
 * node.
 */
import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import ts from 'typescript';
import { beforeAll, expect, it } from 'vitest';
import { scratch } from '../../rig/folders.js';
import { ROOT } from '../../rig/paths.js';
import { Henge } from '../../src/index.js';
import { TestDaemon } from '../support/daemon.js';

interface Use {
  /** Code around the snippet. The process must end by itself. */
  readonly before?: string;
  readonly after: string;
  readonly prints: string;
  /** The beginning of a key that is then on the node. */
  readonly stores?: string;
}

const SECRET = "const secret = 's'.repeat(32);";
const EXPRESS = `import express from 'express'; const app = express(); ${SECRET}`;
const FASTIFY = `import fastify from 'fastify'; const app = fastify(); ${SECRET}`;
/** Visits the app twice, with the cookie of the first visit. Prints the second page and the remaining requests. */
const visitTwice = (listen: string) => `
  const server = ${listen};
  if (!server.listening) await new Promise((resolve) => server.once('listening', resolve));
  const { get } = await import('node:http');
  const visit = (cookie = '') => new Promise((resolve) =>
    get({ host: '127.0.0.1', port: server.address().port, headers: { cookie }, agent: false }, async (response) =>
      resolve({ headers: response.headers, text: (await response.toArray()).join('') })));
  const { headers, text } = await visit((await visit()).headers['set-cookie']?.[0].split(';')[0]);
  console.log(text, headers['x-ratelimit-remaining'] ?? 'unlimited');
  server.close();`;
const COUNT = `app.get('/', (request, response) => void response.send(
  request.session ? 'visit ' + (request.session.visits = (request.session.visits ?? 0) + 1) : 'ok'));`;
const VISIT_EXPRESS = COUNT + visitTwice("app.listen(0, '127.0.0.1')");
const VISIT_FASTIFY = COUNT + visitTwice("await app.listen({ port: 0, host: '127.0.0.1' }).then(() => app.server)");

/** How each snippet is used, by the heading above it. */
const USES: Readonly<Record<string, Use>> = {
  // next.test.ts builds a real app with these lines.
  'Next.js': {
    after: `const handler = new (await import(henge)).default();
      await handler.get('url', { kind: 'FETCH' });
      await handler.set('url', { kind: 'FETCH' }, {});
      console.log((await handler.get('url', { kind: 'FETCH' })).value);`,
    prints: "{ kind: 'FETCH' }",
    stores: 'next:henge:fetch:',
  },
  'express-session': { before: EXPRESS, after: VISIT_EXPRESS, prints: 'visit 2 unlimited', stores: 'session:' },
  '@fastify/session': { before: FASTIFY, after: VISIT_FASTIFY, prints: 'visit 2 unlimited', stores: 'session:' },
  'express-rate-limit': { before: EXPRESS, after: VISIT_EXPRESS, prints: 'ok 98', stores: 'rate-limit/api/60000:' },
  '@fastify/rate-limit': { before: FASTIFY, after: VISIT_FASTIFY, prints: 'ok 98', stores: 'rate-limit/api/global:' },
  Keyv: {
    after: "console.log(await keyv.get('42')); await keyv.disconnect();",
    prints: "{ name: 'Ada' }",
    stores: 'keyv/users:42',
  },
  'cache-manager': {
    after: "console.log(user, await cache.get('user:42')); await cache.disconnect();",
    prints: "{ name: 'Ada' } { name: 'Ada' }",
    stores: 'keyv:user:42',
  },
  'Apollo Server': {
    after: "await cache.set('q', 'answer', { ttl: 60 }); console.log(await cache.get('q')); await keyv.disconnect();",
    prints: 'answer',
    stores: 'keyv/apollo:q',
  },
  'unstorage, Nitro and Nuxt': {
    after: "console.log(await storage.getItem('users:42')); await storage.dispose();",
    prints: "{ name: 'Ada' }",
    stores: 'unstorage/app:users:42',
  },
  bentocache: {
    after: "console.log(user, await bento.get({ key: 'user:42' })); await bento.disconnectAll();",
    prints: "{ name: 'Ada' } { name: 'Ada' }",
    stores: 'bentocache:user:42',
  },
};

const run = promisify(execFile);
const BUILD_TIMEOUT_MS = 300_000;
const SNIPPET_TIMEOUT_MS = 50_000;
const snippets = readFileSync(join(ROOT, 'docs/integrations/integrations.md'), 'utf8')
  .split(/^#+ /m)
  // example-nest.test.ts compares these snippets with the app that it runs.
  .filter((section) => !section.startsWith('NestJS\n'))
  .flatMap((section) => {
    const heading = section.slice(0, section.indexOf('\n'));
    return Array.from(section.matchAll(/^```[jt]s\n(.*?)^```/gms), ([, code = '']) => ({ heading, code }));
  });
let node: TestDaemon;

beforeAll(async () => {
  await run(process.execPath, [join(ROOT, 'scripts/client.mjs')]);
  const folder = scratch();
  node = await TestDaemon.start(folder.path);
  return async () => {
    await node[Symbol.asyncDispose]();
    folder[Symbol.dispose]();
  };
}, BUILD_TIMEOUT_MS);

it('has a use for each snippet, and one snippet for each use', () => {
  expect(snippets.map(({ heading }) => heading).sort()).toEqual(Object.keys(USES).sort());
});

function outputOf(heading: string, code: string) {
  const { before = '', after } = USES[heading] as Use;
  const compilerOptions = { module: ts.ModuleKind.ESNext, target: ts.ScriptTarget.ES2022 };
  const { outputText } = ts.transpileModule([before, code, after].join('\n'), { compilerOptions });
  const env = { ...process.env, NO_COLOR: '1', FORCE_COLOR: undefined, HENGE_URL: `henge://${node.address}` };
  // In this folder the package's name leads to the build.
  const place = { cwd: ROOT, env, timeout: SNIPPET_TIMEOUT_MS };
  return run(process.execPath, ['--input-type=module', '--eval', outputText], place);
}

// The snippets are for Keyv 5, which has an alias here.
it.for(snippets)('$heading', async ({ heading, code }) => {
  const { prints, stores } = USES[heading] as Use;
  expect(await outputOf(heading, code.replace("'keyv'", "'keyv5'"))).toEqual({ stdout: `${prints}\n`, stderr: '' });
  if (stores === undefined) return;
  await using client = await Henge.connect({ seeds: node.address, deadlineMs: 10_000 });
  expect((await client.scan({ prefix: stores }).next()).done).toBe(false);
});

const withKeyv6 = snippets
  .filter(({ code }) => code.includes("from 'keyv'"))
  .flatMap((snippet) => ['KeyvHenge', 'KeyvHenge6'].map((store) => ({ ...snippet, store })));

it.for(withKeyv6)('$heading, with Keyv 6 and $store', { tags: ['slow'] }, async ({ heading, code, store }) => {
  const { stdout, stderr } = await outputOf(heading, code.replaceAll('KeyvHenge', store));
  expect(stdout).toBe(`${USES[heading]?.prints}\n`);
  const { version } = JSON.parse(readFileSync(join(ROOT, 'node_modules/cache-manager/package.json'), 'utf8'));
  const isForKeyv5 = heading === 'cache-manager' && Number.parseInt(version, 10) < 8;
  expect(stderr).toMatch(isForKeyv5 ? /HENGE_UNSUPPORTED_VERSION.*Keyv 6.*keyv@5/ : /^$/);
});
