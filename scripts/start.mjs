/**
 * `npm start`: installs packages in a fresh clone, builds, and runs the demonstration (demo/main.ts lists its options).
 * Uses plain Node, since it runs before any package is installed.
 */
import { spawn, spawnSync } from 'node:child_process';
import { constants, setPriority } from 'node:os';
import { fileURLToPath } from 'node:url';
import { compile } from './compile.mjs';

const ROOT = fileURLToPath(new URL('..', import.meta.url));

if (process.platform === 'linux') {
  if (run('scripts/build.mjs')) {
    // Programs in this clone import the built client. The demonstration does not, and need not wait for its types.
    const client = spawn(process.execPath, ['scripts/client.mjs'], { cwd: ROOT, stdio: 'inherit' });
    setPriority(client.pid, constants.priority.PRIORITY_LOW);
    await compile('demo', 'dist-demo');
    await import('../dist-demo/demo/main.js');
  } else process.exitCode = 1;
} else {
  console.error('The demonstration needs Linux or a container. To develop, run npx henge dev (docs/start/install.md).');
  process.exitCode = 1;
}

function run(script) {
  return spawnSync(process.execPath, [script], { cwd: ROOT, stdio: 'inherit' }).status === 0;
}
