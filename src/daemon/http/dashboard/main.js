/**
 * The dashboard. It asks its node for the state of the cluster once a second, and updates the page in place. With a
 * node's name behind the # of its address, it shows that node alone.
 */
import { summaryOf } from '../../../status/history.js';
import { watchAge } from './age.ts';
import { drawCards } from './cards.ts';
import { drawCurves } from './curves.js';
import { followDrains } from './drains.ts';
import { explainKey } from './explain.ts';
import { Feed } from './feed.ts';
import { drawHeader, drawMoving } from './header.ts';
import { assignLooks } from './looks.ts';
import { drawNode, drawNodes } from './nodes.ts';
import { drawOperate } from './operate.js';
import { drawPeers } from './peers.js';
import { drawRefusedCommands } from './refused-commands.js';
import { drawRegions } from './regions.js';
import { drawSlotMap } from './slot-map.js';
import { only, Spans } from './spans.ts';
import { drawTraffic } from './traffic.js';
import { drawUsage } from './usage.js';
import { $, dateAndTime, element, fill } from './write.ts';

const AGE_LOOK_MS = 200;
const USAGE_REFRESH_MS = 5_000;

const spans = new Spans();
const cluster = new Feed('/v1/cluster', { onResponse: takeView });

/** The other feeds rest while the cluster's fails. */
const feedOf = (path, { isWanted = () => true, onResponse = draw, ...more } = {}) =>
  new Feed(path, { ...more, onResponse, isWanted: () => !cluster.error && !!cluster.body && isWanted(cluster.body) });

const history = feedOf('/v1/history', { isWanted: () => history.body === undefined, onResponse: takeHistory });
const traffic = feedOf('/v1/traffic');
const load = feedOf('/v1/load');
const refusals = feedOf('/v1/refusals', { isWanted: hasRefusals });
// Slots get other leaders only with an epoch, or during a rebalance.
const slots = feedOf('/v1/slots', {
  isWanted: ({ epoch, rebalance }) => epoch !== slots.body?.epoch || rebalance.state !== 'idle',
});
// The usage costs every node a walk, so hidden pages skip it.
const usage = feedOf('/v1/usage', {
  everyMs: USAGE_REFRESH_MS,
  isWanted: () => !document.hidden && !$('usage').hidden,
  onResponse: drawUsage,
});
const feeds = { cluster, history, traffic, load, usage, 'slot map': slots, 'table of refused commands': refusals };
const drawAge = watchAge(feeds);

function hasRefusals({ findings }) {
  return findings.some(({ code }) => code === 'redis-refused');
}

function takeView(view) {
  const nodes = view.nodes.flatMap(({ name, stats }) => (stats ? [[name, summaryOf(stats)]] : []));
  spans.take({ atMs: Date.now() - view.agoMs, nodes: new Map(nodes) });
  followDrains(view);
  draw();
}

function takeHistory(notes) {
  const sampleOf = ({ agoMs, nodes, coverage }) => ({
    atMs: Date.now() - agoMs,
    nodes: new Map(Object.entries(nodes)),
    coverage,
  });
  spans.prepend(notes.map(sampleOf));
  draw();
}

function drawHappened(happened) {
  const rows = happened.map(({ atMs, isTrouble, text }) =>
    element('li', { key: `${atMs} ${text}` }, [
      element('time', {}, [dateAndTime(atMs)]),
      element('span', { className: isTrouble ? 'trouble' : '' }, [text]),
    ]),
  );
  fill('happened', ...rows);
}

function draw() {
  const view = cluster.body;
  const chosen = view.nodes.find(({ name }) => location.hash === `#${encodeURIComponent(name)}`);
  const shown = chosen ? spans.all.map((span) => only(span, chosen.name)) : spans.all;
  // Shares of the load stand among current figures, so old ones are left out.
  const shares = load.isOld ? undefined : load.body?.load;
  assignLooks(view.nodes);
  drawHeader(view, shares);
  drawNode(chosen);
  drawPeers(view, chosen);
  // These parts cover the whole cluster.
  for (const part of document.querySelectorAll('.of-keys')) part.hidden = !view.maySeeKeys || chosen !== undefined;
  drawCards(view, chosen, shown);
  drawMoving(view.rebalance);
  drawRegions(view.regions);
  drawCurves(shown);
  if (slots.body) drawSlotMap(slots.body, view, chosen);
  drawNodes(view, shares, spans.all);
  if (traffic.body) drawTraffic(traffic.body, chosen);
  drawRefusedCommands((hasRefusals(view) && refusals.body?.refusals) || []);
  drawOperate(view, chosen);
  drawHappened(view.happened);
  drawAge();
}

window.onhashchange = () => cluster.body && draw();
$('explain').onsubmit = explainKey;
setInterval(drawAge, AGE_LOOK_MS);
for (const feed of Object.values(feeds)) void feed.run();
