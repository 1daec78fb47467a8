/**
 * Conditional requests (RFC 9110, section 13). An item's entity tag is its version in quotes. Items have no date of
 * modification, so the headers with dates are ignored, as the RFC asks.
 */
import type { IncomingHttpHeaders } from 'node:http';
import { HttpError } from '../respond.js';

/** Entity tags as they were sent, or `['*']`. Undefined: there is no such header. */
export interface Preconditions {
  readonly ifMatch: readonly string[] | undefined;
  readonly ifNoneMatch: readonly string[] | undefined;
}

// Made once, because the stack of an error costs more than a read.
export const MISSING = new HttpError(404, 'there is no such key');
export const NOT_MET = new HttpError(412, 'the key does not meet If-Match or If-None-Match');

const TAG = /(?:W\/)?"[^"]*"/g;

export const etagOf = (version: string): string => `"${version}"`;

/** @throws HttpError 400 if a header is malformed: ignoring it could overwrite a value that the caller meant to keep */
export function preconditionsOf(headers: IncomingHttpHeaders): Preconditions {
  return {
    ifMatch: tagsOf('If-Match', headers['if-match']),
    ifNoneMatch: tagsOf('If-None-Match', headers['if-none-match']),
  };
}

function tagsOf(name: string, header: string | undefined): readonly string[] | undefined {
  if (header === undefined) return undefined;
  if (header.trim() === '*') return ['*'];
  const tags = header.match(TAG);
  if (tags !== null && /^[\s,]*$/.test(header.replace(TAG, ''))) return tags;
  throw new HttpError(400, `${name} must be * or ETags with their quotes, as a GET returns them`);
}

/** The precondition that fails for an item with this version, if one does. An undefined version: the key is missing. */
export function failedOf(
  { ifMatch, ifNoneMatch }: Preconditions,
  version: string | undefined,
): keyof Preconditions | undefined {
  const matches = (tag: string): boolean => version !== undefined && (tag === '*' || tag === etagOf(version));
  if (ifMatch !== undefined && !ifMatch.some(matches)) return 'ifMatch';
  // Only If-None-Match compares weakly.
  return ifNoneMatch?.some((tag) => matches(tag.replace(/^W\//, ''))) ? 'ifNoneMatch' : undefined;
}
