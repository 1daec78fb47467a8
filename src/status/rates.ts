/** Adds up the `field` of entries that are otherwise equal, and keeps the highest sums. */
export function sumRates<Field extends string, T extends Readonly<Record<Field, number>>>(
  entries: readonly T[],
  field: Field,
  countMax: number,
): readonly T[] {
  const sums = new Map<string, { readonly entry: T; sum: number }>();
  for (const entry of entries) {
    const identity = identityOf(entry, field);
    const known = sums.get(identity);
    if (known === undefined) sums.set(identity, { entry, sum: entry[field] });
    else known.sum += entry[field];
  }
  const highest = [...sums.values()].sort((a, b) => b.sum - a.sum).slice(0, countMax);
  return highest.map(({ entry, sum }) => ({ ...entry, [field]: sum }));
}

/** The other fields of an entry, which are texts or numbers. HOT: a worker passes every sampled request here. */
function identityOf(entry: Readonly<Record<string, unknown>>, field: string): string {
  let identity = '';
  for (const name in entry) {
    if (name === field || entry[name] === undefined) continue;
    const text = String(entry[name]);
    identity += `${name} ${text.length} ${text}`;
  }
  return identity;
}
