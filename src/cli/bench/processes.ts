/** Runs the generators of --processes, and makes them look like one. */
import { fork } from 'node:child_process';
import { mergeResults } from '../../bench/load/index.js';
import { Failure } from '../command.js';
import type { PassCounts } from './first-pass.js';
import { type Generator, type Round, type Setup, withGenerator } from './generator.js';
import type { Order, Reply } from './generator-process.js';
import { mergeUnstored, type Unstored } from './unstored.js';
import { mergeWritten, type Written } from './written.js';

/** No generator sends anything after this has settled. */
export async function withGenerators<T>(
  setup: Omit<Setup, 'index'>,
  signal: AbortSignal,
  work: (generator: Generator) => Promise<T>,
): Promise<T> {
  const { processes } = setup.job;
  if (processes === 1) return withGenerator({ ...setup, index: 0 }, signal, work);
  const children = Array.from({ length: processes }, () => new Child());
  const stop = () => {
    for (const child of children) child.send('stop');
  };
  // After a failure it waits for the others, so that no late reply is taken for that to the next order.
  const askAll = async <R>(orderOf: (index: number) => Order) => {
    const replies = children.map((child, index) => child.ask<R>(orderOf(index)));
    try {
      return await Promise.all(replies);
    } catch (error) {
      stop();
      await Promise.allSettled(replies);
      throw error;
    }
  };
  signal.addEventListener('abort', stop);
  try {
    if (signal.aborted) stop();
    const lengths = await askAll<number>((index) => ({ ...setup, index }));
    const requests = lengths.reduce((sum, length) => sum + length, 0);
    // The shares of a trace differ in length, and should end together.
    const shareOf = (index: number) => (requests > 0 ? (lengths[index] ?? 0) / requests : 1 / processes);
    return await work({
      requests,
      fill: () => askAll<Unstored>(() => 'fill').then(mergeUnstored),
      run: (loop) =>
        askAll<Round>((index) => ({ ...loop, rate: loop.rate && loop.rate * shareOf(index) })).then(merged),
      async written() {
        // A process that has died took its record with it.
        const parts = await askAll<Written | undefined>(() => 'written').catch(() => undefined);
        return parts?.every((part) => part !== undefined) ? mergeWritten(parts) : undefined;
      },
    });
  } finally {
    signal.removeEventListener('abort', stop);
    await Promise.all(children.map((child) => child.end()));
  }
}

function merged(rounds: readonly Round[]): Round {
  const sum = (field: keyof PassCounts) => rounds.reduce((total, { firstPass }) => total + firstPass[field], 0);
  return {
    result: mergeResults(
      rounds.map(({ result }) => result),
      'parallel',
    ),
    unstored: mergeUnstored(rounds.map(({ unstored }) => unstored)),
    isLast: rounds.every(({ isLast }) => isLast),
    firstPass: { requests: sum('requests'), hits: sum('hits'), misses: sum('misses') },
  };
}

class Child {
  readonly #process = fork(new URL('./generator-process.js', import.meta.url), {
    serialization: 'advanced',
    stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
  });
  readonly #ended = new Promise<Reply>((resolve) => {
    const end = (why: unknown) => resolve({ message: `A generator's process ended early (${why}).`, code: undefined });
    this.#process.on('exit', (status, signal) => end(signal ?? `status ${status}`)).on('error', end);
  });

  send(order: Order): void {
    // `#ended` reports a process that takes no more orders.
    this.#process.send(order, () => undefined);
  }

  async ask<T>(order: Order): Promise<T> {
    this.send(order);
    const reply = await Promise.race([
      new Promise<Reply>((resolve) => this.#process.once('message', resolve)),
      this.#ended,
    ]);
    if ('value' in reply) return reply.value as T;
    throw Object.assign(new Failure(reply.message), { code: reply.code });
  }

  async end(): Promise<void> {
    this.#process.kill('SIGKILL');
    await this.#ended;
  }
}
