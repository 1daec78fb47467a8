/** Writes to the app's log, without repeating itself for each request. */

const QUIET_MS = 60_000;

export class Log {
  readonly #toldAt = new Map<string, number>();

  tell(message: string): void {
    console.warn(`henge/next: ${message}`);
  }

  /** Writes the message unless one on the same topic was written within a minute. Returns whether it did. */
  tellRarely(topic: string, message: string): boolean {
    const now = performance.now();
    if (now - (this.#toldAt.get(topic) ?? -QUIET_MS) < QUIET_MS) return false;
    this.#toldAt.set(topic, now);
    this.tell(message);
    return true;
  }
}

export const reasonOf = (error: unknown): string => (error instanceof Error ? error.message : String(error));
