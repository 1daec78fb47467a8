/**
 * Connects ioredis to the server of --against, and tells why a call failed.
 *
 * Neither setting of ioredis is fair to Redis. By default each call costs a system call, which lowers the throughput.
 * Auto-pipelining keeps one batch in flight, so a call waits for up to two round trips. Here the calls of one iteration
 * of the event loop go out in one write, and wait for no response. With 64 small calls in flight, a call then takes
 * 6 µs of CPU time, against 13 µs with auto-pipelining and 16 µs by default.
 */
import { Cluster, type Command, Redis } from 'ioredis';
import { Failure } from '../../command.js';
import { type Access, type Address, addressOf, textOf } from '../../import/address.js';
import { replyOf, tlsFor } from '../../import/connection.js';
import { Deadlines, failure } from './deadlines.js';

/** An entry of CLUSTER SLOTS: two slots, and then the nodes. */
type SlotRange = [first: number, last: number, ...nodes: [host: string | null, ...rest: unknown[]][]];

const RECONNECT_MS = 100;

export class Link {
  readonly redis: Redis | Cluster;
  /** ioredis reports these apart from the calls that they fail. */
  #connectionError: Error | undefined;
  #askingError: Error | undefined;

  private constructor(access: Access, masters: readonly Address[] | undefined) {
    // The ready checks need INFO, and the survey has done them.
    const shared = { lazyConnect: true, enableReadyCheck: false };
    const redisOptions = {
      ...shared,
      ...(access.tls && { tls: tlsFor(masters ?? [access.address], access) }),
      username: access.user,
      password: access.password,
      db: access.database ?? 0,
      disableClientInfo: true,
      // Proxies and old servers have no HELLO.
      protocol: 2 as const,
      maxRetriesPerRequest: 0,
      disconnectTimeout: 0,
    };
    const note = (error: Error | undefined) => {
      this.#connectionError = error;
    };
    if (masters === undefined) {
      this.redis = new Redis({ ...access.address, ...redisOptions, retryStrategy: () => RECONNECT_MS });
      this.redis.on('error', note).on('ready', () => note(undefined));
      batchWrites(this.redis);
      return;
    }
    // A redirect may have an empty host too.
    const natMap = (node: string) => addressOf(node, access.address);
    this.redis = new Cluster([...masters], { ...shared, redisOptions, natMap, slotsRefreshTimeout: access.timeoutMs });
    // A cluster's own error only sums up those of its nodes.
    this.redis.on('node error', note).on('error', () => undefined);
    this.redis.on('+node', (node: Redis) => {
      batchWrites(node);
      fillEmptyHosts(node, access.address.host);
      beforeSend(node, ({ name, promise }) => {
        // ioredis leaves this rejection unhandled, which would end the process.
        if (name === 'asking') promise.catch((error) => (this.#askingError ??= replyOf(error) ? error : undefined));
      });
    });
  }

  /** `masters` is for a Redis Cluster. @throws Failure */
  static async open(access: Access, masters: readonly Address[] | undefined): Promise<Link> {
    const link = new Link(access, masters);
    using connecting = new Deadlines(access.timeoutMs, link.explain);
    try {
      await connecting.run(() => link.redis.connect());
      return link;
    } catch (error) {
      link.redis.disconnect();
      const hint = masters ? ' It needs CLUSTER SLOTS.' : '';
      throw new Failure(`ioredis cannot connect to ${textOf(access.address)}: ${(error as Error).message}.${hint}`);
    }
  }

  /** Keeps a server's refusal as it is, and gives other errors the code that Henge's client has for them. */
  readonly explain = (error: Error): Error => {
    if (replyOf(error) !== '' || error instanceof SyntaxError) return error;
    if (error.message.startsWith('Too many Cluster redirections'))
      return this.#askingError ?? failure('UNREACHABLE', error.message);
    const cause = this.#connectionError?.message;
    return failure('UNREACHABLE', cause ? `the connection failed: ${cause}` : 'the connection failed');
  };
}

function beforeSend(node: Redis, listener: (command: Command) => void): void {
  const send = node.sendCommand.bind(node);
  node.sendCommand = (command, stream) => {
    listener(command);
    return send(command, stream);
  };
}

/** Hot path: one closure and one write for each iteration of the event loop. */
function batchWrites(node: Redis): void {
  beforeSend(node, () => {
    // There is no socket until the first command has begun to connect.
    const socket: Redis['stream'] | undefined = node.stream;
    if (socket?.writableCorked !== 0) return;
    socket.cork();
    setImmediate(() => socket.uncork());
  });
}

/**
 * A node without a host in CLUSTER SLOTS is at the host that the client has used, but ioredis skips it. It asks on a
 * duplicate of a node's connection.
 */
function fillEmptyHosts(node: Redis, host: string): void {
  const duplicate = node.duplicate.bind(node);
  node.duplicate = ((options) => {
    const copy = duplicate(options) as Redis;
    beforeSend(copy, (command) => {
      if (command.name !== 'cluster') return;
      const transform = command.transformReply.bind(command);
      command.transformReply = (reply) => {
        const ranges = transform(reply);
        for (const [, , ...nodes] of ranges as unknown as SlotRange[]) for (const listed of nodes) listed[0] ||= host;
        return ranges;
      };
    });
    return copy;
  }) as Redis['duplicate'];
}
