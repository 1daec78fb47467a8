/** Counts a client's calls for dashboards: by method and outcome, with their durations. */

import type { Keyspace } from '../keyspace/keyspace.js';
import { errorTypeOf, type HengeCommand, watchCommands } from './commands.js';

/** Calls of one method with one outcome. */
export interface CallCounts {
  /** The name of the method. */
  readonly command: string;
  /** 'ok'; 'miss' for a read of one key that found nothing; or the code of the error. */
  readonly result: string;
  /** Number of these calls. */
  readonly count: number;
  /** Total duration of these calls. */
  readonly seconds: number;
  /** Number of calls that took at most `le` seconds. The last bucket includes all calls. */
  readonly buckets: readonly { readonly le: number; readonly count: number }[];
}

/** Upper bounds of the buckets, in seconds. */
const BOUNDS = [0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10];
const READS: ReadonlySet<string> = new Set(['get', 'getEntry', 'has', 'ttl', 'take']);

interface Row extends CallCounts {
  count: number;
  seconds: number;
  readonly buckets: readonly { readonly le: number; count: number }[];
}

/** Counts the calls of one client, from its construction until `stop`. */
export class CallMeter {
  readonly #rows = new Map<string, Row>();
  readonly stop: () => void;

  constructor(client: Keyspace) {
    this.stop = watchCommands((call, seconds) => {
      if (call.client === client) this.#count(call, seconds);
    });
  }

  get calls(): CallCounts[] {
    return structuredClone([...this.#rows.values()]);
  }

  #count(call: HengeCommand, seconds: number): void {
    const { command } = call;
    const result = resultOf(call);
    const id = `${command} ${result}`;
    const row = this.#rows.get(id) ?? { command, result, count: 0, seconds: 0, buckets: emptyBuckets() };
    this.#rows.set(id, row);
    row.count++;
    row.seconds += seconds;
    for (const bucket of row.buckets) if (seconds <= bucket.le) bucket.count++;
  }
}

const emptyBuckets = (): Row['buckets'] => [...BOUNDS, Infinity].map((le) => ({ le, count: 0 }));

function resultOf({ command, result, error }: HengeCommand): string {
  if (error !== undefined) return errorTypeOf(error);
  return READS.has(command) && (result === undefined || result === false) ? 'miss' : 'ok';
}
