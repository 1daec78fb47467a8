/** Items that keep the nodes' memories full. Each is read once, so that it competes with items that are in use. */
import type { Finding } from '../judge/history.js';
import type { Caller } from './caller.js';
import type { Part } from './part.js';

export class Fillers implements Part {
  readonly #value: Buffer;
  #written = 0;

  constructor(
    private readonly caller: Caller,
    private readonly options: { readonly prefix: string; readonly bytes: number },
  ) {
    this.#value = Buffer.alloc(options.bytes);
  }

  async fill(): Promise<void> {}

  async write(): Promise<void> {
    const key = `${this.options.prefix}:${this.#written++}`;
    await this.caller.write('one', (client) => client.set(key, this.#value));
  }

  async read(): Promise<void> {
    await this.caller.read('primary', (client) => client.has(`${this.options.prefix}:${this.#written - 1}`));
  }

  async check(): Promise<void> {}

  /** A full cache may forget any item. */
  judge(): Finding[] {
    return [];
  }
}
