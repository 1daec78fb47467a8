/** The node's memory, if there is none to take over from a dead daemon (orphans.ts). */
import { statfs } from 'node:fs/promises';
import { dirname } from 'node:path';
import type { BaseMember, TopologyRecord } from '../../cluster/index.js';
import { bytes } from '../../formats/wording.js';
import { loadAddon, type NativeArena } from '../../store/index.js';
import { type Config, ConfigError } from '../config/config.js';
import { arenaValueBytesMaxOf } from '../config/value-limit.js';
import type { Logger } from '../log/log.js';
import { startBytesOf } from './allocation.js';
import { withinMemoryLimit } from './memory-limit.js';
import { clearUnusableArena } from './unusable.js';

/** What the registry says of the node and its cluster (membership/join.ts). */
interface ArenaOwner {
  readonly self: BaseMember;
  readonly hashSeed: bigint;
  readonly rf: number;
  readonly topology: { readonly value: TopologyRecord };
  readonly memoryUsedAtMs: number;
  readonly incarnation: string;
}

/**
 * Makes a memory, or reads it from its file. A file of an older layout or of other sizes is copied into a new one.
 *
 * Does not use a memory of another cluster (unusable.ts says what becomes of it), or one with a later epoch than
 * the registry's. In the second case the registry was lost or restored while all nodes were down, and will use those
 * epoch numbers again. Also discards an old copy of the node's file: the other nodes believe that this memory has what
 * it acknowledged since. Works on another thread: the node must respond `/livez` and `/readyz` meanwhile.
 */
export async function openMemory(config: Config, membership: ArenaOwner, log: Logger): Promise<NativeArena> {
  const { self, hashSeed, rf, topology, memoryUsedAtMs, incarnation } = membership;
  const { current } = topology.value;
  const options = {
    bytes: config.memory,
    valueBytesMax: arenaValueBytesMaxOf(config),
    valueBytesUsual: config.maxValue,
    nodeName: config.name,
    nodeNumber: self.number,
    copiesMin: Math.max(rf, current.nextRf ?? 0),
    hashSeed,
    epochMax: current.epoch,
    usedAtMsMin: memoryUsedAtMs,
    ...(config.arena !== undefined && { file: config.arena }),
  };
  if (config.arena !== undefined) await clearUnusableArena({ ...options, file: config.arena, incarnation }, log);
  const startBytes = startBytesOf(config);
  const create = (copying: object) => loadAddon().createLater({ ...options, ...copying, startBytes });
  const arena = await withinMemoryLimit(config, log, create).catch((error) => explain(error, config));
  if (arena.migration !== undefined) {
    const { items, dropped } = arena.migration;
    const message = `arena migrated: ${items} items kept, ${dropped} dropped`;
    log[dropped > 0 ? 'warn' : 'info']({ event: 'arena-migrated', ...arena.migration }, message);
  }
  return arena;
}

async function explain(error: NodeJS.ErrnoException, { arena }: Config): Promise<never> {
  // A file that this version cannot read needs an operator: starting again would not help.
  if (error.code === 'NOT_AN_ARENA') throw new ConfigError(error.message);
  if (arena === undefined || !error.message.includes('no room')) throw error;
  const { blocks, bsize } = await statfs(dirname(arena)).catch(() => Promise.reject(error));
  const larger = arena.startsWith('/dev/shm/') ? "raise the container's --shm-size" : 'make room there';
  const size = `The file system of ${arena} has ${bytes(blocks * bsize)} in all`;
  error.message = `${error.message.replace(/\.$/, '')}. ${size}: lower --memory, or ${larger}.`;
  throw error;
}

/** Applies the settings that may differ between starts with the same arena, also to an adopted one. */
export function configured(arena: NativeArena, config: Config): NativeArena {
  arena.limitProtected(config.maxProtected ?? Math.floor(config.memory / 4));
  arena.limitSlow(Math.round(config.slowThreshold * 1_000));
  return arena;
}
