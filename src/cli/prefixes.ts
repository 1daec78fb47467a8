/** Every command takes its key prefixes through here. Warnings go to standard error, so scripts keep their output. */

import { prefixDoubt } from '../formats/prefixes.js';
import { warn } from './command.js';

/** Returns the prefix as it is, and warns if it looks like a mistake. */
export function parsePrefix(text: string): string {
  const doubt = prefixDoubt(text);
  if (doubt !== undefined) warn(doubt);
  return text;
}

/** For an option with several values. */
export const parsePrefixes = (text: string, before: readonly string[] = []): string[] => [...before, parsePrefix(text)];
