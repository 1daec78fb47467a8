/**
 * Copies the built project, and gives the copy the newest versions on npm of the frameworks that have an adapter. The
 * same tests then run there, and this clone keeps the packages of its lock file.
 */
import { execFileSync, spawnSync } from 'node:child_process';
import { cpSync, existsSync, mkdtempSync, readFileSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { dependenciesOf } from '../dependencies.mjs';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));
const TESTING = 'dependencies/testing';
const FRAMEWORKS = [
  /^@(apollo|fastify|nestjs|opentelemetry)\//,
  /^(bentocache|cache-manager|express(-.+)?|fastify|keyv6?|next|react(-dom)?|unstorage)$/,
];
/** Keyv 5 has a store of its own. The tests know the newest Keyv by an alias. */
const VERSIONS = { keyv: '5', keyv6: 'npm:keyv@latest' };
const BUILT = ['dist', 'dist-client', 'native/build/henge.node'];
const SHARED = ['dist-frameworks', 'node_modules/.cache'];

/** Returns the folder, which lasts as long as this process. Undefined: npm has failed, and has said why. */
export function copyWithNewest() {
  const folder = mkdtempSync(join(tmpdir(), 'henge-newest-'));
  process.once('exit', () => rmSync(folder, { recursive: true, force: true }));
  const exists = (path) => path !== '' && existsSync(join(ROOT, path));
  const sources = execFileSync('git', ['ls-files', '-z', '--cached', '--others', '--exclude-standard'], { cwd: ROOT });
  for (const path of [...String(sources).split('\0'), ...BUILT].filter(exists)) {
    cpSync(join(ROOT, path), join(folder, path), { recursive: true });
  }

  // With --force, a package whose peer range lags behind does not keep the others from being tested.
  const flags = ['--workspaces', '--include=dev', '--ignore-scripts', '--force', '--loglevel=error'];
  const npm = (...words) => spawnSync('npm', [...words, ...flags], { cwd: folder, stdio: 'inherit' }).status === 0;
  const names = dependenciesOf(TESTING).filter((name) => FRAMEWORKS.some((pattern) => pattern.test(name)));
  const wanted = names.map((name) => `${name}@${VERSIONS[name] ?? 'latest'}`);
  if (!npm('install', '--package-lock-only', '--save-dev', ...wanted)) return undefined;
  if (!npm('ci', '--include-workspace-root', '--prefer-offline')) return undefined;
  for (const name of names) console.log(`${name} ${versionIn(folder, name)}`);
  for (const path of SHARED.filter(exists)) symlinkSync(join(ROOT, path), join(folder, path));
  return folder;
}

/** @throws if npm has nested the new version, so that the tests would load an older one */
function versionIn(folder, name) {
  if (existsSync(join(folder, TESTING, 'node_modules', name))) throw new Error(`npm has not hoisted ${name}`);
  return JSON.parse(readFileSync(join(folder, 'node_modules', name, 'package.json'), 'utf8')).version;
}
