/**
 * The other end of a link, in place of daemon/regions/origin.ts. The log is read by the real client. A wish and its
 * response take the network's time, and wait while their direction is cut.
 */
import { Henge } from '../../../src/client/index.js';
import type { FollowGrant, FollowWish } from '../../../src/cluster/index.js';
import type { Origin } from '../../../src/regions/index.js';
import type { Process } from './process.js';
import { type Region, seedsOf } from './region.js';

/** As in the daemon. */
const SUSPECT_AFTER_MS = 1_500;
const WISH_MS = 4_000;
const RESEND_MS = 200;

export function connectOrigin(process: Process, host: string, region: Region): Origin {
  const times = { suspectAfterMs: SUSPECT_AFTER_MS, connectDeadlineMs: WISH_MS, deadlineMs: WISH_MS };
  const cache = process.connect({ seeds: seedsOf(region), ...times });
  const { network, schedule, nodes } = region.world;
  const ask = (name: string | undefined, wish: FollowWish): Promise<FollowGrant> =>
    new Promise((resolve, reject) => {
      const endMs = schedule.nowMs + WISH_MS;
      const send = (from: string, to: string, arrived: () => void): void => {
        const { isCut, delayMs } = network.direction(from, to);
        if (!isCut) schedule.after(delayMs, arrived);
        else if (schedule.nowMs < endMs) schedule.after(RESEND_MS, () => send(from, to, arrived));
      };
      const node = nodes.find((one) => one.name === name);
      if (node === undefined) return reject(new Error('no member is present'));
      const timer = setTimeout(() => reject(new Error(`${name} does not answer`)), WISH_MS);
      const answer = (given: FollowGrant | Error): void =>
        send(node.name, host, () =>
          process.enter(() => {
            clearTimeout(timer);
            if (given instanceof Error) reject(given);
            else resolve(given);
          }),
        );
      send(host, node.name, () => {
        const desk = region.desks.get(node);
        if (desk === undefined) answer(new Error(`${name} is down`));
        else desk.grant(wish, answer);
      });
    });
  let turn = 0;
  const follow = async (wish: FollowWish): Promise<FollowGrant> => {
    const fleet = Henge.fleetOf(cache);
    await fleet.known(WISH_MS);
    const present = fleet.topology?.members.filter(({ state, isJoining }) => state !== 'away' && !isJoining) ?? [];
    return ask(present[turn % present.length]?.name, wish).catch((error: unknown) => {
      turn++;
      throw error;
    });
  };
  return { cache, follow, close: () => cache.close() };
}
