/** Keeps regular looks at files from blocking the event loop, and so the node's lease, while their disk hangs. */
import { stat } from 'node:fs/promises';

export class DiskGate {
  #isWaiting = false;

  constructor(private readonly paths: readonly (string | undefined)[]) {}

  /** Calls `look` once another thread has reached the files. Does nothing while an earlier call waits. */
  async pass(look: () => void): Promise<void> {
    if (this.#isWaiting) return;
    this.#isWaiting = true;
    // One by one, so that only one thread waits. The look itself reports a missing file.
    for (const path of this.paths) if (path !== undefined) await stat(path).catch(() => undefined);
    this.#isWaiting = false;
    look();
  }
}
