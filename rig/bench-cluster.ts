/** The benchmarks' preset of a cluster: nodes a, b, c, ... that end with their suite. */
import { rm } from 'node:fs/promises';
import type { Scope } from './clean-ups.js';
import { Cluster, type ClusterOptions as RigOptions } from './cluster.js';
import type { Host } from './network/index.js';
import type { TlsFiles } from './tls-files.js';

export interface ClusterOptions extends RigOptions {
  readonly nodes: number;
  readonly rf: number;
  /** For clients and replication. */
  readonly tls?: TlsFiles | undefined;
  /** A host for each node, in place of `places`. */
  readonly hosts?: readonly Host[] | undefined;
  /** Each node's --memory; 256 MiB by default. */
  readonly memory?: string;
}

const nameAt = (index: number): string => String.fromCharCode(97 + index);

export class BenchCluster extends Cluster {
  /** Resolves when all nodes serve. */
  static start(scope: Scope, options: ClusterOptions): Promise<BenchCluster> {
    const { nodes, rf, tls, memory = '256mb', words = [] } = options;
    const secure = tls ? ['--tls-cert', tls.cert, '--tls-key', tls.key, '--tls-ca', tls.ca] : [];
    const hosted = options.hosts?.map((host, index) => [nameAt(index), { host, words: ['--insecure'] }] as const);
    const places = hosted ? Object.fromEntries(hosted) : options.places;
    const cluster = new BenchCluster({
      ...options,
      places,
      words: [`--rf=${rf}`, `--memory=${memory}`, ...secure, ...words],
    });
    scope.defer(() => cluster[Symbol.asyncDispose]());
    return cluster.bootstrap(Array.from({ length: nodes }, (_, index) => nameAt(index)));
  }

  /** Sends an operator's request to a node: POST /v1/members/PATH. */
  async ask(path: string): Promise<void> {
    const headers = { 'x-henge-operator': 'bench' };
    const response = await fetch(`${this.nodes[0]?.http}/v1/members/${path}`, { method: 'POST', headers });
    if (!response.ok) throw new Error(`${path} was refused: ${await response.text()}`);
  }

  /** Makes a node that does not run lose its data. */
  deleteArena(name: string): Promise<void> {
    return rm(this.arenaOf(name));
  }

  /** Benchmarks end every kind of server with stop(). */
  stop(): Promise<void> {
    return this.kill();
  }
}
