/**
 * The picture of all slots, in rows of 512, each in the color of its leader. During a rebalance the slots that stay
 * fade. A slot that waits for its move has its source's color above its target's, and one that has arrived its
 * target's. While no slot moves, the picture is a low strip.
 */
import { onThemeChange, resolved } from '../../../charts/browser/theme.ts';
import { Tip } from '../../../charts/browser/tip.ts';
import { count } from '../../../formats/wording.js';
import { lookOf, nodeColor, swatch } from './looks.ts';
import { $, element, fill } from './write.ts';

const [COLUMNS, ROWS] = [512, 32];
/** More pairs of source and target are summed in one line. */
const MOVES_MAX = 12;
const FADED = 0.18;

const canvas = $('map-picture');
const tip = new Tip(canvas.parentElement);
/** The groups of /v1/slots. */
let groups = [];
/** The name of the node that is shown alone. */
let chosen;
let pointer;

const sizeOf = (some) => some.flatMap(({ ranges }) => ranges).reduce((sum, [first, last]) => sum + last - first + 1, 0);
const isMoving = ({ to }) => to !== undefined;
const hasArrived = ({ leader, to }) => leader === to;
const isChosen = ({ leader, from, to }) => chosen === undefined || [leader, from, to].includes(chosen);

export function drawSlotMap(map, { nodes }, node) {
  groups = map.groups;
  chosen = node?.name;
  $('map').hidden = false;
  $('map').className = groups.some(isMoving) ? 'large' : '';
  const owners = [...nodes.map(({ name }) => name), ...(groups.some(({ leader }) => leader === null) ? [null] : [])];
  const entries = owners.map((name) =>
    element('li', { key: name }, [
      swatch(name),
      `${name ?? 'no leader'} `,
      element('span', { textContent: count(sizeOf(groups.filter(({ leader }) => leader === name))) }),
    ]),
  );
  fill('map-leaders', ...entries);
  drawMoves(groups.filter((group) => isMoving(group) && isChosen(group)));
  paint();
  showSlot();
}

function drawMoves(moving) {
  const pairs = [...Map.groupBy(moving, ({ from, to }) => `${from} ${to}`)].sort(([a], [b]) => a.localeCompare(b));
  const row = (key, label, some, color) => {
    const [value, max] = [sizeOf(some.filter(hasArrived)), sizeOf(some)];
    return element('li', { key }, [
      element('span', {}, label),
      element('small', { textContent: `${count(value)} of ${count(max)} slots` }),
      element('progress', { value, max, style: `color: ${color}` }),
    ]);
  };
  const rows = pairs.slice(0, MOVES_MAX).map(([pair, some]) => {
    const [{ from, to }] = some;
    return row(pair, [swatch(from), `${from} → `, swatch(to), to], some, nodeColor(to));
  });
  const others = pairs.slice(MOVES_MAX).flatMap(([, some]) => some);
  if (others.length > 0) rows.push(row('', ['other nodes'], others, 'var(--faint)'));
  fill('map-moves', ...rows);
  $('map-key').hidden = rows.length === 0;
}

function paint() {
  canvas.width = Math.round(canvas.clientWidth * devicePixelRatio);
  canvas.height = Math.round(canvas.clientHeight * devicePixelRatio);
  const context = canvas.getContext('2d');
  const colors = new Map();
  const cover = (name, ranges, from) => {
    if (!colors.has(name)) colors.set(name, resolved(nodeColor(name)));
    context.fillStyle = colors.get(name);
    for (const range of ranges) fillRange(context, range, from);
  };
  const isChanging = groups.some(isMoving);
  for (const group of groups) {
    context.globalAlpha = isChosen(group) && isMoving(group) === isChanging ? 1 : FADED;
    cover(group.leader, group.ranges, 0);
    if (isMoving(group) && !hasArrived(group)) cover(group.to, group.ranges, 0.6);
  }
}

/** Fills the slots from a share of their height downward. Edges fall on whole pixels, so that they stay sharp. */
function fillRange(context, [first, last], share) {
  const [width, height] = [canvas.width / COLUMNS, canvas.height / ROWS];
  const spacing = $('map').className === 'large' ? Math.round(devicePixelRatio) : 0;
  for (let row = Math.floor(first / COLUMNS); row * COLUMNS <= last; row++) {
    const left = Math.round(Math.max(0, first - row * COLUMNS) * width);
    const right = Math.round(Math.min(COLUMNS, last + 1 - row * COLUMNS) * width);
    const top = Math.round(row * height + share * (height - spacing));
    context.fillRect(left, top, right - left, Math.round((row + 1) * height) - spacing - top);
  }
}

function showSlot() {
  if (pointer === undefined) return tip.hide();
  const cell = (share, cells) => Math.max(0, Math.min(cells - 1, Math.floor(share * cells)));
  const slot = cell(pointer.y / canvas.clientHeight, ROWS) * COLUMNS + cell(pointer.x / canvas.clientWidth, COLUMNS);
  const group = groups.find(({ ranges }) => ranges.some(([first, last]) => first <= slot && slot <= last));
  const row = (name, node) => ({ name, value: node ?? 'none', look: lookOf(node) });
  const rows = [row('leader', group.leader)];
  if (isMoving(group)) rows.push(hasArrived(group) ? row('came from', group.from) : row('moves to', group.to));
  tip.show(pointer, `slot ${slot}`, rows);
}

canvas.onpointermove = canvas.onpointerdown = ({ offsetX, offsetY }) => {
  pointer = { x: offsetX, y: offsetY };
  showSlot();
};
canvas.onpointerleave = () => {
  pointer = undefined;
  showSlot();
};
new ResizeObserver(paint).observe(canvas);
onThemeChange(paint);
