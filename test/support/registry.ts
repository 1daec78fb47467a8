/** Shared by the tests of registries: a process that holds a record, and a log of what a watch reports. */
import { type ChildProcessByStdio, spawn } from 'node:child_process';
import { once } from 'node:events';
import type { Readable, Writable } from 'node:stream';
import { fileURLToPath } from 'node:url';
import type { RecordKey, Registry, RegistryRecord, Revision } from '../../src/cluster/index.js';

const HOLDER = fileURLToPath(new URL('../../dist-test/test/programs/registry-holder.js', import.meta.url));

interface HolderLine {
  readonly event: 'held' | 'refused' | 'lost';
  readonly validUntilMs?: number;
}

export interface HolderOptions {
  readonly location: string;
  readonly key: RecordKey;
  readonly value: unknown;
  readonly ttlMs: number;
}

/** Another process that holds a record. It is killed at the end of the scope. */
export class Holder implements AsyncDisposable {
  readonly #child: ChildProcessByStdio<Writable, Readable, null>;
  readonly #lines: HolderLine[] = [];

  private constructor({ location, key, value, ttlMs }: HolderOptions) {
    const words = [HOLDER, location, key, JSON.stringify(value), String(ttlMs)];
    this.#child = spawn(process.execPath, words, { stdio: ['pipe', 'pipe', 'inherit'] });
    this.#child.stdout.setEncoding('utf8').on('data', (text: string) => {
      for (const line of text.split('\n')) if (line !== '') this.#lines.push(JSON.parse(line) as HolderLine);
    });
  }

  /** Resolves when the process holds the record. */
  static async start(options: HolderOptions): Promise<Holder> {
    const holder = new Holder(options);
    while (holder.#lines.length === 0) await sleep(10);
    if (holder.#lines[0]?.event !== 'held') throw new Error(`the holder was ${holder.#lines[0]?.event}`);
    return holder;
  }

  /** The line that the process printed when it lost its lease. */
  get loss(): HolderLine | undefined {
    return this.#lines.find(({ event }) => event === 'lost');
  }

  signal(signal: NodeJS.Signals): void {
    this.#child.kill(signal);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#child.exitCode !== null || this.#child.signalCode !== null) return;
    this.#child.kill('SIGKILL');
    await once(this.#child, 'exit');
  }
}

/** Records a watch's reports as `key=value` or `key gone`, and the latest record of each key. */
export function follow(registry: Registry, prefix: string) {
  const told: string[] = [];
  const revisions: Revision[] = [];
  registry.watch(prefix, (record: RegistryRecord) => {
    told.push(record.value === undefined ? `${record.key} gone` : `${record.key}=${JSON.stringify(record.value)}`);
    revisions.push(record.revision);
  });
  return { told, revisions };
}

export const sleep = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));
