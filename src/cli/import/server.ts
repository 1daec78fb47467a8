/** One server of the source: its connections, and what it tells of its databases and of itself. */
import { Failure } from '../command.js';
import { type Access, type Address, textOf } from './address.js';
import type { Changes } from './changes.js';
import { Broken, Connection, Refused } from './connection.js';

/** Databases that are tried one by one if INFO is refused. */
const PROBED_DATABASES_MAX = 256;

export class Server {
  /** By database. */
  readonly #connections = new Map<number, Promise<Connection>>();
  #tracker: Promise<Connection> | undefined;
  #evictions: Promise<void> | undefined;
  #isClosed = false;

  constructor(
    readonly address: Address,
    private readonly access: Access,
    private readonly warn: (sentence: string) => void,
  ) {}

  /** Hot path. */
  connection(database = 0): Promise<Connection> {
    let connection = this.#connections.get(database);
    if (connection === undefined) {
      connection = this.#open(database);
      this.#connections.set(database, connection);
    }
    return connection;
  }

  /** Forgets connections that the server has closed for being idle. */
  async dropClosed(): Promise<void> {
    for (const [database, connection] of this.#connections) {
      if ((await connection).isClosed) this.#connections.delete(database);
    }
  }

  /** Resolves when `changes` has all that the server changed between the first call and this one. @throws Broken */
  async report(changes: Changes): Promise<void> {
    const isFirst = this.#tracker === undefined;
    this.#tracker ??= this.#open(0);
    const tracker = await this.#tracker;
    if (isFirst) await changes.listenTo(tracker);
    // Redis sends its messages at the end of an event-loop iteration, so the first reply may overtake some.
    await tracker.call('ping');
    await tracker.call('ping');
  }

  /** After `report`. Evictions share its connection, which keeps them in order. @throws Broken, Refused */
  async reportEvictions(changes: Changes): Promise<void> {
    this.#evictions ??= this.#tracker?.then((tracker) => changes.listenToEvictions(tracker));
    await this.#evictions;
  }

  /** A section of INFO; undefined if the server refuses it. */
  async info(section: string): Promise<string | undefined> {
    return (await (await this.connection()).callIfAllowed('info', section))?.toString();
  }

  /** @throws Broken if the server is a replica that does not hear its master */
  async checkLink(): Promise<void> {
    if (!(await this.info('replication'))?.includes('master_link_status:down')) return;
    throw new Broken(`The source at ${textOf(this.address)} is a replica that has lost its master.`);
  }

  /** How often SWAPDB has run, of which tracking says nothing. */
  async swaps(): Promise<string> {
    const statistics = await this.info('commandstats');
    if (statistics === undefined) this.warn('The source refuses INFO, so a SWAPDB there goes unnoticed.');
    return /^cmdstat_swapdb:calls=(\d+)/m.exec(statistics ?? '')?.[1] ?? '0';
  }

  /** The databases that have keys, with their sizes. */
  async databases(): Promise<[database: number, keys: number][]> {
    const keyspace = await this.info('keyspace');
    if (!keyspace?.includes('# Keyspace')) return this.#probeDatabases();
    return [...keyspace.matchAll(/^db(\d+):keys=(\d+)/gm)].map(([, id, keys]) => [Number(id), Number(keys)]);
  }

  /** @throws Failure if the server is a sentinel, which has no keys */
  async checkNoSentinel(): Promise<void> {
    const info = await this.info('sentinel');
    if (!info?.includes('sentinel_masters:')) return;
    const masters = [...info.matchAll(/name=([^,]*),.*address=([^,]*)/g)].map(([, name, at]) => `${name} is at ${at}`);
    const advice = `Give the URL of a master or of a replica${masters.length > 0 ? `: ${masters.join(', ')}` : ''}.`;
    throw new Failure(`The source at ${textOf(this.address)} is a sentinel, and has no keys. ${advice}`);
  }

  /** @throws Failure if the server is a Redis port of this cluster of Henge */
  async checkNotOf(clusterId: string | undefined): Promise<void> {
    const info = await this.info('server');
    if (!info?.includes('henge_version:')) return;
    const source = `The source at ${textOf(this.address)}`;
    if (info.includes(`henge_cluster:${clusterId}\r`)) {
      throw new Failure(`${source} is the Henge cluster that the import writes to. Give the URL of your Redis.`);
    }
    this.warn(`${source} is a node of Henge, not a Redis.`);
  }

  /** @throws Failure if the server lacks the database */
  async checkDatabase(database: number): Promise<void> {
    await this.connection(database).catch((error) => {
      if (!(error instanceof Refused && /DB index|cluster mode/.test(error.reply))) throw error;
      throw new Failure(`The source at ${textOf(this.address)} has no database ${database}: ${error.reply}`);
    });
  }

  close(): void {
    this.#isClosed = true;
    // A connection that failed to open has closed itself, and its user has got the error.
    for (const opened of [this.#tracker, ...this.#connections.values()]) {
      opened?.then((connection) => connection.close()).catch(() => {});
    }
  }

  /** Masters are asked side by side, so one may still be at work when the failure of another has closed them all. */
  async #open(database: number): Promise<Connection> {
    if (this.#isClosed) throw new Broken(`The connections to ${textOf(this.address)} were closed.`);
    return Connection.open(this.address, this.access, database);
  }

  /** Borrows the connection of database 0, which is idle between the rounds of an import. */
  async #probeDatabases(): Promise<[number, number][]> {
    const connection = await this.connection();
    const sizes = [Number(await connection.call('dbsize'))];
    try {
      while (sizes.length < PROBED_DATABASES_MAX) {
        await connection.call('select', String(sizes.length));
        sizes.push(Number(await connection.call('dbsize')));
      }
    } catch (error) {
      if (!(error instanceof Refused)) throw error;
      if (error.reply.startsWith('NOPERM')) {
        this.warn(`The source refuses INFO and SELECT, so databases from ${sizes.length} on are not copied.`);
      }
    }
    if (sizes.length > 1) await connection.call('select', '0');
    return [...sizes.entries()].filter(([, keys]) => keys > 0);
  }
}
