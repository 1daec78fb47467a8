/** Why a slow member keeps its work; docs/operating/runbooks.md has the table. Pure. */
import { type PublishedTable, readTable, TABLE_RANKS } from '../../ring/index.js';
import { type AliveRecord, type BaseMember, type EpochRecord, participantsOf, type Vitals } from '../records.js';
import { lowerMedian } from './judgement.js';

export type Obstacle =
  | 'off'
  | 'old-release'
  | 'one-copy'
  | 'minority'
  | 'own-load'
  | 'capacity'
  | 'absent'
  | 'change'
  | 'memory'
  | 'no-stand-in'
  | 'last-copy';

export const DEMOTION = 'demotion';
export const AUTO_DEMOTION = 'auto-demotion';

/** Work explains a node's delay from this multiple of the others' work, if it also reaches one of the two amounts. */
const HOT_FACTOR = 3;
const HOT_CORES = 0.3;
const HOT_BYTES_PER_SECOND = 5_000_000;
/** The part of their time for which the others' workers may be busy after a demotion. */
const BUSY_SHARE_MAX = 0.9;

export interface Circumstances {
  readonly current: EpochRecord;
  readonly alive: ReadonlyMap<string, AliveRecord>;
  readonly rf: number;
}

/** An absent member does not count, or each restart would end all demotions. */
export function isLacked(feature: string, { current, alive }: Circumstances): boolean {
  return participantsOf(current).some(({ name }) => alive.has(name) && !alive.get(name)?.features?.includes(feature));
}

/** What also rules out a demotion by hand, and ends one. `demoted`: the others that are. */
export function lastingObstacle(demoted: readonly string[], all: Circumstances): Obstacle | undefined {
  if (isLacked(DEMOTION, all)) return 'old-release';
  if (all.rf === 1) return 'one-copy';
  const { base, gone } = all.current;
  return 2 * (demoted.length + 1) >= base.length - gone.length ? 'minority' : undefined;
}

/** The only absent member, if it has caught up and would now take its slots back. It is judged like a present one. */
export function aboutToLead({ current, alive }: Omit<Circumstances, 'rf'>): string | undefined {
  const { epoch, away, returning, next, demoted } = current;
  if (away.length > 0 || returning.length > 1 || next !== undefined) return undefined;
  return returning.find((name) => {
    const record = alive.get(name);
    return record?.syncedEpoch === epoch && !record.isClockOff && !demoted?.includes(name);
  });
}

export function isAnyAbsent(all: Circumstances): boolean {
  const { away, returning, bypassed = [] } = all.current;
  return away.length + returning.length > bypassed.length && aboutToLead(all) === undefined;
}

/** What only delays a demotion or a bypass. */
export function passingObstacle(all: Circumstances): Obstacle | undefined {
  const { current, alive } = all;
  if (isAnyAbsent(all) || participantsOf(current).some(({ name }) => !alive.has(name))) return 'absent';
  return current.next !== undefined || current.gone.length > 0 ? 'change' : undefined;
}

/** Whether demoting a member would only move the trouble. */
export function loadObstacle(name: string, demoted: readonly string[], all: Circumstances): Obstacle | undefined {
  const loads = loadsOf(all).filter((one) => !demoted.includes(one.name));
  const own = loads.find((one) => one.name === name);
  const others = loads.filter((one) => one !== own);
  if (own === undefined) return undefined;
  const exceeds = (rate: 'requestsPerSecond' | 'bytesPerSecond'): boolean => {
    const usual = lowerMedian(others.map((one) => one[rate] / one.weight).sort((a, b) => a - b)) ?? 0;
    return own[rate] / own.weight > HOT_FACTOR * usual;
  };
  const isHot =
    (own.cores >= HOT_CORES && exceeds('requestsPerSecond')) ||
    (own.bytesPerSecond >= HOT_BYTES_PER_SECOND && exceeds('bytesPerSecond'));
  // The load of a returning member is its catch-up, which no other member would inherit.
  if (isHot && !all.current.returning.includes(name)) return 'own-load';
  const sumOf = (field: 'cores' | 'workers' | 'weight'): number => others.reduce((sum, one) => sum + one[field], 0);
  const cores = sumOf('cores') * (1 + own.weight / sumOf('weight'));
  return cores > BUSY_SHARE_MAX * sumOf('workers') ? 'capacity' : undefined;
}

export function bypassObstacle(
  demoted: readonly string[],
  isManual: boolean,
  all: Circumstances,
): Obstacle | undefined {
  const others = participantsOf(all.current).filter(({ name }) => !demoted.includes(name));
  if (others.length < all.rf) return 'no-stand-in';
  // One evicting member shows that the cache is full: the others may have restarted lately.
  const isFull = loadsOf(all).some(({ room }) => room === 'evicting');
  const rooms = others.map(({ name }) => all.alive.get(name)?.vitals?.room);
  return !isManual && (rooms.includes('none') || (rooms.includes('tight') && !isFull)) ? 'memory' : undefined;
}

/**
 * Whether these members have all copies of some slot. Bypassing them all would be a failover to an empty stand-in,
 * which must fetch the slot over their slow links, and may have no room for it.
 */
export function haveAllCopies(names: readonly string[], table: PublishedTable, all: Circumstances): boolean {
  const numbers = new Set(all.current.base.filter(({ name }) => names.includes(name)).map(({ number }) => number));
  if (numbers.size < all.rf) return false;
  const rows = readTable(table);
  for (let first = 0; first < rows.length; first += TABLE_RANKS) {
    if (rows.subarray(first, first + all.rf).every((number) => numbers.has(number))) return true;
  }
  return false;
}

function loadsOf({ current, alive }: Circumstances): (BaseMember & Vitals)[] {
  return participantsOf(current).flatMap((member) => {
    const vitals = alive.get(member.name)?.vitals;
    return vitals === undefined ? [] : [{ ...member, ...vitals }];
  });
}
