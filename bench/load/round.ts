/**
 * One round of a closed loop in its own process: `node round.js JOB`, with the job and the result in JSON. Every round
 * needs a fresh process, because V8 would otherwise reuse or discard code that it optimized for the previous client.
 */

import { whereIs } from '../../src/cli/report.js';
import { Henge } from '../../src/index.js';
import { runScript, whenMain } from './child.js';
import { type ClosedLoad, type ClosedResult, fillKeys, keyOf, runClosed } from './closed.js';
import { type DriverName, type HengeSettings, openDriver } from './driver.js';

export interface Round extends ClosedLoad, HengeSettings {
  readonly driver: DriverName;
  readonly seeds: readonly string[];
  /** Use only keys that this Henge node leads. */
  readonly leader?: string;
  /** Set every key before the measurement. */
  readonly isFilling: boolean;
}

/** Runs a round in a new process, on the load's core. */
export const runRound = (round: Round): Promise<ClosedResult> => runScript('load/round', round);

async function keysOf({ keys, leader, seeds }: Round): Promise<string[]> {
  const all = Array.from({ length: keys }, (_, index) => keyOf(index));
  if (leader === undefined) return all;
  const client = await Henge.connect({ seeds: [...seeds] });
  const places = await whereIs(client, all);
  await client.close();
  return places.filter(({ node }) => node === leader).map(({ key }) => key);
}

await whenMain(import.meta.url, async (round: Round) => {
  const driver = await openDriver(round.driver, round.seeds, round);
  const keys = await keysOf(round);
  if (round.isFilling) await fillKeys(driver, keys);
  const result = await runClosed(driver, round, keys);
  await driver.close();
  console.log(JSON.stringify(result));
});
