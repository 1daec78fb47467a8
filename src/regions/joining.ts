/** Makes a link: waits until the origin notes all changes of the prefixes, and finds the position to start from. */
import type { FollowWish, RegionLink } from '../cluster/index.js';
import { RegionRefusal } from './grants.js';
import { ORIGIN_DEADLINE_MS, type Origin } from './origin.js';
import { nowMs, sleep } from './surroundings.js';
import { Vault } from './vault.js';

const POLL_MS = 50;

export type Joined = Pick<RegionLink, 'origin' | 'term' | 'start'>;

/** Every change that the origin acknowledges after this has resolved comes after `start`. @throws RegionRefusal */
export async function join(origin: Origin, wish: Omit<FollowWish, 'isWaiting'>, msMax: number): Promise<Joined> {
  const vault = new Vault(origin.cache, ORIGIN_DEADLINE_MS);
  for (const endAtMs = nowMs() + msMax; ; await sleep(POLL_MS)) {
    const { id, term, waitsFor } = await origin.follow({ ...wish, isWaiting: true });
    const head = waitsFor === undefined ? await vault.readHead() : undefined;
    if (head !== undefined) return { origin: id, term, start: head.value.end };
    if (nowMs() >= endAtMs) throw new RegionRefusal(waitsFor ?? 'it has not begun its log');
  }
}
