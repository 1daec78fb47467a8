/** What the questions about keys share: their form, and the keys that the asker may see. */
import { z } from 'zod';
import { byteList, commonPrefixes } from '../../../protocol/index.js';
import type { NativeArena, NativeWorker } from '../../../store/index.js';
import type { Rights } from '../../auth/rights.js';

export interface InspectionParts {
  readonly native: NativeWorker;
  readonly arena: NativeArena;
  readonly startedAtMs: number;
}

/** Takes the question's JSON, and returns that of the response. An error is sent as a refusal. */
export type Responder = (content: unknown, rights: Rights | undefined) => object | Promise<object>;

/** Each prefix is compared with every key of a walk. */
const PREFIXES_MAX = 256;

/** A character for each byte. */
export const Prefixes = z.array(z.string()).min(1).max(PREFIXES_MAX).default(['']);

/** The part of `prefixes` that the user may see. @throws Error if there is none */
export function visibleOf(prefixes: readonly string[], rights: Rights | undefined): string[] {
  const visible = commonPrefixes(prefixes, rights?.visible ?? ['']);
  if (visible.length === 0)
    throw new Error('this user has no right to see these keys: it needs read on them, or admin');
  return visible;
}

/** For native code. */
export const listOf = (texts: readonly string[]): Buffer => byteList(texts.map((text) => Buffer.from(text, 'latin1')));

/** @throws Error like visibleOf() */
export const visibleList = (prefixes: readonly string[], rights: Rights | undefined): Buffer =>
  listOf(visibleOf(prefixes, rights));
