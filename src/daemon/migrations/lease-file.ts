/**
 * A lease file of release ddd0d02 has a counter in its first line, and its terms behind that. A reader that missed the
 * terms would take a living node's lease for lapsed, and end it.
 */
export const withoutCounterLine = (text: string): string => text.replace(/^\d+\n/, '');
