/** Fits Next's tags into Henge's limits. */
import { createHash } from 'node:crypto';

/** Next gives this tag to every page: `revalidatePath('/', 'layout')` invalidates it. Every tagged entry has it. */
export const ROOT_TAG = '_N_T_/layout';
/** Stands for the tags of an entry that has too many. Every invalidation includes it. */
export const ANY_TAG = '_H_/any';

export const TAGS_MAX = 1_024;
const TAG_BYTES_MAX = 4_096;

export const hashOf = (text: string): string => createHash('sha256').update(text).digest('base64url');

/** A tag that Henge would refuse is replaced by its hash. */
export const tagOf = (tag: string): string =>
  tag === '' || tag.includes('\0') || Buffer.byteLength(tag) > TAG_BYTES_MAX ? `_H_/${hashOf(tag)}` : tag;

/** The tags with which an entry is stored or read. */
export function tagsOf(tags: readonly string[]): string[] {
  const all = new Set([ROOT_TAG, ...tags]);
  return all.size > TAGS_MAX ? [ROOT_TAG, ANY_TAG] : [...all].map(tagOf);
}

/** Every build gives its page for a path this tag. */
export const pageTagOf = (route: string): string => `_H_/page${route}`;

/** The tag that `revalidatePath` invalidates. Next encodes what a header cannot hold. */
export const pathTagOf = (route: string): string => `_N_T_${route.replace(/[^\t\x20-\x7e]+/g, encodeURIComponent)}`;
