/** Connects to the cluster of another region, as a client. */
import { locationOf } from '../../client/connection/seeds.js';
import { type ConnectOptions, Henge } from '../../client/index.js';
import { FollowGrant, type FollowWish, type RegionLink } from '../../cluster/index.js';
import type { Origin } from '../../regions/index.js';
import type { Sealed } from './seal.js';

/** Longer than any round trip on earth, also with some lost packets. */
const SUSPECT_AFTER_MS = 1_500;
const WISH_MS = 4_000;

export type NewClient = (url: string, options: ConnectOptions) => Henge;

/** @throws HengeError INVALID_ARGUMENT */
export function connectOrigin(
  { url, tls }: Pick<RegionLink, 'url' | 'tls'>,
  { password, key }: Sealed,
  newClient: NewClient = (seeds, options) => new Henge(seeds, options),
): Origin {
  const { isSecure } = locationOf(url);
  const cache = newClient(url, {
    password,
    tls: isSecure && { ...tls, key },
    name: 'relay of another region',
    suspectAfterMs: SUSPECT_AFTER_MS,
    connectDeadlineMs: WISH_MS,
    deadlineMs: WISH_MS,
  });
  let rotation = 0;
  // The same node is asked until it fails. A node that is out of reach is asked through its seed, which then responds.
  const follow = async (wish: FollowWish): Promise<FollowGrant> => {
    const router = Henge.routerOf(cache);
    await router.known(WISH_MS);
    const present = router.topology?.members.filter(({ state, isJoining }) => state !== 'away' && !isJoining) ?? [];
    try {
      return FollowGrant.parse(
        await cache.operate(present[rotation % present.length]?.name ?? '', { kind: 'follow', wish }, WISH_MS),
      );
    } catch (error) {
      rotation++;
      throw error;
    }
  };
  return { cache, follow, close: () => cache.close() };
}
