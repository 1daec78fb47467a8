/** The limits of what a replay proves. Every output has them beside its result or its verdict. */
import { bytes, count, percent } from '../terminal.js';
import { about, inflationsOf } from './findings.js';
import type { Job, Options } from './job.js';
import type { Measured } from './measure.js';

export function caveatsOf(measured: Measured, job: Job, options: Options): string[] {
  if (!job.isTrace) return [];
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
