/**
 * Writes that Redis or Redis Cluster confirms with `WAIT 1`, as a group commit.
 *
 * WAIT covers all earlier writes of its connection, and blocks the later commands. So the writes of one iteration of
 * the event loop share one WAIT in their pipeline, and the next iteration takes another connection. A cluster's client
 * cannot be told to do that, so these are plain connections to each master, beside the client that reads.
 */
import { slotOf } from '../../../src/ring/index.js';

export interface Waiting {
  /** Resolves to the number of replicas that have the connection's writes. */
  wait(replicas: number, timeoutMs: number): Promise<number>;
}

/** A master has the slots from `first` to `last`. */
export interface Master {
  readonly address: string;
  readonly first: number;
  readonly last: number;
}

export const WAIT_MS_MAX = 10_000;
/** One for each call in flight, so that no write finds them all blocked. */
const CONNECTIONS = 64;

interface Pool<Connection> extends Master {
  readonly lanes: readonly { readonly connection: Connection; waits: number }[];
  batch: Batch<Connection> | undefined;
  writes: number;
}

interface Batch<Connection> {
  readonly connection: Connection;
  readonly replicas: Promise<number>;
}

export class ReplicaWait<Connection extends Waiting> {
  private constructor(
    private readonly pools: readonly Pool<Connection>[],
    private readonly writesMax: number,
  ) {}

  /** A write fails at once if `writesMax` are open at its master. */
  static async open<Connection extends Waiting>(
    masters: readonly Master[],
    connect: (address: string) => Promise<Connection>,
    writesMax = Infinity,
  ): Promise<ReplicaWait<Connection>> {
    const length = Math.min(CONNECTIONS, writesMax);
    const pools = masters.map(async (master) => {
      const connections = await Promise.all(Array.from({ length }, () => connect(master.address)));
      const lanes = connections.map((connection) => ({ connection, waits: 0 }));
      return { ...master, lanes, batch: undefined, writes: 0 };
    });
    return new ReplicaWait(await Promise.all(pools), writesMax);
  }

  get connections(): Connection[] {
    return this.pools.flatMap(({ lanes }) => lanes.map(({ connection }) => connection));
  }

  /** Resolves to the result of `write` when the key's replica has it. */
  async run<T>(key: string, write: (connection: Connection) => Promise<T>): Promise<T> {
    const slot = slotOf(key);
    const pool = this.pools.find(({ first, last }) => slot >= first && slot <= last);
    if (pool === undefined) throw new Error(`no master has the slot ${slot}`);
    if (pool.writes >= this.writesMax) throw new Error(`${this.writesMax} writes are open at ${pool.address}`);
    pool.batch ??= openBatch(pool);
    pool.writes++;
    try {
      const [result, replicas] = await Promise.all([write(pool.batch.connection), pool.batch.replicas]);
      if (replicas < 1) throw new Error(`no replica confirmed a write within ${WAIT_MS_MAX} ms`);
      return result;
    } finally {
      pool.writes--;
    }
  }
}

function openBatch<Connection extends Waiting>(pool: Pool<Connection>): Batch<Connection> {
  const lane = pool.lanes.reduce((best, one) => (one.waits < best.waits ? one : best));
  lane.waits++;
  // This immediate precedes the one in which either client flushes, so the batch takes one socket write.
  const replicas = new Promise<number>((resolve) =>
    setImmediate(() => {
      pool.batch = undefined;
      resolve(lane.connection.wait(1, WAIT_MS_MAX).finally(() => lane.waits--));
    }),
  );
  return { connection: lane.connection, replicas };
}
