/**
 * Finds the native addon: the one built here, or the one that the server's package has for this processor
 * (scripts/package.mjs). When neither is there or fits, the error has the command that helps.
 */
import { existsSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { Addon } from './addon.js';

/** The folder of the server's package, of a package installed from git, or of a clone. */
const HOME = fileURLToPath(new URL('../..', import.meta.url));
const BUILT = join(HOME, 'native/build/henge.node');
const PREBUILT = join(HOME, `native/prebuilt/linux-${process.arch}.node`);
const BUILD_SCRIPT = join(HOME, 'scripts/native.mjs');

/** One command that every shell takes, also those of Windows. */
const CONTAINER = 'docker compose --file deploy/container/dev.yaml up --build';

/** @throws Error with the command for a container, unless this system can run a node */
export function checkPlatform(): void {
  if (process.platform === 'linux') return;
  const remedy = `Here, develop with npx henge dev, or run a cluster in a container. In a clone of Henge: ${CONTAINER}`;
  throw new Error(`A node runs on Linux only. ${remedy}`);
}

/** @throws Error with a command that gives this machine what is missing */
export function loadAddon(): Addon {
  checkPlatform();
  const path = [BUILT, PREBUILT].find(existsSync) ?? BUILT;
  try {
    return createRequire(import.meta.url)(path) as Addon;
  } catch (cause) {
    if ((cause as NodeJS.ErrnoException).code === 'UNSUPPORTED_CPU') throw cause;
    const [reason] = existsSync(path) ? (cause as Error).message.split('\n') : ['it is not installed'];
    throw new Error(`The native store cannot be loaded: ${reason}. ${remedy()}`);
  }
}

function remedy(): string {
  if (!existsSync(BUILD_SCRIPT))
    return 'The package henge-server has it. If Henge is from git: Install g++, uninstall Henge and install it again.';
  const build = `Build it with: node ${BUILD_SCRIPT} build`;
  const isForOthers = existsSync(dirname(PREBUILT)) && !existsSync(PREBUILT);
  return isForOthers ? `This package was not made for ${process.arch}. ${build}` : build;
}
