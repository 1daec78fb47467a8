/** A periodic timer that fires together with the others of its process. It does not keep the process running. */
import { untilBeat } from '../../cluster/index.js';
import { monotonicMs } from '../registry/clock.js';

export class Beat {
  #timer: NodeJS.Timeout;

  constructor(
    public periodMs: number,
    run: () => void,
  ) {
    const plan = (): NodeJS.Timeout =>
      setTimeout(
        () => {
          this.#timer = plan();
          run();
        },
        untilBeat(this.periodMs, monotonicMs()),
      ).unref();
    this.#timer = plan();
  }

  close(): void {
    clearTimeout(this.#timer);
  }
}
