/**
 * Writes a time as a Date does in JSON, such as `2026-01-31T23:59:59.999Z`. Each load of a renewed session needs that
 * text, and `toJSON` takes about six times as long.
 */

const PAIRS: readonly string[] = Array.from({ length: 100 }, (_, number) => String(number).padStart(2, '0'));

export function formatDate(time: number): string {
  const date = new Date(time);
  const year = date.getUTCFullYear();
  if (!(year >= 1_000 && year <= 9_999)) return date.toJSON();
  const ms = date.getUTCMilliseconds();
  const day = `${year}-${PAIRS[date.getUTCMonth() + 1]}-${PAIRS[date.getUTCDate()]}`;
  const clock = `${PAIRS[date.getUTCHours()]}:${PAIRS[date.getUTCMinutes()]}:${PAIRS[date.getUTCSeconds()]}`;
  return `${day}T${clock}.${PAIRS[Math.floor(ms / 10)]}${ms % 10}Z`;
}
