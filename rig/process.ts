/**
 * Starts and stops servers other than Henge's daemon, such as Redis, and observes any process from outside. CPU time
 * and memory come from /proc, so this works on Linux only, like Henge's daemon.
 */

import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { connect as openSocket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { atExit } from './exit.js';
import type { Host } from './network/host.js';
import { LOOPBACK } from './ports.js';

/** A server that does not listen after this time has failed to start. */
const START_MS_MAX = 20_000;
/** Time to end after SIGTERM, before SIGKILL. */
const STOP_MS_MAX = 5_000;
/** How much of a server's output is kept for the error message if it does not start. */
const OUTPUT_BYTES_MAX = 16_384;

export interface Target {
  readonly name: string;
  readonly host: string;
  readonly port: number;
  /** Process id of the server. Its workers are its children. */
  readonly pid: number;
  /** CPU time of the process and its living children, in seconds. */
  cpuSeconds(): number;
  /** Ids of the living child processes. */
  children(): number[];
  stop(): Promise<void>;
}

export interface Launch {
  readonly name: string;
  readonly command: string;
  readonly words: readonly string[];
  readonly port: number;
  /** The host that runs the server. Its `words` must make it listen there. */
  readonly host?: Host | undefined;
  /** Its working directory and all its environment variables; those of this process by default. */
  readonly folder?: string | undefined;
  readonly environment?: NodeJS.ProcessEnv | undefined;
}

export interface Launched extends Target {
  /** The end of what it has printed. */
  output(): string;
}

/** Starts a server and waits until it is ready. If it does not start, throws an error with the end of its output. */
export async function launch(order: Launch): Promise<Launched> {
  const { name, command, words, port, host, folder, environment } = order;
  const { ip, launcher } = host ?? { ip: LOOPBACK, launcher: [] };
  const [program = command, ...programWords] = [...launcher, command, ...words];
  const child = spawn(program, programWords, { stdio: ['ignore', 'pipe', 'pipe'], cwd: folder, env: environment });
  let output = '';
  for (const stream of [child.stdout, child.stderr]) {
    stream.on('data', (bytes: Buffer) => {
      output = `${output}${bytes}`.slice(-OUTPUT_BYTES_MAX);
    });
  }
  // Kills the server when the harness ends, even after an error.
  const kill = () => child.kill('SIGKILL');
  const forget = atExit(kill);
  const gone = new Promise<void>((resolve) => {
    child.once('error', (error) => {
      output += error.message;
      resolve();
    });
    child.once('exit', () => resolve());
  }).then(forget);

  if (!(await comesUp(child, ip, port)) || child.pid === undefined) {
    kill();
    throw new Error(`${name} did not come up on port ${port}:\n${output}`);
  }
  const { pid } = child;
  return {
    name,
    host: ip,
    port,
    pid,
    cpuSeconds: () => cpuSecondsOf(pid),
    children: () => descendants(pid),
    output: () => output,
    stop: async () => {
      child.kill('SIGTERM');
      const timer = setTimeout(kill, STOP_MS_MAX);
      await gone;
      clearTimeout(timer);
    },
  };
}

export function isInstalled(command: string): boolean {
  return versionOf(command) !== undefined;
}

/** The version that a command tells; undefined if it is not installed. */
export function versionOf(command: string): string | undefined {
  try {
    const told = execFileSync(command, ['--version'], { encoding: 'utf8', stdio: ['ignore', 'pipe', 'ignore'] });
    return /\d+(\.\d+)+/.exec(told)?.[0] ?? 'unknown';
  } catch {
    return undefined; // not installed, which the caller says
  }
}

async function comesUp(child: ChildProcess, host: string, port: number): Promise<boolean> {
  const deadline = performance.now() + START_MS_MAX;
  while (performance.now() < deadline && child.exitCode === null && child.signalCode === null) {
    if (await accepts(host, port)) return true;
    await sleep(20);
  }
  return false;
}

function accepts(host: string, port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = openSocket({ port, host });
    const finish = (isAccepted: boolean) => {
      socket.destroy();
      resolve(isAccepted);
    };
    socket.once('connect', () => finish(true));
    socket.once('error', () => finish(false));
  });
}

/** Ids of the children, their children, and so on. */
export function descendants(pid: number): number[] {
  const children = tasksOf(pid).flatMap((task) =>
    read(`/proc/${pid}/task/${task}/children`)
      .split(' ')
      .filter((word) => word !== '')
      .map(Number),
  );
  return children.flatMap((child) => [child, ...descendants(child)]);
}

/** Resolves when no thread of a process runs. After SIGSTOP they may go on for a while on a busy machine. */
export async function hasPaused(pid: number): Promise<void> {
  const runs = (task: string): boolean => /\) [RSD] /.test(read(`/proc/${pid}/task/${task}/stat`));
  while (tasksOf(pid).some(runs)) await sleep(5);
}

/** Pauses a process until SIGCONT. */
export function pause(pid: number): Promise<void> {
  process.kill(pid, 'SIGSTOP');
  return hasPaused(pid);
}

function tasksOf(pid: number): string[] {
  try {
    return readdirSync(`/proc/${pid}/task`);
  } catch {
    return []; // it has just ended
  }
}

/** Linux reports CPU time in hundredths of a second, whatever the kernel's tick is. */
const TICKS_PER_SECOND = 100;

/** CPU time of a process and its living descendants. */
export function cpuSecondsOf(pid: number): number {
  return sum([pid, ...descendants(pid)].map(ownCpuSeconds));
}

function ownCpuSeconds(pid: number): number {
  // The command's name, in brackets, may contain spaces. User and system time are the 12th and 13th words after it.
  const words = read(`/proc/${pid}/stat`)
    .replace(/^.*\) /s, '')
    .split(' ');
  const ticks = Number(words[11]) + Number(words[12]);
  return Number.isNaN(ticks) ? 0 : ticks / TICKS_PER_SECOND;
}

/** Proportional set size of one process. */
export function memoryBytesOf(pid: number): number {
  const kib = /^Pss:\s+(\d+) kB$/m.exec(read(`/proc/${pid}/smaps_rollup`))?.[1];
  return Number(kib ?? 0) * 1024;
}

/** Reads a file of /proc; empty if the process has just ended. */
function read(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return '';
  }
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, number) => total + number, 0);
}
