/** The page of error codes, from the doc comment of `HengeErrorCode`, which editors show too. */
import { readFile } from 'node:fs/promises';
import { code, table } from './reference-markdown.mjs';
import { sourcePathOf } from './reference-source.mjs';

const INTRODUCTION = `# Error codes

Every error of the client is a \`HengeError\` with one of these codes. \`retryable\` says whether the same call may
succeed later. Check \`maybeApplied\` before you repeat a write: if it is true, the write may have taken effect.
[The client](../client/client.md#errors) repeats some calls by itself.`;

/** An item of the comment's list, with its indented further lines. */
const ITEM = /^ \* - `([A-Z_]+)`: (.*(?:\n \* {3}.*)*)/gm;

export async function errorsPage({ HengeError }) {
  const source = await readFile(sourcePathOf('errors'), 'utf8');
  const rows = Array.from(source.matchAll(ITEM), ([, name, meaning]) => {
    const { retryable } = new HengeError(name, '');
    if (retryable === undefined) throw new Error(`The comment of HengeErrorCode explains ${name}, which is no code`);
    return [code(name), retryable ? 'yes' : 'no', meaning.replaceAll('\n *', '\n').replace(/\.$/, '')];
  });
  return [INTRODUCTION, table(['code', 'retryable', 'meaning'], rows)].join('\n\n');
}
