/**
 * A fourth node joins under 5,000 calls a second: how fast its copies arrive, and what callers notice. The time runs
 * from the publishing of the change to its end. The p99 of that time is compared with the seconds before it.
 */
import { formatNumber } from '../../src/bench/report/index.js';
import { failed, figure, sleep, sum, tell, WARM_UP_MS } from '../failover/load.js';
import { delayedNetwork } from '../load/delay.js';
import { begun } from '../rebalance/change.js';
import type { Context, Measurement } from '../suite.js';
import { total } from '../targets/copies.js';
import { KeySet } from './keys.js';
import { Stage } from './stage.js';

export async function joinFigures(context: Context, id: string, roundTripMs: number): Promise<Measurement[]> {
  const [count, quietMs] = context.isQuick ? [1_000_000, 2_000] : [4_000_000, 5_000];
  const keys = new KeySet({ count, tags: 0, valueBytes: 100 });
  const network = roundTripMs === 0 ? {} : { advertised: delayedNetwork(context, roundTripMs) };
  const stage = await Stage.open(context, keys, { nodes: 3, ...network });
  const { cluster, client, load } = stage;
  await sleep(WARM_UP_MS);
  await load.mark();
  await sleep(quietMs);
  const quiet = await load.mark();

  const sinceMs = performance.now();
  const node = await cluster.join('d');
  const begunAtMs = await begun(cluster, sinceMs);
  const starting = await load.mark();
  const seconds = ((await stage.ended(begunAtMs, 'abcd')) - begunAtMs) / 1_000;
  const during = await load.mark();
  const { phase: after, verdict } = await load.stop();
  const copies = await total(client, [node], 'items');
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
