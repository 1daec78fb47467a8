/**
 * A run of `henge verify`, from the first key written to the last one read: it starts the writers, sets their pace,
 * watches the cluster, and deletes the keys. The caller says when to stop, and may look at the findings meanwhile.
 */
import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import type { AckLevel, Henge } from '../../client/index.js';
import { printNote } from '../command.js';
import type { Findings } from './findings.js';
import { Pace } from './pace.js';
import { EVEN, type Shape, UNEVEN } from './shape.js';
import type { Allowable, RunFacts } from './verdict.js';
import { Stalls } from './waits.js';
import { Watch } from './watch.js';
import { type Clients, Writer } from './writer.js';

export interface VerifyOptions extends Pick<RunFacts, 'rate' | 'keys' | 'slowMs'> {
  readonly deadline: number;
  /** Milliseconds; undefined: until `abort`. */
  readonly duration?: number;
  readonly level: AckLevel;
  readonly writers: number;
  readonly uneven?: boolean;
  readonly allow: readonly Allowable[];
}

const PREFIX = 'henge-verify:';
/** Length of a window in waits.ts. */
const WINDOW_MS = 1_000;
/** Every call has a deadline. If no call ends for this much longer, a call hangs. */
const SILENCE_MS_MAX = 10_000;
/** The longest that a timer can be set to: 24 days. */
const TIMER_MS_MAX = 0x7fff_ffff;

export interface Parts extends Clients {
  readonly options: VerifyOptions;
  readonly findings: Findings;
  readonly abort: AbortController;
  /** Called with each phase. The phase is empty while keys are written and read at random. */
  readonly show?: (phase: string, watch: Watch) => void;
}

export async function runVerification(parts: Parts): Promise<RunFacts> {
  const { reader, writer, options, findings, abort, show } = parts;
  const prefix = `${PREFIX}${randomBytes(4).toString('hex')}:`;
  const watch = await Watch.start(reader, writer);
  using stalls = new Stalls();
  const begunAtMs = performance.now();
  const world = {
    now: () => performance.now() - begunAtMs,
    stalledMs: () => stalls.totalMs,
    sleep: (ms: number) => sleep(ms),
    random: Math.random,
    hasEvicted: () => watch.hasEvicted(),
    // A node drops a request that has waited for its deadline, counted from the request's arrival. So a write of
    // unknown outcome can run no later than two deadlines after it was sent.
    restMs: 2 * options.deadline,
  };
  const shape = options.uneven === true ? UNEVEN : EVEN;
  const writers = sharesOf(prefix, options, shape).map((keys) => new Writer(keys, parts, findings, world, shape));
  const windows = setInterval(() => findings.waits.roll(watch.hasChanged()), WINDOW_MS);
  const pace = new Pace(options.rate, abort.signal);
  const finalPace = new Pace(options.rate, new AbortController().signal);
  const all = (work: (writer: Writer) => Promise<void>) =>
    unlessHung(Promise.all(writers.map(work)), findings, options.deadline + SILENCE_MS_MAX);
  try {
    show?.('writing all keys', watch);
    let isResponsive = await all((each) => each.fill(() => pace.permit()));
    show?.('', watch);
    const end = setTimeout(() => abort.abort(), Math.min(options.duration ?? TIMER_MS_MAX, TIMER_MS_MAX));
    isResponsive &&= await all((each) => each.run(() => pace.permit()));
    clearTimeout(end);
    show?.('reading all keys', watch);
    isResponsive &&= await all((each) => each.check(() => finalPace.permit()));
    if (!isResponsive) findings.unread = options.keys;
    findings.waits.roll(watch.hasChanged());
    return {
      ...options,
      allowed: options.allow,
      elapsedMs: world.now(),
      epochs: [watch.epochFirst, watch.epochLast],
      stalledMs: stalls.longestMs,
    };
  } finally {
    clearInterval(windows);
    show?.('cleaning up', watch);
    await cleanUp(writer, prefix);
    await watch.stop();
  }
}

function sharesOf(prefix: string, { keys, writers }: VerifyOptions, shape: Shape): string[][] {
  const shares = Array.from({ length: Math.min(keys, writers) }, (): string[] => []);
  for (let index = 0; index < keys; index++) shares[index % shares.length]?.push(`${prefix}${shape.nameOf(index)}`);
  return shares;
}

/** Resolves to false if no call has ended for so long that one must hang. That counts as one more failure. */
async function unlessHung(work: Promise<unknown>, findings: Findings, timeoutMs: number): Promise<boolean> {
  let operations = findings.operations;
  let endedAtMs = performance.now();
  let watchdog: NodeJS.Timeout | undefined;
  const hang = new Promise<false>((resolve) => {
    watchdog = setInterval(() => {
      if (findings.operations !== operations) endedAtMs = performance.now();
      operations = findings.operations;
      if (performance.now() - endedAtMs > timeoutMs) resolve(false);
    }, WINDOW_MS);
  });
  try {
    const isResponsive = await Promise.race([work.then(() => true), hang]);
    if (!isResponsive) findings.failed('HUNG');
    return isResponsive;
  } finally {
    clearInterval(watchdog);
  }
}

/** Deletes the keys. A failure is reported but does not change the verdict, because the cluster may be half gone. */
async function cleanUp(cluster: Henge, prefix: string): Promise<void> {
  try {
    await cluster.namespace(prefix.slice(0, -1)).clear();
  } catch (error) {
    printNote(`henge: keys ${prefix}* may be left (henge scan ${PREFIX}): ${(error as Error).message}`);
  }
}
