/** The programs that these tests run. `npm test` installs them; a missing one skips its tests, or fails them in CI. */
import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { promisify } from 'node:util';
import { PYTHON } from '../../../rig/paths.js';
import { isInstalled } from '../../../rig/process.js';

export const EXPORTER = 'prometheus-redis-exporter';

export const hasRedisCli = needed(isInstalled('redis-cli'), 'redis-cli', 'apt-get install redis-tools');
export const hasExporter = needed(isInstalled(EXPORTER), 'redis_exporter', `apt-get install ${EXPORTER}`);
export const hasDjango = needed(existsSync(PYTHON), 'Django', 'npm test installs it with micromamba');

export function needed(isThere: boolean, name: string, advice: string): boolean {
  if (!isThere && process.env.CI === 'true') throw new Error(`CI needs ${name}: ${advice}`);
  if (!isThere) console.warn(`skipped: ${name} on the Redis port, because it is not installed (${advice})`);
  return isThere;
}

/** Runs a program to its end, and returns what it printed. @throws if it fails */
export async function outputOf(
  program: string,
  words: readonly string[],
  input = '',
  timeout = 50_000,
): Promise<string> {
  const running = promisify(execFile)(program, words, { timeout });
  // A program that does not read its input may end before it is written.
  running.child.stdin?.on('error', () => undefined).end(input);
  const { stdout, stderr } = await running;
  return stdout + stderr;
}
