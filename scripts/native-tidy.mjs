/**
 * Runs clang-tidy on the native part. It spends most of its time in the standard headers, so it is given units of
 * several files.
 */
import { inTurn } from './native/jobs.mjs';
import { sourcesOf } from './native/sources.mjs';
import { sourceUnits, testUnits } from './native/units.mjs';
import { nodeHeaders, releaseFor } from './native/variants.mjs';
import { run } from './testing/processes.mjs';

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
const FLAGS = releaseFor(process.arch).compile.filter((flag) => /^-(std|march)/.test(flag));

/**
 * Returns what clang-tidy said about each unit that failed.
 * @param {import('./testing/processes.mjs').Limit} limit for each unit
 */
export async function tidyNative(limit) {
  const units = await Promise.all([testUnits(sourcesOf('test')), sourceUnits('addon'), sourceUnits('core')]);
  return (await Promise.all(units.flat().map((unit) => tidy(unit, limit)))).flat();
}

async function tidy({ path }, limit) {
  const words = [...OPTIONS, path, '--', ...FLAGS, nodeHeaders()];
  const { status, transcript } = await inTurn(() => run(words, { program: 'clang-tidy', isShown: false, limit }));
  return status === 0 ? [] : [transcript];
}
