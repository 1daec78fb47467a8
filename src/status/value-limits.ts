/** Finds the members that cannot store every value that others accept, or that lower the Redis port's limit. */
import { bytes } from '../formats/wording.js';

/** The default of 0.4.0 and older releases, which do not report their limit. */
const OLD_DEFAULT_BYTES = 2 ** 20;

export interface ValueLimitStats {
  readonly storedValueBytesMax?: number;
  /** `--max-value` or its default, which holds whatever other members can store. */
  readonly acceptedValueBytesMax?: number;
  /** The Redis port has raised the limit, without `--max-value`. */
  readonly isValueLimitRaised?: boolean;
}

export function valueLimitFindings(nodes: readonly { name: string; stats: ValueLimitStats | undefined }[]) {
  const accepted = Math.max(0, ...nodes.map(({ stats }) => stats?.acceptedValueBytesMax ?? 0));
  const raised = nodes.filter(({ stats }) => stats?.isValueLimitRaised);
  const largest = Math.max(accepted, ...raised.map(({ stats }) => stats?.storedValueBytesMax ?? 0));
  // Where the flag is given, older members most likely have it too.
  const assumed = raised.length > 0 ? OLD_DEFAULT_BYTES : largest;
  const lower = nodes.filter(({ stats }) => stats !== undefined && (stats.storedValueBytesMax ?? assumed) < largest);
  if (lower.length === 0) return [];
  const limits = lower.map(({ name, stats }) => {
    const limit = stats?.storedValueBytesMax;
    return `${name} (${limit === undefined ? `older release, by default ${bytes(assumed)}` : bytes(limit)})`;
  });
  const least = Math.min(...lower.map(({ stats }) => stats?.storedValueBytesMax ?? assumed));
  const text =
    least < accepted
      ? `some members accept values of ${bytes(accepted)}, but values above its limit are lost on ${limits.join(', ')}`
      : `the Redis port refuses values above ${bytes(least)}, and earlier ones may be lost on ${limits.join(', ')}`;
  const remedy = 'Give all nodes the same --max-value. Its default depends on --memory and the release.';
  const names = lower.map(({ name }) => name);
  return [{ level: 'warning', code: 'value-limits-differ', nodes: names, text, remedy } as const];
}
