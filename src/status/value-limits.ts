/** Finds the members that cannot store every value that others accept. */
import { bytes } from '../formats/wording.js';

/** The default of 0.4.0 and older releases, which do not report their limit. */
const OLD_DEFAULT_BYTES = 2 ** 20;

export interface ValueLimitStats {
  readonly storedValueBytesMax?: number;
  /** The Redis port has raised the limit, without `--max-value`. */
  readonly isValueLimitRaised?: boolean;
}

export function valueLimitFindings(nodes: readonly { name: string; stats: ValueLimitStats | undefined }[]) {
  const largest = Math.max(0, ...nodes.map(({ stats }) => stats?.storedValueBytesMax ?? 0));
  // Where the flag is given, older members most likely have it too.
  const assumed = nodes.some(({ stats }) => stats?.isValueLimitRaised) ? OLD_DEFAULT_BYTES : largest;
  const lower = nodes.filter(({ stats }) => stats !== undefined && (stats.storedValueBytesMax ?? assumed) < largest);
  if (lower.length === 0) return [];
  const limits = lower.map(({ name, stats }) => {
    const limit = stats?.storedValueBytesMax;
    return `${name} (${limit === undefined ? `older release, by default ${bytes(assumed)}` : bytes(limit)})`;
  });
  const text = `some members accept values of ${bytes(largest)}, which are lost on ${limits.join(', ')}`;
  const remedy = 'Give all nodes the same --max-value. Its default depends on --redis and --memory.';
  const names = lower.map(({ name }) => name);
  return [{ level: 'warning', code: 'value-limits-differ', nodes: names, text, remedy } as const];
}
