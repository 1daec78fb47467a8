/**
 * Decides over several runs which excesses are regressions. Pure. A stall of the machine fails calls too, so an excess
 * of the first run must show twice more, and one good run clears it. A release has bad runs as well: if both builds
 * do as badly as today's did at first, the run says nothing.
 */
import type { Tally } from './caller.js';
import { type Excess, excessesOf, isSameExcess } from './excess.js';
import { explains, type KnownRegression } from './known-regressions.js';

const SHOWINGS = 3;
const RUNS_MAX = 5;

export interface Yardsticks {
  readonly released: readonly Tally[];
  /** Today's client on the release's nodes. Today's nodes must serve it no worse. */
  readonly mixed?: readonly Tally[];
}

export class Trial {
  readonly proven: Excess[] = [];
  /** The known regressions that no run has shown. */
  unseen: readonly KnownRegression[];
  #suspects: { readonly excess: Excess; readonly showings: number }[] = [];
  #firstYardsticks: Yardsticks | undefined;
  #runs = 0;

  constructor(private readonly known: readonly KnownRegression[]) {
    this.unseen = known;
  }

  get suspects(): Excess[] {
    return this.#suspects.map(({ excess }) => excess);
  }

  get isDecided(): boolean {
    return this.#suspects.length === 0 && (this.unseen.length === 0 || this.#runs >= SHOWINGS);
  }

  add(tallies: readonly Tally[], yardsticks: Yardsticks): void {
    this.#firstYardsticks ??= yardsticks;
    const over = (measure: Yardsticks) => tallies.flatMap((tally) => excessesOver(measure, tally));
    const isUnknown = (excess: Excess) => !this.known.some((one) => explains(one, excess));
    const excesses = over(yardsticks);
    this.unseen = this.unseen.filter((one) => !excesses.some((excess) => explains(one, excess)));
    const [shown, uncleared] = [excesses.filter(isUnknown), over(this.#firstYardsticks).filter(isUnknown)];
    if (++this.#runs === 1) this.#suspects = shown.map((excess) => ({ excess, showings: 0 }));

    const left = this.#suspects.flatMap(({ excess, showings }) => {
      const again = shown.find((other) => isSameExcess(other, excess));
      if (again !== undefined) return [{ excess: again, showings: showings + 1 }];
      return uncleared.some((other) => isSameExcess(other, excess)) ? [{ excess, showings }] : [];
    });
    this.proven.push(...left.filter(({ showings }) => showings === SHOWINGS).map(({ excess }) => excess));
    this.#suspects = left.filter(({ showings }) => showings < SHOWINGS && showings + RUNS_MAX - this.#runs >= SHOWINGS);
  }
}

function excessesOver({ released, mixed }: Yardsticks, today: Tally): Excess[] {
  const found = excessesOf(today, released);
  if (mixed === undefined || today.side.nodes === released[0]?.side.nodes) return found;
  return [...found, ...excessesOf(today, mixed).filter((one) => !found.some((other) => isSameExcess(one, other)))];
}
