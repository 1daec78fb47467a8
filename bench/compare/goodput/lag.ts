/**
 * Measures replica lag from outside, so that no product reports its own. A probe sends a small write over every
 * replication link and waits for the replica: with `ack: 'all'` on Henge, and with WAIT on Redis. Probes have their own
 * connections, but their time includes a round trip over the same links.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { Routes } from '../../../src/client/routing/routes.js';
import { Henge } from '../../../src/index.js';
import { slotOf } from '../../../src/ring/index.js';
import { type Master, ReplicaWait, WAIT_MS_MAX } from '../contenders/replica-wait.js';
import type { Span } from './spans.js';

export interface TaggedMaster extends Master {
  /** A hash tag of one of its slots. */
  readonly tag: string;
}

type Write = (probe: number) => Promise<unknown>;

const INTERVAL_MS = 500;
const RETRY_MS = 25;
/** Three nodes have six replication links. So many tags miss one with a chance below one in a million. */
const TAGS_TRIED = 100;

/** Probes until the process ends. The list grows with each write. */
export async function watchLag(seeds: readonly string[], masters?: readonly TaggedMaster[]): Promise<readonly Span[]> {
  const writes = await (masters ? redisWrites(masters) : hengeWrites(seeds));
  // A probe that cannot work must fail the part, and not pass for lag.
  await Promise.all(writes.map((write) => write(0)));
  const spans: Span[] = [];
  const probe = async (write: Write): Promise<void> => {
    const span = { fromMs: performance.now(), toMs: Infinity };
    const number = spans.push(span);
    const untilMs = span.fromMs + WAIT_MS_MAX;
    while (performance.now() < untilMs) {
      try {
        await write(number);
        break;
      } catch {
        // A refusal confirms nothing, so the wait goes on.
        await sleep(RETRY_MS);
      }
    }
    span.toMs = Math.min(performance.now(), untilMs);
  };
  setInterval(() => Promise.all(writes.map(probe)), INTERVAL_MS);
  return spans;
}

async function hengeWrites(seeds: readonly string[]): Promise<Write[]> {
  const client = await Henge.connect({ seeds: [...seeds], ack: 'all', deadlineMs: WAIT_MS_MAX, hashTags: true });
  const routes = new Routes(await client.topology());
  const tags = Array.from({ length: TAGS_TRIED }, (_, number) => `{${number}}`);
  const byLink = new Map(tags.map((tag) => [routes.replicaSetOf(slotOf(Buffer.from(tag))).join(), tag]));
  // Each probe has its own key, since calls on one key may wait for each other.
  return [...byLink.values()].map((tag) => (probe) => client.set(`${tag}${probe}`, ''));
}

async function redisWrites(masters: readonly TaggedMaster[]): Promise<Write[]> {
  const { createClient } = await import('redis');
  const connect = (address: string) =>
    createClient({ url: `redis://${address}`, commandOptions: { timeout: 0 } }).connect();
  // WAIT blocks its connection, so each probe that can be under way needs one.
  const waits = await ReplicaWait.open(masters, connect, WAIT_MS_MAX / INTERVAL_MS + 1);
  return masters.map(
    ({ tag }) =>
      (probe) =>
        waits.run(tag, (redis) => redis.set(`${tag}${probe}`, '')),
  );
}
