/** The preset of tests for a cluster. It can tamper with the registry, and reads changes from the nodes' logs. */
import { rename, rm } from 'node:fs/promises';
import { Cluster, type ClusterOptions } from '../../rig/cluster.js';
import { type LogLine, logged } from '../../rig/daemon.js';
import type { RecordKey } from '../../src/cluster/index.js';
import { openRegistry } from '../../src/daemon/registry/index.js';
import { optionIn } from './daemon.js';

export class TestCluster extends Cluster {
  /** Starts a node for each letter of `names`. All nodes get the arguments `words`. */
  static start(names: string, ...words: readonly string[]): Promise<TestCluster> {
    return TestCluster.startIn({}, names, ...words);
  }

  /** Like start(), with options of their own for some nodes, such as a host. */
  static startIn(places: ClusterOptions['places'], names: string, ...words: readonly string[]): Promise<TestCluster> {
    return new TestCluster({ places, words, registry: optionIn(words, '--registry') }).bootstrap(names);
  }

  /** Changes a record in the registry. */
  async rewrite(key: RecordKey, change: (value: object) => object): Promise<void> {
    const registry = await openRegistry(this.location);
    try {
      const found = await registry.get(key);
      await registry.put(key, change((found?.value ?? {}) as object), found?.revision ?? 0);
    } finally {
      registry.close();
    }
  }

  /** Removes the registry's folder, with everything in it. */
  async removeRegistry(): Promise<void> {
    const [folder, lost] = [this.path('registry'), this.path('lost')];
    // Nodes restore the registry at once, so it must be gone in one step.
    await rename(folder, lost);
    await rm(lost, { recursive: true, maxRetries: 10 });
  }

  /**
   * The changes that a node logged since its line `from`, as `-AWAY ~RETURNING`, with `+` if stand-ins are being
   * filled.
   */
  changes(name: string, from = 0): readonly string[] {
    const told = this.topologies(name, from).map(
      ({ away, returning, isFilling }) => `-${away} ~${returning}${isFilling ? ' +' : ''}`,
    );
    return told.filter((change, at) => change !== (told[at - 1] ?? '- ~'));
  }

  /** Waits for the first topology that matches `isMeant` in a node's log, from its line `from` on. */
  async topology(name: string, isMeant: (line: LogLine) => boolean, from = 0): Promise<LogLine> {
    const isTopology = (line: LogLine) => line.event === 'topology' && isMeant(line);
    return (await logged(this.node(name), isTopology, from)) as LogLine;
  }

  topologies(name: string, from = 0): readonly LogLine[] {
    return this.node(name)
      .log.slice(from)
      .filter(({ event }) => event === 'topology');
  }
}
