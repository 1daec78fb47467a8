/** Times to live and deadlines as callers give them. */

import { Limit } from '../../protocol/index.js';
import { shown } from './arguments.js';
import { millisecondsOf } from './duration.js';
import { wrongArgument } from './errors.js';

/**
 * Time to live: milliseconds, as a number or as digits ('60000'), or text with units: '500ms', '90s', '5 min', '1h30m',
 * '7d'. Infinity: never expires. 0 is refused.
 */
export type Ttl = number | string;

/** A day. A longer deadline is probably a mistake in units, and the time at which it ends must fit into 31 bits. */
const DEADLINE_MS_MAX = 86_400_000;
/** A time to live that is a number in all but type, as from an environment variable. */
const NUMBER_PATTERN = /^\s*(\d+|Infinity)\s*$/;
/** An app names the same few durations in every call. Computed ones must not fill the memory. */
const PARSED = new Map<string, number>();
const PARSED_MAX = 100;

/** Whole milliseconds, or 0 for "never expires", as in the protocol. @throws HengeError INVALID_ARGUMENT */
export function parseTtl(ttl: Ttl, name = 'ttl'): number {
  const milliseconds = parseDuration(ttl, name);
  // A computed 0 means that the time is over, while other caches take it for no limit.
  if (milliseconds === 0)
    throw wrongArgument(`${name} must be above 0, or Infinity to never expire; not ${shown(ttl)}`);
  return milliseconds === Number.POSITIVE_INFINITY ? 0 : milliseconds;
}

/** Whole milliseconds. 0 is no time, and Infinity is no limit. @throws HengeError INVALID_ARGUMENT */
export function parseDuration(duration: Ttl, name: string): number {
  const milliseconds = typeof duration === 'object' ? millisecondsOf(String(duration)) : durationMsOf(duration);
  if (milliseconds > 0 && milliseconds <= Limit.TTL_MS_MAX) return Math.ceil(milliseconds);
  if (milliseconds === 0) return 0;
  if (milliseconds === Number.POSITIVE_INFINITY) return milliseconds;
  throw wrongDuration(duration, name);
}

/** Milliseconds of a number or a text, unchecked; NaN if it is no duration. Hot path: each text is parsed once. */
export function durationMsOf(duration: unknown): number {
  if (typeof duration === 'number') return duration;
  if (typeof duration !== 'string') return Number.NaN;
  return PARSED.get(duration) ?? parseText(duration);
}

function parseText(text: string): number {
  const milliseconds = NUMBER_PATTERN.test(text) ? Number(text) : millisecondsOf(text);
  if (PARSED.size >= PARSED_MAX) PARSED.clear();
  if (milliseconds >= 0) PARSED.set(text, milliseconds);
  return milliseconds;
}

const wrongDuration = (given: Ttl, name: string): Error =>
  wrongArgument(`${name} must be milliseconds up to 100 years, or like '90s', '5 min', '1h30m'; not ${shown(given)}`);

/** @throws HengeError INVALID_ARGUMENT */
export function parseDeadline(deadlineMs: number, name = 'deadlineMs', msMin = 1): number {
  if (Math.ceil(deadlineMs) >= msMin && deadlineMs <= DEADLINE_MS_MAX) return Math.ceil(deadlineMs);
  throw wrongArgument(`${name} must be milliseconds, from ${msMin} to a day, not ${shown(deadlineMs)}`);
}
