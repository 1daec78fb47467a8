/** Paths of the compiled harness. */
import { join } from 'node:path';
import { ROOT } from '../rig/paths.js';

/** Output folder of the harness's build, ignored by git. */
export const BUILD = join(ROOT, 'dist-bench');

/** Path of a compiled script that runs in its own process. */
export function compiledScript(name: string): string {
  return join(BUILD, 'bench', `${name}.js`);
}
