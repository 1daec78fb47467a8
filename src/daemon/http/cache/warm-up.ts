/**
 * Lets V8 optimize the path of a request at its usual pace, while the first requests come in quick succession. A node
 * optimizes late otherwise (system/compiler.ts), and a request runs hundreds of small functions once each.
 */
import { optimizeAsUsual, optimizeLater } from '../../../system/compiler.js';

/** By then all of the path is compiled. */
const REQUESTS_MAX = 200_000;
/** The number of requests after which V8 optimizes at its usual pace for the next STEP_MS. */
const STEP_REQUESTS = 500;
const STEP_MS = 2_000;

export class WarmUp {
  #requests = 0;
  #timer: NodeJS.Timeout | undefined;

  noteRequest(): void {
    if (this.#requests === REQUESTS_MAX || ++this.#requests % STEP_REQUESTS !== 0) return;
    optimizeAsUsual();
    this.#timer = this.#timer?.refresh() ?? setTimeout(optimizeLater, STEP_MS).unref();
  }
}
