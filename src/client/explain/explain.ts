/**
 * `explain` of a keyspace. Nodes give facts, and the client draws the conclusion, because a value's tags and chunks
 * live on other nodes than the value. It sends no read, so it changes no counter and keeps nothing from eviction.
 */

import { isUtf8 } from 'node:buffer';
import { replicaSetFinder, slotOf } from '../../ring/index.js';
import { abortable, abortError } from '../base/abort.js';
import { escapeBraces } from '../base/braces.js';
import { type CallDefaults, type CallOptions, deadlineOf } from '../base/call-options.js';
import { closedError, HengeError } from '../base/errors.js';
import { checkKey, joinKeys, type Key } from '../base/key.js';
import { Slots } from '../base/slots.js';
import type { Cluster } from '../requests/cluster.js';
import { absenceOf, decidingCopy } from './evidence.js';
import type { ExplainedCopy, Explanation } from './explanation.js';
import { Inquiry, type NodeFacts } from './inquiry.js';
import { examine, type Finding } from './value.js';

/** Looks at a large value that is replaced again and again. */
const LOOKS_MAX = 3;
/** A node refuses a connection's further questions while many are open, so explanations take turns. */
const EXPLANATIONS_MAX = 8;
const TURNS = new WeakMap<Cluster, Slots>();

type Look = Omit<Explanation, 'key' | 'keyBase64'>;

interface Space {
  readonly parts: { readonly cluster: Cluster; readonly settings: CallDefaults & { readonly hashTags: boolean } };
  readonly prefix: string;
  readonly isClosing: boolean;
}

export async function explain(space: Space, given: Key, options?: CallOptions): Promise<Explanation> {
  const { cluster, settings } = space.parts;
  checkKey(given);
  const own = Buffer.from(joinKeys(space.prefix, given));
  const key = settings.hashTags ? own : escapeBraces(own);
  checkKey(key);
  const deadlineMs = deadlineOf(options, settings.deadlineMs);
  const signal = options?.signal;
  if (signal?.aborted) throw abortError(signal);
  if (space.isClosing) throw closedError();
  const turns = TURNS.getOrInsertComputed(cluster, () => new Slots(EXPLANATIONS_MAX));
  const explained = turns.run(async () => ({
    key: own.toString(),
    ...(!isUtf8(own) && { keyBase64: own.toString('base64') }),
    ...(await lookUntilSteady(cluster, key, deadlineMs)),
  }));
  return signal === undefined ? explained : abortable(explained, signal);
}

/** A write deletes the chunks of the value that it replaces. They count as lost only if their head is still there. */
async function lookUntilSteady(cluster: Cluster, key: Buffer, deadlineMs: number): Promise<Look> {
  const inquiry = new Inquiry(cluster, await cluster.refresh(deadlineMs), deadlineMs);
  let before: Look | undefined;
  for (let looks = 0; looks < LOOKS_MAX; looks++) {
    const found = await look(inquiry, key);
    if (!found.chunks?.lost || found.version === before?.version) return found;
    before = found;
  }
  throw new HengeError('BUSY', 'the large value kept being replaced while its chunks were checked');
}

async function look(inquiry: Inquiry, key: Buffer): Promise<Look> {
  const slot = slotOf(key);
  const [all = []] = await inquiry.ask([key]);
  const silent = silentCopies(inquiry, slot);
  const copy = decidingCopy(all);
  if (copy === undefined) {
    const silence = inquiry.silences.get(silent[0] ?? '');
    throw silence?.error ?? new HengeError('NOT_READY', `no node has a whole copy of slot ${slot} yet`);
  }
  const { item } = copy;
  const finding: Finding = item
    ? await examine(inquiry, key, { ...copy, item })
    : { ...absenceOf(copy, all), incomplete: [] };
  // A node without a copy matters only if it might have known what the others do not.
  const isOpen = finding.state === 'absent' || finding.incomplete.length > 0;
  const incomplete = [...inquiry.silences]
    .filter(([node]) => isOpen || silent.includes(node))
    .map(([, { code, error }]) => ({ code: code as string, text: error.message }))
    .concat(finding.incomplete);
  if (copy.role !== 'leader')
    incomplete.push({ code: 'no-leader', text: `no leader gave its facts, so these are from node ${copy.node}` });
  return {
    slot,
    atMs: copy.nowMs,
    ...finding,
    copies: copiesOf([copy, ...all.filter((other) => other !== copy)], silent),
    isComplete: incomplete.length === 0,
    incomplete,
  };
}

/** The names of the nodes that should have the slot, and gave no facts. */
function silentCopies({ topology, silences }: Inquiry, slot: number): string[] {
  if (silences.size === 0 || topology.members.length === 1) return [...silences.keys()];
  const { replicaSets: numbers } = replicaSetFinder(topology)(slot);
  const names = [...numbers].flatMap((one) => topology.members.find(({ number }) => number === one)?.name ?? []);
  return names.filter((name) => silences.has(name));
}

function copiesOf(all: readonly NodeFacts[], silent: readonly string[]): ExplainedCopy[] {
  const known = all.flatMap(({ node, role, item, removal, write }): ExplainedCopy[] => {
    const state = item ? 'present' : (removal?.cause ?? 'absent');
    return role === 'none' ? [] : [{ node, role, state, ...(write && { version: write.version }) }];
  });
  return [...known, ...silent.map((node) => ({ node, role: 'unknown', state: 'unknown' }) as const)];
}
