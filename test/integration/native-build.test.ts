/** The build of the native part and the check of its layers, on small trees. A shell script stands in for g++. */
// @module-tag slow
import { spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, readFileSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { describe, expect, it } from 'vitest';
import { scratch } from '../../rig/folders.js';
import { ROOT } from '../../rig/paths.js';

/** Notes the name of what it makes. It fails for a source with `#error`, and warns of one with `#warning`. */
const COMPILER = `#!/bin/bash
[[ $1 == --version ]] && exit
made=link
for word; do [[ $word == *.cc ]] && made=\${word##*/native/} && grep '#error' "$word" && exit 1; done
[[ $* == *c++-header* ]] && made=header
for word; do [[ $word == *.cc ]] && grep -q '#warning' "$word" && echo "$made: warning: a newer one" && warned=1; done
[[ $warned && $* == *-Werror* ]] && exit 1
echo "$made" >> made.log
echo "$*" > "\${@: -1}"
`;

type Files = Record<string, string>;
const including = (...headers: string[]) => headers.map((header) => `#include "${header}"\n`).join('');

const SOURCES: Files = {
  'addon.cc': '',
  'store/types.h': '',
  'store/index.h': including('types.h'),
  'store/index.cc': including('index.h'),
  'server/io/types.h': '',
  'server/io/loop.cc': including('types.h'),
  'protocol/resp/parser.cc': including('../../store/index.h'),
  'test/index_test.cc': including('../store/index.h'),
};

/** A folder with native/ and the build script alone, as in the server's package. */
function project(files: Files) {
  const folder = scratch();
  const write = (changed: Files) => {
    for (const [name, text] of Object.entries(changed)) {
      const path = join(folder.path, 'native', name);
      mkdirSync(dirname(path), { recursive: true });
      writeFileSync(path, text);
    }
  };
  write(files);
  cpSync(join(ROOT, 'scripts/native.mjs'), join(folder.path, 'scripts/native.mjs'));
  symlinkSync(join(ROOT, 'node_modules'), join(folder.path, 'node_modules'));
  writeFileSync(join(folder.path, 'compiler'), COMPILER, { mode: 0o755 });

  /** Returns what the compiler made. */
  const build = (...options: string[]) => {
    const log = join(folder.path, 'made.log');
    writeFileSync(log, '');
    const env = { ...process.env, CXX: join(folder.path, 'compiler') };
    const words = ['scripts/native.mjs', 'build', ...options];
    const { status, stderr } = spawnSync(process.execPath, words, { cwd: folder.path, env });
    if (status !== 0) throw new Error(String(stderr));
    return readFileSync(log, 'utf8').split('\n').filter(Boolean).sort();
  };
  return { ...folder, write, build };
}

describe('the native build', () => {
  it('compiles the sources of every folder but the tests, once', () => {
    using tree = project({ ...SOURCES, 'build/threaded/empty.cc': '' });
    expect(tree.build()).toEqual([
      'addon.cc',
      'link',
      'protocol/resp/parser.cc',
      'server/io/loop.cc',
      'store/index.cc',
    ]);
    tree.write(SOURCES);
    expect(tree.build()).toEqual([]);
  });

  it('recompiles only the sources that include a changed file, directly or through other headers', () => {
    using tree = project(SOURCES);
    tree.build();
    tree.write({ 'store/types.h': '// changed' });
    expect(tree.build()).toEqual(['link', 'protocol/resp/parser.cc', 'store/index.cc']);
    tree.write({ 'server/io/loop.cc': including('../../store/types.h') });
    expect(tree.build()).toEqual(['link', 'server/io/loop.cc']);
    tree.write({ 'server/io/types.h': '// included by nothing' });
    expect(tree.build()).toEqual([]);
    tree.write({ 'store/types.h': including('index.h') });
    expect(tree.build()).toEqual(['link', 'protocol/resp/parser.cc', 'server/io/loop.cc', 'store/index.cc']);
  });

  it('notices a removed header, object or source', () => {
    using tree = project(SOURCES);
    tree.build();
    rmSync(join(tree.path, 'native/server/io/types.h'));
    rmSync(join(tree.path, `native/build/release-${process.arch}/addon.o`));
    expect(tree.build()).toEqual(['addon.cc', 'link', 'server/io/loop.cc']);
    rmSync(join(tree.path, 'native/server/io/loop.cc'));
    expect(tree.build()).toEqual(['link']);
    expect(readFileSync(join(tree.path, 'native/build/henge.node'), 'utf8')).not.toContain('loop.o');
  });

  it('keeps the last addon while a source does not compile', () => {
    using tree = project(SOURCES);
    tree.build();
    tree.write({ 'store/index.cc': '#error broken' });
    expect(tree.build).toThrow('#error broken');
    expect(tree.build).toThrow('#error broken');
    tree.write(SOURCES);
    expect(tree.build()).toEqual([]);
  });

  it('builds in spite of a warning, which a strict build finds later without compiling', () => {
    using tree = project({ ...SOURCES, 'store/index.cc': '#warning' });
    expect(tree.build()).toContain('link');
    expect(() => tree.build('--strict')).toThrow('store/index.cc: warning: a newer one');
    expect(readFileSync(join(tree.path, 'made.log'), 'utf8')).toBe('');
    tree.write(SOURCES);
    expect(tree.build('--strict')).toEqual(['link', 'store/index.cc']);
  });

  it('precompiles the standard headers once, and only for many files', () => {
    const many = (text: string) => Object.fromEntries([...'abcdefgh'].map((name) => [`store/${name}.cc`, text]));
    using tree = project(SOURCES);
    expect(tree.build()).not.toContain('header');
    tree.write(many(''));
    expect(tree.build()).toContain('header');
    tree.write(many('// changed'));
    expect(tree.build()).not.toContain('header');
  });

  it('writes a compile command for every source and test, and only when they change', () => {
    using tree = project(SOURCES);
    tree.build();
    const path = join(tree.path, 'compile_commands.json');
    const entries = JSON.parse(readFileSync(path, 'utf8')) as { file: string; arguments: string[] }[];
    const commands = new Map(entries.map((entry) => [relative(join(tree.path, 'native'), entry.file), entry]));
    expect(new Set(commands.keys())).toEqual(new Set(Object.keys(SOURCES).filter((name) => name.endsWith('.cc'))));
    for (const entry of entries) expect(entry.arguments).toEqual(expect.arrayContaining(['-std=c++17', entry.file]));
    expect(commands.get('test/index_test.cc')?.arguments).toContain('-fexceptions');
    expect(commands.get('store/index.cc')?.arguments).not.toContain('-fexceptions');

    const written = statSync(path).ino;
    tree.build();
    expect(statSync(path).ino).toBe(written);
  });
});

describe('the check of the native layers', () => {
  function check(files: Files) {
    using tree = project(files);
    const words = [join(ROOT, 'scripts/native-layers.mjs'), join(tree.path, 'native')];
    const { status, stdout } = spawnSync(process.execPath, words, { encoding: 'utf8' });
    return { status, lines: stdout.split('\n').filter(Boolean) };
  }

  it('accepts includes of lower layers, and Node-API in the addon', () => {
    const peer = { 'protocol/henge/frame.h': '', 'protocol/peer/link.h': including('../henge/frame.h') };
    const addon = { 'addon.cc': `#include <node_api.h>\n${including('protocol/peer/link.h')}` };
    expect(check({ ...SOURCES, ...peer, ...addon })).toEqual({ status: 0, lines: [] });
  });

  it('refuses an include of a higher or a neighbouring layer', () => {
    const pairs = [
      ['commands', 'server/connections'],
      ['protocol/henge', 'protocol/peer'],
      ['protocol/peer', 'protocol/resp'],
      ['protocol/resp', 'protocol/henge'],
      ['server/io', 'test'],
      ['server/sessions', 'server/io'],
      ['store', 'replication'],
      ['test', 'addon'],
      ['tls', 'store'],
    ] as const;
    const files = pairs.flatMap(([from, to]) => [
      [`${from}/a.cc`, including(`${relative(from, to)}/b.h`)],
      [`${to}/b.h`, ''],
    ]);
    expect(check(Object.fromEntries(files))).toEqual({
      status: 1,
      lines: pairs.map(([from, to]) => `${from}/a.cc includes ${to}/b.h, but ${from}/ must not depend on ${to}/`),
    });
  });

  it('refuses cycles, Node-API outside the addon, missing headers and unknown folders', () => {
    const files = {
      'extra/a.cc': '',
      'server/io/a.cc': '#include <js_native_api.h>',
      'store/a.h': including('b.h'),
      'store/b.h': including('a.h', 'c.h'),
    };
    expect(check(files)).toEqual({
      status: 1,
      lines: [
        'extra/a.cc is in no layer; scripts/native-layers.mjs lists them',
        'server/io/a.cc includes js_native_api.h, but only addon/ may use Node-API',
        'store/b.h includes store/c.h, which does not exist',
        'includes form a cycle: store/a.h -> store/b.h -> store/a.h',
      ],
    });
  });
});
