/** Writes down what the clients of channels do and see, for check/channels.ts. */
import type { Arrival, ChannelHistory, Count, Destination, Publish, Subscription, Topic } from '../check/channels.js';
import type { Ended } from './client.js';
import type { World } from './world.js';

/** A publish that is under way. */
export interface Attempt {
  readonly token: string;
  end(ended: Ended<number>, isUnread?: boolean): void;
}

export class ChannelLog implements ChannelHistory {
  readonly publishes: Publish[] = [];
  readonly counts: Count[] = [];
  readonly subscriptions: Subscription[] = [];

  constructor(private readonly world: World) {}

  get nowMs(): number {
    return this.world.schedule.nowMs;
  }

  publishing(publisher: string, destination: Destination): Attempt {
    const order = this.publishes.length;
    const begun = { ...destination, token: `m${order}`, publisher, order, beganMs: this.nowMs };
    this.publishes.push({ ...begun, outcome: 'unknown', isUnread: false, endedMs: Infinity });
    const end = (ended: Ended<number>, isUnread = false): void => {
      const { outcome } = ended;
      this.publishes[order] = { ...begun, outcome, isUnread, endedMs: this.nowMs };
      this.world.note(`${publisher} published ${begun.token} on ${destination.channel}: ${JSON.stringify(ended)}`);
      this.world.sometimes(outcome === 'failed' && !isUnread, 'a publish was refused');
      this.world.sometimes(outcome === 'unknown', 'a publish was in doubt');
      if (ended.outcome !== 'ok') return;
      const { beganMs } = begun;
      this.counts.push({ ...destination, count: ended.result, isOfPublish: true, beganMs, endedMs: this.nowMs });
    };
    return { token: begun.token, end };
  }

  subscribing(subscriber: string, topic: Topic, mayMove: boolean): Subscription {
    const moments = { askedMs: this.nowMs, confirmedMs: Infinity, leftMs: Infinity, endedMs: Infinity };
    const subscription = { subscriber, topic, mayMove, ...moments, arrivals: [] };
    this.subscriptions.push(subscription);
    this.#note(subscription, 'asked');
    return subscription;
  }

  /** Each moment counts the first time that it comes. */
  reached(subscription: Subscription, moment: 'confirmedMs' | 'leftMs' | 'endedMs'): void {
    if (Number.isFinite(subscription[moment])) return;
    subscription[moment] = this.nowMs;
    this.#note(subscription, moment.slice(0, -2));
  }

  arrived(subscription: Subscription, arrival: Arrival): void {
    subscription.arrivals.push(arrival);
    this.#note(subscription, arrival.kind === 'message' ? arrival.token : arrival.kind);
    this.world.sometimes(true, `a subscriber got a ${arrival.kind}`);
  }

  #note({ subscriber, topic }: Subscription, text: string): void {
    this.world.note(`${subscriber} ${topic.kind} '${topic.name}': ${text}`);
  }
}
