/** Reads the settings from environment variables. */
import { Henge, type Keyspace } from '../../index.js';
import { reasonOf } from '../../protocol/failure.js';
import { readPem, readVariables, VARIABLES, withVariables } from '../../system/environment.js';
import type { Log } from './log.js';

/** A render blocks the event loop, and an entry may have many megabytes: the client's default is too short. */
const DEADLINE_MS = 2_000;

const namespaceOfApp = (): string => process.env.HENGE_NAMESPACE || 'next';

/** Tells the app's part of one cluster from any other. It has no password, which may change. */
export function placeOfApp(): string {
  const { url, seeds } = readVariables();
  return `${(url ?? seeds)?.replace(/^.*(@|\/\/)/, '')} ${namespaceOfApp()}`;
}

/** The app's part of the cluster. Undefined: the settings are missing or wrong, which is logged. */
export function connect(log: Log): Keyspace | undefined {
  const variables = readVariables();
  if ((variables.url ?? variables.seeds) === undefined) {
    log.tell(`beyond this process nothing is cached. Set HENGE_URL (henge://10.0.0.1:7411) or HENGE_SEEDS.`);
    return undefined;
  }
  try {
    // This adapter has always read the authority, and never connects without it.
    if (variables.tlsCa !== undefined) readPem(variables.tlsCa);
    const options = withVariables({
      name: `next-${process.pid}`,
      deadlineMs: DEADLINE_MS,
      // A page holds its text several times. Brotli's window is large enough to find the copies.
      compression: 'brotli',
      largeValues: true,
    });
    return new Henge(options).namespace(namespaceOfApp());
  } catch (error) {
    const suspects = Object.entries(VARIABLES)
      .flatMap(([name, variable]) => (variables[name as keyof typeof VARIABLES] ? variable : []))
      .join(' or ');
    log.tell(`${suspects} is wrong: ${reasonOf(error)}. This instance caches in its own memory instead.`);
    return undefined;
  }
}
