/**
 * What callers notice when nodes, processes and the registry die: real daemons, an open loop of 20,000 requests a
 * second (a fifth of them writes) from another process, and a record of every acknowledged write.
 *
 * Counts are summed over all rounds, and of times the worst one counts, because a promise must hold in every round.
 *
 * Nodes are killed on a machine that goes on running, so their ports refuse connections. For a silent node the lease
 * time comes on top.
 */

import { isInstalled } from '../rig/process.js';
import { etcdFigures } from './failover/etcd.js';
import { killFigures } from './failover/kill.js';
import { primaryFigures } from './failover/primary.js';
import { twoOfFiveFigures } from './failover/two-of-five.js';
import { type Case, measureCases, type Suite } from './suite.js';

const CASES: readonly Case[] = [
  { name: 'kill', measure: (context) => killFigures(context, 'directory', 'ordinary') },
  { name: 'two', measure: twoOfFiveFigures },
  { name: 'primary', measure: primaryFigures },
];
const ETCD_CASES: readonly Case[] = [
  { name: 'kill-etcd', measure: (context) => killFigures(context, 'etcd', 'ordinary') },
  { name: 'kill-etcd-coordinator', measure: (context) => killFigures(context, 'etcd', 'coordinator') },
  { name: 'etcd-serve', measure: (context) => etcdFigures(context, 'serve') },
  { name: 'etcd-fence', measure: (context) => etcdFigures(context, 'fence') },
];

export const failoverSuite: Suite = {
  name: 'failover',
  summary: 'nodes, processes and the registry killed under load: what fails, waits and is lost',
  run(context) {
    const hasEtcd = isInstalled('etcd');
    if (!hasEtcd) context.note('etcd is not installed: cases that need it are skipped');
    return measureCases(context, [...CASES, ...(hasEtcd ? ETCD_CASES : [])]);
  },
};
