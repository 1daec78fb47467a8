/** The fields of the JSON that routes and commands give, from their types and doc comments. */
import ts from 'typescript';
import { code, table } from './reference-markdown.mjs';

/** Title, type and introduction. */
const REPORTS = [
  [
    'Status',
    'src/cli/report.ts#AssessedCluster',
    `\`henge status --json\` and \`henge top --json\` print these fields and the [\`load\`](#load).
\`/v1/cluster\` has the same assessment, but keeps the figures that a node reports of itself in \`nodes[].stats\`.`,
  ],
  ['Rebalancing', 'src/cluster/control/progress.ts#RebalanceStatus', 'Also from `henge rebalance status --json`.'],
  [
    'Load',
    'src/cluster/load/shares.ts#LoadShares',
    `The figures cover the last 15 seconds. There are none in a nearly idle cluster, or while a member does not report.
Commands show them only to admins.`,
  ],
  [
    'Leader swaps',
    'src/cluster/load/swaps.ts#SwapPlan',
    'Also from `henge rebalance load --json`, with `isDryRun` in place of `leaders`.',
  ],
  ['Demotion', 'src/cluster/operator.ts#DemotionStatus', 'Also from `henge demote --json` and `henge promote --json`.'],
  ['Regions', 'src/status/regions.ts#RegionsStatus', 'Also from `henge region list --json`.'],
  ['Slots', 'src/daemon/http/slot-map.ts#SlotMap', 'A group has the slots with the same leader and the same move.'],
  [
    'Traffic',
    'src/daemon/http/figures.ts#ClusterTraffic',
    `Rates are means of the last ten seconds. Keys and slots come from a sample, and appear from 1 % of a worker's
requests. Users other than admins see no clients, and only the keys that they may read.`,
  ],
  ['Refused commands', 'src/status/refused-commands.ts#ClusterRefusal', 'Only admins see the clients.'],
  [
    'Usage',
    'src/usage/report.ts#UsageReport',
    `Also from \`henge usage --json\`. Ratios and shares are from 0 to 1, and null if there is nothing to divide by.
Unprintable bytes of keys are written like \`\\x1b\`.`,
  ],
  [
    'Verification',
    'src/cli/verify/verdict.ts#resultOf',
    '`henge verify --json` counts each [fault](findings.md#henge-verify).',
  ],
];

export const REPORT_TYPES = REPORTS.map(([, type]) => type);

export function reportSections({ checker, typeOf }) {
  const linkTo = (title) => `[${title}](#${title.toLowerCase().replaceAll(' ', '-')})`;
  const links = REPORTS.map(([title, type]) => [typeOf(type), linkTo(title)]);
  const sections = REPORTS.flatMap(([title, type, text]) => {
    const rows = rowsOf(typeOf(type), '', { checker, shown: new Map(links), explained: new Map() });
    return [`### ${title}`, text, table(['field', 'type', 'notes'], joinEqual(rows.filter(saysSomething)))];
  });
  return ['## JSON reports', 'A field that ends in `?` may be absent.', ...sections].join('\n\n');
}

/**
 * A row for each field, also of nested objects. `shown` has the text for the types that have their rows elsewhere, and
 * `explained` the first path of each field that several types inherit.
 */
function* rowsOf(parent, prefix, { checker, shown, explained }) {
  for (const field of checker.getPropertiesOfType(parent)) {
    const declared = checker.getTypeOfSymbol(field);
    const mayBe = (flag) => membersOf(declared).some(({ flags }) => flags & flag);
    const present = checker.getNonNullableType(declared);
    const isList = checker.isArrayType(present);
    const type = isList ? checker.getTypeArguments(present)[0] : present;
    const path = `${prefix}${field.name}${isList ? '[]' : ''}`;
    const kind = field.name === 'code' ? '[code](findings.md)' : (shown.get(type) ?? kindOf(type, checker));
    const comment = ts.displayPartsToString(field.getDocumentationComment(checker));
    const first = comment === '' ? path : explained.getOrInsert(field.declarations[0], path);
    yield {
      prefix,
      name: code(mayBe(ts.TypeFlags.Undefined) ? `${path}?` : path),
      kind: mayBe(ts.TypeFlags.Null) ? `${kind} or null` : kind,
      notes: first === path ? comment : `As in ${code(first.slice(0, first.lastIndexOf('.')) || first)}.`,
    };
    if (kind !== 'object') continue;
    shown.set(type, `like ${code(path)}`);
    yield* rowsOf(type, `${path}.`, { checker, shown, explained });
  }
}

/** The paths of an object's fields already show that it is there. */
const saysSomething = ({ name, kind, notes }) => kind !== 'object' || notes !== '' || name.includes('?');

/** Fields of one object share a row if their type and notes are equal. A nested object stays above its fields. */
function joinEqual(rows) {
  const keyOf = (row) => (row.kind.startsWith('object') ? row : [row.prefix, row.kind, row.notes].join('\n'));
  return Array.from(Map.groupBy(rows, keyOf).values(), (group) => [
    group.map(({ name }) => name).join(', '),
    group[0].kind,
    group[0].notes,
  ]);
}

const membersOf = (type) => (type.isUnion() ? type.types : [type]);

function kindOf(type, checker) {
  const strings = membersOf(type).flatMap((one) => (one.isStringLiteral() ? code(one.value) : []));
  // The checker's order depends on which file has used a literal first.
  if (strings.length > 0) return strings.sort().join(', ');
  if (checker.isTupleType(type)) return code(checker.typeToString(type).replaceAll('readonly ', ''));
  return type.flags & (ts.TypeFlags.Object | ts.TypeFlags.Intersection) ? 'object' : checker.typeToString(type);
}
