/**
 * Makes a source with an eviction policy announce its evictions. CLIENT TRACKING reports an eviction just like a
 * delete, and only a keyspace notification tells them apart. This is the one setting that an import changes at its
 * source, and it is set back at the end. An eviction without a notification counts as a delete.
 *
 * A killed import cannot set it back. So each change is first noted beside the state file, and the next run undoes it.
 */
import { readFileSync, rmSync } from 'node:fs';
import { z } from 'zod';
import { replaceFile } from '../../system/files.js';
import { Failure } from '../command.js';
import { type Access, type Address, textOf } from './address.js';
import type { Changes } from './changes.js';
import { type Connection, Refused } from './connection.js';
import { Server } from './server.js';

const SETTING = 'notify-keyspace-events';
const RISK = 'An eviction that is not announced counts as a logout, and ends the session in Henge too.';

const Change = z.object({
  address: z.object({ host: z.string(), port: z.int().min(1).max(65_535) }),
  before: z.string(),
  /** As the source spells it. Missing until the source has confirmed the change. */
  after: z.string().optional(),
});
type Change = z.infer<typeof Change>;

export class EvictionEvents {
  /** By address. */
  readonly #changed = new Map<string, Change>();
  readonly #refusing = new WeakSet<Server>();
  readonly #path: string;

  constructor(
    private readonly access: Access,
    statePath: string,
    private readonly warn: (sentence: string) => void,
  ) {
    this.#path = `${statePath}.notifications`;
    for (const change of this.#load()) this.#changed.set(textOf(change.address), change);
  }

  /** Called again and again, since another import may set the setting back. `memory`: INFO memory. @throws Broken */
  async ensure(server: Server, changes: Changes, memory = ''): Promise<void> {
    if (!/^maxmemory_policy:(allkeys|volatile)/m.test(memory) || this.#refusing.has(server)) return;
    if ((await server.info('replication'))?.includes('role:slave')) {
      return this.warn(`A replica does not announce its master's evictions, so follow the master. ${RISK}`);
    }
    try {
      await server.reportEvictions(changes);
      await this.#turnOn(await server.connection());
    } catch (error) {
      if (!(error instanceof Refused)) throw error;
      this.#refusing.add(server);
      const advice = `Make sure that its ${SETTING} has E and e, and that the user may PSUBSCRIBE.`;
      this.warn(`The source may evict keys. ${RISK} ${advice} ${error.message}`);
    }
  }

  /** Leaves a setting alone that somebody else has changed since. */
  async restore(): Promise<void> {
    for (const { address, before, after } of this.#changed.values()) {
      const server = new Server(address, this.access, this.warn);
      try {
        const connection = await server.connection();
        const flags = await flagsOf(connection);
        const isOwn = after === undefined ? announcesEvictions(flags) : flags === after;
        if (isOwn) await connection.call('config', 'set', SETTING, before);
        this.#note(address, undefined);
      } catch (error) {
        if (!(error instanceof Failure)) throw error;
        this.warn(`${SETTING} was not set back to '${before}'. ${error.message}`);
      } finally {
        server.close();
      }
    }
  }

  async #turnOn(connection: Connection): Promise<void> {
    const { address } = connection;
    const before = await flagsOf(connection);
    if (announcesEvictions(before)) return;
    this.#note(address, { address, before });
    await connection.call('config', 'set', SETTING, `${before}Ee`).catch((error: unknown) => {
      if (error instanceof Refused) this.#note(address, undefined);
      throw error;
    });
    this.warn(`To tell evictions from logouts, the import adds Ee to the source's ${SETTING} until it ends.`);
    this.#note(address, { address, before, after: await flagsOf(connection) });
  }

  #load(): Change[] {
    try {
      return z.array(Change).parse(JSON.parse(readFileSync(this.#path, 'utf8')));
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT') {
        this.warn(`${this.#path} cannot be read. Check the source's ${SETTING}, and delete that file.`);
      }
      return [];
    }
  }

  #note(address: Address, change: Change | undefined): void {
    if (change === undefined) this.#changed.delete(textOf(address));
    else this.#changed.set(textOf(address), change);
    try {
      if (this.#changed.size === 0) rmSync(this.#path, { force: true });
      else replaceFile(this.#path, JSON.stringify([...this.#changed.values()]));
    } catch (error) {
      this.warn(`If this import is killed, set the source's ${SETTING} back yourself. ${(error as Error).message}`);
    }
  }
}

const announcesEvictions = (flags: string): boolean => flags.includes('E') && /[eA]/.test(flags);

const flagsOf = async (connection: Connection): Promise<string> =>
  String(((await connection.call('config', 'get', SETTING)) as Buffer[])[1] ?? '');
