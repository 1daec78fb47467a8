/**
 * Builds the package that `npm pack` and `npm install git+URL` make of a clone: the client, the command `henge`, and
 * the native addon where it can be compiled. npm runs this before it packs, so the package needs no install script.
 */
import { spawnSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';

const ROOT = fileURLToPath(new URL('..', import.meta.url));

/** npm passes its options on to scripts. These would keep the build's own `npm ci` from installing its tools. */
const env = { ...process.env, npm_config_global: 'false', npm_config_dry_run: 'false', npm_config_include: 'dev' };

if (!run('scripts/client.mjs')) process.exitCode = 1;
else if (!run('scripts/build.mjs'))
  console.error('The client is built. Without Linux and g++, henge dev runs one in-memory node.');

/** Standard output belongs to npm, which prints the name of the tarball there. */
function run(script) {
  return spawnSync(process.execPath, [script], { cwd: ROOT, env, stdio: ['ignore', 2, 2] }).status === 0;
}
