/**
 * A version of a key names one value. A read with `known` gets no value from its node, and returns the one that its
 * caller holds, so it must agree with every other read of that version. No fault excuses a difference.
 */

/** A result of `getEntry`. */
export interface SeenEntry {
  readonly key: string;
  readonly version: string;
  readonly value: number;
  readonly tags: readonly string[];
}

const contentOf = ({ value, tags }: SeenEntry): string => `${value} with the tags [${tags}]`;

export function checkEntries(entries: readonly SeenEntry[]): string[] {
  const firsts = new Map<string, string>();
  return entries.flatMap((entry) => {
    const name = `version ${entry.version} of ${entry.key}`;
    const first = firsts.get(name) ?? contentOf(entry);
    firsts.set(name, first);
    return first === contentOf(entry) ? [] : [`${name} was read as ${first}, and as ${contentOf(entry)}`];
  });
}
