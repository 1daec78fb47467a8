/** The page of error codes, from the doc comment of `HengeErrorCode`, which editors show too. */
import { readFile } from 'node:fs/promises';
import { code, demandDescriptions, table } from './reference-markdown.mjs';
import { sourcePathOf } from './reference-source.mjs';

const INTRODUCTION = `# Error codes

Every error of the client is a \`HengeError\` with one of these codes. \`retryable\` says whether the same call may
succeed later. Check \`maybeApplied\` before you repeat a write: only if it is true may the write have taken effect.
[The client](../client/client.md#deadlines-and-errors) repeats some calls by itself.`;

export const ERROR_TYPE = 'src/client/base/errors.ts#HengeErrorCode';

export async function errorsPage({ HengeError }, { stringsOf }) {
  const meanings = meaningsIn(await readFile(sourcePathOf('errors'), 'utf8'));
  const described = meanings.map(([name]) => name);
  demandDescriptions({ found: stringsOf(ERROR_TYPE), described, where: 'the comment of HengeErrorCode' });
  const rows = meanings.map(([name, text]) => [code(name), new HengeError(name, '').retryable ? 'yes' : 'no', text]);
  return [INTRODUCTION, table(['code', 'retryable', 'meaning'], rows)].join('\n\n');
}

/** An item runs to the next one or to the end of the comment, however its lines are indented. */
export function meaningsIn(source) {
  return Array.from(source.matchAll(/^ \* - `([A-Z_]+)`:(.*?)(?=^ \* - `[A-Z_]+`:|\*\/)/gms), ([, name, lines]) => {
    const text = lines.replace(/(\n \* *)+/g, ' ').trim();
    if (!text.endsWith('.')) throw new Error(`The meaning of ${name} ends in mid-sentence: ${text}`);
    return [name, text.slice(0, -1)];
  });
}
