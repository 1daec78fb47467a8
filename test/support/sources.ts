/** Copies of the project, for tests whose builds must not replace the files that other tests run. */
import { cp, symlink } from 'node:fs/promises';
import { join, relative } from 'node:path';
import { ROOT } from '../../rig/paths.js';

/** Copies what a fresh clone would have, with uncommitted changes. */
export function copySources(target: string): Promise<void> {
  const isSource = (path: string) => !/^(\.git$|node_modules|dist|native\/build)/.test(relative(ROOT, path));
  return cp(ROOT, target, { recursive: true, filter: isSource });
}

/** Like copySources(), with a link to this clone's packages. */
export async function copyInstalled(target: string): Promise<void> {
  await copySources(target);
  await symlink(join(ROOT, 'node_modules'), join(target, 'node_modules'));
}
