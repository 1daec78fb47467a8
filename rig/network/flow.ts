/** One direction of a proxied connection. It keeps the order of the bytes, and passes the end on after them. */
import type { Socket } from 'node:net';

/** `hold` keeps a chunk, and all behind it, until `release()`. */
export type Verdict = 'pass' | 'hold' | 'drop';

interface Rules {
  judge(bytes: Buffer): Verdict;
  /** Runs a function after the delay of this direction. */
  delay(run: () => void): void;
}

/** Like a TCP window, this slows the sender down. It allows 400 MB/s at a delay of 40 ms. */
const QUEUED_BYTES_MAX = 16 * 2 ** 20;

export class Flow {
  /** An entry without bytes is the end. */
  readonly #queue: { readonly bytes: Buffer | undefined; isDue: boolean; isHeld: boolean }[] = [];
  #queuedBytes = 0;
  #carries: 'all' | 'bytes' | 'nothing' = 'all';

  constructor(
    private readonly source: Socket,
    private readonly target: Socket,
    private readonly rules: Rules,
  ) {
    source.on('data', (bytes: Buffer) => this.#carries !== 'nothing' && this.#add(bytes, rules.judge(bytes)));
    source.on('close', () => this.#carries === 'all' && this.#add(undefined, 'pass'));
    target.on('drain', () => this.#flush()).on('close', () => this.#flush());
  }

  get isHeld(): boolean {
    return this.#queue.some(({ isHeld }) => isHeld);
  }

  release(): void {
    for (const entry of this.#queue) entry.isHeld = false;
    this.#flush();
  }

  /** From now on the target does not learn of the source's end. */
  restrict(carries: 'bytes' | 'nothing'): void {
    if (this.#carries !== 'nothing') this.#carries = carries;
  }

  #add(bytes: Buffer | undefined, verdict: Verdict): void {
    if (verdict === 'drop') return;
    const entry = { bytes, isDue: false, isHeld: verdict === 'hold' };
    this.#queue.push(entry);
    this.#queuedBytes += bytes?.length ?? 0;
    this.#throttle();
    this.rules.delay(() => {
      entry.isDue = true;
      this.#flush();
    });
  }

  #flush(): void {
    for (let entry = this.#queue[0]; entry?.isDue && !entry.isHeld; entry = this.#queue[0]) {
      this.#queue.shift();
      this.#queuedBytes -= entry.bytes?.length ?? 0;
      if (entry.bytes === undefined) this.target.destroySoon();
      else if (this.target.writable) this.target.write(entry.bytes);
    }
    this.#throttle();
  }

  #throttle(): void {
    if (this.target.writableNeedDrain || this.#queuedBytes > QUEUED_BYTES_MAX) this.source.pause();
    else this.source.resume();
  }
}
