/**
 * Builds the native part with only a C++ compiler: no node-gyp, no make, no downloaded headers. The server's package
 * has only this script and the folder native/ beside it, so the build imports no other.
 *
 *   node scripts/native.mjs build [--strict]   native/build/henge.node, if out of date; --strict fails on a warning
 *   node scripts/native.mjs test ...           the native tests; see native-tests.mjs
 *
 * Both also write compile_commands.json, for clangd and other tools.
 */
import { buildAddon, writeCompileCommands } from './native/addon.mjs';
import { BuildError } from './native/jobs.mjs';

const USAGE =
  'Usage: node scripts/native.mjs build [--strict] | test [--sanitizer address|thread|none] [--except] [NAME...]';

const [command, ...words] = process.argv.slice(2);
try {
  const isBuild = command === 'build' && words.every((word) => word === '--strict');
  if (!isBuild && command !== 'test') throw new BuildError(USAGE);
  await writeCompileCommands();
  if (isBuild) await buildAddon({ isStrict: words.length > 0 });
  else process.exitCode = await (await import('./native-tests.mjs')).testNative(words, USAGE);
} catch (error) {
  if (!(error instanceof BuildError)) throw error;
  console.error(error.message);
  process.exitCode = 1;
}
