/**
 * Finds the groups of keys, from the shapes that nodes report (native/store/usage/key_shape.h).
 *
 * Shapes are split into a tree. A node has judged each part by its looks. Here a part is also judged by its siblings
 * and its keys: one of very many values is an id, and so is one that has only a few keys. Ids become `*`, and their
 * branches are merged. A branch with a real share gets a row, and the others count for their parent.
 *
 *   tenant:acme:cart:   tenant:globex:cart:   ...5,000 more      ─▶   tenant:*:cart:
 */
import { isSuffering } from './crowding.js';
import { Tally } from './figures.js';
import { isClosed, partsOf, wordOf } from './parts.js';

/** A position with more different values holds ids. */
const NAMES_MAX = 64;
/** A part with fewer keys may be one user's token. Labels are seen and kept by more people, and need more. */
export const KEYS_MIN = { report: 8, label: 24 };
const PLAIN_WORD = /^[a-z_.-]{1,14}$/;
/** More values with digits, such as `t1` and `t2`, are ids for a label. */
const NUMBERED_LABELS_MAX = 4;
/** The share that keeps a word among ids. */
const NAMED_SHARE_MIN = 0.02;
/** The least share of a row. It rises until the rows fit. First parts need an eighth of it. */
const ROW_SHARE_MIN = 0.004;
const FIRST_PART_FACTOR = 8;
/** A group that is being evicted has few items left, and may have few reads. It counts as if it had this share. */
const SUFFERING_SHARE = 0.02;
const ROWS_MAX = 30;

export interface Grouping {
  /** All shapes begin with this. */
  readonly prefix?: string | undefined;
  /** Beginnings of shapes that end with an id, and are kept as they are (ids.ts). */
  readonly shown?: readonly string[] | undefined;
  /** The prefixes become labels of metrics: a part that may be a secret is never kept. */
  readonly isForLabels?: boolean | undefined;
  readonly rowsMax?: number | undefined;
}

interface Shape {
  readonly parts: readonly string[];
  readonly tally: Tally;
}

interface Rules {
  readonly whole: Tally;
  readonly isForLabels: boolean;
  /** The depth behind the prefix. A key's first part is seldom an id. */
  readonly idDepthMin: number;
  readonly shown: readonly string[];
}

interface Branch {
  /** The shapes that end here. */
  readonly own: Tally;
  readonly children: ReadonlyMap<string, Branch>;
}

export function groupsOf(tallies: ReadonlyMap<string, Tally>, grouping: Grouping = {}): Map<string, Tally> {
  const { prefix = '', isForLabels = false, rowsMax = ROWS_MAX } = grouping;
  const shown = (grouping.shown ?? []).map((start) => start.slice(prefix.length));
  const shapes = [...tallies].map(([shape, tally]) => {
    const rest = shape.slice(prefix.length);
    const id = shown.find((start) => rest.startsWith(start));
    return { parts: id === undefined ? partsOf(rest) : [id, ...partsOf(rest.slice(id.length))], tally };
  });
  const whole = totalOf(shapes);
  const root = branchOf(shapes, 0, { whole, isForLabels, idDepthMin: prefix === '' ? 1 : 0, shown });
  const weightOf = (tally: Tally): number =>
    Math.max(tally.shareOf(whole), !isForLabels && isSuffering(tally.figures(0)) ? SUFFERING_SHARE : 0);
  for (let shareMin = ROW_SHARE_MIN; ; shareMin *= Math.SQRT2) {
    const rows = new Map<string, Tally>();
    const fold = ({ own, children }: Branch, path: string, factor: number): Tally => {
      const rest = new Tally().add(own);
      for (const [part, child] of children) {
        const tally = fold(child, path + part, 1);
        if (isName(part) && weightOf(tally) * factor >= shareMin) rows.set(path + part, tally);
        else rest.add(tally);
      }
      return rest;
    };
    const rest = fold(root, prefix, FIRST_PART_FACTOR);
    if (rest.shareOf(whole) > 0) rows.set(prefix, rest);
    if (rows.size <= Math.max(1, rowsMax)) return rows;
  }
}

function branchOf(shapes: readonly Shape[], depth: number, rules: Rules): Branch {
  const siblings = byPart(shapes, ({ parts }) => parts[depth]);
  const values = [...siblings.keys()];
  const isInner = depth >= rules.idDepthMin;
  const hasIds = siblings.size > NAMES_MAX || (isInner && values.some((part) => wordOf(part) === '*'));
  const isNumbered = values.filter((part) => /\d/.test(wordOf(part))).length > NUMBERED_LABELS_MAX;
  // Behind a joiner, the keys that end here have ids, and a random one may begin like a word.
  const endsInIds = shapes.some(({ parts }) => parts.length === depth && depth > 0 && !isClosed(parts.at(-1) ?? ''));
  const mayBeId = isInner && (hasIds || isNumbered || endsInIds);
  const isKept = (part: string, tally: Tally): boolean => {
    if (depth === 0 && rules.shown.includes(part)) return true;
    if (rules.isForLabels && (tally.keys < KEYS_MIN.label || mayBeId)) return false;
    const hasManyKeys = tally.keys >= KEYS_MIN.report;
    if (!hasIds) return hasManyKeys || PLAIN_WORD.test(wordOf(part));
    return hasManyKeys && tally.shareOf(rules.whole) >= NAMED_SHARE_MIN && (depth === 0 || !/\d/.test(wordOf(part)));
  };
  const judged = [...siblings].flatMap(([part, its]) =>
    !isName(part) || isKept(part, totalOf(its)) ? its : its.map((shape) => withIdAt(shape, depth)),
  );
  const merged = [...byPart(judged, ({ parts }) => parts[depth])];
  return {
    own: totalOf(shapes.filter(({ parts }) => parts.length === depth)),
    children: new Map(merged.map(([part, its]) => [part, branchOf(its, depth + 1, rules)])),
  };
}

/** `ada_` is an id, and so is all of `ada_*:`. */
function withIdAt({ parts, tally }: Shape, depth: number): Shape {
  let last = depth;
  while (!isClosed(parts[last] ?? '') && wordOf(parts[last + 1] ?? '') === '*') last++;
  const part = parts[last] ?? '';
  return { parts: parts.toSpliced(depth, last + 1 - depth, `*${part.slice(wordOf(part).length)}`), tally };
}

function byPart(shapes: readonly Shape[], partOf: (shape: Shape) => string | undefined): Map<string, Shape[]> {
  const lists = new Map<string, Shape[]>();
  for (const shape of shapes) {
    const part = partOf(shape);
    if (part === undefined) continue;
    const list = lists.get(part) ?? [];
    list.push(shape);
    lists.set(part, list);
  }
  return lists;
}

const totalOf = (shapes: readonly Shape[]): Tally => shapes.reduce((sum, { tally }) => sum.add(tally), new Tally());
const isName = (part: string): boolean => !['', '*'].includes(wordOf(part));
