/**
 * A fourth node joins under 5,000 calls a second: how fast its copies arrive, and what callers notice. The p99 of the
 * join is compared with the seconds before it.
 */
import { formatNumber } from '../../src/bench/report/index.js';
import { failed, figure, sleep, sum, tell, WARM_UP_MS } from '../failover/load.js';
import { delayedNetwork } from '../load/delay.js';
import { measureJoin } from '../measure/membership.js';
import type { Context, Measurement } from '../suite.js';
import { KeySet } from './keys.js';
import { RF, STEP_MS_MAX, Stage } from './stage.js';

export async function joinFigures(context: Context, id: string, roundTripMs: number): Promise<Measurement[]> {
  const [count, quietMs] = context.isQuick ? [1_000_000, 2_000] : [4_000_000, 5_000];
  const keys = new KeySet({ count, tags: 0, valueBytes: 100 });
  const network = roundTripMs === 0 ? {} : { advertised: delayedNetwork(context, roundTripMs) };
  const stage = await Stage.open(context, keys, { nodes: 3, ...network });
  const { cluster, load } = stage;
  await sleep(WARM_UP_MS);
  await load.mark();
  await sleep(quietMs);
  const quiet = await load.mark();

  const join = { rf: RF, onMove: () => load.mark(), waitMs: STEP_MS_MAX };
  const { mark: starting, seconds, copiesMoved: copies } = await measureJoin(cluster, join);
  const during = await load.mark();
  const { phase: after, verdict } = await load.stop();
  const phases = [quiet, starting, during, after];
  const missing = (await stage.countMissing()) + verdict.lost.length;
  await stage.close();

  tell(context, `${id}: quiet`, quiet);
  tell(context, `${id}: while it joins`, during);
  context.note(`${id}: ${formatNumber(copies)} copies in ${seconds.toFixed(2)} s`);
  return [
    figure(`${id}.speed`, 'copies/s', copies / seconds),
    { ...figure(`${id}.p99`, 'ms', during.callMs.p99), against: { name: 'quiet', values: [quiet.callMs.p99] } },
    figure(`${id}.failed`, 'requests', sum(phases.map(failed))),
    figure(`${id}.missing`, 'keys', missing + sum(phases.map(({ misses }) => misses))),
  ];
}
