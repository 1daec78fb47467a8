/**
 * A process with many callers of getOrSet that all ask for one key at once. Its loader takes as long as a slow query.
 */

import type { ChildProcess } from 'node:child_process';
import { setTimeout as pause } from 'node:timers/promises';
import { Henge } from '../../src/index.js';
import type { Context } from '../suite.js';
import { forkScript, responseOf, whenMain } from './child.js';

export const CALLERS = 200;
export const LOAD_MS = 200;

/** The results of one process's callers. */
export interface Asked {
  readonly failed: number;
  readonly slowestMs: number;
}

type ChildResponse = 'ready' | 'loading' | Asked;

export class AskingProcess {
  /** How often the loader ran. */
  loads = 0;
  #onResponse: (asked: Asked | undefined) => void = () => undefined;

  private constructor(private readonly child: ChildProcess) {
    child.on('message', (response: Exclude<ChildResponse, 'ready'>) => {
      if (response === 'loading') this.loads++;
      else this.#onResponse(response);
    });
    child.once('exit', () => this.#onResponse(undefined));
  }

  /** Starts a process. It ends with the suite at the latest. */
  static async start(context: Context, seeds: readonly string[]): Promise<AskingProcess> {
    const child = forkScript(context, 'load/asking-process', seeds.join());
    await responseOf(child);
    return new AskingProcess(child);
  }

  /** Resolves when all callers have a result, or to undefined if the process is killed before. */
  ask(key: string): Promise<Asked | undefined> {
    return new Promise((resolve) => {
      this.#onResponse = resolve;
      this.child.send(key);
    });
  }

  kill(): void {
    this.child.kill('SIGKILL');
  }
}

async function serve(seeds: string): Promise<void> {
  const client = await Henge.connect({ seeds });
  const tell = (response: ChildResponse) => process.send?.(response);
  const load = async (): Promise<string> => {
    tell('loading');
    await pause(LOAD_MS);
    return 'value';
  };
  process.on('message', async (key: string) => {
    const beganAtMs = performance.now();
    const asked = Array.from({ length: CALLERS }, () => client.getOrSet(key, load));
    const outcomes = await Promise.allSettled(asked);
    const failed = outcomes.filter(({ status }) => status === 'rejected').length;
    tell({ failed, slowestMs: performance.now() - beganAtMs });
  });
  tell('ready');
}

await whenMain(import.meta.url, serve);
