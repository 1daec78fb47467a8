/** Reads the settings from environment variables. */
import { readFileSync } from 'node:fs';
import { Henge, type Keyspace } from '../../index.js';
import { reasonOf } from '../../protocol/failure.js';
import type { Log } from './log.js';

/** A render blocks the event loop, and an entry may have many megabytes: the client's default is too short. */
const DEADLINE_MS = 2_000;

/** Tells the app's part of one cluster from any other. It has no password, which may change. */
export function placeOfApp(): string {
  const { HENGE_URL, HENGE_SEEDS, HENGE_NAMESPACE } = process.env;
  return `${(HENGE_URL || HENGE_SEEDS)?.replace(/^.*(@|\/\/)/, '')} ${HENGE_NAMESPACE || 'next'}`;
}

/** The app's part of the cluster. Undefined: the settings are missing or wrong, which is logged. */
export function connect(log: Log): Keyspace | undefined {
  const { HENGE_URL, HENGE_SEEDS, HENGE_NAMESPACE, HENGE_USER, HENGE_PASSWORD, HENGE_TLS_CA } = process.env;
  const [variable, seeds] = HENGE_URL ? ['HENGE_URL', HENGE_URL] : ['HENGE_SEEDS', HENGE_SEEDS];
  if (!seeds) {
    log.tell(`beyond this process nothing is cached. Set HENGE_URL (henge://10.0.0.1:7411) or HENGE_SEEDS.`);
    return undefined;
  }
  try {
    const client = new Henge({
      seeds,
      user: HENGE_USER || undefined,
      password: HENGE_PASSWORD || undefined,
      tls: HENGE_TLS_CA ? { ca: readFileSync(HENGE_TLS_CA) } : undefined,
      name: `next-${process.pid}`,
      deadlineMs: DEADLINE_MS,
      // A page holds its text several times. Brotli's window is large enough to find the copies.
      compression: 'brotli',
      largeValues: true,
    });
    return client.namespace(HENGE_NAMESPACE || 'next');
  } catch (error) {
    const others = Object.entries({ HENGE_USER, HENGE_PASSWORD, HENGE_TLS_CA }).filter(([, value]) => value);
    const suspects = [variable, ...others.map(([name]) => name)].join(' or ');
    log.tell(`${suspects} is wrong: ${reasonOf(error)}. This instance caches in its own memory instead.`);
    return undefined;
  }
}
