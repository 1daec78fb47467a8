/** Limits for values that may be above the one that Henge's own clients are told. */
import type { Config } from './config.js';

/** The largest value that the arena takes from other members, and serves. */
export const arenaValueBytesMaxOf = (config: Pick<Config, 'maxValue' | 'peerMaxValue'>): number =>
  config.peerMaxValue ?? config.maxValue;

/** The largest value that clients can store through this node's ports. */
export const storedBytesMaxOf = (config: Pick<Config, 'maxValue' | 'redisMaxValue'>): number =>
  config.redisMaxValue ?? config.maxValue;
