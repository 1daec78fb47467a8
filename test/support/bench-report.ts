/** Builders of benchmark reports. */
import type { Case, Contender, Report, Timeline } from '../../src/bench/report/index.js';

export function contender(id: string, changes: Partial<Contender> = {}): Contender {
  const isHenge = id.startsWith('henge');
  return { id, name: id, isHenge, server: id, client: `${id} client`, nodes: 3, copies: 2, settings: {}, ...changes };
}

export function rateCase(rounds: Case['rounds'], changes: Partial<Case> = {}): Case {
  const id = changes.id ?? 'rate';
  return {
    id,
    workload: 'sessions',
    title: `sessions: ${id}`,
    metric: 'rate',
    unit: 'calls/s',
    better: 'higher',
    copies: 2,
    rounds,
    ...changes,
  };
}

export function timeline(changes: Partial<Timeline> = {}): Timeline {
  return {
    id: 'kill.henge',
    event: 'kill',
    contender: 'henge',
    marks: [{ atMs: 100, label: 'kill' }],
    samples: [{ atMs: 0, calls: 10, failed: 0, p50Ms: 1, p99Ms: 2 }],
    failedReads: 0,
    failedWrites: 0,
    lostWrites: 0,
    quietP99Ms: 2,
    changeP99Ms: 5,
    ...changes,
  };
}

/** A full run of `compare` with the contenders that the cases name. */
export function reportOf(cases: readonly Case[], changes: Partial<Report> = {}): Report {
  const ids = new Set(cases.flatMap(({ rounds }) => Object.keys(rounds)));
  return {
    format: 1,
    kind: 'compare',
    at: '2026-01-02T03:04:05.000Z',
    command: 'npm run bench -- compare',
    isQuick: false,
    machine: { cpu: 'Test CPU', cores: 2, memoryBytes: 2 ** 33, system: 'linux x64' },
    versions: { node: 'v22.0.0' },
    settings: { 'Calls in flight': '64' },
    contenders: [...ids].map((id) => contender(id)),
    skipped: [],
    cases,
    curves: [],
    timelines: [],
    ...changes,
  };
}

/** Five rounds with a spread of 4 %. */
export function around(value: number): number[] {
  return [0.98, 1.01, 1, 1.02, 0.99].map((factor) => value * factor);
}
