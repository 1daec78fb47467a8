/** Joins the notes of several nodes (history.ts), and finds how much of the cluster they cover. Pure. */
import { SLOTS } from '../ring/index.js';
import { EVERY_MS, type Note, type Past, PRESENT, type Summary } from './history.js';

/** Nodes start, hand over and note at slightly different times. So the cluster may be uncovered for this long. */
const SLACK_MS = 1_000;

export interface NodePast {
  readonly name: string;
  readonly past: Past;
  /** The slots that it leads now. They count for the whole past of a node that has noted none. */
  readonly slots: number;
}

export interface JoinedNotes {
  readonly atMs: number;
  readonly nodes: Readonly<Record<string, Summary>>;
  /** The share of the slots that these nodes have led since the notes before. Below 1, figures are missing. */
  readonly coverage: number;
}

/** The oldest comes first. */
export function joinPasts(nodes: readonly NodePast[]): JoinedNotes[] {
  const hasPresent = nodes.every(({ past }) => past.at(-1)?.[0] === PRESENT);
  const entries = nodes.flatMap((node) => node.past.map(([moment, note]) => ({ moment, node, note })));
  const moments = [...Map.groupBy(entries, ({ moment }) => moment)]
    .filter(([moment]) => hasPresent || moment !== PRESENT)
    .sort(([one], [other]) => one - other)
    .map(([moment, noted]) => ({
      // A node makes its first note when it starts, in the middle of a moment.
      atMs: Math.min(...noted.map(({ note }) => note.atMs ?? moment * EVERY_MS)),
      notes: new Map(noted.map(({ node, note }) => [node, note])),
    }));
  return moments.map(({ atMs, notes }, index) => {
    const summaries = [...notes].map(([{ name }, { atMs: _, ledSlotMs: __, ...summary }]) => [name, summary]);
    const before = moments[index - 1];
    const coverage = before === undefined ? 1 : coverageOf(before.notes, notes, atMs - before.atMs);
    return { atMs, nodes: Object.fromEntries(summaries), coverage };
  });
}

function coverageOf(from: ReadonlyMap<NodePast, Note>, to: ReadonlyMap<NodePast, Note>, lengthMs: number): number {
  let slotMs = 0;
  for (const [node, { ledSlotMs }] of to) {
    const before = from.get(node);
    if (before === undefined) continue;
    slotMs += ledSlotMs === undefined ? node.slots * lengthMs : ledSlotMs - (before.ledSlotMs ?? 0);
  }
  const share = slotMs / (SLOTS * lengthMs);
  return (1 - share) * lengthMs > SLACK_MS ? Math.max(0, share) : 1;
}
