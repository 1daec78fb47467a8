/** Durations as people write them: `90s`, `30S`, `5 min`, `1h30m`, `2 days`. A number without a unit is none. */

const UNITS: readonly (readonly [milliseconds: number, names: string])[] = [
  [1, 'ms msec msecs millisecond milliseconds'],
  [1_000, 's sec secs second seconds'],
  [60_000, 'm min mins minute minutes'],
  [3_600_000, 'h hr hrs hour hours'],
  [86_400_000, 'd day days'],
  [604_800_000, 'w week weeks'],
];
const UNIT_MS = new Map(UNITS.flatMap(([ms, names]) => names.split(' ').map((name) => [name, ms] as const)));
const PART = /\s*(\d+(?:\.\d+)?)\s*([a-z]+)\s*/iy;

/** Milliseconds of a duration; NaN if the text is none. Units must descend, so that a typo like `1m30m` is refused. */
export function millisecondsOf(text: string): number {
  let milliseconds = 0;
  let unitMsBefore = Number.POSITIVE_INFINITY;
  PART.lastIndex = 0;
  do {
    const [, count, unit = ''] = PART.exec(text) ?? [];
    const unitMs = UNIT_MS.get(unit.toLowerCase());
    if (unitMs === undefined || unitMs >= unitMsBefore) return Number.NaN;
    milliseconds += Number(count) * unitMs;
    unitMsBefore = unitMs;
  } while (PART.lastIndex < text.length);
  return milliseconds;
}
