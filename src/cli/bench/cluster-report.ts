/** Puts a run of `henge bench` into the report model that `npm run bench` writes too. */
import {
  type Case,
  type Curve,
  describeMachine,
  FORMAT,
  figuresOfLoads,
  type Report,
} from '../../bench/report/index.js';
import { copyCount, count, duration, latency, nodeCount } from '../terminal.js';
import { caveatsOf, hasExpiredInTurns } from './caveats.js';
import { about, findingsOf, hitRatioOf, hitRatioText, interruptionOf } from './findings.js';
import type { Job, Options } from './job.js';
import type { Measured, Side } from './measure.js';
import { thresholdsOf } from './thresholds.js';
import { unstoredNotes } from './unstored.js';

/** Undefined if the run ended before its first round did. */
export function reportOf(measured: Measured, job: Job, options: Options): Report | undefined {
  const { sides, rounds } = measured;
  const roundMs = options.duration / rounds;
  if (measured.isInterrupted && sides.some(({ result }) => result.seconds * 1000 < roundMs)) return undefined;
  const { copies } = sides[0].target.contender;
  const { id: workload, name } = job.workload;
  const label = sides.length === 1 && copies > 0 ? `${name}, ${copyCount(copies)}` : name;
  const { cases, curves } = figuresOfLoads({
    workload,
    label,
    copies,
    rounds: Object.fromEntries(sides.map(({ target, turns }) => [target.contender.id, turns])),
    cutMs: sides.length === 1 ? roundMs : undefined,
    isOpen: job.rate !== undefined,
  });
  return {
    format: FORMAT,
    kind: 'cluster',
    at: new Date(sides[0].result.beganAt).toISOString(),
    command: commandOf(measured, job, options),
    isQuick: false,
    machine: describeMachine(),
    versions: { ...Object.fromEntries(sides.flatMap(versionsOf)), 'Node.js': process.versions.node },
    settings: settingsOf(measured, job, options),
    contenders: sides.map(({ target }) => target.contender),
    skipped: [],
    cases: [
      ...cases,
      ...exactCasesOf(measured, job, options).map((one) => ({
        ...one,
        id: `${workload}.${one.metric}`,
        title: `${label}: ${one.title}`,
        workload,
        copies,
        isExact: true,
      })),
    ],
    curves: [...curves, ...risingLoadOf(measured, job)],
    timelines: [],
    notes: notesOf(measured, job, options),
    caveats: caveatsOf(measured, job, options),
  };
}

function versionsOf({ target: { contender } }: Side): [string, string][] {
  const { name, server, client, isHenge } = contender;
  const version = (text: string) => text.slice(name.length + 1);
  return isHenge
    ? [
        ['Henge nodes', version(server)],
        ['Henge client', version(client)],
      ]
    : [[name, version(server)]];
}

function settingsOf({ sides, rounds }: Measured, job: Job, options: Options): Report['settings'] {
  const { nodes, copies, settings, isHenge } = sides[0].target.contender;
  return {
    Workload: [job.workload.name, job.workload.description].filter(Boolean).join(': '),
    Keys: `${count(job.keys)}${options.fill ? '' : ', not filled'}`,
    Loop: job.rate === undefined ? 'closed' : `open, ${count(job.rate)} calls per second`,
    'Calls in flight':
      `${job.rate === undefined ? '' : 'at most '}${count(job.inFlight)}` +
      (job.processes > 1 ? ` in each of ${job.processes} processes` : ''),
    Rounds: `${rounds} of ${duration(options.duration / rounds)}, after a warm-up of ${duration(options.warmup)}`,
    Deadline: duration(options.deadline),
    // Two sides each have their own figures.
    ...(isHenge &&
      sides.length === 1 && { Cluster: `${nodeCount(nodes)} of ${settings['Memory per node']}, ${copyCount(copies)}` }),
  };
}

/** Undoes the rounding error of a change of units. */
const asTyped = (value: number): number => Number(value.toPrecision(12));

/** Made from the options, because the typed command may hold a password in a URL. */
function commandOf({ sides }: Measured, { workload, keys, rate, inFlight, processes }: Job, options: Options): string {
  const { valueBytes, readRatio, skew, maxP99, maxFailures } = options;
  const other = sides.find(({ target }) => !target.contender.isHenge)?.target.contender.settings;
  return [
    'henge bench',
    workload.source === ''
      ? `--value-bytes ${valueBytes} --read-ratio ${readRatio} --skew ${skew}`
      : `--workload ${options.workload}`,
    `--keys ${keys}`,
    rate !== undefined && `--rate ${rate}`,
    `--in-flight ${inFlight} --duration ${options.duration}ms --seed ${options.seed}`,
    `--warmup ${options.warmup}ms --deadline ${options.deadline}ms`,
    maxP99 !== undefined && `--max-p99 ${asTyped(maxP99)}ms`,
    maxFailures && `--max-failures ${maxFailures.isShare ? `${asTyped(maxFailures.limit * 100)}%` : maxFailures.limit}`,
    !options.fill && '--no-fill',
    options.keep && '--keep',
    processes > 1 && `--processes ${processes}`,
    other && `--against ${other.TLS === 'on' ? 'rediss' : 'redis'}://${other.Address}`,
    other && sides.length === 1 && '--no-henge',
  ]
    .filter(Boolean)
    .join(' ');
}

function exactCasesOf(
  measured: Measured,
  job: Job,
  options: Options,
): Pick<Case, 'metric' | 'title' | 'unit' | 'better' | 'rounds'>[] {
  const { sides } = measured;
  // Unless all keys are there throughout, the hit ratio depends on how far a side got.
  const isSteady = !job.isTrace && options.fill && !job.workload.mix.delete;
  const reachOf = ({ trace, result }: Side) => trace?.firstPass.requests ?? result.calls;
  const isEven = isSteady || sides.every((side) => reachOf(side) === reachOf(sides[0]));
  // The other side was held to Henge's limit, so a tie would hide a loss.
  const isLimited = sides[1]?.unstored.has('VALUE_TOO_LARGE');
  const hasRatios = sides.every((side) => hitRatioOf(side) !== null);
  const ratios = Object.fromEntries(sides.map((side) => [side.target.contender.id, [100 * (hitRatioOf(side) ?? 0)]]));
  // The memory that a Redis reports includes its index and buffers, so it is no rival for Henge's figure.
  const memory = sides.length === 1 && sides[0].target.contender.isHenge ? bytesPerItem(sides[0], job.keys) : undefined;
  return [
    hasRatios && {
      metric: 'hitRatio',
      title: `hit ratio${job.isTrace ? ' of the first pass' : ''}${isEven ? '' : ', over unequal numbers of calls'}`,
      unit: '%',
      better: isEven && !isLimited && !hasExpiredInTurns(measured, job) ? ('higher' as const) : ('neither' as const),
      rounds: ratios,
    },
    memory !== undefined && {
      metric: 'bytesPerItem',
      title: 'memory per item and copy, without the index',
      unit: 'bytes',
      better: 'lower' as const,
      rounds: { henge: [memory] },
    },
  ].filter((one) => one !== false);
}

/** Undefined unless the nodes grew by about the run's keys: evictions or an app's writes would falsify the figure. */
function bytesPerItem({ target: { before, contender }, filled }: Side, keys: number): number | undefined {
  if (before === undefined || filled?.evictions !== before.evictions) return undefined;
  const items = filled.items - before.items;
  const share = items / (keys * contender.copies);
  return share > 0.5 && share < 1.05 ? (filled.bytes - before.bytes) / items : undefined;
}

function risingLoadOf({ sides }: Measured, { workload: { id, name } }: Job): Curve[] {
  const series = sides.flatMap(({ target, steps }) => {
    const served = steps.filter(({ result }) => result.reads + result.writes > 0);
    return (served.length === 0 ? [] : (['p50', 'p99'] as const)).map((label) => ({
      contender: target.contender.id,
      label,
      points: served.map(({ rate, result }) => [rate, result.latencyMs[label]] as const),
    }));
  });
  if (series.length === 0) return [];
  const x = { label: 'Offered load', unit: 'calls/s' };
  const y = { label: 'Latency', unit: 'ms', scale: 'log' } as const;
  return [{ id: `${id}.load`, kind: 'load', title: `${name}: latency against rising load`, x, y, series }];
}

/** Sentences on what makes the two sides unequal. */
export function differencesOf({ sides }: Measured): string[] {
  const [ours, theirs] = sides.map(({ target }) => target.contender);
  if (ours === undefined || theirs === undefined) return [];
  return [
    ours.settings.TLS !== theirs.settings.TLS && `Only ${(ours.settings.TLS === 'on' ? ours : theirs).name} used TLS.`,
    theirs.copies > 0 &&
      ours.copies !== theirs.copies &&
      `Henge keeps ${copyCount(ours.copies)}, and ${theirs.name} ${copyCount(theirs.copies)}.`,
  ].filter((note) => note !== false);
}

function notesOf(measured: Measured, job: Job, options: Options): string[] {
  const { sides } = measured;
  const processes = job.processes === 1 ? 'one client process' : `${job.processes} client processes`;
  return [
    `The machine named here ran the load, in ${processes}.`,
    sides.length === 1
      ? 'The rounds are consecutive parts of one run, so separate runs may differ by more than their spread.'
      : 'The sides took turns with the same calls and the same deadline. A getOrSet was a get, and a set after a miss.',
    ...differencesOf(measured),
    ...interruptionOf(measured, options),
    job.isTrace &&
      options.warmup > 0 &&
      'The warm-up had keys of its own, so the first pass began with the first request.',
    ...sides.flatMap((side) =>
      [...thresholdsOf(measured, side, options).map(({ text }) => text), ...sideNotesOf(side, job, options)].map(
        (note) => about(measured, side, note),
      ),
    ),
  ].filter((note) => note !== false);
}

function sideNotesOf(side: Side, job: Job, options: Options): string[] {
  const { result, steps, unstored } = side;
  const delayMs = (job.rate === undefined ? steps[0]?.result : result)?.startDelayMs.p50;
  const failures = Object.entries(result.failures).map(([code, times]) => `${count(times)} ${code}`);
  return [
    failures.length > 0 && `Failed calls, which are in no latency: ${failures.join(', ')}.`,
    hitRatioOf(side) !== null && `The hit ratio was ${hitRatioText(side)}.`,
    ...findingsOf(side, job, options),
    ...unstoredNotes(unstored),
    delayMs !== undefined &&
      'Open loops count from the intended start, so their latencies include the delay until a call started: ' +
        `${latency(Math.round(delayMs * 1e3))} in the median at ${count(job.rate ?? steps[0]?.rate ?? 0)} calls/s.`,
  ].filter((note) => note !== false);
}
