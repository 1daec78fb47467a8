/** Shows a run's progress on standard error: one line that is redrawn on a terminal, and plain lines in a pipe. */
import { printable } from '../../src/bench/report/index.js';

const REDRAW_MS = 500;
/** A pipe gets a line at most this often, and one at the start of each part. */
const LINE_MS_MIN = 5_000;
/** The expected durations weigh as much as this many measured seconds, so that a slow start does not set the pace. */
const TRUST_SECONDS = 60;
const CLEAR_LINE = '\r\x1b[K';

export interface Screen {
  readonly isTTY?: boolean;
  readonly columns?: number;
  write(text: string): unknown;
}

export class Progress {
  readonly #screen: Screen;
  readonly #now: () => number;
  /** The expected seconds of the parts that have not begun. */
  readonly #later: number[];
  readonly #expected: number;
  readonly #timer: NodeJS.Timeout | undefined;
  readonly #beganMs: number;
  #part = { seconds: 0, share: 0, sharedAtMs: 0 };
  #label = '';
  #printedAtMs = Number.NEGATIVE_INFINITY;
  #isClosed = false;

  constructor(seconds: readonly number[], screen: Screen = process.stderr, now = () => performance.now()) {
    this.#screen = screen;
    this.#now = now;
    this.#later = [...seconds];
    this.#expected = seconds.reduce((sum, part) => sum + part, 0);
    this.#beganMs = now();
    if (screen.isTTY) this.#timer = setInterval(() => this.#draw(), REDRAW_MS).unref();
  }

  beginPart(label: string): void {
    this.#part = { seconds: this.#later.shift() ?? 0, share: 0, sharedAtMs: this.#now() };
    this.#printedAtMs = Number.NEGATIVE_INFINITY;
    this.show(label);
  }

  show(label: string, share?: number): void {
    this.#label = printable(label);
    if (share !== undefined) this.#part = { ...this.#part, share, sharedAtMs: this.#now() };
    this.#draw();
  }

  /** Prints a line that stays. */
  note(line: string): void {
    if (!this.#isClosed) this.#screen.write(`${this.#screen.isTTY ? CLEAR_LINE : ''}# ${printable(line)}\n`);
  }

  /** Nothing is shown after this: an interrupted part fails in many ways, and none is news. */
  close(): void {
    clearInterval(this.#timer);
    if (this.#screen.isTTY && !this.#isClosed) this.#screen.write(CLEAR_LINE);
    this.#isClosed = true;
  }

  #draw(): void {
    if (this.#isClosed) return;
    const nowMs = this.#now();
    const line = `${clock((nowMs - this.#beganMs) / 1000)}, about ${clock(this.#secondsLeft())} left: ${this.#label}`;
    if (this.#screen.isTTY) {
      // A line that wraps cannot be redrawn.
      this.#screen.write(`${CLEAR_LINE}${line.slice(0, (this.#screen.columns || 80) - 1)}`);
    } else if (nowMs - this.#printedAtMs >= LINE_MS_MIN) {
      this.#printedAtMs = nowMs;
      this.note(line);
    }
  }

  /** The expected rest, at the pace of this machine so far. */
  #secondsLeft(): number {
    const { seconds, share, sharedAtMs } = this.#part;
    const rest = this.#later.reduce((sum, later) => sum + later, seconds * (1 - share));
    const pace = ((sharedAtMs - this.#beganMs) / 1000 + TRUST_SECONDS) / (this.#expected - rest + TRUST_SECONDS);
    const sinceShare = Math.min((this.#now() - sharedAtMs) / 1000, (seconds * (1 - share) * pace) / 2);
    return rest * pace - sinceShare;
  }
}

function clock(seconds: number): string {
  const whole = Math.round(seconds);
  return `${Math.floor(whole / 60)}:${String(whole % 60).padStart(2, '0')}`;
}
