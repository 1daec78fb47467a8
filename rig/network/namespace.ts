/**
 * A network namespace that cannot outlive this process. It has no name in /run/netns, so the kernel removes it with its
 * last process, and its keeper kills those.
 */
import { spawnSync } from 'node:child_process';
import { type Keeper, startKeeper } from './keeper.js';

/** A process may fork during a round, so the rounds go on until one finds nobody: for 10 s at most. */
const KEEP = `
  [ /proc/self -ef /proc/$$ ] || { echo '/proc belongs to another PID namespace' >&2; exit 1; }
  echo ready
  read -r _
  for round in $(seq 500); do
    found=
    for entry in /proc/[0-9]*; do
      [ $entry != /proc/$$ ] && [ $entry/ns/net -ef /proc/self/ns/net ] && found="$found \${entry#/proc/}"
    done
    [ -n "$found" ] || exit 0
    kill -KILL $found 2>/dev/null
    sleep 0.02
  done`;

export interface Namespace extends Keeper {
  readonly launcher: readonly string[];
}

export async function makeNamespace(): Promise<Namespace> {
  const keeper = await startKeeper('unshare', '--net', 'sh', '-c', KEEP);
  return { ...keeper, launcher: ['nsenter', `--net=/proc/${keeper.pid}/ns/net`] };
}

/** Runs a short command, and returns its output. */
export function run([command = '', ...words]: readonly string[], input?: string): string {
  const { status, stdout, stderr, error } = spawnSync(command, words, { encoding: 'utf8', input });
  if (status !== 0) throw new Error(`${[command, ...words].join(' ')}: ${stderr || error?.message}\n${input ?? ''}`);
  return stdout;
}

/** Runs commands of `ip` behind a launcher. */
export function configure(launcher: readonly string[], ...lines: readonly string[]): void {
  run([...launcher, 'ip', '-batch', '-'], `${lines.join('\n')}\n`);
}
