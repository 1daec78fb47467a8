/** An explanation of a key as plain text, for `henge explain` and the dashboard. No line has a control character. */
import type { ExplainedTag, Explanation } from '../client/index.js';
import { byteText } from '../protocol/index.js';
import { keyText } from './keys.js';
import { bytes, count, duration } from './wording.js';

/** Characters of a key or a tag that are shown. */
const NAME_LENGTH_MAX = 200;
const LABEL_COLUMNS = 9;

const TAG_REASONS: Readonly<Record<ExplainedTag['reason'], string>> = {
  invalidated: 'was invalidated',
  stale: 'was made stale',
  'marker-expired': 'ended it: its stale time or its marker expired',
  'marker-evicted': 'ended it: its marker was evicted',
  unknown: 'was invalidated, or its marker was lost',
};

export function explanationLines(explanation: Explanation): string[] {
  const { key, keyBase64, state, sinceMs, atMs, incomplete } = explanation;
  const name = keyBase64 === undefined ? key : keyText(byteText(Buffer.from(keyBase64, 'base64')));
  const since = sinceMs === undefined ? '' : `${ago(sinceMs, atMs)}, at ${new Date(sinceMs).toISOString()}`;
  const rows = [...valueRows(explanation), ...copyRows(explanation)];
  return [
    `${clipped(name)}: ${state}${since}`,
    ...reasonsOf(explanation),
    ...rows.map(([label, text]) => `  ${label.padEnd(LABEL_COLUMNS)}${text}`.trimEnd()),
    ...incomplete.map(({ text }) => `Incomplete: ${text}.`),
  ].map((line) => keyText(byteText(line)));
}

function reasonsOf(explanation: Explanation): string[] {
  const { state, atMs, chunks, invalidatedBy = [], isWithheld, rememberedBy, copies, isComplete } = explanation;
  const isForgotten = state === 'absent' && !isWithheld && chunks === undefined;
  return [
    ...invalidatedBy.map((one) => `The tag ${clipped(one.tag)} ${TAG_REASONS[one.reason]}${ago(one.atMs, atMs)}.`),
    chunks?.lost && `The value has lost ${count(chunks.lost)} of its ${count(chunks.count)} chunks.`,
    explanation.isStale && 'The value is stale: get misses, but getOrSet may return it while it loads a new one.',
    explanation.isCleared && 'A clear deleted it.',
    isWithheld && 'The node withholds its value, because it may have missed a delete or an invalidation.',
    isForgotten && isComplete && 'It was never stored, or no node remembers its removal.',
    isForgotten && !isComplete && 'The nodes that responded know nothing of it. The others may have it.',
    explanation.isProbablyEvicted && 'It was probably evicted: it matches the trace of an eviction.',
    rememberedBy && rememberedBy !== copies[0]?.node && `Node ${rememberedBy} remembers the removal.`,
  ].flatMap((line) => line || []);
}

type Row = readonly [label: string, text: string];

function valueRows(explanation: Explanation): Row[] {
  const { type, bytes: size = 0, memoryBytes = 0, ageMs = 0, ttlMs = null, tags = [], chunks, atMs } = explanation;
  if (type === undefined) return [];
  const freshMs = (explanation.freshUntilMs ?? atMs) - atMs;
  const parts = {
    value: [type, bytes(size), explanation.isCompressed && 'compressed', chunks && `${count(chunks.count)} chunks`],
    memory: [`${bytes(memoryBytes)} for each copy`, explanation.isProtected && 'protected from eviction'],
    age: [duration(ageMs)],
    TTL: [ttlMs === null ? 'none' : duration(ttlMs), freshMs > 0 && `fresh for ${duration(freshMs)}`],
    ...(tags.length > 0 && { tags: tags.map(clipped) }),
  };
  return Object.entries<readonly unknown[]>(parts).map(([label, texts]) => [label, texts.filter(Boolean).join(', ')]);
}

function copyRows({ slot, copies }: Explanation): Row[] {
  const columns = Math.max(...copies.map(({ node }) => node.length));
  const rows = copies.map(
    ({ node, role, state, version = '' }): Row => [
      role === 'unknown' ? 'copy' : role,
      `${node.padEnd(columns)}  ${(state === 'present' ? 'stored' : state).padEnd(7)}  ${version}`,
    ],
  );
  return [['slot', String(slot)], ...rows];
}

const ago = (thenMs: number | undefined, nowMs: number): string =>
  thenMs === undefined ? '' : ` ${duration(Math.max(0, nowMs - thenMs))} ago`;

const clipped = (name: string): string => (name.length > NAME_LENGTH_MAX ? `${name.slice(0, NAME_LENGTH_MAX)}…` : name);
