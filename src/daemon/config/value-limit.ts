/** The store's limit for values, which may be above the one that Henge's own clients are told. */
import type { Config } from './config.js';

export const storedBytesMaxOf = (config: Pick<Config, 'maxValue' | 'redisMaxValue'>): number =>
  config.redisMaxValue ?? config.maxValue;
