/**
 * Keys that one writer each sets and deletes, and that everybody reads. When the outcome of a write is unsure, its key
 * is never written again, and a new key takes its place. So the judge always knows which values a read may return.
 */
import type { Random } from '../../simulation/world/random.js';
import { unevenBytes, unevenKey } from '../../support/uneven.js';
import type { Costs } from '../judge/costs.js';
import type { Finding, Level } from '../judge/history.js';
import { judgeRegister, type RegisterRead, type RegisterWrite } from '../judge/register.js';
import type { Caller } from './caller.js';
import { inBatches, type Part } from './part.js';

interface Register {
  readonly key: string;
  readonly writes: RegisterWrite[];
  readonly reads: RegisterRead[];
  isBeingWritten: boolean;
}

export interface RegisterOptions {
  readonly prefix: string;
  readonly level: Level;
  readonly keys: number;
  /** Size of each value. */
  readonly bytes: number;
  /** Values have mixed sizes, up to `bytes`. */
  readonly isMixed: boolean;
  /** Number of hash tags; 0: plain keys. */
  readonly tags: number;
}

const DELETES = 0.15;
/** The mix of read levels. */
const LEVELS = ['primary', 'primary', 'primary', 'nearest', 'quorum'] as const;
/** Attempts to pick a key that is not being written. */
const DRAWS_MAX = 20;

export class Registers implements Part {
  readonly #caller: Caller;
  readonly #random: Random;
  readonly #options: RegisterOptions;
  readonly #written: Register[];
  readonly #retired: Register[] = [];
  readonly #padding: string;
  #keysMade = 0;
  #writesMade = 0;

  constructor(caller: Caller, random: Random, options: RegisterOptions) {
    this.#caller = caller;
    this.#random = random;
    this.#options = options;
    this.#padding = 'x'.repeat(options.bytes);
    this.#written = Array.from({ length: options.keys }, () => this.#create());
  }

  fill(): Promise<void> {
    return inBatches([...this.#written], (register) => this.#set(register));
  }

  async read(): Promise<void> {
    await this.#read(this.#random.pick(this.#written), this.#random.pick(LEVELS), false);
  }

  async write(): Promise<void> {
    for (let draws = 0; draws < DRAWS_MAX; draws++) {
      const register = this.#random.pick(this.#written);
      if (register.isBeingWritten) continue;
      return this.#random.chance(DELETES) ? this.#delete(register) : this.#set(register);
    }
  }

  check(): Promise<void> {
    return inBatches([...this.#written, ...this.#retired], async (register) => {
      const levels = ['primary', 'quorum', 'nearest'] as const;
      await Promise.all(levels.map((level) => this.#read(register, level, true)));
    });
  }

  judge(costs: Costs): Finding[] {
    const { level } = this.#options;
    return [...this.#written, ...this.#retired].flatMap((each) => judgeRegister({ ...each, level }, costs) ?? []);
  }

  #create(): Register {
    const key = unevenKey(this.#options.prefix, this.#keysMade++, this.#options.tags);
    return { key, writes: [], reads: [], isBeingWritten: false };
  }

  #set(register: Register): Promise<void> {
    return this.#change(register, false, async (client, number, ack) => {
      const { bytes, isMixed } = this.#options;
      const padding = isMixed ? this.#padding.slice(0, unevenBytes(number, bytes)) : this.#padding;
      await client.set(register.key, `${register.key}|${number}|${padding}`, { ack });
    });
  }

  #delete(register: Register): Promise<void> {
    return this.#change(register, true, async (client, _, ack) => {
      await client.delete(register.key, { ack });
    });
  }

  async #change(
    register: Register,
    isDelete: boolean,
    run: (client: Parameters<Parameters<Caller['write']>[1]>[0], number: number, ack: Level) => Promise<void>,
  ): Promise<void> {
    const number = ++this.#writesMade;
    const { level } = this.#options;
    register.isBeingWritten = true;
    // Recorded when the write ends. Reads made meanwhile are judged later, when everything has ended.
    const { beganMs, endedMs, outcome } = await this.#caller.write(level, (client) => run(client, number, level));
    register.writes.push({ number, isDelete, beganMs, endedMs, outcome });
    register.isBeingWritten = false;
    if (outcome !== 'unsure') return;
    const place = this.#written.indexOf(register);
    if (place !== -1) this.#written[place] = this.#create();
    this.#retired.push(register);
  }

  async #read(register: Register, read: (typeof LEVELS)[number], isFinal: boolean): Promise<void> {
    const answer = await this.#caller.read(read, (client) => client.getEntry(register.key, { read }));
    if (answer.outcome !== 'ok') return;
    const found = numberOf(answer.value?.value, register.key);
    // Replicas may be a moment behind. So a `nearest` read must return the newest value only at the end; until then any
    // value that was written to the key will do.
    if (read === 'nearest' && !isFinal && typeof found !== 'string') return;
    const { beganMs, endedMs, value } = answer;
    // The answer for a missing key does not say whether a replica gave it.
    const isDegraded = value?.isDegraded ?? (read === 'primary' && !isFinal);
    register.reads.push({ beganMs, endedMs, found, level: read, isDegraded, isFinal });
  }
}

/** The number of the write that set this value; the value itself if no write of this key set it. */
function numberOf(value: unknown, key: string): RegisterRead['found'] {
  if (value === undefined) return undefined;
  const text = String(value);
  const number = Number(text.slice(key.length + 1, text.indexOf('|', key.length + 1)));
  return text.startsWith(`${key}|`) && Number.isInteger(number) ? number : `"${text.slice(0, 60)}"`;
}
