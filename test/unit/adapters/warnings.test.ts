import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { setImmediate as nextIteration } from 'node:timers/promises';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { scratch } from '../../../rig/folders.js';
import { Connection } from '../../../src/adapters/base/connection.js';
import { checkVersion, versionOf } from '../../../src/adapters/base/versions.js';
import { Warnings } from '../../../src/adapters/base/warnings.js';
import { fakeHenge } from '../../../src/client/testing/index.js';
import { HengeError } from '../../../src/index.js';

/** Texts are written once in a process, so each test has an adapter of its own. */
function listen(adapter = expect.getState().currentTestName ?? '') {
  const codes: string[] = [];
  const another = () => new Warnings(adapter, (_text, code) => codes.push(code));
  return { codes, warnings: another(), another };
}

describe('warnings', () => {
  const down = new HengeError('UNREACHABLE', 'no node');

  it('tell of an outage once, however long it lasts and however many stores meet it, and of the next one', () => {
    const clock = vi.spyOn(performance, 'now').mockReturnValue(0);
    onTestFinished(() => clock.mockRestore());
    const { codes, warnings, another } = listen();
    another().failed(down);
    for (let second = 0; second < 600; second += 30) {
      clock.mockReturnValue(second * 1_000);
      warnings.failed(down);
      warnings.succeeded();
    }
    warnings.failed(down);
    clock.mockReturnValue(3_600_000);
    warnings.failed(down);
    expect(codes).toEqual(['HENGE_OUTAGE']);
    warnings.succeeded();
    clock.mockReturnValue(7_200_000);
    warnings.failed(down);
    expect(codes).toEqual(['HENGE_OUTAGE', 'HENGE_OUTAGE']);
  });

  it('tell once of values that are too large, whatever their sizes', () => {
    const { codes, warnings } = listen();
    for (const bytes of [2e6, 3e6]) warnings.failed(new HengeError('VALUE_TOO_LARGE', `${bytes} bytes`));
    expect(codes).toEqual(['HENGE_VALUE_TOO_LARGE']);
  });

  it('take a refused handshake for bad settings, and ignore errors of one entry', () => {
    const { codes, warnings } = listen();
    for (const error of [new HengeError('CORRUPT_VALUE', ''), new Error('other'), null]) warnings.failed(error);
    expect(codes).toEqual([]);
    for (const node of ['a', 'b']) {
      warnings.failed(new HengeError('UNREACHABLE', '', { cause: new HengeError('PROTOCOL', `${node} refused`) }));
    }
    expect(codes).toEqual(['HENGE_BAD_SETTINGS']);
  });
});

describe('a connection', () => {
  it('warns once of a wrong URL, and fails each call', async () => {
    const { codes, warnings } = listen();
    const connection = new Connection('redis://127.0.0.1', {}, warnings);
    for (const key of ['a', 'b']) await expect(connection.run((client) => client.get(key))).rejects.toThrow('henge://');
    expect(codes).toEqual(['HENGE_BAD_SETTINGS']);
  });

  it('is closed only after all steps of its calls, for each caller of close', async () => {
    await using client = fakeHenge();
    const connection = new Connection(client);
    const call = connection.run(async (keys) => {
      for (let step = 0; step < 5; step++) await nextIteration();
      await keys.set('key', 'written');
    });
    await Promise.race([connection.close(), connection.close()]);
    expect(await client.get('key')).toBe('written');
    await call;
  });
});

describe("a framework's version", () => {
  function install(folder: string, name: string, version: string): string {
    mkdirSync(folder, { recursive: true });
    writeFileSync(join(folder, 'package.json'), JSON.stringify({ name, version, exports: './index.js' }));
    writeFileSync(join(folder, 'index.js'), 'module.exports = (call) => call();');
    return folder;
  }

  function runFrom(main: string, cwd: string): void {
    const spy = vi.spyOn(process, 'cwd').mockReturnValue(cwd);
    const { argv } = process;
    process.argv = ['node', main];
    onTestFinished(() => {
      process.argv = argv;
      spy.mockRestore();
    });
  }

  it('is that of the copy which calls, also under an alias', () => {
    using folder = scratch();
    install(join(folder.path, 'node_modules/@a/frame'), '@a/frame', '1.0.0');
    const copy = install(join(folder.path, 'my app (2)/node_modules/alias'), '@a/frame', '2.0.0');
    runFrom('', folder.path);
    expect(createRequire(import.meta.url)(copy)(() => versionOf('@a/frame'))).toBe('2.0.0');
    expect(versionOf('@a/frame')).toBe('1.0.0');
  });

  it("is the app's in pnpm's layout, not that of the tool which starts the app", () => {
    using folder = scratch();
    const store = join(folder.path, 'node_modules/.pnpm');
    const tool = install(join(store, 'tool@1/node_modules/tool'), 'tool', '1.0.0');
    install(join(dirname(tool), 'frame'), 'frame', '1.0.0');
    symlinkSync(install(join(store, 'frame@2/node_modules/frame'), 'frame', '2.0.0'), join(store, '../frame'));
    runFrom(join(tool, 'index.js'), folder.path);
    expect([versionOf('frame'), versionOf('tool'), versionOf('missing')]).toEqual(['2.0.0', '1.0.0', undefined]);
  });

  it.for([
    ['1.9.9', 1],
    ['1.10.0', 0],
    ['2.31.4-beta.1', 0],
    ['3.0.0-rc.1', 1],
    ['10.0.0', 1],
  ] as const)('%s causes %i warnings', ([version, count]) => {
    using folder = scratch();
    runFrom(join(install(join(folder.path, 'node_modules/frame'), 'frame', version), 'index.js'), '/');
    const { codes, another } = listen();
    for (const name of ['frame', 'frame', 'missing']) checkVersion(another(), { name, from: '1.10.0', below: '3.0.0' });
    expect(codes).toEqual(Array(count).fill('HENGE_UNSUPPORTED_VERSION'));
  });
});
