/**
 * How commands and the dashboard write numbers, and the progress of a change of members. The dashboard's browser runs
 * this file too, so it uses nothing of Node.
 */
import type { RebalanceStatus, SlotShare } from '../cluster/index.js';
import type { Shortage } from '../ring/index.js';

/** Made at first use: the first formatter costs 15 ms, and most processes that load this file need none. */
let countFormat: Intl.NumberFormat | undefined;

export function count(value: number): string {
  countFormat ??= new Intl.NumberFormat('en-US', { maximumFractionDigits: 0 });
  return countFormat.format(value);
}

export const counted = (value: number, noun: string): string =>
  value === 1 ? `1 ${noun}` : `${count(value)} ${noun}s`;
export const nodeCount = (nodes: number): string => counted(nodes, 'node');
export const itemCount = (items: number): string => counted(items, 'item');
export const copyCount = (copies: number): string => (copies === 1 ? 'one copy' : `${copies} copies`);

/** `2 copies`, or `1 of 2 copies` if some slot has fewer than the replication factor. */
export const copiesText = (copiesMin: number, rf: number): string =>
  copiesMin < rf ? `${copiesMin} of ${rf} copies` : copyCount(rf);

/** `33.4 %`, or a dash if `whole` is 0. */
export function percent(part: number, whole: number): string {
  return whole > 0 ? `${((part / whole) * 100).toFixed(1)} %` : '–';
}

/** `33 %` */
export const wholePercent = (share: number): string => `${Math.round(100 * share)} %`;

/** `30 %`, `2.0 GiB`, or a dash if a quota has no such limit. */
export function quotaLimitText(size: number | null, share: number | null): string {
  if (share !== null) return `${Number((100 * share).toFixed(2))} %`;
  return size === null ? '–' : bytes(size);
}

/** One word for a POSIX shell. */
export const quoted = (word: string): string =>
  /^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;

const BYTE_UNITS = ['B', 'KiB', 'MiB', 'GiB', 'TiB'];

/** `512 B`, `4.2 MiB` */
export function bytes(value: number): string {
  let unit = 0;
  let scaled = value;
  while (scaled >= 1024 && unit < BYTE_UNITS.length - 1) {
    scaled /= 1024;
    unit++;
  }
  return `${unit === 0 || scaled >= 100 ? scaled.toFixed(0) : scaled.toFixed(1)} ${BYTE_UNITS[unit]}`;
}

/** A latency: `84 µs`, `0.42 ms`, `21.3 ms`, `1.20 s` */
export function latency(microseconds: number): string {
  if (microseconds < 100) return `${microseconds.toFixed(0)} µs`;
  if (microseconds < 10_000) return `${(microseconds / 1e3).toFixed(2)} ms`;
  if (microseconds < 1e6) return `${(microseconds / 1e3).toFixed(1)} ms`;
  return `${(microseconds / 1e6).toFixed(2)} s`;
}

/** A round trip or a lag: `0.4 ms`, `201 ms`, `13.2 s`, or a dash if it is not known. */
export function delayText(ms: number | null): string {
  if (ms === null) return '–';
  return ms < 1_000 ? `${Number(ms.toFixed(ms < 10 ? 1 : 0))} ms` : duration(ms);
}

/** A span of time in words: `8.4 s`, `5 min 12 s`, `3 h 05 min`, `2 d 4 h` */
export function duration(ms: number): string {
  const seconds = ms / 1000;
  if (seconds < 60) return `${seconds.toFixed(1)} s`;
  const whole = Math.round(seconds);
  if (whole < 3600) return `${Math.floor(whole / 60)} min ${String(whole % 60).padStart(2, '0')} s`;
  if (whole < 86_400) {
    return `${Math.floor(whole / 3600)} h ${String(Math.floor((whole % 3600) / 60)).padStart(2, '0')} min`;
  }
  return `${Math.floor(whole / 86_400)} d ${Math.floor((whole % 86_400) / 3600)} h`;
}

/** Hand-overs take little time. Their share keeps the progress below 100 % until the last one. */
const HAND_OVER_SHARE = 0.02;

/** Progress from 0 to 1. It goes by bytes if there are any, because one slot may have most of them. */
export function fractionDone({ slotsDone, slotsTotal, bytesDone, bytesTotal, isSuspended }: RebalanceStatus): number {
  if (isSuspended) return 0;
  const slots = slotsTotal === 0 ? 1 : slotsDone / slotsTotal;
  if (bytesTotal === 0) return slots;
  return (1 - HAND_OVER_SHARE) * (bytesDone / bytesTotal) + HAND_OVER_SHARE * slots;
}

/** What changes: `c joins, a leaves`. */
export function whatChanges(status: RebalanceStatus): string {
  const { joining, leaving, changing, isSwap, isCancelled, rf, nextRf, rfWanted } = status;
  if (status.isDemotion) return 'slots get other leaders for a demotion or promotion';
  const isStep = nextRf && rfWanted !== rf;
  if (nextRf && !isStep) return `called off: the replication factor stays ${rf}`;
  if (isStep)
    return `the replication factor goes from ${rf} to ${nextRf}${rfWanted === nextRf ? '' : `, then to ${rfWanted}`}`;
  const all = [
    ...joining.map((name) => `${name} joins`),
    ...leaving.map((name) => `${name} leaves`),
    ...changing.map((name) => `${name} gets another weight or zone`),
    ...(isSwap ? ['hot slots get other leaders'] : []),
  ].join(', ');
  return isCancelled ? `called off, and moved slots go back: ${all}` : all || 'copies are rearranged';
}

/** `30.6 %, 10,174 of 16,384 slots, 12 MiB of 40 MiB, about 8.0 s left` */
export function figuresOf(status: RebalanceStatus): string {
  const { slotsDone, slotsTotal, bytesDone, bytesTotal, etaMs, state } = status;
  if (status.blocker) return status.blocker.text;
  // An obstacle that ends by itself, such as a member that catches up, is no blocker.
  if (status.isSuspended) return 'waits until all members are back or removed';
  const silent = status.nodes.filter(({ epoch }) => epoch === null).map(({ name }) => name);
  if (silent.length > 0) return `waits for a report of ${silent.join(', ')}: see henge status`;
  return [
    percent(fractionDone(status), 1),
    `${count(slotsDone)} of ${count(slotsTotal)} slots`,
    ...(bytesTotal > 0 ? [`${bytes(bytesDone)} of ${bytes(bytesTotal)}`] : []),
    ...(state === 'paused' ? ['paused'] : []),
    ...(etaMs === null ? [] : [`about ${duration(etaMs)} left`]),
  ].join(', ');
}

/** Whether a finding is shown in red. Lost writes are a warning only because nothing is left to repair. */
export const isAlarming = ({ level, code }: { readonly level: string; readonly code: string }): boolean =>
  level === 'problem' || code === 'writes-lost' || code === 'index-lost';

/** Names the nodes that dropped items. */
export function droppedLines({ state, nodes }: RebalanceStatus): string[] {
  const counts = nodes
    .filter((node) => node.droppedItems > 0)
    .map((node) => `${node.name} ${count(node.droppedItems)}`);
  const change = state === 'idle' ? 'the last change' : 'this change';
  return counts.length === 0 ? [] : [`items dropped during ${change}: ${counts.join(', ')}`];
}

export function shortageText({ name, needed, room }: Shortage): string {
  const amount = bytes(needed) === bytes(room) ? 'slightly more than fits' : bytes(needed);
  return `${name} would hold ${amount} in ${bytes(room)}`;
}

export const limitText = ({ slot, node, share }: SlotShare): string =>
  `slot ${slot} alone is the limit: it has ${percent(share, 1)} of the load, on ${node}, and no swap divides a slot`;

export function limitOf(bytesPerSecond: number): string {
  return bytesPerSecond === 0
    ? 'each node sends as much as it can'
    : `each node sends at most ${bytes(bytesPerSecond)} a second`;
}

/** `0.2.0 (1a2b3c4d)`. The version comes first, for scripts. A build may have no commit. */
export function versionText({ version, commit }: { readonly version: string; readonly commit: string }): string {
  return commit ? `${version} (${commit})` : version;
}
