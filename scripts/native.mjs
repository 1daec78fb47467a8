/**
 * Builds the native part with only a C++ compiler: no node-gyp, no make, no downloaded headers. The server's package
 * has this script alone, so the build imports no other.
 *
 * Every .cc file below native/ is a source. Its object has a hash of the flags, the source and the headers that it
 * includes, directly or through others, and is rebuilt if the hash has changed. Files are written under a temporary
 * name and then renamed, so that parallel builds and running daemons never see half a file. Both commands also write
 * compile_commands.json, for clangd and other tools.
 *
 * A warning does not fail the build, because a user's compiler may be newer than ours. It is kept beside its object,
 * where `npm run check` finds it without compiling again.
 *
 *   node scripts/native.mjs build [--strict]   native/build/henge.node, if out of date; --strict fails on a warning
 *   node scripts/native.mjs test ...           the native tests; see native-tests.mjs
 */
import { spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { mkdir, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { availableParallelism, totalmem } from 'node:os';
import { dirname, join, relative } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';

const ROOT = fileURLToPath(new URL('..', import.meta.url));
const NATIVE = join(ROOT, 'native');
export const BUILD = join(NATIVE, 'build');
/** For this machine's processor, and for others Debian's cross compilers. */
const COMPILERS = {
  x64: 'x86_64-linux-gnu-g++',
  arm64: 'aarch64-linux-gnu-g++',
  [process.arch]: process.env.CXX ?? 'g++',
};
/** The largest unit of tests takes a compiler about this much memory; a file of the addon takes a third. */
const JOB_BYTES = 2 ** 30;
/** Compilers or tests at once. A container may have far less memory than the cores of its host suggest. */
const JOBS = Math.min(
  availableParallelism(),
  Math.ceil(Math.min(totalmem(), process.constrainedMemory() || Infinity) / JOB_BYTES),
);

const NODE_HEADERS = createRequire(import.meta.url)('node-api-headers').include_dir;
/** SSE4.2 and POPCNT on x86: every server since 2009 has them. Arm's baseline has what is used. */
const MACHINES = { x64: ['-march=x86-64-v2'] };
const COMMON = [
  '-std=c++17',
  '-pthread',
  '-Wall',
  '-Wextra',
  '-Wconversion',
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

/**
 * Every source is compiled with these headers, precompiled. Parsing them again for each file would take more than a
 * third of the build.
 */
const STANDARD_HEADERS = [
  ...['algorithm', 'array', 'atomic', 'bitset', 'charconv', 'cstddef', 'cstdint', 'cstring', 'deque', 'functional'],
  ...['list', 'map', 'memory', 'mutex', 'optional', 'set', 'string', 'string_view', 'unordered_map', 'utility'],
  'vector',
];
/** Precompiling takes as long as it saves on a few files. */
const PRECOMPILE_FROM_FILES = 6;
/** Without these, ccache does not cache what uses a precompiled header. Ours includes only the system's headers. */
const CCACHE_FLAGS = ['-fpch-preprocess'];
export const CCACHE_ENV = { CCACHE_SLOPPINESS: 'pch_defines,time_macros,include_file_mtime,include_file_ctime' };

/** For tools built on Clang. Its -Wconversion includes -Wsign-conversion, which GCC's does not. */
const CLANG_FLAGS = ['-Wno-sign-conversion'];

/** Our own headers are included in quotes, by their path from the including file. */
const QUOTED_INCLUDE = /^[ \t]*#[ \t]*include[ \t]*"([^"]+)"/gm;

export const USAGE =
  'Usage: node scripts/native.mjs build [--strict] | test [--sanitizer address|thread|none] [--except] [NAME...]';

export class BuildError extends Error {}

/** Work that waits for its turn, and how much is under way. */
const turns = { waiting: [], running: 0 };

// Not awaited: native-tests.mjs imports this module, and would wait for it forever.
if (import.meta.url === pathToFileURL(process.argv[1] ?? '').href) void main(process.argv.slice(2));

async function main([command, ...words]) {
  try {
    if (command === 'test') process.exitCode = await (await import('./native-tests.mjs')).testNative(words);
    else if (command === 'build' && words.every((word) => word === '--strict')) await buildAddon(words.length > 0);
    else throw new BuildError(USAGE);
  } catch (error) {
    if (!(error instanceof BuildError)) throw error;
    console.error(error.message);
    process.exitCode = 1;
  }
}

/** Builds native/build/henge.node where it is missing or stale. Says what it does only when it does something. */
async function buildAddon(isStrict) {
  const release = releaseFor(process.arch);
  await writeCompileCommands();
  const objects = await compileAddon(release);
  await link(objects, join(BUILD, 'henge.node'), release);
  if (!isStrict) return;
  const outputs = await Promise.all(objects.map(({ path }) => readFile(outputPath(path), 'utf8')));
  const warnings = outputs.filter((output) => output.includes('warning:'));
  if (warnings.length > 0) throw new BuildError(warnings.join('').trimEnd());
}

/** Builds an addon to be published, for Linux on a processor of that name. Returns its path and who made it. */
export async function buildPortableAddon(arch) {
  const release = { ...releaseFor(arch), link: PORTABLE_LINK };
  const path = join(release.folder, 'henge.node');
  await link(await compileAddon(release), path, release);
  return { path, compiler: release.compiler };
}

export function releaseFor(arch) {
  return variantOf(`release-${arch}`, ['-O2', '-fPIC', '-fvisibility=hidden'], ['-shared', '-pthread'], arch);
}

/** One way to build the sources, with a folder of its own for the objects. */
export function variantOf(name, compile, link, arch = process.arch) {
  const flags = [...COMMON, ...(MACHINES[arch] ?? []), ...compile];
  return { compiler: COMPILERS[arch], folder: join(BUILD, name), compile: flags, link };
}

function compileAddon(release) {
  return compileAll([...sourcesOf('addon'), ...sourcesOf('core')], release);
}

/** The sources of one part: the addon, the tests, or the core that both are linked with. */
export function sourcesOf(part) {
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
export async function writeCompileCommands() {
  const { compiler, compile } = releaseFor(process.arch);
  const entry = (flags) => (file) => ({
    directory: ROOT,
    file,
    arguments: [compiler, ...flags, ...CLANG_FLAGS, '-c', file],
  });
  const entries = [
    ...[...sourcesOf('addon'), ...sourcesOf('core')].map(entry(compile)),
    ...sourcesOf('test').map(entry([...compile, '-fexceptions'])),
  ];
  await writeIfChanged(join(ROOT, 'compile_commands.json'), `${JSON.stringify(entries, null, 2)}\n`);
}

export async function writeIfChanged(path, text) {
  if ((await readFile(path, 'utf8').catch(() => '')) === text) return;
  await mkdir(dirname(path), { recursive: true });
  const unfinished = `${path}.${process.pid}`;
  await writeFile(unfinished, text);
  await rename(unfinished, path);
}

/** Does the work once fewer than JOBS others are under way. */
export async function inTurn(work) {
  if (turns.running < JOBS) turns.running += 1;
  else await new Promise((start) => turns.waiting.push(start));
  try {
    return await work();
  } finally {
    const next = turns.waiting.shift();
    if (next === undefined) turns.running -= 1;
    else next();
  }
}

/** Compiles what is stale. Returns an object per source, with the hash of what it was made from. */
export async function compileAll(sources, variant) {
  const inputsOf = inputReader();
  const objects = await Promise.all(sources.map((source) => describeObject(source, variant, inputsOf(source))));
  const stale = objects.filter((object) => !object.isFresh);
  if (stale.length === 0) return objects;
  await run(variant.compiler, ['--version']); // throws one sentence when there is none, before anything else is said
  console.log(`compiling ${stale.length} of ${objects.length} files for ${relative(ROOT, variant.folder)} ...`);
  const flags = [...variant.compile, ...(await standardHeaders(variant, stale.length >= PRECOMPILE_FROM_FILES))];
  let hasFailed = false;
  const compile = async ({ source, path, hash }) => {
    if (hasFailed) return;
    await produce(path, hash, variant.compiler, [...flags, '-c', source]).catch((error) => {
      hasFailed = true;
      throw error;
    });
  };
  await Promise.all(stale.map((object) => inTurn(() => compile(object))));
  return objects;
}

/** The flags that include STANDARD_HEADERS. GCC reads them as text if it has no precompiled header that fits. */
export async function standardHeaders({ compiler, folder, compile }, isPrecompiled) {
  const header = join(folder, 'standard.h');
  const text = STANDARD_HEADERS.map((name) => `#include <${name}>\n`).join('');
  await writeIfChanged(header, text);
  const precompiled = `${header}.gch`;
  const hash = sha256(compiler, ...compile, text);
  if (!(await isFresh(precompiled, hash))) {
    const words = [...compile, '-x', 'c++-header', '-c', header];
    await (isPrecompiled
      ? inTurn(() => produce(precompiled, hash, compiler, words))
      : rm(precompiled, { force: true }));
  }
  return [...CCACHE_FLAGS, '-include', header];
}

/** Returns a function that lists a source and our headers that it includes, each as { path, text }. */
export function inputReader() {
  const files = new Map();
  const read = (path) => {
    // A missing header is left for the compiler to report.
    const text = existsSync(path) ? readFileSync(path, 'utf8') : 'missing';
    files.set(path, { path, text, hash: sha256(relative(NATIVE, path), text), includes: includesOf(path, text) });
    return files.get(path);
  };
  const describe = (path) => files.get(path) ?? read(path);
  return (source) => {
    const inputs = new Set([describe(source)]);
    // The loop also visits what it adds.
    for (const { includes } of inputs) for (const header of includes) inputs.add(describe(header));
    return [...inputs];
  };
}

async function describeObject(source, variant, inputs) {
  const name = relative(source.startsWith(BUILD) ? BUILD : NATIVE, source);
  const path = join(variant.folder, name.replace(/\.cc$/, '.o'));
  const hash = sha256(variant.compiler, ...variant.compile, ...STANDARD_HEADERS, ...inputs.map((input) => input.hash));
  return { source, path, hash, isFresh: await isFresh(path, hash) };
}

export async function link(objects, target, variant) {
  const hash = sha256(...variant.link, ...objects.map((object) => object.hash));
  if (await isFresh(target, hash)) return;
  await produce(target, hash, variant.compiler, [...objects.map((object) => object.path), ...variant.link]);
}

/** Runs the compiler to make `path`, and records what it was made from and what the compiler said. */
async function produce(path, hash, compiler, compilerArguments) {
  await mkdir(dirname(path), { recursive: true });
  const unfinished = `${path}.${process.pid}`;
  // In English, so that a warning can be told from a note.
  const env = { ...CCACHE_ENV, ...process.env, LC_ALL: 'C' };
  const { status, output } = await run(compiler, [...compilerArguments, '-o', unfinished], env);
  if (status !== 0) {
    await rm(unfinished, { force: true });
    throw new BuildError(output.trimEnd());
  }
  await rm(hashPath(path), { force: true });
  await rename(unfinished, path);
  process.stderr.write(output);
  await writeFile(outputPath(path), output);
  await writeFile(hashPath(path), hash);
}

async function isFresh(path, hash) {
  const recorded = await readFile(hashPath(path), 'utf8').catch(() => '');
  return recorded === hash && existsSync(path) && existsSync(outputPath(path));
}

function hashPath(path) {
  return `${path}.sha256`;
}

function outputPath(path) {
  return `${path}.log`;
}

function sha256(...parts) {
  const hash = createHash('sha256');
  for (const part of parts) hash.update(part).update('\0');
  return hash.digest('hex');
}

export function run(command, commandArguments, env = process.env) {
  return new Promise((resolve, reject) => {
    const child = spawn(command, commandArguments, { cwd: ROOT, env, stdio: ['ignore', 'pipe', 'pipe'] });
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
