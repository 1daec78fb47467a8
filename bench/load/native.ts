/**
 * Runs the native load generator (bench/native) and types its output. Builds it first if it is missing or older than
 * its sources.
 */

import { execFile } from 'node:child_process';
import { mkdirSync, readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { ROOT } from '../../rig/paths.js';
import type { Histogram } from '../../src/bench/load/index.js';
import { loadCommand, type Place } from '../compare/contenders/index.js';
import { BUILD } from '../paths.js';

const run = promisify(execFile);
const PROGRAM = join(BUILD, 'loadgen');
/** The generator shares its TLS code with the nodes. */
const SOURCES = ['bench/native', 'native/tls'].map((folder) => join(ROOT, folder));
const FLAGS = ['-std=c++17', '-O2', '-Wall', '-Wextra', '-Wconversion', '-Werror'];
const DIALECTS = { henge: 'henge', redis: 'resp', valkey: 'resp', memcached: 'memcached' } as const;

export interface FillResult {
  readonly operations: number;
  readonly seconds: number;
  readonly failed: number;
}

/** The result of a load. Latencies are in microseconds. */
export interface LoadResult extends FillResult {
  /** Operations including the warm-up, for the server's CPU time per operation. */
  readonly operationsAll: number;
  readonly misses: number;
  /** Requests that got the response BUSY. They count as no operation. */
  readonly busy: number;
  readonly p50: number;
  readonly p90: number;
  readonly p99: number;
  readonly p999: number;
  readonly max: number;
  readonly histogram: Histogram;
}

export interface ReplayResult {
  readonly requests: number;
  readonly hits: number;
  readonly misses: number;
  /** Number of sets that the server refused. */
  readonly refused: number;
  /** The server's response to the last refused set. */
  readonly refusal: string;
  readonly seconds: number;
}

/** Options of the generator, named as in bench/native/main.cc. */
type Options = Readonly<Record<string, string | number>>;

/** The generator's name of a key (bench/native/load.cc). */
export const keyAt = (index: number): string => `key:${String(index).padStart(16, '0')}`;

/** Sets the keys 0 to `keys` - 1. */
export async function fill(target: Place, keys: number, more: Options = {}): Promise<void> {
  const { failed } = (await generate('fill', target, { keys, ...more })) as FillResult;
  if (failed > 0) throw new Error(`${failed} of ${keys} sets failed while ${target.product} was filled`);
}

export async function load(target: Place, options: Options): Promise<LoadResult> {
  const result = (await generate('load', target, options)) as LoadResult;
  if (result.failed > 0) throw new Error(`${result.failed} requests to ${target.product} got no or a wrong response`);
  return result;
}

export async function replay(target: Place, file: string): Promise<ReplayResult> {
  return (await generate('replay', target, { file })) as ReplayResult;
}

async function generate(action: string, target: Place, options: Options): Promise<unknown> {
  await build();
  const given = Object.entries(options).flatMap(([name, value]) => [`--${name}`, String(value)]);
  const place = ['--host', target.host, '--port', String(target.port)];
  const [program, ...words] = loadCommand([PROGRAM, action, DIALECTS[target.product], ...place, ...given]);
  // The TLS code finds OpenSSL only if it is loaded together with the program.
  const env = 'tls-cert' in options ? { ...process.env, LD_PRELOAD: 'libssl.so.3' } : process.env;
  const { stdout } = await run(program, words, { env });
  return JSON.parse(stdout);
}

async function build(): Promise<void> {
  const sources = SOURCES.flatMap((folder) => readdirSync(folder).map((name) => join(folder, name)));
  const newest = Math.max(...sources.map(modifiedAt));
  if (modifiedAt(PROGRAM) >= newest) return;
  mkdirSync(BUILD, { recursive: true });
  const files = sources.filter((path) => path.endsWith('.cc'));
  await run(process.env.CXX ?? 'g++', [...FLAGS, ...files, '-o', PROGRAM]);
}

/** Milliseconds since 1970; 0 if the file does not exist. */
function modifiedAt(path: string): number {
  return statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? 0;
}
