/**
 * The number of a new cluster's first epoch: the seconds from 2025 to its bootstrap.
 *
 * Versions, and so the fencing tokens of locks, are ordered by epoch first. A node that is replaced without its
 * registry bootstraps a new cluster. If that began at 1, its tokens would be below those that apps have stored. A
 * cluster uses far less than one epoch a second, so by the clock its successor begins above its last one.
 */

const ORIGIN_MS = Date.UTC(2025, 0);
/** Reached in 2059. Whatever the clock says, most of the 32 bits are left for later epochs. */
const FIRST_EPOCH_MAX = 2 ** 30;

/** `cluster`: the cluster's id, which begins with the time of its bootstrap. */
export function firstEpochOf(cluster: string): number {
  const seconds = Math.floor((Date.parse(cluster.split(' ', 1).join()) - ORIGIN_MS) / 1_000);
  return seconds > 1 ? Math.min(seconds, FIRST_EPOCH_MAX) : 1;
}
