/**
 * One connection to a server of the source, on ioredis. It never reconnects or repeats a command by itself: after a
 * break the import must know that it may have missed changes.
 */
import { isIP } from 'node:net';
import { type ConnectionOptions, checkServerIdentity } from 'node:tls';
import { Command, Redis } from 'ioredis';
import { reasonOf } from '../../protocol/failure.js';
import { Failure } from '../command.js';
import { type Access, type Address, textOf } from './address.js';

export type Word = string | Buffer;

/** The source cannot be read now, and may be later. */
export class Broken extends Failure {}

/** The server has responded to a command with an error that waiting does not mend. */
export class Refused extends Failure {
  constructor(
    message: string,
    /** The server's words, which begin with a code such as NOPERM. */
    readonly reply: string,
  ) {
    super(message);
  }
}

const PASSING = /^(LOADING|BUSY|MASTERDOWN|CLUSTERDOWN|TRYAGAIN|ERR max number of clients)\b/;
/** How a TLS handshake with a plain server ends. */
const NO_HANDSHAKE =
  /ETIMEDOUT|ECONNRESET|did not answer|closed the connection|before secure TLS|wrong version|packet length/;
const UNTRUSTED = /self.signed certificate|unable to verify the first|unable to get local issuer/;
/** How a plain command to a TLS port ends. */
const NO_PLAIN_REPLY = /ECONNRESET|EPIPE|reset|closed the connection|not answer as a Redis/;
const TLS_HINT = 'Is this the port of your Redis? If it uses TLS, give rediss:// in place of redis://.';

/** The text of an error reply; empty for other errors. */
export const replyOf = (error: unknown): string =>
  error instanceof Error && error.name === 'ReplyError' ? error.message : '';

export class Connection {
  readonly #redis: Redis;
  /** Why the socket ended. ioredis tells commands only that it is closed. */
  #cause: Error | undefined;
  #isCorked = false;
  /** A `call` has got a reply, so the port speaks Redis' protocol. */
  #hasReplied = false;

  private constructor(
    readonly address: Address,
    private readonly access: Access,
  ) {
    this.#redis = new Redis({
      ...address,
      ...(access.tls && { tls: tlsFor([address], access) }),
      // ioredis drops the invalidation messages of RESP3.
      protocol: 2,
      lazyConnect: true,
      retryStrategy: null,
      enableReadyCheck: false,
      enableOfflineQueue: false,
      disableClientInfo: true,
      connectTimeout: access.timeoutMs,
      socketTimeout: access.timeoutMs,
      disconnectTimeout: 0,
    });
    this.#redis.on('error', (error: Error) => {
      this.#cause ??= error;
    });
  }

  /** @throws Broken, Refused */
  static async open(address: Address, access: Access, database = 0): Promise<Connection> {
    const connection = new Connection(address, access);
    try {
      await connection.#redis.connect().catch((error: Error) => {
        const { message } = connection.explain(error);
        if (UNTRUSTED.test(message)) throw new Broken(`${message} Give its authority with --source-tls-ca.`);
        const mayBePlain = access.tls !== undefined && NO_HANDSHAKE.test(message);
        throw new Broken(
          mayBePlain ? `${message} If it does not use TLS, give redis:// and no --source-tls-*.` : message,
        );
      });
      await connection.#signIn(access);
      if (!access.isAnonymous) {
        await connection.callIfAllowed('client', 'setname', 'henge-import');
        // Otherwise the source would take every key for recently used, and evict the wrong ones.
        await connection.callIfAllowed('client', 'no-touch', 'on');
      }
      if (database !== 0) await connection.call('select', String(database));
      return connection;
    } catch (error) {
      connection.close();
      throw connection.explain(error);
    }
  }

  /** A key in the slot of `name`. */
  probeKey(name: string): string {
    return this.access.probePrefix === undefined ? name : `${this.access.probePrefix}{${name}}`;
  }

  get isClosed(): boolean {
    return this.#redis.status === 'end';
  }

  /** Hot path. The commands of one tick go out in one write. Rejects with ioredis' errors: see `explain`. */
  send(name: string, words: Word[]): Promise<unknown> {
    if (!this.#isCorked) {
      const { stream } = this.#redis;
      this.#isCorked = true;
      stream.cork();
      process.nextTick(() => {
        this.#isCorked = false;
        stream.uncork();
      });
    }
    return this.#redis.sendCommand(new Command(name, words)) as Promise<unknown>;
  }

  /**
   * Sends commands that are encoded already, as Latin-1 strings. An error reply is an Error among the results.
   * Hot path: all commands share one entry of ioredis' queue, since a Command for each costs more than the rest of a
   * key's import.
   * @throws Broken
   */
  async pipeline(commands: readonly string[]): Promise<unknown[]> {
    const { stream, status, commandQueue } = this.#redis;
    const replies: unknown[] = [];
    const collect = (reply: unknown): void => void replies.push(reply);
    if (status !== 'ready' || !stream.writable) throw this.explain(new Error('Connection is closed'));
    const command = Object.assign(new Command('pipeline'), { resolve: collect, reject: collect });
    const item = { command, stream, select: 0 };
    for (let at = 1; at < commands.length; at++) commandQueue.push(item);
    // The last reply takes the usual way, with its timeout.
    const last = new Command('pipeline');
    last.toWritable = () => Buffer.from(commands.join(''), 'latin1');
    await (this.#redis.sendCommand(last) as Promise<unknown>).then(collect, (error) => {
      if (replyOf(error) === '') throw this.explain(error);
      collect(error);
    });
    return replies;
  }

  /** Strings of the reply are Buffers. @throws Broken, Refused */
  call(name: string, ...words: Word[]): Promise<unknown> {
    return this.send(name, words).then(
      (reply) => {
        this.#hasReplied = true;
        return reply;
      },
      (error) => {
        this.#hasReplied ||= replyOf(error) !== '';
        throw this.explain(error);
      },
    );
  }

  /** Undefined if the server refuses the command. @throws Broken; Refused if it wants a password */
  callIfAllowed(name: string, ...words: Word[]): Promise<unknown> {
    return this.call(name, ...words).catch((error) => {
      if (!(error instanceof Refused) || /^(NOAUTH|DENIED)/.test(error.reply)) throw error;
    });
  }

  /** `listener` gets the names of changed keys, or null after a flush. */
  onInvalidation(listener: (names: readonly Buffer[] | null) => void): void {
    this.#redis.on('messageBuffer', (_channel, names) => {
      // Anybody may publish a text to the same channel.
      if (names === null || Array.isArray(names)) listener(names);
    });
  }

  /** `listener` gets the keyspace notifications that were subscribed to by a pattern. */
  onKeyEvent(listener: (database: number, name: Buffer) => void): void {
    this.#redis.on('pmessageBuffer', (_pattern, channel, name) => listener(Number(/\d+/.exec(String(channel))), name));
  }

  explain(error: unknown): Failure {
    if (error instanceof Failure) return error;
    const [source, reply] = [`The source at ${textOf(this.address)}`, replyOf(error)];
    if (reply === '') {
      const reason = explainDriverError(this.#cause ?? (error as Error));
      const mayBeTls = !this.#hasReplied && this.access.tls === undefined && NO_PLAIN_REPLY.test(reason);
      return new Broken(`${source} cannot be read: ${reason}.${mayBeTls ? ` ${TLS_HINT}` : ''}`);
    }
    if (PASSING.test(reply)) return new Broken(`${source} is not ready: ${reply}`);
    if (reply.startsWith('NOAUTH')) {
      return new Refused(`${source} wants a password: put it into the variable HENGE_SOURCE_PASSWORD.`, reply);
    }
    const name = (error as { command?: { name: string } }).command?.name ?? 'a command';
    return new Refused(`${source} refuses ${name.toUpperCase()}: ${reply}`, reply);
  }

  close(): void {
    this.#redis.disconnect();
  }

  async #signIn({ user, password }: Access): Promise<void> {
    if (user === undefined && password === undefined) return;
    try {
      await this.send('auth', user === undefined ? [password ?? ''] : [user, password ?? '']);
    } catch (error) {
      const reply = replyOf(error);
      if (reply === '' || PASSING.test(reply)) throw error;
      if (/without any password configured|no password is set/.test(reply)) return;
      // The reply is left out, because that to an unknown command quotes its arguments.
      throw new Refused(`The source at ${textOf(this.address)} does not accept this user and password.`, '');
    }
  }
}

function explainDriverError(error: Error & { code?: string; reason?: string }): string {
  if (error.message.startsWith('Socket timeout')) return 'it did not answer within --source-timeout';
  if (/Unknown RESP type|Please report this/.test(error.message)) return 'it does not answer as a Redis does';
  if (/^Connection is closed|^Stream isn't writeable/.test(error.message)) return 'it closed the connection';
  if (error.code === 'ERR_TLS_CERT_ALTNAME_INVALID') {
    return `its certificate does not match its name (--source-tls-name sets that): ${error.reason}`;
  }
  return (error.reason ?? reasonOf(error)).replace(/[.:\s]+$/, '');
}

/** A cluster names its nodes by IP address, and their certificates often have only the host name of the URL. */
export function tlsFor(nodes: readonly Address[], { tls, address }: Access): ConnectionOptions {
  const names = tls?.servername === undefined ? [...nodes.map(({ host }) => host), address.host] : [tls.servername];
  return {
    ...tls,
    servername: names.find((name) => isIP(name) === 0),
    checkServerIdentity(_name, certificate) {
      const errors = names.map((name) => checkServerIdentity(name, certificate));
      return errors.includes(undefined) ? undefined : errors[0];
    },
  };
}
