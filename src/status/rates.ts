/** Adds up the `field` of entries that are otherwise equal, and keeps the highest sums. */
export function sumRates<Field extends string, T extends Readonly<Record<Field, number>>>(
  entries: readonly T[],
  field: Field,
  countMax: number,
): readonly T[] {
  const sums = new Map<string, T>();
  for (const entry of entries) {
    const identity = JSON.stringify({ ...entry, [field]: 0 });
    sums.set(identity, { ...entry, [field]: (sums.get(identity)?.[field] ?? 0) + entry[field] });
  }
  return [...sums.values()].sort((a, b) => b[field] - a[field]).slice(0, countMax);
}
