/** The commands in a page of the manual, for tests that run them exactly as they are printed. */
import { chmodSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { ROOT } from '../../rig/paths.js';

/** The operator's own machine. */
export const OWN = '10.0.0.100';

export interface Line {
  readonly host: string;
  readonly text: string;
}

/** The commands of each code block, with the machine that the comment above them names. */
export function blocksOf(page: string, section: string): readonly (readonly Line[])[] {
  const [, rest = ''] = readFileSync(join(ROOT, page), 'utf8').split(`# ${section}\n`);
  const [text = ''] = rest.split('\n##');
  return Array.from(text.matchAll(/^```\n(.*?)^```/gms), ([, code = '']) => {
    let host = OWN;
    return code.split('\n').flatMap((line) => {
      if (line.startsWith('# on ')) host = /^# on (10\.[0-9.]+[0-9])/.exec(line)?.[1] ?? OWN;
      return line === '' || line.startsWith('#') ? [] : [{ host, text: line }];
    });
  });
}

/** A folder for commands to run in, where `henge` is the one of this clone. */
export function environmentIn(folder: string): NodeJS.ProcessEnv {
  const bin = join(folder, 'bin');
  mkdirSync(bin);
  writeFileSync(join(bin, 'henge'), `#!/bin/sh\nexec ${process.execPath} ${ROOT}/dist/cli/main.js "$@"\n`);
  chmodSync(join(bin, 'henge'), 0o755);
  return { PATH: `${bin}:${process.env.PATH}`, HOME: folder };
}
