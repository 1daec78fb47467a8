/**
 * Refills a missing marker from the next one in this chain, which is never older than the tag's last invalidation. So a
 * lost marker may end valid values, but brings no value back.
 *
 *   tag's marker ──missing──▶ marker of the tag's group ──missing──▶ clock ──missing──▶ written anew
 *
 * The read that finds the marker missing brings the token of its fill lease. Callers then wait for one round trip:
 *
 *   1. read the group's marker and the clock at `quorum`    the marker is known
 *      probe both at their leaders                           some values are known to be dead, without any replica
 *   2. store the marker with its token, and refill the group's
 *
 * A token comes before the read at `quorum`. An invalidation that the read does not show yet deletes the marker later,
 * and that voids the token or removes what was stored.
 */

import { Encoding, type Version } from '../../protocol/index.js';
import { type Cluster, Level, ResultKind, tokenOf } from '../requests/cluster.js';
import type { Clock, ClockReading } from './clock.js';
import { boundOf, isLogged } from './clock-log.js';
import { ALWAYS, CLOCK_TTL_MS, groupKey, groupOf, type Marker, markerOf, TAG_TTL_MS, tagKey } from './markers.js';
import { NEVER } from './options.js';

export interface RefillJob {
  readonly cluster: Cluster;
  readonly clock: Clock;
  readonly scope: string;
  readonly tag: string;
  readonly deadlineAt: number;
}

/** The leader's marker, or else the token for storing one. A user who may only read gets no token. */
interface Probe {
  readonly key: string;
  readonly marker: Marker | undefined;
  readonly token: Version | undefined;
}

export class Refill {
  /** Values from before this moment are dead, whatever the marker will be. */
  deadBefore = NEVER;
  /** The marker's moment, if it was read from the clock. */
  clockMoment = NEVER;
  /** Resolves when `deadBefore` is set. */
  readonly probed: Promise<unknown>;
  /** The new marker holds for the calls that found it missing, even if it cannot be stored. */
  readonly marker: Promise<Marker>;
  /** Once `marker` has resolved: the end of its writes. Never rejects. */
  stored: Promise<unknown> | undefined;

  /** Without a token, as after a read at `quorum`, the refill first asks for one. */
  constructor(
    private readonly job: RefillJob,
    token: Version | undefined,
  ) {
    const key = tagKey(job.scope, job.tag);
    const clockMoment = probeClock(job);
    const group = probe(job, groupKey(job.scope, job.tag));
    const own = token === undefined ? probe(job, key) : Promise.resolve({ key, marker: undefined, token });
    this.probed = Promise.all([own, group]).then(async ([own, group]) => {
      if (own?.marker === undefined && group !== undefined) this.deadBefore = group.marker?.dead ?? (await clockMoment);
    });
    this.marker = own.then((found) => found?.marker ?? this.#fill(found, group, clockMoment));
  }

  /** Whether the invalidation of any tag after this reading may end the values that have it as their stamp. */
  followsClock(reading: ClockReading | undefined): boolean {
    return reading === undefined || !('log' in reading) || isLogged(reading.log, groupOf(this.job.tag));
  }

  async #fill(own: Probe | undefined, group: Promise<Probe | undefined>, started: Promise<unknown>): Promise<Marker> {
    const { job } = this;
    const { cluster, clock, scope, tag, deadlineAt } = job;
    const ofClock = clock.sure(scope, groupOf(tag), deadlineAt, started);
    const how = { as: ResultKind.VALUE, deadlineAt, bulk: 'crowd', level: Level.BEST } as const;
    const sureGroup = cluster.read(groupKey(scope, tag), how);
    // Either may be needless, and a slow or lost replica of that key must not hold up the refill then.
    for (const read of [ofClock, sureGroup]) read.catch(() => undefined);
    const probed = await group;
    const ofGroup = probed !== undefined && probed.marker === undefined ? undefined : markerOf(await sureGroup);
    const dead = ofGroup?.dead ?? (await ofClock);
    if (dead === ALWAYS) return { dead, stale: NEVER };
    if (ofGroup === undefined) this.clockMoment = dead;
    this.stored = Promise.all([fill(job, own, dead, TAG_TTL_MS), refillGroup(job, group)]);
    return { dead, stale: NEVER };
  }
}

/** Refills the marker of the tag's group, if it is missing. Never rejects. */
export async function refillGroup(job: RefillJob, probed = probe(job, groupKey(job.scope, job.tag))): Promise<void> {
  const group = await probed;
  if (group?.token === undefined) return;
  const dead = await job.clock.sure(job.scope, groupOf(job.tag), job.deadlineAt).catch(() => ALWAYS);
  if (dead !== ALWAYS) await fill(job, group, dead, CLOCK_TTL_MS);
}

/** Undefined if it fails. */
async function probe({ cluster, deadlineAt }: RefillJob, key: string): Promise<Probe | undefined> {
  try {
    const how = { as: ResultKind.FOUND_BYTES, deadlineAt, bulk: 'crowd', lease: 'take', isVersioned: true } as const;
    const found = await cluster.read(key, how);
    if (!('bytes' in found)) return { key, marker: undefined, token: tokenOf(found) };
    const marker = found.encoding === Encoding.UTF8 ? markerOf(found.bytes.toString('latin1')) : undefined;
    // A delete changes the version of a placeholder, as it does a token.
    return { key, marker, token: marker === undefined ? found.version : undefined };
  } catch {
    // The next step reads a source, and reports its own error.
    return undefined;
  }
}

/** The least moment that a refill from the clock can get. A missing clock is created meanwhile. */
async function probeClock({ clock, scope, tag, deadlineAt }: RefillJob): Promise<string> {
  const reading = await clock.read(scope, deadlineAt).catch(() => undefined);
  if (reading === undefined) return NEVER;
  clock.start(scope, reading, deadlineAt);
  return 'moment' in reading
    ? boundOf({ version: reading.moment as Version, value: reading.log }, groupOf(tag))
    : ALWAYS;
}

/** A marker that is not stored is refilled by the next read. */
function fill({ cluster, deadlineAt }: RefillJob, missing: Probe | undefined, dead: string, ttlMs: number) {
  if (missing?.token === undefined) return undefined;
  const how = { deadlineAt, bulk: 'crowd', if: { version: missing.token } } as const;
  return cluster.write(missing.key, { kind: 'set', value: dead + NEVER, ttlMs }, how).catch(() => undefined);
}
