/**
 * Whether a silent member may go before its lease has lapsed (docs/internals/replication.md, rule 27). Pure.
 *
 * Unlike a killed node, a silent one may only be paused. So it goes early only if that loses nothing: every other copy
 * is there and in sync, and no link has a backlog of writes.
 */
import { type AliveRecord, participantsOf } from '../records.js';
import type { Links } from './cut-off.js';

/** A link with such a delay may be full, so its silence says little, and its replica lags. */
const BACKLOG_MS = 200;

/** For the moment at which the silence begins. Later the silence itself leaves copies out of sync. */
export function areCopiesInSync({ current, alive, rf }: Links): boolean {
  const { epoch, away, returning, next } = current;
  const isSound = (record: AliveRecord | undefined): boolean =>
    record?.suspectAfterMs !== undefined && record.syncedEpoch === epoch && !record.isResting && !hasBacklog(record);
  const isSteady = rf > 1 && next === undefined && away.length + returning.length === 0;
  return isSteady && participantsOf(current).every(({ name }) => isSound(alive.get(name)));
}

const hasBacklog = ({ isLagging, vitals }: AliveRecord): boolean =>
  isLagging === true ||
  vitals?.isThrottling === true ||
  vitals?.saturation !== undefined ||
  vitals?.delays.some(({ ms }) => ms >= BACKLOG_MS) === true;

/**
 * One at a time. Two witnesses that suspect different members see each other's records before either concludes, since
 * a watch reports records in order.
 */
export function isOnlySuspect(name: string, { current, alive }: Links): boolean {
  const others = participantsOf(current).filter((member) => member.name !== name);
  return (
    current.away.length + current.returning.length === 0 &&
    current.next === undefined &&
    others.every((member) => alive.get(member.name)?.isResting === false) &&
    [...alive.values()].every(({ suspects = [] }) => suspects.every((suspect) => suspect === name))
  );
}
