/** How much of the log is kept: what followers still need, within the log's bound (docs/replication.md, rule 60). */
import { z } from 'zod';
import { type Follower, LogPosition } from '../cluster/index.js';
import { progressKey } from './keys.js';
import type { Head, Vault } from './vault.js';

export const Progress = z.object({ term: z.string(), kept: LogPosition, replayed: LogPosition });

export interface Standing {
  readonly id: string;
  /** Undefined: the follower has not said yet how far it has come. */
  readonly progress: z.infer<typeof Progress> | undefined;
  readonly silentMs: number | null;
}

export function readStandings(vault: Vault, followers: readonly Follower[]): Promise<Standing[]> {
  return Promise.all(
    followers.map(async ({ id, term }) => {
      const found = await vault.read(progressKey(id), Progress, false);
      const progress = found?.value?.term === term ? found.value : undefined;
      return { id, progress, silentMs: found?.ageMs ?? null };
    }),
  );
}

/**
 * The first position that is kept. A follower that needs more than the bound, or what is gone, holds nothing back: it
 * has a gap. One whose progress is unknown may need all.
 */
export function firstKept({ first, end }: Head, standings: readonly Standing[], bytesMax: number): LogPosition {
  return standings
    .map(({ progress }) => progress?.kept ?? first)
    .filter(({ number, offset }) => number >= first.number && end.offset - offset <= bytesMax)
    .reduce((oldest, one) => (one.number < oldest.number ? one : oldest), end);
}

/** Bytes of the log that a follower has not replayed. Null: unknown, or it has a gap. */
export function backlogOf(head: Head | undefined, { progress }: Standing): number | null {
  if (head === undefined || progress === undefined || progress.replayed.number < head.first.number) return null;
  return Math.max(0, head.end.offset - progress.replayed.offset);
}
