/** Three nodes with a Redis port each, and connections that close when their test ends. */
import { Redis, type RedisOptions } from 'ioredis';
import { onTestFinished } from 'vitest';
import { TestCluster } from '../../support/cluster.js';

export type NodeName = 'a' | 'b' | 'c';

/** This many keys lie in many slots, and every node leads some of them. */
export const KEYS = Array.from({ length: 60 }, (_, index) => `key:${index}`);

export class SharedCluster {
  #cluster: TestCluster | undefined;

  async start(...words: readonly string[]): Promise<void> {
    this.#cluster = await TestCluster.start('abc', '--redis=127.0.0.1:0', ...words);
    await this.#cluster.isInSync();
  }

  async stop(): Promise<void> {
    await this.#cluster?.[Symbol.asyncDispose]();
  }

  async empty(): Promise<void> {
    await this.ioredis('a').flushall();
  }

  get seeds(): readonly string[] {
    return this.#started.seeds;
  }

  url(name: NodeName): string {
    return this.#started.node(name).redisUrl;
  }

  /** A client that never reconnects, so that a closed connection fails its test. */
  ioredis(name: NodeName, options: Pick<RedisOptions, 'db' | 'protocol' | 'enableAutoPipelining'> = {}): Redis {
    const redis = new Redis(this.url(name), { retryStrategy: () => null, ...options });
    onTestFinished(() => redis.disconnect());
    return redis;
  }

  get #started(): TestCluster {
    if (this.#cluster === undefined) throw new Error('the cluster has not started');
    return this.#cluster;
  }
}
