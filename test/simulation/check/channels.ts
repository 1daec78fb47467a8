/**
 * Judges what subscribers got of the messages that were published. Every message carries a token of its own.
 *
 * With any faults, a message arrives at most once, and in its publisher's order on its channel. If it was published
 * after a subscription was confirmed and does not arrive, a gap or a disconnect follows the loss. With planned changes
 * only, no publish fails, nothing is lost, counts are right, and an acknowledged message is ahead of all later ones.
 *
 * A publish of unknown outcome may arrive at any later time or never, so it has no place in the order.
 */
import { Excuses } from '../../support/excuses.js';
import type { Complaint } from './history.js';

/** A `shard` is a channel of SSUBSCRIBE. Patterns have only `*` and `?`. */
export interface Topic {
  readonly kind: 'channel' | 'prefix' | 'pattern' | 'shard';
  readonly name: string;
}

export interface Destination {
  readonly channel: string;
  readonly isSharded: boolean;
}

export interface Publish extends Destination {
  readonly token: string;
  readonly publisher: string;
  /** Counts all publishes of the run, in the order in which they were made. */
  readonly order: number;
  readonly outcome: 'ok' | 'failed' | 'unknown';
  /** A gracefully stopping forwarder closed the connection before it read the command. */
  readonly isUnread: boolean;
  readonly beganMs: number;
  readonly endedMs: number;
}

/** A number of subscriptions: the response to a publish, or to PUBSUB NUMSUB. */
export interface Count extends Destination {
  readonly count: number;
  /** False for NUMSUB, which leaves out prefixes and patterns. */
  readonly isOfPublish: boolean;
  readonly beganMs: number;
  readonly endedMs: number;
}

export type Arrival =
  | { readonly kind: 'message'; readonly channel: string; readonly token: string; readonly atMs: number }
  | { readonly kind: 'gap'; readonly atMs: number }
  /** The last arrival of a Redis client's subscription. `isPlanned`: its own node was stopping. */
  | { readonly kind: 'disconnect'; readonly isPlanned: boolean; readonly atMs: number };

/** Moments that have not come are infinite. */
export interface Subscription {
  /** A Henge client, or a connection of a Redis client. Its subscriptions of one topic count as one. */
  readonly subscriber: string;
  readonly topic: Topic;
  /** Henge's client moves a subscription away from a stopping node, and has it on two nodes meanwhile. */
  readonly mayMove: boolean;
  readonly askedMs: number;
  confirmedMs: number;
  /** The subscriber decided to leave. It still reads the messages that were acknowledged before. */
  leftMs: number;
  /** The subscriber has unsubscribed, or was disconnected. */
  endedMs: number;
  readonly arrivals: Arrival[];
}

export interface ChannelHistory {
  readonly publishes: readonly Publish[];
  readonly counts: readonly Count[];
  readonly subscriptions: readonly Subscription[];
}

/** A gap is repeated every 10 s while the trouble lasts. A subscriber that leaves sooner may miss it. */
const GAP_MS_MAX = 11_000;
/** Without faults, a subscriber and its node learn within this time that the other has ended a subscription. */
const ENDING_MS_MAX = 50;

/** `isCalm`: nodes only join, leave and stop as planned. */
export function checkChannels(history: ChannelHistory, isCalm: boolean, excuses = new Excuses()): Complaint[] {
  const { publishes, counts, subscriptions } = history;
  const byToken = new Map(publishes.map((publish) => [publish.token, publish]));
  const complaints = [
    ...subscriptions.flatMap((subscription) => checkArrivals(subscription, byToken, isCalm)),
    ...checkLosses(history, isCalm, excuses),
  ];
  const failed = publishes.filter(
    ({ outcome, isUnread }) => outcome !== 'ok' && !isUnread && !excuses.allow('lostMessage', !isCalm),
  );
  if (!isCalm) return complaints;
  return [
    ...complaints,
    ...failed.map((publish) => `a planned change made a publish fail: ${describePublish(publish)}`),
    ...subscriptions.flatMap(checkUndisturbed),
    ...counts.flatMap((count) => checkCount(count, subscriptions, true)),
  ];
}

function checkArrivals(
  subscription: Subscription,
  byToken: ReadonlyMap<string, Publish>,
  isCalm: boolean,
): Complaint[] {
  const complaints: Complaint[] = [];
  const complain = (text: string): number => complaints.push(`${describe(subscription)} got ${text}`);
  const seen = new Set<Publish>();
  const lastOfStream = new Map<string, Publish>();
  let latest: Publish | undefined;
  for (const arrival of subscription.arrivals) {
    if (arrival.kind !== 'message') continue;
    const publish = byToken.get(arrival.token);
    if (publish === undefined) {
      complain(`${arrival.token}, which nobody published`);
      continue;
    }
    if (seen.has(publish)) complain(`twice: ${describePublish(publish)}`);
    seen.add(publish);
    if (arrival.channel !== publish.channel || !matches(subscription.topic, publish))
      complain(`on ${arrival.channel} the misrouted ${describePublish(publish)}`);
    if (publish.outcome === 'failed') complain(`the refused ${describePublish(publish)}`);
    if (publish.outcome !== 'ok') continue;
    const last = lastOfStream.get(streamOf(publish));
    if (last !== undefined && last.order > publish.order)
      complain(`out of order: ${describePublish(last)} before ${describePublish(publish)}`);
    else if (isCalm && latest !== undefined && publish.endedMs < latest.beganMs)
      complain(`${describePublish(latest)} before the answered ${describePublish(publish)}`);
    lastOfStream.set(streamOf(publish), publish);
    if (latest === undefined || publish.beganMs > latest.beganMs) latest = publish;
  }
  return complaints;
}

/** One complaint for each subscription that lacks a message and was not told so. */
export function checkLosses(
  { publishes, subscriptions }: ChannelHistory,
  isCalm: boolean,
  excuses = new Excuses(),
): Complaint[] {
  const succeeded = publishes.filter(({ outcome }) => outcome === 'ok').sort((a, b) => a.order - b.order);
  return subscriptions.flatMap((subscription) => {
    const [first, ...others] = unreportedOf(subscription, succeeded, { isCalm, excuses });
    if (first === undefined) return [];
    return [`${describe(subscription)} lost without a gap: ${describePublish(first)}, and ${others.length} more`];
  });
}

/** A gap reports a loss only if it comes after the publish began, and after the messages that were ahead of it. */
function unreportedOf(
  subscription: Subscription,
  succeeded: readonly Publish[],
  { isCalm, excuses }: { isCalm: boolean; excuses: Excuses },
): Publish[] {
  const { arrivals, topic, confirmedMs, leftMs } = subscription;
  const placeOf = new Map(arrivals.flatMap((one, at) => (one.kind === 'message' ? [[one.token, at] as const] : [])));
  const gapAt = arrivals.findLastIndex(({ kind }) => kind !== 'message');
  const gap = arrivals[gapAt];
  const isCut = gap?.kind === 'disconnect';
  if (excuses.allow('lostMessage', isCut && !isCalm)) return [];
  // A stopping node loses only the messages of its last moments.
  const owedUntilMs = isCalm ? Math.min(leftMs, isCut ? gap.atMs - ENDING_MS_MAX : Infinity) : leftMs - GAP_MS_MAX;
  const resumed = new Set<string>();
  return succeeded.filter((publish) => {
    const place = placeOf.get(publish.token);
    if (place !== undefined && place > gapAt) resumed.add(streamOf(publish));
    if (place !== undefined || publish.beganMs <= confirmedMs || !matches(topic, publish)) return false;
    const isReported = gap?.kind === 'gap' && gap.atMs > publish.beganMs && !resumed.has(streamOf(publish));
    return publish.endedMs < owedUntilMs && !excuses.allow('lostMessage', isReported);
  });
}

function checkUndisturbed(subscription: Subscription): Complaint[] {
  const first = subscription.arrivals.find(
    (one) => one.kind === 'gap' || (one.kind === 'disconnect' && !one.isPlanned),
  );
  if (first === undefined) return [];
  return [`a planned change gave a ${first.kind} at ${first.atMs.toFixed(3)} ms to ${describe(subscription)}`];
}

/** The count includes the subscriptions that lasted throughout its call, and may include those that came or went. */
export function checkCount(count: Count, subscriptions: readonly Subscription[], mayNodesStop: boolean): Complaint[] {
  const { channel, beganMs, endedMs } = count;
  const sure = new Set<string>();
  const possible = new Set<string>();
  for (const one of subscriptions) {
    const { kind, name } = one.topic;
    if (one.askedMs > endedMs || one.endedMs + ENDING_MS_MAX < beganMs || !matches(one.topic, count)) continue;
    if (!count.isOfPublish && (kind === 'prefix' || kind === 'pattern')) continue;
    const id = `${one.subscriber} ${kind} ${name}`;
    possible.add(id);
    if (one.mayMove && mayNodesStop) possible.add(`${id} moved`);
    if (one.confirmedMs < beganMs && endedMs < Math.min(one.leftMs, one.endedMs - ENDING_MS_MAX)) sure.add(id);
  }
  if (count.count >= sure.size && count.count <= possible.size) return [];
  const call = `${count.isOfPublish ? 'a publish' : 'NUMSUB'} on ${channel} at ${spanOf(beganMs, endedMs)}`;
  return [`${call} counted ${count.count} subscriptions instead of ${sure.size} to ${possible.size}`];
}

export function matches({ kind, name }: Topic, { channel, isSharded }: Destination): boolean {
  if (isSharded !== (kind === 'shard')) return false;
  if (kind === 'prefix') return channel.startsWith(name);
  return kind === 'pattern' ? fitsPattern(name, channel) : channel === name;
}

function fitsPattern(pattern: string, text: string): boolean {
  const [first] = pattern;
  if (first === undefined) return text === '';
  if (first === '*') return fitsPattern(pattern.slice(1), text) || (text !== '' && fitsPattern(pattern, text.slice(1)));
  return text !== '' && (first === '?' || first === text[0]) && fitsPattern(pattern.slice(1), text.slice(1));
}

const streamOf = ({ publisher, channel, isSharded }: Publish): string => `${publisher} ${channel} ${isSharded}`;

const spanOf = (beganMs: number, endedMs: number): string => `${beganMs.toFixed(3)}-${endedMs.toFixed(3)} ms`;

export const describePublish = ({ token, publisher, channel, outcome, beganMs, endedMs }: Publish): string =>
  `${token} of ${publisher} on ${channel} (${outcome}) at ${spanOf(beganMs, endedMs)}`;

export const describe = ({ subscriber, topic, confirmedMs, leftMs }: Subscription): string =>
  `${subscriber} (${topic.kind} '${topic.name}', ${spanOf(confirmedMs, leftMs)})`;
