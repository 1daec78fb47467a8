/**
 * Builds and tests the native part with only a C++ compiler: no node-gyp, no make, no downloaded headers.
 *
 * Every .cc file below native/ is a source. Its object has a hash of the flags, the source and the headers that it
 * includes, directly or through others, and is rebuilt if the hash has changed. Files are written under a temporary
 * name and then renamed, so that parallel builds and running daemons never see half a file. Both commands also write
 * compile_commands.json, for clangd and other tools.
 *
 *   node scripts/native.mjs build           native/build/henge.node, if missing or out of date
 *   node scripts/native.mjs test [NAME...]  native/test/NAME_test.cc (default: all), under AddressSanitizer and UBSan
 *
 * Tests that start threads also run under ThreadSanitizer. `--sanitizer address` or `--sanitizer thread` runs only one
 * of the two kinds. With HENGE_RESULTS=FILE the totals are also written there.
 */
import { spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { mkdir, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { basename, dirname, join, relative } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { parseArgs } from 'node:util';

const ROOT = fileURLToPath(new URL('..', import.meta.url));
const NATIVE = join(ROOT, 'native');
const BUILD = join(NATIVE, 'build');
/** For this machine's processor, and for others Debian's cross compilers. */
const COMPILERS = {
  x64: 'x86_64-linux-gnu-g++',
  arm64: 'aarch64-linux-gnu-g++',
  [process.arch]: process.env.CXX ?? 'g++',
};
/** Compilers or tests at once: the smallest machine we build on has two cores, and each takes some 300 MB. */
const JOBS = 2;

const NODE_HEADERS = createRequire(import.meta.url)('node-api-headers').include_dir;
/** SSE4.2 and POPCNT on x86: every server since 2009 has them. Arm's baseline has what is used. */
const MACHINES = { x64: ['-march=x86-64-v2'] };
const COMMON = [
  '-std=c++17',
  '-pthread',
  '-Wall',
  '-Wextra',
  '-Wconversion',
  '-Werror',
  '-fno-exceptions',
  '-fno-rtti',
  '-DNAPI_VERSION=8',
  `-isystem${NODE_HEADERS}`,
];
/** The addon carries GCC's own libraries and names no C library, so it uses the one that Node has: glibc or musl. */
const PORTABLE_LINK = [
  '-shared',
  '-nodefaultlibs',
  '-Wl,-Bsymbolic,--gc-sections,--exclude-libs=ALL',
  ...['stdc++', 'gcc_eh', 'gcc'].map((name) => `-l:lib${name}.a`),
];
const SANITIZED = {
  compiler: COMPILERS[process.arch],
  folder: join(BUILD, 'sanitized'),
  compile: [
    ...COMMON,
    ...(MACHINES[process.arch] ?? []),
    '-O1',
    '-g1', // lines for the sanitizers' reports; variables would take the compiler half as long again
    '-fno-omit-frame-pointer',
    '-fsanitize=address,undefined',
    '-fno-sanitize=vptr', // needs RTTI
    '-fno-sanitize-recover=all',
  ],
  link: ['-pthread', '-fsanitize=address,undefined'],
};

/**
 * The tests' own files: a failed check leaves its test by an exception. They are hardly optimized, which would take the
 * compiler twice as long; the store that they test is.
 */
const TEST_FLAGS = ['-Og', '-fexceptions'];

/** ThreadSanitizer cannot be combined with AddressSanitizer. A race makes a program exit with 66. */
const THREADED = {
  compiler: COMPILERS[process.arch],
  folder: join(BUILD, 'threaded'),
  // -Wtsan objects to fences, which order the arena's memory between processes.
  compile: [...COMMON, ...(MACHINES[process.arch] ?? []), '-Og', '-g1', '-fsanitize=thread', '-Wno-tsan'],
  link: ['-pthread', '-fsanitize=thread'],
};
const STARTS_THREADS = /std::(thread|async)\b|henge::Loop\b/;
/** Older ThreadSanitizers fail where the kernel randomizes addresses widely. Containers may forbid turning that off. */
const THREADED_LAUNCHERS = [['setarch', '--addr-no-randomize'], []];

/** For tools built on Clang. Its -Wconversion includes -Wsign-conversion, which GCC's does not. */
const CLANG_FLAGS = ['-Wno-error', '-Wno-sign-conversion'];

/** Our own headers are included in quotes, by their path from the including file. */
const QUOTED_INCLUDE = /^[ \t]*#[ \t]*include[ \t]*"([^"]+)"/gm;

const USAGE = 'Usage: node scripts/native.mjs build | test [--sanitizer address|thread] [NAME...]';

export class BuildError extends Error {}

if (import.meta.url === pathToFileURL(process.argv[1] ?? '').href) {
  const [command, ...words] = process.argv.slice(2);
  try {
    if (command === 'build') await buildAddon();
    else if (command === 'test') process.exitCode = await testNative(readTestArguments(words));
    else throw new BuildError(USAGE);
  } catch (error) {
    if (!(error instanceof BuildError)) throw error;
    console.error(error.message);
    process.exitCode = 1;
  }
}

/** Builds native/build/henge.node where it is missing or stale. Says what it does only when it does something. */
export async function buildAddon() {
  const release = releaseFor(process.arch);
  await writeCompileCommands();
  await link(await compileAddon(release), join(BUILD, 'henge.node'), release);
}

/** Builds an addon to be published, for Linux on a processor of that name. Returns its path and who made it. */
export async function buildPortableAddon(arch) {
  const release = { ...releaseFor(arch), link: PORTABLE_LINK };
  const path = join(release.folder, 'henge.node');
  await link(await compileAddon(release), path, release);
  return { path, compiler: release.compiler };
}

function releaseFor(arch) {
  return {
    compiler: COMPILERS[arch],
    folder: join(BUILD, `release-${arch}`),
    compile: [...COMMON, ...(MACHINES[arch] ?? []), '-O2', '-fPIC', '-fvisibility=hidden'],
    link: ['-shared', '-pthread'],
  };
}

function compileAddon(release) {
  return compileAll([...sourcesOf('addon'), ...sourcesOf('core')], release);
}

function readTestArguments(args) {
  try {
    const options = { sanitizer: { type: 'string' } };
    const { values, positionals } = parseArgs({ args, options, allowPositionals: true });
    const { sanitizer } = values;
    if (![undefined, 'address', 'thread'].includes(sanitizer)) throw new Error(`There is no sanitizer '${sanitizer}'`);
    return { names: positionals, sanitizer };
  } catch (error) {
    throw new BuildError(`${error.message}\n${USAGE}`);
  }
}

/** Builds and runs the native tests; returns the exit status. */
async function testNative({ names, sanitizer }) {
  const tests = sourcesOf('test').filter((path) => path.endsWith('_test.cc'));
  const chosen = tests.filter((path) => names.length === 0 || names.includes(basename(path, '_test.cc')));
  if (chosen.length === 0) throw new BuildError(`No native test is called ${names.join(' or ')}`);
  await writeCompileCommands();

  // Not imported above: the server's package has this file alone, to build the addon.
  const { describeTotals, sumOf } = await import('./totals.mjs');
  const threaded = chosen.filter((path) => STARTS_THREADS.test(readFileSync(path, 'utf8')));
  if (sanitizer === 'thread' && threaded.length === 0) throw new BuildError('None of these tests starts a thread');
  const sum = sumOf([
    ...(sanitizer === 'thread' ? [] : await runTests(chosen, SANITIZED)),
    ...(sanitizer === 'address' ? [] : await runThreadedTests(threaded)),
  ]);
  if (process.env.HENGE_RESULTS) await writeFile(process.env.HENGE_RESULTS, JSON.stringify(sum));
  console.log(describeTotals(sum));
  return sum.failed === 0 ? 0 : 1;
}

/** Returns the totals of each program. `launcher` is a command that starts them. */
async function runTests(sources, variant, launcher = []) {
  const core = await compileAll(sourcesOf('core'), variant);
  const objects = await compileAll(sources, { ...variant, compile: [...variant.compile, ...TEST_FLAGS] });
  const results = [];
  await forEach(objects, async (object) => {
    const program = object.path.replace(/\.o$/, '');
    await link([...core, object], program, variant);
    results.push(await runTest(program, launcher));
  });
  return results;
}

/** Runs tests under ThreadSanitizer, or skips them if it cannot even run an empty program here. */
async function runThreadedTests(sources) {
  if (sources.length === 0) return [];
  const empty = join(THREADED.folder, 'empty');
  await mkdir(THREADED.folder, { recursive: true });
  await writeFile(`${empty}.cc`, 'int main() {}\n');
  let { status, output } = await run(THREADED.compiler, [`${empty}.cc`, ...THREADED.link, '-o', empty]);
  for (const launcher of status === 0 ? THREADED_LAUNCHERS : []) {
    ({ status, output } = await run('env', [...launcher, empty]));
    if (status === 0) return runTests(sources, THREADED, launcher);
  }
  const reason = `ThreadSanitizer does not run here: ${output.trim().split('\n')[0] || 'it crashes at its start'}`;
  return [{ passed: 0, failed: 0, skipped: sources.map(() => reason) }];
}

/** A test program ends with a line `N passed, N failed`; one that dies before it has failed once more than it said. */
async function runTest(program, launcher) {
  const [command, ...words] = [...launcher, program];
  const { status, output } = await run(command, words);
  console.log(`# ${relative(ROOT, program)}\n${output.trimEnd()}`);
  const counts = /(\d+) passed, (\d+) failed\s*$/.exec(output);
  if (counts === null) {
    console.log(`FAILED  it ended before its last test (${status === null ? 'by a signal' : `status ${status}`})`);
    return { passed: 0, failed: 1 };
  }
  const failed = Number(counts[2]);
  const skipped = [...output.matchAll(/^SKIPPED {2}.* {2}\((.*)\)$/gm)].map(([, reason]) => reason);
  return { passed: Number(counts[1]), failed: status !== 0 && failed === 0 ? 1 : failed, skipped };
}

/** The sources of one part: the addon, the tests, or the core that both are linked with. */
function sourcesOf(part) {
  const partOf = (path) => /^(addon|test)(\/|\.cc$)/.exec(relative(NATIVE, path))?.[1] ?? 'core';
  return codeFilesIn(NATIVE).filter((path) => path.endsWith('.cc') && partOf(path) === part);
}

/** All sources and headers below a folder, sorted. */
export function codeFilesIn(folder) {
  const below = (entry) => {
    const path = join(folder, entry.name);
    if (path === BUILD || entry.name.startsWith('.')) return [];
    if (entry.isDirectory()) return codeFilesIn(path);
    return /\.(cc|h)$/.test(path) ? [path] : [];
  };
  return readdirSync(folder, { withFileTypes: true }).flatMap(below).sort();
}

/** The paths of the headers that a file includes in quotes, whatever `#if` may stand around them. */
export function includesOf(path, text) {
  return Array.from(text.matchAll(QUOTED_INCLUDE), ([, name]) => join(dirname(path), name));
}

/** Leaves an unchanged file alone, because editors index everything again when it is written. */
async function writeCompileCommands() {
  const { compiler, compile } = releaseFor(process.arch);
  const entry = (flags) => (file) => ({
    directory: ROOT,
    file,
    arguments: [compiler, ...flags, ...CLANG_FLAGS, '-c', file],
  });
  const entries = [
    ...[...sourcesOf('addon'), ...sourcesOf('core')].map(entry(compile)),
    ...sourcesOf('test').map(entry([...SANITIZED.compile, ...TEST_FLAGS])),
  ];
  const text = `${JSON.stringify(entries, null, 2)}\n`;
  const path = join(ROOT, 'compile_commands.json');
  if ((await readFile(path, 'utf8').catch(() => '')) === text) return;
  const unfinished = `${path}.${process.pid}`;
  await writeFile(unfinished, text);
  await rename(unfinished, path);
}

/** Does the work for each item, JOBS at a time. */
async function forEach(items, work) {
  const waiting = [...items];
  const lane = async () => {
    for (let item = waiting.shift(); item !== undefined; item = waiting.shift()) await work(item);
  };
  await Promise.all(Array.from({ length: JOBS }, lane));
}

/** Compiles what is stale. Returns an object per source, with the hash of what it was made from. */
async function compileAll(sources, variant) {
  const files = describeFiles();
  const objects = await Promise.all(sources.map((source) => describeObject(source, variant, files)));
  const stale = objects.filter((object) => !object.isFresh);
  if (stale.length === 0) return objects;
  await run(variant.compiler, ['--version']); // throws one sentence when there is none, before anything else is said
  console.log(`compiling ${stale.length} of ${objects.length} files of native/ ...`);
  await forEach(stale, (object) => compile(object, variant));
  return objects;
}

/** The hash and the includes of each source and header, by its path. */
function describeFiles() {
  const describe = (path) => {
    const text = readFileSync(path, 'utf8');
    return [path, { hash: sha256(relative(NATIVE, path), text), includes: includesOf(path, text) }];
  };
  return new Map(codeFilesIn(NATIVE).map(describe));
}

async function describeObject(source, variant, files) {
  const path = join(variant.folder, relative(NATIVE, source).replace(/\.cc$/, '.o'));
  const inputs = new Set([source]);
  // The loop also visits what it adds. A missing header is left for the compiler to report.
  for (const input of inputs) for (const header of files.get(input)?.includes ?? []) inputs.add(header);
  const hashes = Array.from(inputs, (input) => files.get(input)?.hash ?? 'missing');
  const hash = sha256(variant.compiler, ...variant.compile, ...hashes);
  return { source, path, hash, isFresh: await isFresh(path, hash) };
}

async function compile({ source, path, hash }, variant) {
  await mkdir(dirname(path), { recursive: true });
  await produce(path, hash, variant.compiler, [...variant.compile, '-c', source]);
}

async function link(objects, target, variant) {
  const hash = sha256(...variant.link, ...objects.map((object) => object.hash));
  if (await isFresh(target, hash)) return;
  await produce(target, hash, variant.compiler, [...objects.map((object) => object.path), ...variant.link]);
}

/** Runs the compiler to make `path`, and records what it was made from. */
async function produce(path, hash, compiler, compilerArguments) {
  const unfinished = `${path}.${process.pid}`;
  const { status, output } = await run(compiler, [...compilerArguments, '-o', unfinished]);
  if (status !== 0) {
    await rm(unfinished, { force: true });
    throw new BuildError(output.trimEnd());
  }
  await rm(hashPath(path), { force: true });
  await rename(unfinished, path);
  await writeFile(hashPath(path), hash);
}

async function isFresh(path, hash) {
  const recorded = await readFile(hashPath(path), 'utf8').catch(() => '');
  return recorded === hash && existsSync(path);
}

function hashPath(path) {
  return `${path}.sha256`;
}

function sha256(...parts) {
  const hash = createHash('sha256');
  for (const part of parts) hash.update(part).update('\0');
  return hash.digest('hex');
}

function run(command, commandArguments) {
  return new Promise((resolve, reject) => {
    const child = spawn(command, commandArguments, { cwd: ROOT, stdio: ['ignore', 'pipe', 'pipe'] });
    const output = [];
    child.stdout.on('data', (bytes) => output.push(bytes));
    child.stderr.on('data', (bytes) => output.push(bytes));
    child.on('error', (error) => reject(error.code === 'ENOENT' ? missing(command) : error));
    child.on('close', (status) => resolve({ status, output: Buffer.concat(output).toString() }));
  });
}

function missing(command) {
  const debian = command === 'aarch64-linux-gnu-g++' ? 'g++-aarch64-linux-gnu' : 'g++ make';
  const others = { '/sbin/apk': 'apk add g++ linux-headers', '/usr/bin/dnf': 'dnf install gcc-c++' };
  const [, install = `on Debian: apt-get install ${debian}`] =
    Object.entries(others).find(([path]) => existsSync(path)) ?? [];
  return new BuildError(`The native store needs a C++ compiler, and ${command} was not found; ${install}`);
}
