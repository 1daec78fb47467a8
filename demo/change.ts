/**
 * Planned changes: a node is started and gets its share of the data, and an old one leaves and gives its share away.
 * Meanwhile the load goes on, and callers should notice nothing.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { styleText } from 'node:util';
import { readRing } from '../src/cli/report.js';
import { duration, percent } from '../src/cli/terminal.js';
import type { Topology } from '../src/client/index.js';
import { SLOTS } from '../src/ring/index.js';
import { SLOW_NODE } from './cluster.js';
import { type Scene, type Tell, topologyWhere } from './fall.js';

/** Pause between the two changes, for people to look at. */
const PAUSE_MS = 1_000;
/** Limit for each node. Without it, the demonstration's little data would have moved before anybody saw it move. */
const BYTES_PER_SECOND = 512 * 1024;
const SETTLE_MS = 500;

/**
 * Adds a node, drains another one, and resolves to the longest time that a write took meanwhile. Throws if a change
 * does not end in time, or if `stopped` is aborted.
 */
export async function showChanges(scene: Scene, tell: Tell, stopped: AbortSignal): Promise<number> {
  const { cluster, traffic } = scene;
  const leaving = SLOW_NODE;
  await cluster.limitRate(BYTES_PER_SECOND);
  traffic.watch(() => true);
  await join(scene, tell, stopped);
  const joinedMs = traffic.longestWriteMs;
  await sleep(PAUSE_MS, undefined, { signal: stopped });
  traffic.watch(() => true);
  const begin = performance.now();
  tell(styleText('yellow', '−'), `${leaving} is asked to leave`);
  await cluster.drainNode(leaving);
  await topologyWhere(cluster, stopped, (topology) => isQuiet(topology) && !hasMember(topology, leaving));
  await tellEnd(scene, tell, { what: `${leaving} has left`, begin });
  return Math.max(joinedMs, traffic.longestWriteMs);
}

async function join(scene: Scene, tell: Tell, stopped: AbortSignal): Promise<void> {
  const { cluster } = scene;
  const name = await cluster.addNode();
  const begin = performance.now();
  tell(styleText('yellow', '+'), `${name} has been started, and joins`);
  await topologyWhere(cluster, stopped, (topology) => isQuiet(topology) && hasMember(topology, name));
  const ring = await readRing(cluster.client);
  const slots = ring.nodes.find((node) => node.name === name)?.slots ?? 0;
  await tellEnd(scene, tell, { what: `${name} leads ${percent(slots / SLOTS, 1)} of keys`, begin });
}

/** Reports the end of a change, a moment later, when waiting writes have their responses. */
async function tellEnd(
  { traffic }: Scene,
  tell: Tell,
  { what, begin }: { readonly what: string; readonly begin: number },
): Promise<void> {
  const took = duration(performance.now() - begin);
  await sleep(SETTLE_MS);
  tell(styleText('green', '✓'), `${what} after ${took}; writes took ${duration(traffic.longestWriteMs)} at most`);
}

const isQuiet = ({ next }: Topology): boolean => next === undefined;

const hasMember = ({ members }: Topology, name: string): boolean => members.some((member) => member.name === name);
