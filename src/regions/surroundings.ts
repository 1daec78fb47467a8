/** Time and chance for the relay's loops. */
import { clearTimeout, performance, setTimeout } from '../client/base/timers.js';
import { reasonOf } from '../protocol/index.js';

export const nowMs = (): number => performance.now();

export const freshId = (random: () => number): string =>
  [random(), random()]
    .map((part) =>
      Math.floor(part * 2 ** 32)
        .toString(16)
        .padStart(8, '0'),
    )
    .join('');

export const sleep = (ms: number): Promise<void> => new Promise((resolve) => void setTimeout(resolve, ms));

/** Lets one loop sleep until there is work. A ring while the loop works is not lost. */
export class Bell {
  #hasRung = false;
  #wake: (() => void) | undefined;

  ring(): void {
    this.#hasRung = true;
    this.#wake?.();
  }

  async wait(msMax: number): Promise<void> {
    if (!this.#hasRung) {
      let timer: NodeJS.Timeout | undefined;
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
        timer = setTimeout(resolve, msMax);
      });
      clearTimeout(timer);
      this.#wake = undefined;
    }
    this.#hasRung = false;
  }
}

/** Loops that end together. */
export class Loops {
  isClosed = false;

  /** Runs `step` again and again, with a pause after each run. `onError` gets what a step throws. */
  run(step: () => Promise<unknown>, pause: { ms: number; failedMs?: number }, onError: (error: unknown) => void): void {
    const loop = async (): Promise<void> => {
      while (!this.isClosed) {
        let { ms } = pause;
        try {
          await step();
        } catch (error) {
          if (!this.isClosed) onError(error);
          ms = pause.failedMs ?? ms;
        }
        if (ms > 0 && !this.isClosed) await sleep(ms);
      }
    };
    void loop();
  }
}

/** The present failures of some loops, for the operator. One that lasts less than a failover is not shown. */
export class Troubles {
  /** A loop notices a silent node only when its request's deadline has passed. */
  static readonly #UNNOTICED_MS = 2_000;
  readonly #byLoop = new Map<string, { readonly sinceMs: number; readonly message: string }>();

  note(loop: string, error: unknown): void {
    this.#byLoop.set(loop, { sinceMs: this.#byLoop.get(loop)?.sinceMs ?? nowMs(), message: reasonOf(error) });
  }

  end(loop: string): void {
    this.#byLoop.delete(loop);
  }

  lasting(failoverMs: number): string | undefined {
    const timeoutMs = failoverMs - Troubles.#UNNOTICED_MS;
    return [...this.#byLoop.values()].find(({ sinceMs }) => nowMs() - sinceMs >= timeoutMs)?.message;
  }
}
