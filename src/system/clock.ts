/** The monotonic clock, and periodic timers on it. */
import { untilBeat } from '../cluster/index.js';

/** A periodic timer that fires together with the others of its process. It does not keep the process running. */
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

/** The monotonic clock on which leases are judged: the same for all processes of a machine, unmoved by wall time. */
export const monotonicMs = (): number => Number(process.hrtime.bigint()) / 1e6;
