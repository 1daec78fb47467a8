/** Events of subscriptions, as tests read and expect them. */
import type { ChannelEvent, Subscription } from '../../src/client/index.js';

export const GAP = { kind: 'gap' } as const;
export const message = (channel: string, value: unknown): ChannelEvent => ({ kind: 'message', channel, value });

/** The next events, or fewer if the subscription ends. It stays open. */
export async function take<T>(subscription: Subscription<T>, count: number): Promise<ChannelEvent<T>[]> {
  const iterator = subscription[Symbol.asyncIterator]();
  const events: ChannelEvent<T>[] = [];
  while (events.length < count) {
    const { done, value } = await iterator.next();
    if (done) break;
    events.push(value);
  }
  return events;
}
