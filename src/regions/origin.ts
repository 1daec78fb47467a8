/** The other end of a link, as its follower reaches it. */
import type { Henge } from '../client/index.js';
import type { FollowGrant, FollowWish } from '../cluster/index.js';

export interface Origin {
  /** A client of the other cluster. It reads the log and nothing else. */
  readonly cache: Henge;
  /** Tells one of its nodes the wish (grants.ts). */
  follow(wish: FollowWish): Promise<FollowGrant>;
  close(): Promise<void>;
}

/** The deadline of a request across the ocean. A response may have megabytes of the log. */
export const ORIGIN_DEADLINE_MS = 5_000;
