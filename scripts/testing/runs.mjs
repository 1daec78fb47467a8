/**
 * Runs one part of a tier, and counts its tests.
 * @typedef {import('./parts.mjs').Part} Part
 * @typedef {import('./processes.mjs').Limit} Limit
 * @typedef {import('../totals.mjs').Totals & { files?: { name: string, ms: number }[] }} Result
 */
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { sumOf } from '../totals.mjs';
import { copyWithNewest } from './newest.mjs';
import { IS_VERBOSE, run } from './processes.mjs';

/** A step that ends without having said how many failed counts as this. */
export const FAILED_WHOLE = { passed: 0, failed: 1 };
/** This one expression divides the tests, so each is in either `npm test` or the release tests. */
const SLOW = '(slow && !smoke)';

/**
 * @param {Part} part
 * @param {string[]} words further arguments for vitest
 * @param {Limit} limit
 * @returns {Promise<Result>}
 */
export async function runVitest({ files, isSlow = false, isNewest = false, title, releases = 'none' }, words, limit) {
  const cwd = isNewest ? copyWithNewest() : undefined;
  if (isNewest && cwd === undefined) return FAILED_WHOLE;
  const shown = IS_VERBOSE ? 'default' : './scripts/testing/short-reporter.mjs';
  const options = [
    ...(isNewest ? [] : [`--tagsFilter=${isSlow ? '' : '!'}${SLOW}`]),
    ...(title === undefined ? [] : [`--testNamePattern=${title}`]),
    ...[shown, './scripts/testing/totals-reporter.mjs'].map((name) => `--reporter=${name}`),
  ];
  const env = { HENGE_TIER: isSlow ? 'slow' : 'main', HENGE_FILES: files.join(), HENGE_RELEASES: releases };
  const { status, report } = await runReporting(['node_modules/vitest/vitest.mjs', 'run', ...words, ...options], {
    env,
    cwd,
    limit,
  });
  return withStatus(report ?? FAILED_WHOLE, status);
}

/**
 * @param {Part} part
 * @param {Limit} limit for each script
 * @returns {Promise<Result>}
 */
export async function runScripts({ scripts }, limit) {
  const results = [];
  for (const script of scripts) {
    const { status, output, transcript, report } = await runReporting(script, { isInBackground: true, limit });
    const [, passed = 0, failed = 1] = /(\d+) passed, (\d+) failed\s*$/.exec(output) ?? [];
    const result = withStatus({ ...report, passed: Number(passed), failed: Number(failed) }, status);
    const command = `node ${script.join(' ')}`;
    if (result.failed > 0 && !IS_VERBOSE) console.log(`\nfailed: ${command}\n${transcript}`);
    results.push({ ...result, failures: result.failed > 0 ? [command] : [] });
  }
  return sumOf(results);
}

/** Adds the `report` that the script wrote to HENGE_RESULTS, if it wrote one. */
async function runReporting(script, options) {
  const folder = await mkdtemp(join(tmpdir(), 'henge-test-'));
  const file = join(folder, 'report.json');
  try {
    const ended = await run(script, { ...options, env: { ...options.env, HENGE_RESULTS: file } });
    return { ...ended, report: await readFile(file, 'utf8').then(JSON.parse, () => undefined) };
  } finally {
    await rm(folder, { recursive: true });
  }
}

/** A run that failed without a failed test (an unhandled rejection, a crash), or found no test, has failed once. */
function withStatus(result, status) {
  const isEmpty = result.passed === 0 && !result.skipped?.length;
  return result.failed === 0 && (status !== 0 || isEmpty) ? { ...result, failed: 1 } : result;
}
