/** Events of subscriptions, as tests read and expect them. */
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'vitest';
import type { ChannelEvent, Keyspace, Subscription } from '../../src/client/index.js';

export const GAP = { kind: 'gap' } as const;
export const message = (channel: string, value: unknown): ChannelEvent => ({ kind: 'message', channel, value });

/** The next events, or fewer if the subscription ends. It stays open. */
export async function take<T>(subscription: Subscription<T>, count: number): Promise<ChannelEvent<T>[]> {
  // A subscription gives out its iterator, which is itself, only once.
  const iterator = subscription as unknown as AsyncIterator<ChannelEvent<T>, undefined>;
  const events: ChannelEvent<T>[] = [];
  while (events.length < count) {
    const { done, value } = await iterator.next();
    if (done) break;
    events.push(value);
  }
  return events;
}

/** Publishes 0, 1, 2, ... in bursts until it is stopped. */
export function publishing(client: Keyspace, channel: string) {
  let isStopped = false;
  const errors: unknown[] = [];
  const sent = (async () => {
    let count = 0;
    while (!isStopped) {
      const burst = Array.from({ length: 10 }, () => client.publish(channel, count++));
      await Promise.all([sleep(5), ...burst.map((call) => call.catch((error) => errors.push(error)))]);
    }
    return count;
  })();
  /** Resolves to the events that a subscriber should have got. */
  const stop = async (): Promise<ChannelEvent[]> => {
    isStopped = true;
    const count = await sent;
    expect(errors).toEqual([]);
    return Array.from({ length: count }, (_, number) => message(channel, number));
  };
  return { stop };
}

/** All events before the message 'end'. */
export async function untilEnd(subscription: Subscription): Promise<ChannelEvent[]> {
  const events: ChannelEvent[] = [];
  for await (const event of subscription) {
    if (event.kind === 'message' && event.value === 'end') break;
    events.push(event);
  }
  return events;
}
