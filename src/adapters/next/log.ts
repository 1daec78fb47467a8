/** Writes to the app's log, without repeating itself for each request. */
import { Warnings } from '../base/warnings.js';

const QUIET_MS = 60_000;

export class Log {
  readonly #toldAt = new Map<string, number>();
  #isTroubleTold = false;
  readonly warnings: Warnings = new Warnings('henge/next', (text, code) => {
    this.#isTroubleTold ||= code !== 'HENGE_UNSUPPORTED_VERSION';
    console.warn(text);
  });

  /** The cache works again. */
  recovered(): void {
    this.warnings.succeeded();
    if (this.#isTroubleTold) this.tell('the cache is back, and has every invalidation of this process.');
    this.#isTroubleTold = false;
  }

  tell(message: string): void {
    console.warn(`henge/next: ${message}`);
  }

  /** Writes the message unless one on the same topic was written within a minute. */
  tellRarely(topic: string, message: string): void {
    const now = performance.now();
    if (now - (this.#toldAt.get(topic) ?? -QUIET_MS) < QUIET_MS) return;
    this.#toldAt.set(topic, now);
    this.tell(message);
  }
}
