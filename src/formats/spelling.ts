/** Finds the name that a user probably meant. */

/** ` (did you mean "name"?)`, or nothing if no name is near. */
export function suggestionFor(key: string, names: readonly string[]): string {
  // In braces, the comma of 2,048 ends the entry, and the rest looks like a name.
  if (/^\d{2,3}(?!\d)/.test(key)) return ' (is it the end of a number with a comma? Put that number in quotes)';
  const plain = key.toLowerCase().replace(/[^a-z]/g, '');
  const near =
    names.find((name) => name.toLowerCase() === plain) ??
    names.find((name) => name.toLowerCase().startsWith(plain) || isOneEditApart(name.toLowerCase(), plain));
  return near && plain !== '' ? ` (did you mean ${JSON.stringify(near)}?)` : '';
}

/** Whether two names differ by one letter that was added, removed or changed, or by two swapped neighbours. */
export function isOneEditApart(a: string, b: string): boolean {
  let start = 0;
  while (start < a.length && a[start] === b[start]) start++;
  let end = 0;
  while (end < Math.min(a.length, b.length) - start && a.at(-1 - end) === b.at(-1 - end)) end++;
  const [middleA, middleB] = [a.slice(start, a.length - end), b.slice(start, b.length - end)];
  const isSwap = middleA.length === 2 && middleA[0] === middleB[1] && middleA[1] === middleB[0];
  return isSwap || (middleA.length <= 1 && middleB.length <= 1);
}
