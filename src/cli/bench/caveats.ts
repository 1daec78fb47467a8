/** The limits of what a run proves. Every output has them beside its result or its verdict. */
import { bytes, count, percent } from '../terminal.js';
import { about, hitRatioOf, inflationsOf } from './findings.js';
import type { Job, Options } from './job.js';
import type { Measured } from './measure.js';

/** Fewer short TTLs among a trace's writes cannot change a verdict. */
const SHORT_SHARE_MIN = 0.01;
const EXPIRY =
  "TTLs ran on during the other side's turns, and some were shorter than the run. So the hit ratios are too low, " +
  'and are not judged. Run each side alone for them.';

export function caveatsOf(measured: Measured, job: Job, options: Options): string[] {
  return [
    ...changesOf(measured),
    ...(hasExpiredInTurns(measured, job) ? [EXPIRY] : []),
    ...(job.isTrace ? replayCaveatsOf(measured, job, options) : []),
  ];
}

/** Whether misses may be due to keys that expired while their side waited for its turn. */
export function hasExpiredInTurns({ sides, elapsedMs }: Measured, { workload }: Job): boolean {
  if (sides.length === 1 || sides.every((side) => (hitRatioOf(side) ?? 1) === 1)) return false;
  const { distribution, ttlMs } = workload;
  const traced = (distribution.kind === 'trace' && distribution.script?.ttlsMs.filter(Boolean)) || new Uint32Array();
  return ttlMs.min < elapsedMs || traced.filter((ms) => ms < elapsedMs).length > SHORT_SHARE_MIN * traced.length;
}

function changesOf({ sides: [{ target, after }, other] }: Measured): string[] {
  const [first, last] = [target.before?.membership, after?.membership];
  if (first === undefined || last === undefined || first === last) return [];
  const unseen = other === undefined ? '' : ` A failover in a turn of ${other.target.contender.name} is in no figure.`;
  return [`Henge's cluster changed during the run, from ${first} to ${last}.${unseen}`];
}

function replayCaveatsOf(measured: Measured, job: Job, options: Options): string[] {
  const parts = measured.sides.flatMap((side) => {
    const [sent, all] = [side.trace?.firstPass.requests ?? 0, side.trace?.requests ?? 0];
    const part = `The run ended after ${percent(sent, all)} of the replay's ${count(all)} requests.`;
    return sent < all ? about(measured, side, part) : [];
  });
  return [
    ...(job.workload.traceCaveats ?? []).map((caveat) => `${caveat}.`),
    ...parts,
    ...inflationsOf(job, options),
    ...largeValuesOf(measured),
  ];
}

function largeValuesOf({ sides: [{ target, unstored }, other] }: Measured): string[] {
  if (target.valueBytesMax === undefined || !unstored.has('VALUE_TOO_LARGE')) return [];
  const refusal = `Henge refuses the trace's values above ${bytes(target.valueBytesMax)} (--max-value)`;
  if (other === undefined) return [`${refusal}, so their reads missed.`];
  const { name } = other.target.contender;
  return [`${refusal}. For equal work neither side stored them, so the hit ratio of ${name} would be higher.`];
}
