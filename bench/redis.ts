/**
 * The Redis port against Redis itself, the cluster port against Redis Cluster, and what forwarding costs.
 *
 * redis-benchmark has one thread, and may be what limits a rate. So each rate comes with a figure `.cpu`, the servers'
 * CPU time per request, whose ratio is above 1 if Henge, or the forwarded side, needs less. On two cores the
 * forwarding node and the leader share one.
 */
import { againstRedis, limiterScript } from './redis/against-redis.js';
import { clusterClients } from './redis/cluster-clients.js';
import { forwarding } from './redis/forwarding.js';
import { largeSet } from './redis/large-set.js';
import { measureCases, type Suite } from './suite.js';

export const redisSuite: Suite = {
  name: 'redis',
  summary: 'the Redis port against Redis under redis-benchmark, and forwarded against direct requests',
  run: (context) => measureCases(context, [againstRedis, limiterScript, largeSet, forwarding, clusterClients]),
};
