/** `henge lock`: runs a command under a lock, as flock(1) does on one machine, or shows who holds the lock. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { constants } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Command, Option } from 'commander';
import type { HeldLock, Henge, Keyspace } from '../client/index.js';
import { defaultLockTtlMs } from '../client/locks/options.js';
import { harmless, printableLine } from '../formats/printable.js';
import {
  clusterCommand,
  Failure,
  jsonOption,
  NOTHING,
  parseDuration,
  printResult,
  quietOption,
  UsageError,
  valueOption,
} from './command.js';
import { type KeyspaceOptions, withKeyspace } from './keyspace.js';
import { startWatchdog } from './watchdog.js';

interface LockOptions extends KeyspaceOptions {
  readonly ttl?: number;
  readonly wait?: number;
}

/** Windows has neither process groups nor /bin/sh. There, a child that is not detached ends with its parent. */
const IS_WINDOWS = process.platform === 'win32';
const PASSED_ON = ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGQUIT'] as const;
/** A lost lock passes on after a fifth of its time to live. The command has half of that before it is killed. */
const KILL_AFTER_SHARE = 0.1;
/** After a signal that was passed on, the command's children may outlive it by this long before they are killed. */
const CHILDREN_GRACE_MS = 10_000;
const CHILDREN_POLL_MS = 20;
/** Exit statuses as in a shell. */
const NOT_FOUND = 127;
const NOT_RUNNABLE = 126;
const SIGNALLED = 128;

function parseWait(text: string): number {
  if (/^infinity$/i.test(text)) return Number.POSITIVE_INFINITY;
  return /^0+(ms|s)?$/.test(text) ? 0 : parseDuration(text);
}

export function define(command: Command): void {
  const ttl = 'how long the lock outlives this process if it dies (default: three failovers, 15s or more)';
  command
    .argument('<name>')
    .argument('[command...]', 'what to run, after --; HENGE_LOCK_TOKEN has the fencing token')
    .addOption(valueOption('--ttl <duration>', ttl, parseDuration))
    .addOption(valueOption('--wait <duration>', 'fail after this long; 0: try once (default: no limit)', parseWait))
    .addOption(new Option('--namespace <name>', 'use the lock of this namespace; a:b is the namespace b within a'))
    .addOption(jsonOption())
    .addOption(quietOption());
  clusterCommand(command, lock, [
    'henge lock migrate -- npm run migrate # exits with the status of the command',
    'henge lock report --wait 0 -- ./report.sh # exits with status 1 if somebody has the lock',
    'henge lock migrate # shows the holder; exits with status 1 if there is none',
    'henge lock migrate --json # { "token", "client", "host", "pid", "ttlMs", "waiting" }',
  ]);
}

async function lock(name: string, words: readonly string[], options: LockOptions): Promise<void> {
  checkCommand(words);
  const [program, ...rest] = words;
  if (program === undefined) return withKeyspace(options, (keys) => show(keys, name, options));
  const { ttl, wait = Number.POSITIVE_INFINITY } = options;
  using cleanUp = new DisposableStack();
  process.exitCode = await withKeyspace(options, (keys) => {
    const early = new AbortController();
    let hasBegun = false;
    // From here until the client has closed, a signal without a handler could leave the lock held.
    cleanUp.use(onSignals((signal) => hasBegun || early.abort(signal)));
    const work = (held: HeldLock): Promise<number> => {
      hasBegun = true;
      return run(program, rest, held, (ttl ?? defaultLockTtlMs((keys.client as Henge).failoverMs)) * KILL_AFTER_SHARE);
    };
    return keys.withLock(name, work, { ttl, wait, signal: early.signal }).catch((error) => {
      if (early.signal.aborted) return statusAfter(early.signal.reason);
      throw options.quiet && error.code === 'LOCK_TIMEOUT' ? NOTHING : error;
    });
  });
}

const statusAfter = (signal: NodeJS.Signals): number => SIGNALLED + constants.signals[signal];

function onSignals(listener: (signal: NodeJS.Signals) => void): Disposable {
  for (const name of PASSED_ON) process.on(name, listener);
  return {
    [Symbol.dispose]() {
      for (const name of PASSED_ON) process.off(name, listener);
    },
  };
}

/** Commander drops the `--`, and takes every flag before it for one of `henge lock`. */
function checkCommand(words: readonly string[]): void {
  const at = process.argv.indexOf('--');
  const behind = at < 0 ? undefined : process.argv.length - at - 1;
  if (words.length > (behind ?? 0)) throw new UsageError('Put -- before the command: henge lock NAME -- COMMAND');
  if (behind === 0 || words[0] === '') throw new UsageError('The command after -- is empty.');
}

async function show(keys: Keyspace, name: string, options: LockOptions): Promise<void> {
  const holder = await keys.lockHolder(name);
  if (holder === undefined) throw options.quiet || options.json ? NOTHING : new Failure(`The lock '${name}' is free.`);
  const { token, client, host, pid, ttlMs, waiting } = holder;
  const lines = [
    `holder   ${client}, process ${pid} on ${host}`,
    `token    ${token}`,
    `expires  in ${ttlMs} ms, unless it is renewed`,
    `waiting  ${waiting}`,
  ];
  printResult(options, holder, lines.map(printableLine).join('\n'));
}

/** Resolves to the command's exit status. */
async function run(program: string, words: string[], { token, signal }: HeldLock, graceMs: number): Promise<number> {
  // In a process group of its own, the command's children can be ended too. But it would lose its terminal.
  const hasGroup = !IS_WINDOWS && process.stdin.isTTY !== true;
  const env = { ...process.env, HENGE_LOCK_TOKEN: token };
  using watchdog = IS_WINDOWS ? undefined : startWatchdog(graceMs);
  let isSignalled = false;
  const passOn = (name: NodeJS.Signals): void => {
    isSignalled = true;
    // A terminal sends the signals of its keys to the command too.
    if (hasGroup || name === 'SIGTERM') send(name);
  };
  using _passing = onSignals(passOn);
  const child = spawn(program, words, { stdio: 'inherit', detached: hasGroup, env });
  const target = hasGroup && child.pid !== undefined ? -child.pid : child.pid;
  if (target !== undefined) watchdog?.guard(target);
  /** False if no process is left. */
  const send = (name: NodeJS.Signals | 0): boolean => {
    try {
      return target !== undefined && process.kill(target, name);
    } catch {
      return false;
    }
  };
  let killer: NodeJS.Timeout | undefined;
  const end = (): void => {
    send('SIGTERM');
    killer = setTimeout(send, graceMs, 'SIGKILL');
  };
  signal.addEventListener('abort', end);
  try {
    const [status, killedBy] = (await once(child, 'exit')) as [number | null, NodeJS.Signals];
    if (hasGroup && (isSignalled || signal.aborted)) {
      const killAt = performance.now() + CHILDREN_GRACE_MS;
      while (!signal.aborted && performance.now() < killAt && send(0)) await sleep(CHILDREN_POLL_MS);
      send('SIGKILL');
    }
    return status ?? statusAfter(killedBy);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    process.stderr.write(
      harmless(`henge: ${program} ${code === 'ENOENT' ? 'was not found' : `cannot be run: ${code}`}.\n`),
    );
    return code === 'ENOENT' ? NOT_FOUND : NOT_RUNNABLE;
  } finally {
    clearTimeout(killer);
    signal.removeEventListener('abort', end);
  }
}
