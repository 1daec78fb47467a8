/**
 * Runs the simulator on many seeds, after building the addon and the simulator itself (into dist-simulation/).
 * test/simulation/main.ts lists the options, docs/internals/tests.md explains them. The seeds run in plain Node
 * processes, which take two thirds of the time that vitest would.
 */
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { compile } from './compile.mjs';
import { installNpmPackages } from './dependencies.mjs';

const ROOT = fileURLToPath(new URL('..', import.meta.url));

if (installNpmPackages() && buildAddon()) {
  await compile('test/simulation', 'dist-simulation');
  await import('../dist-simulation/test/simulation/main.js');
} else process.exitCode = 1;

function buildAddon() {
  const words = [join(ROOT, 'scripts/native.mjs'), 'build'];
  return spawnSync(process.execPath, words, { stdio: 'inherit' }).status === 0;
}
