/** The options of `henge dev`. */

export const DATA_PORT = 7411;
/** Not 6379: a real Redis may want that, now or later. */
export const REDIS_PORT = 7379;
export const REDIS_CLUSTER_PORT = 7279;

export interface DevOptions {
  readonly nodes: number;
  readonly basePort: number;
  readonly baseHttpPort: number;
  readonly baseRedisPort?: number;
  readonly baseRedisClusterPort?: number;
  readonly dir?: string;
  readonly insecure?: boolean;
  readonly inMemory?: boolean;
  readonly memory: string;
  readonly workers: number;
}
