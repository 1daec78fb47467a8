/** The panel of round trips and lag: of each node as its peers measure it, or of one node's peers. */
import { delayText } from '../../../formats/wording.js';
import { swatch } from './looks.ts';
import { $, element, fill } from './write.ts';

/** `chosen` is undefined while all nodes are shown. */
export function drawPeers({ nodes }, chosen) {
  const links = chosen ? (chosen.stats?.links ?? []) : nodes.map((node) => ({ ...node, peer: node.name }));
  const rows = links.map(({ peer, state, roundTripMs, lagMs }) =>
    element('tr', { key: peer }, [
      element('td', { className: 'name' }, [swatch(peer), peer]),
      element('td', { className: 'number', textContent: state === 'silent' ? 'no answer' : delayText(roundTripMs) }),
      element('td', { className: 'number', textContent: delayText(lagMs) }),
    ]),
  );
  $('peers').hidden = nodes.length < 2 || rows.length === 0;
  fill('peers-title', chosen ? `Links from ${chosen.name}` : 'Links between nodes');
  fill('peer-rows', ...rows);
}
