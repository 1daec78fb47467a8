/**
 * The description of a chart, as plain JSON. The dashboard and the benchmark report both describe their charts this
 * way, and browser/plot.ts draws them. This file uses neither the browser nor Node.
 */

export interface Scale {
  readonly label: string;
  /** See quantity(). The unit `clock` stands for seconds since 1970, shown as the time of day. */
  readonly unit: string;
  readonly isLog?: boolean;
  /** The axis covers at least this range. */
  readonly covers?: readonly [number, number];
  /** The only values that the axis shows, with their names. */
  readonly ticks?: readonly (readonly [value: number, name: string])[];
}

export interface Line {
  readonly name: string;
  /** Selects the color, and the dashes unless `dashes` does. */
  readonly look: number;
  readonly dashes?: number;
  /** In the order of x. A null leaves a gap. */
  readonly points: readonly (readonly [x: number, y: number | null])[];
}

export interface Chart {
  readonly x: Scale;
  readonly y: Scale;
  readonly lines: readonly Line[];
  /** Events, drawn as vertical lines. */
  readonly marks?: readonly { readonly x: number; readonly label: string }[];
  /** `points`: each point is a measurement of its own. `area`: each value holds since the point before it. */
  readonly shape: 'points' | 'line' | 'area';
}

/** The number of colors in charts.css. */
export const LOOKS = 10;

/** Lines differ in their dashes too, for readers who cannot tell the colors apart. */
const DASHES = [[], [8, 4], [2, 3], [10, 3, 2, 3], [4, 4], [14, 4], [2, 3, 2, 8], [8, 3, 2, 3, 2, 3], [2, 6]];

export const dashesOf = ({ look, dashes = look }: Line): number[] => DASHES[dashes % DASHES.length] ?? [];
export const colorOf = (look: number): string => `var(--look-${look % LOOKS})`;

const DIGITS = new Intl.NumberFormat('en-US', { maximumSignificantDigits: 3 });
const WHOLE = new Intl.NumberFormat('en-US', { maximumFractionDigits: 0 });
const COMPACT = new Intl.NumberFormat('en-US', { notation: 'compact', maximumSignificantDigits: 3 });

const TIMES = { step: 1_000, units: ['µs', 'ms', 's'] };
const SIZES = { step: 1_024, units: ['B', 'KiB', 'MiB', 'GiB', 'TiB'] };

/** A value with its unit: `0.42` `ms` is `420 µs`. Times and sizes get the unit that fits, others stay as they are. */
export function quantity(value: number, unit: string): string {
  if (!Number.isFinite(value)) return '–';
  const ladder = [TIMES, SIZES].find(({ units }) => units.includes(unit));
  // Seconds are positions on a time axis, which reads best in one unit.
  if (ladder === undefined || value === 0 || unit === 's') return `${digits(value)} ${unit}`.trim();
  const given = ladder.units.indexOf(unit);
  const wanted = given + Math.floor(Math.log(Math.abs(value)) / Math.log(ladder.step) + 1e-9);
  const rung = Math.max(0, Math.min(ladder.units.length - 1, wanted));
  return `${digits(value * ladder.step ** (given - rung))} ${ladder.units[rung]}`;
}

const digits = (value: number): string => (Math.abs(value) >= 1_000 ? WHOLE : DIGITS).format(value);

/** A value of a scale in full. */
export function valueOn({ unit, ticks }: Scale, value: number): string {
  const name = ticks?.find(([at]) => at === value)?.[1];
  if (name !== undefined) return name;
  return unit === 'clock' ? new Date(value * 1_000).toLocaleTimeString('en-GB') : quantity(value, unit);
}

/** Long units, such as `calls/s`, stand once in the title of an axis and not at every tick. */
const hasUnitAtTicks = ({ unit }: Scale): boolean => unit === 'clock' || /^[^/]{1,3}$/.test(unit);

export function tickOn(scale: Scale, value: number): string {
  if (scale.unit === 'clock') return valueOn(scale, value).replace(/:00$/, '');
  return hasUnitAtTicks(scale) || scale.ticks ? valueOn(scale, value) : COMPACT.format(value);
}

export const titleOf = (scale: Scale): string =>
  hasUnitAtTicks(scale) || scale.ticks || scale.unit === '/s'
    ? scale.label
    : [scale.label, scale.unit].filter(Boolean).join(', ');
