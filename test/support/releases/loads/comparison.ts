/**
 * Compares a release with today's build, and with today's client on the release's nodes. Runs are repeated until
 * they decide (trial.ts), and later ones have only the loads and sides that are still suspect.
 */
import { expect } from 'vitest';
import { type Build, TODAY } from '../builds.js';
import type { Tally } from './caller.js';
import { textOf, titleOf } from './excess.js';
import { KNOWN_REGRESSIONS } from './known-regressions.js';
import { type Run, runLoads } from './run.js';
import type { Side } from './stage.js';
import { Trial } from './trial.js';

/** With more, a slow core would add to the round trips. */
const LOADS_AT_ONCE_MAX = 12;

/** Resolves to a line for each regression that is not known, and for each known one that no run showed. */
export async function compareWith(release: Build, run: Run): Promise<string[]> {
  const findings: string[] = [];
  for (let at = 0; at < run.loads.length; at += LOADS_AT_ONCE_MAX) {
    findings.push(...(await compareTogether(release, { ...run, loads: run.loads.slice(at, at + LOADS_AT_ONCE_MAX) })));
  }
  return findings;
}

async function compareTogether(release: Build, { condition, loads, seed }: Run): Promise<string[]> {
  const known = KNOWN_REGRESSIONS.filter((one) => one.release === release.name && one.condition === condition.name);
  const before: Side = { client: release, nodes: release };
  const mixed: Side = { client: TODAY, nodes: release };
  let sides: Side[] = [{ client: TODAY, nodes: TODAY }, mixed];
  const trial = new Trial(known);
  do {
    const tallies = await runLoads([before, ...sides], { condition, loads, seed });
    const released = tallies.filter(({ side }) => side === before);
    print(tallies, released);
    expectSound(released);
    trial.add(tallies, { released, mixed: tallies.filter(({ side }) => side === mixed) });
    if (trial.unseen.length > 0) continue;
    // Any load may be what harms a bystander with a client of its own.
    loads = loads.filter(({ name }) => trial.suspects.some(({ today }) => (today.load ?? name) === name));
    sides = sides.filter((side) => side === mixed || trial.suspects.some(({ today }) => today.side === side));
  } while (!trial.isDecided);
  for (const one of known) if (!trial.unseen.includes(one)) console.info(`expected failure: ${one.what}`);
  return [...trial.proven.map(textOf), ...trial.unseen.map(({ what }) => `remove from known-regressions.ts: ${what}`)];
}

/** A load that is broken would fail alike on both builds, and so pass. */
function expectSound(tallies: readonly Tally[]): void {
  const served = tallies.filter(({ calls, failures }) => calls > failures.length).map(({ caller }) => caller);
  const broken = tallies
    .filter(({ caller, failures }) => !served.includes(caller) || /Error|INVALID_ARG/.test(failures.join()))
    .map((tally) => `${titleOf(tally)}: ${[...new Set(tally.failures)].join(', ')}`);
  expect(broken, 'loads that do not work on the release').toEqual([]);
}

function print(tallies: readonly Tally[], released: readonly Tally[]): void {
  const sides = new Set(tallies.map(({ side }) => `${side.client.name} on ${side.nodes.name}`));
  const countOf = ({ failures, wrongResults: { length } }: Tally) =>
    `${failures.length}${length > 0 ? ` (${length} wrong)` : ''}`;
  const lines = released.flatMap((old) => {
    const alike = tallies.filter((tally) => titleOf(tally) === titleOf(old));
    const codes = [...new Set(alike.flatMap(({ failures }) => failures))].join(', ');
    return codes ? [`${titleOf(old)}: ${alike.map(countOf).join(' / ')} of ${old.calls}; ${codes}`] : [];
  });
  console.info([`failures of ${[...sides].join(' / ')}`, ...lines].join('\n  '));
}
