/** The whole result of a suite: the figures, the machine, and the versions of all programs. */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describeMachine, type Machine } from '../../src/bench/report/machine.js';
import { ROOT } from '../paths.js';
import type { Figure } from './figure.js';

export { describeMachine };

export interface Report {
  readonly suite: string;
  /** ISO 8601, UTC. */
  readonly at: string;
  readonly machine: Machine;
  /** Versions of all programs, Node and Henge included. Programs that are not installed are left out. */
  readonly versions: Readonly<Record<string, string>>;
  readonly figures: readonly Figure[];
}

/** Version of an installed npm package; undefined if it is not installed. */
export function packageVersion(name: string): string | undefined {
  return versionIn(join(ROOT, 'node_modules', name, 'package.json'));
}

/** This project's version, with the commit if it is known. */
export function hengeVersion(): string {
  const version = versionIn(join(ROOT, 'package.json')) ?? 'unknown';
  try {
    const commit = execFileSync('git', ['describe', '--always', '--dirty'], {
      cwd: ROOT,
      stdio: ['ignore', 'pipe', 'ignore'],
      encoding: 'utf8',
    });
    return `${version} (${commit.trim()})`;
  } catch {
    return version; // not a git checkout: the package's version is all there is to say
  }
}

function versionIn(file: string): string | undefined {
  try {
    const { version } = JSON.parse(readFileSync(file, 'utf8')) as { version: string };
    return version;
  } catch {
    return undefined; // an absent peer is left out of the report, which the suite says
  }
}
