/**
 * Observes a change of members in the nodes' logs. It begins when an epoch with a list of next members is published,
 * and ends when that list has become the base.
 */

import type { Cluster } from '../../rig/cluster.js';
import { type LogLine, logged } from '../../rig/daemon.js';
import type { Henge } from '../../src/index.js';
import { keyOf, VALUE_BYTES } from '../load/items.js';

/** A change that takes longer is stuck. */
const CHANGE_MS_MAX = 60_000;
const KEYS_AT_ONCE = 20_000;

/** Stores `keys` items of 100 bytes. */
export async function fillItems(client: Henge, keys: number): Promise<void> {
  const value = 'v'.repeat(VALUE_BYTES);
  for (let from = 0; from < keys; from += KEYS_AT_ONCE) {
    const count = Math.min(KEYS_AT_ONCE, keys - from);
    await client.setMany(Array.from({ length: count }, (_, index) => [keyOf(from + index), value] as const));
  }
}

/** Waits for a change that begins after `sinceMs`. Resolves to the moment when it is seen. */
export function begun(cluster: Cluster, sinceMs: number): Promise<number> {
  return published(cluster, (line) => line.readAtMs >= sinceMs && line.next !== undefined);
}

/** Waits until these members are the base and no change is under way. Resolves to that moment. */
export function ended(cluster: Cluster, sinceMs: number, names: string, waitMs = CHANGE_MS_MAX): Promise<number> {
  const isBase = ({ base }: LogLine) => [...(base as string[])].sort().join('') === names;
  return published(cluster, (line) => line.readAtMs >= sinceMs && line.next === undefined && isBase(line), waitMs);
}

async function published(
  cluster: Cluster,
  isMeant: (line: LogLine) => boolean,
  waitMs = CHANGE_MS_MAX,
): Promise<number> {
  const isPublished = (line: LogLine) => line.event === 'publish' && isMeant(line);
  const line = await logged(cluster, isPublished, 0, waitMs);
  if (line !== undefined) return line.readAtMs;
  const lastWords = cluster.nodes.map(({ name, log }) => `${name}: ${JSON.stringify(log.at(-1))}`);
  throw new Error(`the change of members did not happen within ${waitMs} ms: ${lastWords.join('; ')}`);
}

const SENT_EVENTS: ReadonlySet<string> = new Set(['caught-up', 'catch-up-failed', 'pulled']);

/** The log lines about streams of items that nodes have sent since then. */
export const sentSince = ({ log }: Cluster, sinceMs: number): readonly LogLine[] =>
  log.filter(({ event, readAtMs }) => readAtMs >= sinceMs && SENT_EVENTS.has(event ?? ''));
