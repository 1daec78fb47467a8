/**
 * What a cache that is down costs an app. One, two or all of three nodes are killed and stay away, while calls go on at
 * a steady rate. The times are those of all calls, failed ones too, that began in the 1st, 5th and 30th second after
 * the kill.
 *
 * ioredis runs on a Redis Cluster of three masters without replicas, with its default options and with a
 * `commandTimeout`.
 */

import { installedRedis } from './measure/programs.js';
import { CALLS, HENGE, NODES, peersOn, type Side } from './outage/sides.js';
import { fill, watch } from './outage/watch.js';
import { type Context, type Measurement, measureCases, type Suite } from './suite.js';

const SECONDS = [1, 5, 30];
const SECONDS_QUICK = [1, 5];

export const outageSuite: Suite = {
  name: 'outage',
  summary: 'one, two or all of three nodes killed for good: how long calls take, beside ioredis',
  run(context) {
    const redis = installedRedis(context);
    const cases = Array.from({ length: NODES }, (_, index) => NODES - index).map((killed) => ({
      name: `${killed}of${NODES}`,
      measure: () => outageFigures(context, killed, redis ? peersOn(redis) : []),
    }));
    return measureCases(context, cases);
  },
};

async function outageFigures(context: Context, killed: number, peers: readonly Side[]): Promise<Measurement[]> {
  const seconds = context.isQuick ? SECONDS_QUICK : SECONDS;
  const ours = await measure(context, HENGE, killed, seconds);
  const alone = [...ours].map(([id, value]): Measurement => ({ id, unit: 'ms', values: [value] }));
  if (peers.length === 0) return alone;
  const measurements: Measurement[] = [];
  for (const peer of peers) {
    const theirs = await measure(context, peer, killed, seconds);
    for (const { id, unit, values } of alone) {
      const against = { name: peer.name, values: [theirs.get(id) ?? Number.NaN] };
      measurements.push({ id: `${id}${peer.suffix}`, unit, values, against });
    }
  }
  return measurements;
}

/** Returns times in milliseconds by the figure's id. */
async function measure(
  context: Context,
  side: Side,
  killed: number,
  seconds: readonly number[],
): Promise<ReadonlyMap<string, number>> {
  const running = await side.start(context);
  await fill(running);
  const figures = new Map<string, number>();
  for (const [second, times] of await watch(running, killed, seconds)) {
    for (const name of CALLS) {
      const { p50, p99 } = times[name];
      const id = `outage.${killed}of${NODES}.${name}.second${second}`;
      figures.set(`${id}.p50`, p50).set(`${id}.p99`, p99);
      context.note(
        `${side.name}, ${killed} of ${NODES} killed, second ${second}: ${name} p50 ${p50} ms, p99 ${p99} ms`,
      );
    }
  }
  await running.stop();
  return figures;
}
