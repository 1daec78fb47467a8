/** The subcommands of `henge`, and the files that define them. The command's reference is generated from them. */
import type { Command } from 'commander';
import { define as defineKeys } from './keys.js';

/** Loads the file of a subcommand. Its `define` gives the command its arguments, options, action and examples. */
type Load = () => Promise<{ readonly define: (command: Command) => void }>;

/** Part of the main bundle, because scripts run these commands, and every further file takes them a millisecond. */
const keys: Load = async () => ({ define: defineKeys });
const channels: Load = () => import('./channels.js');
const ring: Load = () => import('./ring.js');
const demotion: Load = () => import('./demotion.js');
const members: Load = () => import('./members.js');

/** The task under which commander's own `help` command is listed. */
export const HELP_TASK = 'Get help';

const BY_TASK: Record<string, Record<string, readonly [description: string, load: Load]>> = {
  'Run nodes': {
    dev: ['run a cluster of several nodes on this machine', () => import('./dev.js')],
    serve: ['run a node of the cluster', () => import('./serve.js')],
    init: ['write a ready folder for each machine of a cluster, with TLS, users and etcd', () => import('./init.js')],
    healthcheck: ['exit with status 1 unless the nodes in this container are alive', () => import('./healthcheck.js')],
  },
  'Read and write keys': {
    get: ['print the value of a key; if it is missing, print nothing and exit with status 1', keys],
    set: ['store a value', keys],
    delete: ['delete keys and print how many existed', keys],
    invalidate: ['invalidate all values that have one of these tags', () => import('./tags.js')],
    incr: ['add to a counter and print its new value; a missing counter is created', keys],
    ttl: ["print the milliseconds until a key expires, or 'none' if it does not expire", keys],
    touch: ['set a new time to live for a key; if it is missing, print nothing and exit with status 1', keys],
    scan: ['print the keys that begin with a prefix, in no particular order', keys],
    import: ['copy strings, sets, hashes and sorted sets from Redis, and follow changes', () => import('./import.js')],
  },
  'Use pub/sub and locks': {
    publish: ['send a message to a channel and print how many subscriptions it reached', channels],
    subscribe: ['print the messages of a channel as they arrive', channels],
    lock: ['run a command under a lock, or show who holds the lock', () => import('./lock.js')],
  },
  'Inspect a cluster': {
    status: ['show the nodes of the cluster; exit with status 1 if there is a problem', () => import('./status.js')],
    top: ['watch the nodes: operations a second, hit ratio, memory; q quits', () => import('./top.js')],
    usage: [
      'show what fills the memory, why reads miss, and whether more memory would help',
      () => import('./usage.js'),
    ],
    explain: ["show a key's size, age, tags and copies, or why it is missing", () => import('./explain.js')],
    monitor: ['print the requests of all nodes, with client, result and duration', () => import('./monitor.js')],
    slow: ['list the recent slow requests', () => import('./slow.js')],
    doctor: [
      'check this machine and the cluster; exit with status 1 if there is a problem',
      () => import('./doctor.js'),
    ],
    losses: ['list the incidents in which writes were lost, or acknowledge them', () => import('./losses.js')],
    ring: ['draw the share of the slots that each node leads', ring],
    where: ['show the slot of a key and the node that leads it; the key need not exist', ring],
  },
  'Change a cluster': {
    plan: [
      'show what would move with other nodes, weights, zones or copies; changes nothing',
      () => import('./plan.js'),
    ],
    'prepare-stop': ['wait until the cluster can spare a node, before a restart', () => import('./prepare-stop.js')],
    drain: ['ask a node to leave, and wait until other nodes have all its data', members],
    remove: ['remove dead nodes at once, and wait until other nodes hold their copies', members],
    weight: ["change a node's share of the slots, and wait until the data has moved", members],
    demote: ["let other nodes lead a node's slots, and wait until they do; no data moves", demotion],
    promote: ['let a demoted node lead its slots again, and wait until it does', demotion],
    rf: ['show or change the replication factor, and wait until the copies are in place', () => import('./rf.js')],
    rebalance: [
      'watch, pause, limit or cancel a change of members; balance the load of the nodes',
      () => import('./rebalance.js'),
    ],
    quota: ['set, list and remove memory quotas for prefixes of keys', () => import('./quota.js')],
    region: ['follow the invalidations of clusters in other regions', () => import('./region.js')],
    registry: ['move a cluster to another registry, with its data', () => import('./registry.js')],
  },
  'Secure a cluster': {
    user: ['add, list and remove users of nodes with --users', () => import('./user.js')],
    cert: ['make a certificate for a node or a client, and an authority that signs it', () => import('./cert.js')],
    secret: ["replace the cluster's secret, with rolling restarts", () => import('./secret.js')],
  },
  'Test a cluster': {
    verify: [
      'write known keys, read them back, and report lost or stale values and failed or slow calls',
      () => import('./verify.js'),
    ],
    bench: ['put load on the cluster and print rates and latencies', () => import('./bench.js')],
  },
  [HELP_TASK]: {
    completion: ['print a script that completes this command in a shell', () => import('./completion.js')],
  },
};

/** All subcommands, in the order of the help. The help needs none of their files, and `henge get` only its own. */
export const COMMANDS = Object.entries(BY_TASK).flatMap(([task, commands]) =>
  Object.entries(commands).map(([name, [description, load]]) => ({ name, task, description, load })),
);
