/**
 * Bundles the command `henge` of the client's package: what a developer needs beside an app. The whole command would
 * triple the package's size, so every other subcommand only names the server's package.
 */
import { chmod } from 'node:fs/promises';
import { join } from 'node:path';
import { bundlePrograms, SOURCE } from './bundle.mjs';
import { describeBundled } from './sbom.mjs';

export const CLIENT_BIN = { henge: 'dist/cli/client-main.js' };

/** Files of src/cli/, beside keys.ts, which every bundle has. */
const INCLUDED = ['dev', 'dev/in-memory', 'tags', 'channels', 'lock', 'explain', 'status', 'completion'];
/** The files that load subcommands. */
const LOADERS = ['cli/subcommands.ts', 'cli/dev.ts'].map((path) => join(SOURCE, path));

/** @param {string} folder of the package */
export async function bundleClientCommand(folder) {
  const target = join(folder, 'dist');
  const plugins = [{ name: 'client-subcommands', resolveDynamicImport }];
  const output = await bundlePrograms(['cli/client-main'], target, { plugins, minify: true });
  await describeBundled(
    target,
    output.flatMap((chunk) => (chunk.type === 'chunk' ? chunk.moduleIds : [])),
  );
  await chmod(join(folder, CLIENT_BIN.henge), 0o755);
}

function resolveDynamicImport(source, importer) {
  const isLeftOut = LOADERS.includes(importer) && !INCLUDED.some((name) => source === `./${name}.js`);
  return isLeftOut ? join(SOURCE, 'cli/left-out.ts') : undefined;
}
