/**
 * `npm start`: installs packages in a fresh clone, builds, and runs the demonstration (demo/main.ts lists its options).
 * Uses plain Node, since it runs before any package is installed.
 */
import { spawnSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { compile } from './compile.mjs';

const ROOT = fileURLToPath(new URL('..', import.meta.url));

if (process.platform === 'linux') {
  if (run('scripts/build.mjs') && run('scripts/client.mjs')) {
    await compile('demo', 'dist-demo');
    await import('../dist-demo/demo/main.js');
  } else process.exitCode = 1;
} else {
  console.error('The daemon runs on Linux; on this system run npm start in a container (docs/start/install.md).');
  process.exitCode = 1;
}

function run(script) {
  return spawnSync(process.execPath, [script], { cwd: ROOT, stdio: 'inherit' }).status === 0;
}
