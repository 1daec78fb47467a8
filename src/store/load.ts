/**
 * Finds the native addon: the one built here, or the one that npm installed for this processor as a package of its own
 * (scripts/package.mjs). When neither is there or fits, the error has the command that helps.
 */
import { existsSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join, sep } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { Addon } from './addon.js';

/** The folder of the server's package, of a package installed from git, or of a clone. */
const HOME = fileURLToPath(new URL('../..', import.meta.url));
const BUILT = join(HOME, 'native/build/henge.node');
const BUILD_SCRIPT = join(HOME, 'scripts/native.mjs');

/** One command that every shell takes, also those of Windows. */
const CONTAINER = 'docker compose --file deploy/container/dev.yaml up --build';

type Package = readonly [name: string, version: string];

/** @throws Error with the command for a container, unless this system can run a node */
export function checkPlatform(): void {
  if (process.platform === 'linux') return;
  throw new Error(`A node runs on Linux only. Here, run a cluster in a container. In a clone of Henge: ${CONTAINER}`);
}

/** @throws Error with a command that gives this machine what is missing */
export function loadAddon(): Addon {
  checkPlatform();
  const require = createRequire(import.meta.url);
  const prebuilt = existsSync(BUILT) ? undefined : prebuiltPackage(require);
  try {
    return require(prebuilt?.[0] ?? BUILT) as Addon;
  } catch (cause) {
    if ((cause as NodeJS.ErrnoException).code === 'UNSUPPORTED_CPU') throw cause;
    const [reason] = (cause as Error).message.split('\n');
    throw new Error(`The native store cannot be loaded: ${reason}. ${remedyFor(require, prebuilt)}`);
  }
}

/** The package with the addon for this processor. Its name is chosen when the packages are made. */
function prebuiltPackage(require: NodeJS.Require): Package | undefined {
  const { optionalDependencies = {} } = require('../../package.json') as {
    optionalDependencies?: Record<string, string>;
  };
  return Object.entries(optionalDependencies).find(([name]) => name.endsWith(`-linux-${process.arch}`));
}

/**
 * The command that gets the addon. Npm leaves optional packages out when it is told to, or when a lock file was made on
 * another system.
 */
function remedyFor(require: NodeJS.Require, prebuilt: Package | undefined): string {
  if (!existsSync(BUILD_SCRIPT))
    return 'It is compiled when Henge is installed from git. Install g++, then uninstall Henge and install it again.';
  if (prebuilt === undefined || isInstalled(require, prebuilt)) return `Build it with: node ${BUILD_SCRIPT} build`;
  const [project = ''] = HOME.split(`${sep}node_modules${sep}`);
  const where = existsSync(join(project, 'package.json')) ? `--prefix ${project}` : '--global';
  return `Install it with: npm install ${where} ${prebuilt.join('@')} (or its file in dist-packages/)`;
}

function isInstalled(require: NodeJS.Require, [name]: Package): boolean {
  try {
    return require.resolve(name) !== '';
  } catch {
    return false;
  }
}
