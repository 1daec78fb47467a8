/** The panel of links: the regions that this cluster follows, and those that follow it. */
import { bytes, count, duration } from '../../../formats/wording.js';
import { $, element, fill } from './write.ts';

const prefixesOf = ({ prefixes }) =>
  prefixes.map(({ prefix, hasLocalSets }) => `${prefix}*${hasLocalSets ? ' (local sets)' : ''}`).join(', ');

/** Each column has a title, the class of its cells, their text, and perhaps a test for trouble. */
const FOLLOWED = [
  ['follows', 'name', ({ name }) => name],
  [
    'state',
    '',
    ({ state, isMissing }) => (isMissing ? `${state}, keys are misses` : state),
    ({ state, isMissing, error }) => state === 'behind' || isMissing || error !== null,
  ],
  ['lag', 'number', ({ lagMs }) => duration(lagMs)],
  ['backlog', 'number', ({ backlogBytes }) => bytes(backlogBytes)],
  ['replayed in all', 'number wide', ({ replayed }) => count(replayed)],
  ['gaps in all', 'number', ({ gaps }) => count(gaps)],
  ['prefixes', 'long wide', prefixesOf],
];

const FOLLOWERS = [
  ['follower', 'name', ({ name }) => name],
  ['last heard', 'number', ({ silentMs }) => (silentMs === null ? '–' : `${duration(silentMs)} ago`)],
  ['backlog', 'number', ({ backlogBytes }) => (backlogBytes === null ? '–' : bytes(backlogBytes))],
  ['prefixes', 'long wide', prefixesOf],
];

/** `status` is undefined for a cluster without links. */
export function drawRegions(status) {
  $('regions').hidden = status === undefined;
  if (status === undefined) return;
  const { follows, followers, relay, logBytes, logBytesMax } = status;
  drawTable('followed', FOLLOWED, follows);
  drawTable('followers', FOLLOWERS, followers);
  const log = followers.length > 0 ? ` · its log has ${bytes(logBytes)} of ${bytes(logBytesMax)}` : '';
  fill('relay', `${relay ?? 'nobody'} runs the relay${log}`);
}

function drawTable(id, columns, regions) {
  const head = columns.map(([textContent, className]) => element('th', { textContent, className }));
  const rows = regions.map((region) =>
    columns.map(([, kind, textOf, hasTrouble]) =>
      element('td', { textContent: textOf(region), className: hasTrouble?.(region) ? `${kind} trouble` : kind }),
    ),
  );
  const body = rows.map((cells, index) => element('tr', { key: regions[index].name }, cells));
  fill(id, element('tbody', {}, [element('tr', {}, head), ...body]));
  $(id).hidden = regions.length === 0;
}
