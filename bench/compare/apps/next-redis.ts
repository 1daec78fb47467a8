/**
 * A `cacheHandler` of Next.js on Redis, with the cheapest possible hit: one GET, and no JSON or base64. A handler that
 * deletes a tag's pages when the tag is invalidated needs no more. The measured app invalidates nothing, so that half
 * of such a handler is left out.
 */
import { deserialize, serialize } from 'node:v8';
import { RESP_TYPES } from 'redis';
import type { ResponseEntry, WriteContext } from '../../../src/adapters/next/index.js';
import { type Remote, TTL_MS } from './stores/index.js';
import { connectCluster, connectRedis } from './stores/redis-client.js';

const remote = JSON.parse(process.env.CACHE_BACKEND ?? '') as Remote;
const asBytes = { [RESP_TYPES.BLOB_STRING]: Buffer };
const redis = remote.clusterClient
  ? (await connectCluster(remote)).withTypeMapping(asBytes)
  : (await connectRedis(remote)).withTypeMapping(asBytes);

export default class RedisCacheHandler {
  async get(key: string): Promise<ResponseEntry | null> {
    const bytes = await redis.get(key);
    return bytes === null ? null : deserialize(bytes);
  }

  async set(key: string, value: ResponseEntry['value'], { cacheControl }: WriteContext): Promise<void> {
    await redis.pSetEx(key, TTL_MS, serialize({ value, lastModified: Date.now(), cacheControl }));
  }

  /** Next calls this for every request. Nothing is kept for one. */
  resetRequestCache(): void {}
}
