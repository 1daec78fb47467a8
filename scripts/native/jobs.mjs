/** Runs compilers and tests, as many at once as the machine has cores and memory for. */
import { spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import { availableParallelism, totalmem } from 'node:os';
import { ROOT } from './sources.mjs';

/** The largest unit takes a compiler about this much memory. */
const JOB_BYTES = 2 ** 30;
/** Compilers or tests at once. A container may have far less memory than the cores of its host suggest. */
const JOBS = Math.min(
  availableParallelism(),
  Math.ceil(Math.min(totalmem(), process.constrainedMemory() || Infinity) / JOB_BYTES),
);

export class BuildError extends Error {}

/** Work that waits for a permit, and how much is under way. */
const permits = { waiting: [], running: 0 };

/** Does the work once fewer than JOBS others are under way. */
export async function inTurn(work) {
  if (permits.running < JOBS) permits.running += 1;
  else await new Promise((start) => permits.waiting.push(start));
  try {
    return await work();
  } finally {
    const next = permits.waiting.shift();
    if (next === undefined) permits.running -= 1;
    else next();
  }
}

export function run(command, commandArguments, { cwd = ROOT, env = process.env } = {}) {
  return new Promise((resolve, reject) => {
    const child = spawn(command, commandArguments, { cwd, env, stdio: ['ignore', 'pipe', 'pipe'] });
    const output = [];
    child.stdout.on('data', (bytes) => output.push(bytes));
    child.stderr.on('data', (bytes) => output.push(bytes));
    // The search ends with EACCES if PATH has a folder that this user may not enter.
    child.on('error', (error) => reject(['ENOENT', 'EACCES'].includes(error.code) ? missing(command) : error));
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
