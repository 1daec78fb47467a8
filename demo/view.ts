/**
 * What the demonstration shows: a panel while it runs (or a line a second if there is no terminal), and a summary at
 * the end. Pure functions from numbers to lines; main.ts decides where they go.
 */
import { styleText } from 'node:util';
import { progressLine, progressLines } from '../src/cli/progress.js';
import {
  bar,
  bytes,
  count,
  duration,
  latency,
  nodeColour,
  padEnd,
  padStart,
  percent,
  sparkline,
  widthOf,
} from '../src/cli/terminal.js';
import type { RebalanceStatus } from '../src/cluster/index.js';
import { CITY_COUNT, ORIGIN_CONCURRENCY, ORIGIN_LATENCY_MS } from './origin.js';
import type { Tally } from './traffic.js';
import type { Verdict } from './verify.js';

export interface NodeView {
  readonly name: string;
  /** The member's state in the topology, `demoted` or `unreachable`. */
  readonly state: string;
  /** Share of the slots that the node leads, from 0 to 1. */
  readonly share: number;
  readonly items: number;
  /** Bytes of live records. */
  readonly bytes: number;
  readonly perSecond: number;
}

/** One interval's rates, for the sparklines. */
export interface Sample {
  readonly perSecond: number;
  readonly hitRatio: number;
  readonly originPerSecond: number;
}

/** Microseconds. */
export interface Latency {
  readonly p50: number;
  readonly p99: number;
}

export interface Frame {
  readonly elapsedMs: number;
  readonly durationMs: number;
  readonly tally: Readonly<Tally>;
  readonly all: Latency;
  readonly hits: Latency;
  readonly misses: Latency;
  readonly samples: readonly Sample[];
  readonly nodes: readonly NodeView[];
  /** Progress of a change of members; undefined if there is none. */
  readonly move: RebalanceStatus | undefined;
  /** Events so far, one line each. */
  readonly events: readonly string[];
}

const WIDTH = 76;
const SPARK_COLUMNS = 30;
const SHARE_COLUMNS = 20;
const LABEL_COLUMNS = 12;
const EVENTS_SHOWN_MIN = 1;

export function title(): string[] {
  const origin = `${ORIGIN_LATENCY_MS} ms a look-up, ${ORIGIN_CONCURRENCY} at a time`;
  return [
    '',
    `  ${styleText('bold', 'HENGE')}  three nodes on this machine, two copies of everything;`,
    styleText('dim', `         ${count(CITY_COUNT)} real cities, looked up in proportion to their populations;`),
    styleText('dim', `         their origin is slow (${origin})`),
    '',
  ];
}

/** `rows`: lines on the screen. The last events are shown, as many as fit. */
export function panel(frame: Frame, rows = Number.POSITIVE_INFINITY): string[] {
  const lines = figureLines(frame);
  const shown = Math.min(frame.events.length, Math.max(EVENTS_SHOWN_MIN, rows - lines.length));
  return [...lines, ...frame.events.slice(frame.events.length - shown).map((event) => `  ${event}`)];
}

function figureLines(frame: Frame): string[] {
  const { tally, samples } = frame;
  const last = samples.at(-1) ?? { perSecond: 0, hitRatio: 0, originPerSecond: 0 };
  const history = (pick: (sample: Sample) => number, most?: number) =>
    sparkline(samples.map(pick), SPARK_COLUMNS, most);
  const row = (label: string, figure: string, rest = '') =>
    `  ${padEnd(label, LABEL_COLUMNS)}${padStart(figure, 12)}   ${rest}`;
  return [
    `  ${progress(frame)}`,
    '',
    row(
      'requests',
      count(tally.requests),
      `${padEnd(`${count(last.perSecond)}/s`, 18)}${styleText(
        'cyan',
        history((s) => s.perSecond),
      )}`,
    ),
    row(
      'hits',
      percent(tally.hits, tally.requests),
      `${padEnd(`now ${percent(last.hitRatio, 1)}`, 18)}${styleText(
        'green',
        history((s) => s.hitRatio, 1),
      )}`,
    ),
    row(
      'origin',
      count(tally.misses),
      `${padEnd(`${count(last.originPerSecond)}/s`, 18)}${styleText(
        'yellow',
        history((s) => s.originPerSecond),
      )}`,
    ),
    row(
      'failures',
      styleText(tally.failures === 0 ? 'green' : 'red', count(tally.failures)),
      styleText('red', tally.lastError),
    ),
    '',
    row('latency', 'p50', `   ${padStart('p99', 9)}`),
    ...(['all', 'hits', 'misses'] as const).map((kind) =>
      row(`  ${kind}`, latency(frame[kind].p50), `   ${padStart(latency(frame[kind].p99), 9)}`),
    ),
    '',
    ...nodeLines(frame.nodes),
    '',
    ...moveLines(frame),
  ];
}

/** Empty while nothing moves. */
function moveLines({ move }: Frame): string[] {
  if (move === undefined || move.state === 'idle') return [];
  return [...progressLines(move).map((line) => `  ${line}`), ''];
}

function progress(frame: Frame): string {
  const figure = `${duration(frame.elapsedMs)} of ${duration(frame.durationMs)}`;
  const columns = WIDTH - widthOf(figure) - 2;
  const done = Math.round(Math.min(1, frame.elapsedMs / frame.durationMs) * columns);
  return `${styleText('cyan', '━'.repeat(done))}${styleText('dim', '─'.repeat(columns - done))}  ${figure}`;
}

function nodeLines(nodes: readonly NodeView[]): string[] {
  const most = Math.max(...nodes.map((node) => node.share), Number.MIN_VALUE);
  const columns = (name: string, share: string, rest: readonly string[]) =>
    `  ${padEnd(name, 8)}${share}  ${rest.map((cell, at) => padStart(cell, at === 0 ? 7 : 12)).join('')}`;
  return [
    styleText('dim', columns('node', padEnd('keys led', SHARE_COLUMNS), ['', 'items', 'bytes', 'requests/s'])),
    ...nodes.map((node, index) => {
      const colour = nodeColour(index);
      const share = bar(node.share / most, SHARE_COLUMNS, colour);
      return columns(styleText(colour, node.name), share, [
        percent(node.share, 1),
        count(node.items),
        bytes(node.bytes),
        node.state === 'in' ? count(node.perSecond) : styleText('red', node.state),
      ]);
    }),
  ];
}

/** One line for logs and pipes. */
export function plainLine(frame: Frame): string {
  const { tally } = frame;
  const last = frame.samples.at(-1);
  return [
    padStart(duration(frame.elapsedMs), 7),
    `${count(tally.requests)} requests (${count(last?.perSecond ?? 0)}/s)`,
    `hits ${percent(tally.hits, tally.requests)}`,
    `misses ${count(tally.misses)}`,
    `failures ${count(tally.failures)}`,
    `p50 ${latency(frame.all.p50)}`,
    `p99 ${latency(frame.all.p99)}`,
    ...(frame.move === undefined || frame.move.state === 'idle' ? [] : [progressLine(frame.move)]),
  ].join('  ');
}

/** The result of the story (story.ts). */
export interface Story {
  /** Whether the story reached its end. */
  readonly isWhole: boolean;
  /** Longest write to the keys of the node that fell silent. */
  readonly longestFallMs: number;
  /** Longest write while one node joined and another one left. */
  readonly longestChangeMs: number;
}

export interface Balance {
  readonly frame: Frame;
  readonly verdict: Verdict;
  readonly memory: { readonly items: number; readonly bytes: number };
  readonly story: Story;
}

export function balance({ frame, verdict, memory, story }: Balance): string[] {
  const { tally, all, hits, misses } = frame;
  const row = (label: string, figure: string, remark = '') =>
    `  ${padEnd(label, 18)}${padStart(figure, 14)}   ${styleText('dim', remark)}`.trimEnd();
  const good = (value: number) => styleText(value === 0 ? 'green' : 'red', count(value));
  return [
    '',
    `  ${styleText('bold', 'Summary')}`,
    '',
    row('requests', count(tally.requests), `in ${duration(frame.elapsedMs)}`),
    row('hits', count(tally.hits), percent(tally.hits, tally.requests)),
    row('misses', count(tally.misses), 'looked up at the origin'),
    row('joined', count(tally.joined), "shared another visitor's look-up"),
    row('failures', good(tally.failures), tally.lastError),
    row('writes', count(tally.signatures), `acknowledged; ${count(tally.repeats)} repeated by the app`),
    row('longest write', duration(story.longestFallMs), 'to the keys of the node that fell silent'),
    row('', duration(story.longestChangeMs), 'while a node joined and another one left'),
    row('degraded', count(tally.degraded), 'reads answered by replicas meanwhile'),
    row('lost or wrong', good(verdict.lost + verdict.wrong), `${count(verdict.right)} values read back and right`),
    row('p50', latency(all.p50), `hits ${latency(hits.p50)}, misses ${latency(misses.p50)}`),
    row('p99', latency(all.p99), `hits ${latency(hits.p99)}, misses ${latency(misses.p99)}`),
    row(
      'share of keys',
      frame.nodes.map((node) => percent(node.share, 1).replace(' %', '')).join(' / '),
      `% on ${frame.nodes.map((node) => node.name).join(', ')}`,
    ),
    row(
      'memory per item',
      memory.items > 0 ? `${Math.round(memory.bytes / memory.items)} B` : '–',
      `key, value and header; ${count(memory.items)} copies in ${bytes(memory.bytes)}`,
    ),
    row(
      'without a cache',
      styleText('bold', `${(tally.requests / Math.max(1, tally.misses)).toFixed(1)} ×`),
      'as many look-ups at the origin, for the same answers',
    ),
    '',
  ];
}
