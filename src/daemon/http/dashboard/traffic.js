/** The tables of the busiest clients, and of the hottest keys and slots. Rates are means of ten seconds. */
import { $, element, fill, short } from './write.ts';

const ROWS_MAX = 8;

/** `node`: show the traffic of this node only; undefined: of all. */
export function drawTraffic({ clients, keys, slots }, node) {
  const isShown = (entry) => node === undefined || entry.node === node.name;
  drawTable('clients', ['client', 'address'], summedByClient(clients.filter(isShown)), ({ name, user, address }) => [
    user === undefined ? clientText(name) : `${clientText(name)} (${user})`,
    address || 'this machine',
  ]);
  drawTable('keys', ['key', 'node'], keys.filter(isShown), (entry) => [entry.key, entry.node]);
  drawTable('slots', ['slot', 'node'], slots.filter(isShown), (entry) => [entry.slot, entry.node]);
  $('traffic').hidden = ['clients', 'keys', 'slots'].every((id) => $(id).hidden);
}

/** A client without a name calls itself `node-PID`, which reads like a node of the cluster. */
const clientText = (name) => name.replace(/^node-(\d+)$/, 'unnamed, pid $1') || 'unnamed';

/** A client has connections to several nodes. */
function summedByClient(clients) {
  const sums = new Map();
  for (const client of clients) {
    const identity = JSON.stringify([client.name, client.user, client.address]);
    const requestsPerSecond = (sums.get(identity)?.requestsPerSecond ?? 0) + client.requestsPerSecond;
    sums.set(identity, { ...client, requestsPerSecond });
  }
  return [...sums.values()].sort((a, b) => b.requestsPerSecond - a.requestsPerSecond);
}

function drawTable(id, titles, entries, wordsOf) {
  const rows = entries.slice(0, ROWS_MAX).map((entry) => {
    const [first, second] = wordsOf(entry);
    return element('tr', { key: `${first} ${second}` }, [
      element('td', { title: first }, [element('div', { textContent: first })]),
      element('td', { className: 'place' }, [element('div', { textContent: second })]),
      element('td', { className: 'number', textContent: short(entry.requestsPerSecond) }),
    ]);
  });
  const head = titles.map((textContent) => element('th', { textContent }));
  head.push(element('th', { className: 'number', textContent: 'requests/s' }));
  fill(`${id}-rows`, element('tr', {}, head), ...rows);
  $(id).hidden = rows.length === 0;
}
