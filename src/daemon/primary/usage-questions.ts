/** Asks workers for the node's usage (worker/own-usage.ts), and matches their responses to the questions. */
import type { Worker } from 'node:cluster';
import type { UsageReport } from '../../usage/report.js';
import type { ToWorker } from '../ipc/messages.js';

/** A worker that is silent for this long has died, or is about to be replaced. */
const RESPONSE_MS_MAX = 10_000;

export class UsageQuestions {
  readonly #waiting = new Map<number, (report: UsageReport | undefined) => void>();
  #lastId = 0;

  /** The workers are asked in turn. Resolves to undefined if there is none, or it does not respond. */
  async ask(workers: readonly Worker[], within: readonly string[]): Promise<UsageReport | undefined> {
    const id = ++this.#lastId;
    const worker = workers[id % workers.length];
    if (!worker?.isConnected()) return undefined;
    setTimeout(() => this.onResponse(id, undefined), RESPONSE_MS_MAX).unref();
    worker.send({ kind: 'usage', id, within } satisfies ToWorker);
    return new Promise((resolve) => this.#waiting.set(id, resolve));
  }

  onResponse(id: number, report: UsageReport | undefined): void {
    this.#waiting.get(id)?.(report);
    this.#waiting.delete(id);
  }
}
