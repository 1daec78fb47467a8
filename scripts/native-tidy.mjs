/**
 * Runs clang-tidy on the native part. It spends most of its time in the standard headers, so it is given units of
 * several files. If a unit fails, its files are judged one by one: they may only have defined the same name.
 */
import { inTurn, releaseFor, run, sourcesOf } from './native.mjs';
import { folderUnits, testUnits } from './native-units.mjs';

/**
 * Three checks object to what is no defect here: functions of two integers, constants such as 4 * 1024 * 1024, and text
 * without a terminating zero.
 */
const CHECKS = [
  '-*,bugprone-*,performance-*',
  '-bugprone-easily-swappable-parameters',
  '-bugprone-implicit-widening-of-multiplication-result',
  '-bugprone-not-null-terminated-result',
].join();
const OPTIONS = ['--quiet', `--checks=${CHECKS}`, '--warnings-as-errors=*', '--header-filter=native/'];
/** The flags of the addon that decide what the code means on this machine. */
const FLAGS = releaseFor(process.arch).compile.filter((flag) => /^-(std|isystem|march)/.test(flag));

/** Returns what clang-tidy said about each file that failed. */
export async function tidyNative() {
  const units = [
    ...(await testUnits(sourcesOf('test'))),
    ...(await folderUnits([...sourcesOf('addon'), ...sourcesOf('core')])),
  ];
  const failuresOf = async ({ path, sources }) => {
    const failures = await tidy(path);
    return failures.length > 0 && sources.length > 1 ? (await Promise.all(sources.map(tidy))).flat() : failures;
  };
  return (await Promise.all(units.map(failuresOf))).flat();
}

async function tidy(path) {
  const { status, output } = await inTurn(() => run('clang-tidy', [...OPTIONS, path, '--', ...FLAGS]));
  return status === 0 ? [] : [output];
}
