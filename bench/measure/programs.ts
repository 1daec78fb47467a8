/** The servers of suites that start them as `compare` does. */
import { findProgram, HENGE, type Program } from '../compare/contenders/index.js';
import type { Context } from '../suite.js';
import type { TargetName } from '../targets/targets.js';

const PEERS = [
  ['redis-server', 'redis'],
  ['memcached', 'memcached'],
] as const;

export type Programs = ReadonlyMap<TargetName, Program>;

/** Henge and the installed peers, by the names that the figures give them. Notes the others as skipped. */
export function installedPrograms(context: Context, products: readonly string[] = ['redis', 'memcached']): Programs {
  const programs = new Map<TargetName, Program>([['henge', HENGE]]);
  for (const [name, product] of PEERS) {
    if (!products.includes(product)) continue;
    const program = findProgram(product);
    if (program === undefined) {
      context.note(`${name} is not installed: skipped`);
      continue;
    }
    context.version(name, program.version);
    programs.set(name, program);
  }
  return programs;
}
