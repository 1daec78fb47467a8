/**
 * What an app keeps in a cache, in its usual form on Henge, on Redis and in the app's memory. A process imports only
 * the form that it uses.
 */
import type { Backend, Stores } from './contract.js';

export { type Backend, type Remote, type Renewal, type Stores, TTL_MS } from './contract.js';

export async function openStores(backend: Backend): Promise<Stores> {
  if (backend.kind === 'memory') return (await import('./memory.js')).inMemory();
  if (backend.kind === 'henge') return (await import('./henge.js')).onHenge(backend);
  return (await import('./redis.js')).onRedis(backend);
}
