/**
 * Marks the figures that are not current, and says why. An element's `data-feed` names the feed of its figures. While
 * the cluster's feed is old, all are.
 */
import { isDrained } from './drains.js';
import { Feed } from './feed.js';
import { $, element, fill, fillList, sentence, timeOfDay } from './write.js';

/** A request that has waited this long is overdue. */
const WAIT_MS_MAX = 1_000;

interface View {
  /** The node that serves the page. */
  readonly servedBy: string;
  readonly nodes: readonly { readonly name: string; readonly http?: string; readonly stats?: object }[];
}

/** The keys are names for people too. */
type Feeds = { readonly cluster: Feed<View> } & Readonly<Record<string, Feed>>;

export function watchAge(feeds: Feeds): () => void {
  const { cluster } = feeds;
  // A node that waits for a silent member is slow too, but responds here.
  const pulse = new Feed('/livez', { isWanted: () => cluster.waitedMs > WAIT_MS_MAX / 2 });
  void pulse.run();
  return () => {
    markPanels(feeds);
    drawOutage(cluster, pulse.atMs !== undefined && !pulse.isOld);
    const failed = Object.entries(feeds).filter(([, feed]) => !cluster.isOld && feed.isWanted && feed.error);
    const lines = failed.map(([name, { error }]) => sentence(`The ${name} cannot be updated: ${error?.message}`));
    fillList('failures', lines);
  };
}

function markPanels(feeds: Feeds): void {
  for (const panel of document.querySelectorAll<HTMLElement>('[data-feed]')) {
    const feed = feeds[panel.dataset.feed ?? ''] as Feed;
    const atMs = feed.isWanted ? feed.atMs : (feeds.cluster.atMs ?? feed.atMs);
    if (!feeds.cluster.isOld && !(feed.isWanted && feed.isOld)) delete panel.dataset.old;
    else panel.dataset.old = atMs === undefined ? 'no figures yet' : `old: as of ${timeOfDay(atMs)}`;
  }
}

function drawOutage(cluster: Feed<View>, isAlive: boolean): void {
  const { isOld, atMs, body } = cluster;
  $('verdict').hidden = isOld;
  $('outage').hidden = !isOld;
  if (!isOld) return;
  const since = atMs === undefined ? '' : ` The figures are from ${timeOfDay(atMs)}.`;
  fill('outage-reason', reasonOf(cluster, isAlive) + since);
  // The port takes both http:// and https://; with certificates only the second works from elsewhere.
  const links = (body?.nodes ?? [])
    .filter(({ name, http, stats }) => http && stats && name !== body?.servedBy)
    .map(({ name, http }) => element('a', { key: name, href: `${location.protocol}//${http}/` }, [name]));
  fill('outage-links', ...(links.length > 0 ? ['Open the dashboard of another node:', ...links] : []));
}

function reasonOf({ body, error, waitedMs }: Feed<View>, isAlive: boolean): string {
  const node = body === undefined ? `The node at ${location.host}` : `Node ${body.servedBy}, which serves this page,`;
  if (error?.status === 401) return `${sentence(`${node} refuses the sign-in: ${error.message}`)} Reload to sign in.`;
  if (error?.status !== undefined) return sentence(`${node} responds with an error: ${error.message}`);
  if (isAlive || (!error && waitedMs <= WAIT_MS_MAX)) return `${node} has not sent new figures yet.`;
  const isLeaving = body !== undefined && isDrained(body.servedBy);
  return `${node} does not answer${isLeaving ? '. It was being drained, and a node ends after its drain' : ''}.`;
}
