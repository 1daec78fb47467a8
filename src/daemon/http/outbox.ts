/**
 * Posts the messages of one turn of the event loop to another thread together. Waking a thread costs far more than a
 * small message, and requests that reach the thread together share one write to the node.
 */

/** More is posted at once: large values must not pile up, and gain nothing by waiting. */
const HELD_BYTES_MAX = 64 * 1_024;

export class Outbox<T> {
  #messages: T[] = [];
  #bytes = 0;

  constructor(private readonly port: { postMessage(messages: readonly T[]): void }) {}

  /** `bytes`: roughly the size of the message. */
  add(message: T, bytes: number): void {
    this.#messages.push(message);
    this.#bytes += bytes;
    if (this.#bytes > HELD_BYTES_MAX) this.#post();
    else if (this.#messages.length === 1) setImmediate(this.#post);
  }

  readonly #post = (): void => {
    const messages = this.#messages;
    if (messages.length === 0) return;
    this.#messages = [];
    this.#bytes = 0;
    this.port.postMessage(messages);
  };
}
