/**
 * Finds the version of a framework without importing it, and warns once of one that an adapter is not tested with:
 *
 *   checkVersion(warnings, { name: 'keyv', from: '5.0.0', below: '6.0.0' });
 *
 * Call it once for a store, best in a method that the framework calls: the stack then names the very copy that the app
 * uses. Otherwise it looks in the node_modules above the main script and the working directory. A framework that is
 * bundled into the app may not be found, and then nothing is said.
 *
 * It reads package.json as a file, which many packages do not export, and in a way that bundlers do not follow.
 * Next.js loads this file in its edge runtime too, so it imports none of Node's modules.
 */
import { attempt } from './failures.js';
import type { Warnings } from './warnings.js';

/** A package's supported versions: `from` is the oldest one, and `below` the first one beyond them. */
export interface Supported {
  readonly name: string;
  readonly from: string;
  readonly below: string;
}

interface Manifest {
  readonly version: string;
  readonly dependencies?: Readonly<Record<string, string>>;
}

/** The folder of the package that a line of a stack lies in. */
const PACKAGE_IN_STACK = /(?:\(|at (?:async )?)((?:file:|\/|\w:\\).*[\\/]node_modules[\\/](?:@[^\\/]+[\\/])?[^\\/]+)/g;

/** Returns the version, supported or not. */
export function checkVersion(warnings: Warnings, { name, from, below }: Supported): string | undefined {
  const version = versionOf(name);
  if (version === undefined || (!isBefore(version, from) && isBefore(version, below))) return version;
  const text = `${name} ${version} is not supported and may not work; use a version from ${from} and below ${below}`;
  warnings.once('HENGE_UNSUPPORTED_VERSION', text);
  return version;
}

/** Compares major, minor and patch. A prerelease counts as its release. */
export function isBefore(version: string, other: string): boolean {
  const [ours, theirs] = [version, other].map((text) => text.split('.', 3).map((part) => Number.parseInt(part, 10)));
  return (ours?.map((part, at) => part - (theirs?.[at] ?? 0)).find((difference) => difference !== 0) ?? 0) < 0;
}

/** Undefined: the package was not found, or the runtime has no access to files. */
export function versionOf(name: string): string | undefined {
  const stack = String(new Error().stack);
  return manifestIn(name, () => foldersOf(name, stack))?.version;
}

/** The package.json of a package that has made the current call, or awaits it. */
export function callerNamed(name: string): Manifest | undefined {
  const stack = String(new Error().stack);
  return stack.includes(name) ? manifestIn(name, () => callersIn(stack)) : undefined;
}

function manifestIn(name: string, folders: () => string[]): Manifest | undefined {
  // Deno would ask the user for the permission.
  const permission = attempt(() => Reflect.get(globalThis, 'Deno').permissions.querySync({ name: 'read' }).state);
  if (permission !== undefined && permission !== 'granted') return undefined;
  for (const folder of attempt(folders) ?? []) {
    const found = attempt(() => JSON.parse(node('node:fs').readFileSync(`${folder}/package.json`, 'utf8')));
    if (found?.name === name && typeof found.version === 'string') return found;
  }
  return undefined;
}

function callersIn(stack: string): string[] {
  return Array.from(stack.matchAll(PACKAGE_IN_STACK), ([, folder = '']) =>
    folder.startsWith('file:') ? node('node:url').fileURLToPath(folder) : folder,
  );
}

/** Where the package may be, the most certain place first. */
function foldersOf(name: string, stack: string): string[] {
  const main = attempt(() => node('node:fs').realpathSync(runtime().argv[1] ?? '')) ?? runtime().cwd();
  // Another package's command, such as a process manager's, has dependencies of its own.
  const isOfTool = main.includes('node_modules') && !main.replaceAll('\\', '/').includes(`/node_modules/${name}/`);
  const starts = isOfTool ? [runtime().cwd(), main] : [main, runtime().cwd()];
  return [...callersIn(stack), ...starts.flatMap(ancestorsOf).map((folder) => `${folder}/node_modules/${name}`)];
}

function ancestorsOf(path: string): string[] {
  const parent = node('node:path').dirname(path);
  return parent === path ? [path] : [path, ...ancestorsOf(parent)];
}

const runtime = (): NodeJS.Process => Reflect.get(globalThis, 'process');

const node = ((id: string) => runtime().getBuiltinModule(id)) as NodeJS.Process['getBuiltinModule'];
