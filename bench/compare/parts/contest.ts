/** A race between servers whose rounds become cases directly, one for each figure. */
import { type Case, type Contender, median } from '../../../src/bench/report/index.js';
import { contenderOf, type Servers } from '../contenders/index.js';
import type { CompareContext } from '../part.js';
import { type Measure, type RoundLimits, race } from '../race.js';

export interface Figure<Result> extends Measure<Result>, Pick<Case, 'metric' | 'unit'> {
  /** The end of the case's id; the metric by default. */
  readonly name?: string;
  /** The end of its title. */
  readonly words: string;
  /** For a percentile: that of the calls of all these rounds. */
  overall?(results: readonly Result[]): number;
  /** For a throughput: the busy share of the core under test. */
  busyOf?(result: Result): number;
}

export interface Contest<Result> extends Pick<Case, 'workload' | 'copies'> {
  /** The beginning of the cases' titles. */
  readonly label: string;
  /** Henge first. */
  readonly entrants: readonly Entrant<Result>[];
  readonly figures: readonly Figure<Result>[];
  readonly rounds: RoundLimits;
  /** The best entrant of each group runs to the end. */
  readonly groupOf?: (entrant: { readonly contender: Contender }) => string;
}

export interface Entrant<Result> {
  readonly contender: Contender;
  play(round: number): Promise<Result>;
}

export async function contest<Result>(context: CompareContext, order: Contest<Result>) {
  const { label, entrants, figures, rounds } = order;
  const results = await race<Entrant<Result>, Result>({
    sides: entrants.filter(({ contender }) => !contender.isBaseline),
    baselines: entrants.filter(({ contender }) => contender.isBaseline),
    groupOf: order.groupOf,
    measures: figures,
    rounds,
    untilMs: context.untilMs,
    play: (entrant, round) => {
      context.progress(`${label}: round ${round + 1}, ${entrant.contender.name}`);
      return entrant.play(round);
    },
  });
  return { results, cases: casesOf(order, results), contenders: entrants.map(({ contender }) => contender) };
}

/** The rounds of each contender. */
export type Results<Result> = Iterable<readonly [{ readonly contender: Contender }, readonly Result[]]>;

export function casesOf<Result>(
  { workload, copies, label, figures }: Omit<Contest<Result>, 'entrants' | 'rounds'>,
  results: Results<Result>,
): Case[] {
  const rounded = (value: number) => Number(value.toPrecision(5));
  const bySide = <T>(of: (all: readonly Result[]) => T) =>
    Object.fromEntries([...results].map(([{ contender }, all]) => [contender.id, of(all)]));
  return figures.map(({ metric, name = metric, words, unit, better, of, overall, busyOf }): Case => {
    return {
      id: `${workload}/${name}`,
      workload,
      title: `${label}: ${words}`,
      metric,
      unit,
      better,
      copies,
      rounds: bySide((all) => all.map(of).map(rounded)),
      ...(overall && { overall: bySide((all) => rounded(overall(all))) }),
      ...(busyOf && { busy: bySide((all) => rounded(median(all.map(busyOf)))) }),
    };
  });
}

/** The report's entry for servers under a load generator that is no Node client. */
export function contenderUnder(generator: string, { program, shape }: Pick<Servers, 'program' | 'shape'>): Contender {
  const id = `${program.id}/${generator}/${shape.nodes}x${shape.copies}`;
  return { ...contenderOf({ program, shape }), id, name: program.name, client: generator };
}

/** The limits for rounds of about a second. */
export function shortRounds({ isTiny }: CompareContext): RoundLimits {
  return isTiny ? { min: 3, max: 3 } : { min: 8, max: 60 };
}
