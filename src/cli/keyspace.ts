/** The options `--namespace` and `--local` of the commands that work on keys and tags. */

import { Option } from 'commander';
import type { ConnectOptions, Keyspace } from '../client/index.js';
import type { ClusterOptions } from './command.js';
import { parsePrefix } from './prefixes.js';
import { withCluster } from './session.js';

export interface KeyspaceOptions extends ClusterOptions {
  readonly namespace?: string;
  readonly local?: boolean;
}

export const namespaceOption = () =>
  new Option(
    '--namespace <name>',
    'work on the keys and tags of this namespace; a:b is the namespace b within a',
  ).argParser((name) => name && parsePrefix(name));

export const localOption = () => new Option('--local', 'do not invalidate anything in other regions');

/** Like withCluster, but `work` gets the namespace if the options name one. */
export function withKeyspace<T>(
  options: KeyspaceOptions,
  work: (keys: Keyspace) => Promise<T>,
  more: ConnectOptions = {},
): Promise<T> {
  const { namespace } = options;
  return withCluster(
    options,
    (cluster) => work(namespace === undefined ? cluster : cluster.namespace(namespace)),
    more,
  );
}
