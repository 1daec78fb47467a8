/** The files of `--json` and `--html`. Their paths are checked before a run, which may take many minutes. */
import { accessSync, constants, existsSync, statSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import { renderHtml } from '../src/bench/html/index.js';
import { type Report, renderText } from '../src/bench/report/index.js';

export interface Outputs {
  readonly json?: string | undefined;
  readonly html?: string | undefined;
}

/** Says why a file cannot be written; undefined if all can. `inputs` are files that the run reads. */
export function problemOf({ json, html }: Outputs, inputs: readonly string[] = []): string | undefined {
  if (json && html && resolve(json) === resolve(html)) return `--json and --html name the same file, ${json}.`;
  for (const [flag, path] of Object.entries({ json, html })) {
    if (path === undefined) continue;
    const isInput = inputs.includes(resolve(path));
    const cause = isInput ? 'it is a workload of this run' : whyUnwritable(path);
    if (cause !== undefined) return `Cannot write --${flag} ${path}: ${cause}.`;
  }
  return undefined;
}

function whyUnwritable(path: string): string | undefined {
  if (path === '') return 'the name is empty';
  const isFolder = (name: string) => existsSync(name) && statSync(name).isDirectory();
  if (path.endsWith('/') || isFolder(path)) return 'it is a folder';
  if (!isFolder(dirname(path))) return `there is no folder ${dirname(path)}`;
  try {
    accessSync(existsSync(path) ? path : dirname(path), constants.W_OK);
    return undefined;
  } catch (error) {
    return `it is not writable (${(error as NodeJS.ErrnoException).code})`;
  }
}

/** Prints the report and writes its files. The JSON goes first, since the others can be made from it. */
export async function writeReport(report: Report, { json, html }: Outputs): Promise<void> {
  try {
    if (json !== undefined) await writeFile(json, `${JSON.stringify(report, null, 2)}\n`);
  } finally {
    console.log(renderText(report));
  }
  if (html !== undefined) await writeFile(html, renderHtml(report));
}
