/** Keeps the manual of a package free of dead links: its pages also link to sources and examples, which it lacks. */
import { existsSync } from 'node:fs';
import { readFile, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { filesIn } from './stamp.mjs';

/** Code, which is left as it is, or a link without a scheme: its text, and its path without the anchor. */
const CODE_OR_LINK = /^ *```.*?^ *```|`[^`\n]*`|(?<!!)\[([^[\]]*)\]\((?![a-z]+:)([^)#\s]+)[^)]*\)/gms;

/** Rewrites each link to a file that is not in `folder` as text that names the file's place in the repository. */
export async function unlinkMissing(folder) {
  for (const page of (await filesIn(folder)).filter((path) => path.endsWith('.md'))) {
    const rewrite = (whole, text, link) => {
      if (link === undefined) return whole;
      const path = join(dirname(page), link);
      if (existsSync(join(folder, path))) return whole;
      const place = `\`${path}\` in the repository`;
      return path.includes(text.replaceAll('`', '')) ? place : `${text} (${place})`;
    };
    await writeFile(join(folder, page), (await readFile(join(folder, page), 'utf8')).replace(CODE_OR_LINK, rewrite));
  }
}
