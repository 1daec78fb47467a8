/** The server programs of a suite. */
import { findProgram, HENGE, INSTALL, type Peer, type Program } from '../compare/contenders/index.js';
import type { Context } from '../suite.js';

/** The names that figures give the peers. */
const NAMES = { redis: 'redis-server', valkey: 'valkey-server', memcached: 'memcached' } as const;

export type ServerName = 'henge' | (typeof NAMES)[Peer];
export type Programs = ReadonlyMap<ServerName, Program>;

/** Henge, and then those of the peers that are installed. Notes the others as skipped. */
export function installedPrograms(context: Context, peers: readonly Peer[] = ['redis', 'memcached']): Programs {
  const programs = new Map<ServerName, Program>([['henge', HENGE]]);
  for (const peer of new Set(peers)) {
    const program = findProgram(peer);
    if (program === undefined) {
      context.note(`${NAMES[peer]} is not installed: skipped; ${INSTALL[peer]}`);
      continue;
    }
    context.version(NAMES[peer], program.version);
    programs.set(NAMES[peer], program);
  }
  return programs;
}

export function installedRedis(context: Context): Program | undefined {
  return installedPrograms(context, ['redis']).get(NAMES.redis);
}
