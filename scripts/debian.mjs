/**
 * Gets programs from Debian's packages, preferably without changing the system: a package is downloaded with the
 * dependencies that the system lacks, and unpacked below node_modules/. That needs no root, and runs no script of it.
 */

import { spawnSync } from 'node:child_process';
import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { runInstaller } from './installer.mjs';

export const UNPACKED = 'node_modules/.cache/debian';
const FOLDER = fileURLToPath(new URL(`../${UNPACKED}`, import.meta.url));
const BIN = join(FOLDER, 'bin');
const LIBRARIES = `lib/${process.arch === 'arm64' ? 'aarch64' : 'x86_64'}-linux-gnu`;
const INSTALL = ['install', '-y', '-qq', '--no-install-recommends'];

/** Lets this process and its children find the unpacked programs. The system's own come first. */
export function addUnpackedToPath() {
  const folders = (process.env.PATH ?? '').split(delimiter);
  if (!folders.includes(BIN)) process.env.PATH = [...folders, BIN].join(delimiter);
}

/**
 * Unpacks packages. One is kept only if each of its `programs` succeeds with the argument that is given for it.
 * @param {{ name: string, programs: Record<string, string> }[]} packages
 */
export function unpack(packages) {
  const work = mkdtempSync(join(tmpdir(), 'henge-apt-'));
  try {
    chmodSync(work, 0o755); // apt downloads as a user of its own
    for (const folder of [join(work, 'lists/partial'), BIN]) mkdirSync(folder, { recursive: true });
    const settings = [`Dir::State::lists=${work}/lists`, `Dir::Cache=${work}`, 'Debug::NoLocking=1'];
    const apt = (...words) => run('apt-get', [...settings.flatMap((setting) => ['-o', setting]), ...words]);
    // A source that is out of reach fails the update, and the others may still have the packages.
    apt('update', '-qq');
    for (const { name, programs } of packages) {
      const [archives, root] = [join(work, name), join(FOLDER, name)];
      mkdirSync(join(archives, 'partial'), { recursive: true });
      rmSync(root, { recursive: true, force: true });
      const isGood =
        apt('-o', `Dir::Cache::archives=${archives}`, ...INSTALL, '--download-only', '--reinstall', name) &&
        extract(archives, root) &&
        Object.entries(programs).every(([program, argument]) => expose(root, program, argument));
      if (isGood) continue;
      for (const program of Object.keys(programs)) rmSync(join(BIN, program), { force: true });
      rmSync(root, { recursive: true, force: true });
    }
  } finally {
    rmSync(work, { recursive: true, force: true });
  }
}

function extract(archives, root) {
  const files = readdirSync(archives).filter((file) => file.endsWith('.deb'));
  return files.every((file) => run('dpkg-deb', ['--extract', join(archives, file), root]));
}

/** Writes a script that runs a program with the unpacked libraries. Returns whether the program works. */
function expose(root, program, argument) {
  const path = ['usr/bin', 'bin', 'usr/sbin'].map((folder) => join(root, folder, program)).find(existsSync);
  if (path === undefined) return false;
  const libraries = [join(root, 'usr', LIBRARIES), join(root, LIBRARIES)].join(delimiter);
  const quote = (text) => `'${text.replaceAll("'", "'\\''")}'`;
  const script = `#!/bin/sh\nLD_LIBRARY_PATH=${quote(libraries)} exec ${quote(path)} "$@"\n`;
  writeFileSync(join(BIN, program), script, { mode: 0o755 });
  return spawnSync(join(BIN, program), [argument]).status === 0;
}

/**
 * Installs packages into the system, which needs root. Their scripts start services by `invoke-rc.d` or
 * `deb-systemd-invoke`, and find commands of these names that do nothing.
 */
export function installWithoutServices(names) {
  const stubs = mkdtempSync(join(tmpdir(), 'henge-apt-'));
  try {
    // Links, since a temporary folder may forbid programs.
    for (const command of ['invoke-rc.d', 'deb-systemd-invoke']) symlinkSync('/bin/true', join(stubs, command));
    const install = ['-o', `DPkg::Path=${stubs}:/usr/sbin:/usr/bin:/sbin:/bin`, ...INSTALL, ...names];
    // A fresh container has no package lists, and lists that are old name files that are gone.
    run('apt-get', ['update', '-qq']);
    run('apt-get', install);
  } finally {
    rmSync(stubs, { recursive: true, force: true });
  }
}

/** Shows the output only of a command that fails: dpkg prints hundreds of lines. */
function run(command, commandArguments) {
  const env = { ...process.env, DEBIAN_FRONTEND: 'noninteractive' };
  const { status, stdout, stderr } = runInstaller(command, commandArguments, {
    env,
    encoding: 'utf8',
    maxBuffer: Infinity,
  });
  if (status !== 0) console.error(`${stdout ?? ''}${stderr ?? ''}`.trimEnd());
  return status === 0;
}
