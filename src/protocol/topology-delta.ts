/**
 * The difference between two topologies, as nodes push it (docs/internals/protocol.md, "Topology deltas"). Pure.
 *
 * Nodes in one epoch may know different addresses, so a delta names its base by a hash of the content, its revision.
 */

type Fields = Readonly<Record<string, unknown>>;

/** A topology without the rows of its slot tables. */
export type Outline = {
  readonly epoch: number;
  readonly members: readonly { readonly number: number }[];
  readonly table: { readonly id: string };
  readonly nextTable?: { readonly id: string };
};

/** New values of fields. Null removes a field, or a member. */
export interface TopologyChanges {
  readonly fields: Fields;
  /** By member number. */
  readonly members: Readonly<Record<number, Fields | null>>;
}

export interface TopologyDelta {
  readonly epoch: number;
  readonly revision: string;
  readonly base: string;
  /** Missing if there is a new slot table or member. The client has to fetch the topology then anyway. */
  readonly changes?: TopologyChanges | undefined;
}

/** Also leaves out the past absences, which only nodes need. */
export function withoutRows({ table, nextTable, absences: _, ...view }: Outline & { absences?: unknown }): Outline {
  return { ...view, table: { id: table.id }, ...(nextTable && { nextTable: { id: nextTable.id } }) };
}

export const hasNewTable = (before: Outline, after: Outline): boolean =>
  [after.table, after.nextTable].some((one) => one && one.id !== before.table.id && one.id !== before.nextTable?.id);

export function changesBetween(before: Outline, after: Outline): TopologyChanges | undefined {
  if (hasNewTable(before, after)) return undefined;
  const members: Record<number, Fields | null> = {};
  let kept = 0;
  for (const member of before.members) {
    const next = after.members[kept];
    const changed = next?.number === member.number ? changedFields(member, next) : null;
    if (changed !== null) kept++;
    if (changed === null || Object.keys(changed).length > 0) members[member.number] = changed;
  }
  if (kept < after.members.length) return undefined;
  return { fields: changedFields(before, { ...after, members: before.members }), members };
}

export function applyChanges(before: Outline, changes: TopologyChanges): Outline {
  const members = before.members.flatMap((member) => {
    const changed = changes.members[member.number];
    if (changed === undefined) return member;
    return changed === null ? [] : withFields(member, changed);
  });
  return { ...withFields(before, changes.fields), members };
}

function changedFields(before: Fields, after: Fields): Fields {
  const isChanged = (name: string): boolean => JSON.stringify(before[name]) !== JSON.stringify(after[name]);
  const names = Object.keys({ ...before, ...after }).filter(isChanged);
  return Object.fromEntries(names.map((name) => [name, after[name] ?? null]));
}

const withFields = <T extends object>(before: T, changed: Fields): T =>
  Object.fromEntries(Object.entries({ ...before, ...changed }).filter(([name]) => changed[name] !== null)) as T;
