/** Runs the checker of channels on made-up histories, good and bad. */
import { expect, it } from 'vitest';
import { type Arrival, type Count, checkChannels, matches, type Publish, type Subscription } from './channels.js';

/** Publish N runs from 100 N to 100 N + 1 ms. */
const publish = (order: number, more: Partial<Publish> = {}): Publish => ({
  token: `m${order}`,
  publisher: 'p',
  channel: 'a',
  isSharded: false,
  order,
  outcome: 'ok',
  isUnread: false,
  beganMs: 100 * order,
  endedMs: 100 * order + 1,
  ...more,
});

const message = (order: number, channel = 'a'): Arrival => ({ kind: 'message', channel, token: `m${order}`, atMs: 0 });
const gap = (atMs: number): Arrival => ({ kind: 'gap', atMs });
const disconnect = (isPlanned: boolean): Arrival => ({ kind: 'disconnect', isPlanned, atMs: 50 });

const subscription = (arrivals: Arrival[], more: Partial<Subscription> = {}): Subscription => ({
  subscriber: 's',
  topic: { kind: 'channel', name: 'a' },
  mayMove: false,
  askedMs: 0,
  confirmedMs: 1,
  leftMs: Infinity,
  endedMs: Infinity,
  arrivals,
  ...more,
});

const judge = (isCalm: boolean) => (publishes: Publish[], arrivals: Arrival[], more?: Partial<Subscription>) =>
  checkChannels({ publishes, counts: [], subscriptions: [subscription(arrivals, more)] }, isCalm).join('\n');
const [withFaults, whenCalm] = [judge(false), judge(true)];
const TWO = [publish(1), publish(2)];

it('accepts messages that arrive once and in order', () => {
  expect(whenCalm([...TWO, publish(3, { channel: 'b' })], [message(1), message(2)])).toBe('');
});

it('finds duplicates, and invented, misrouted and refused messages', () => {
  expect(withFaults([publish(1, { outcome: 'unknown' })], [message(1), gap(150), message(1)])).toMatch('twice');
  expect(withFaults([], [message(1)])).toMatch('nobody published');
  expect(withFaults([publish(1, { channel: 'b' })], [message(1, 'b')])).toMatch('misrouted');
  expect(withFaults([publish(1)], [message(1, 'b')])).toMatch('misrouted');
  expect(withFaults([publish(1, { isSharded: true })], [message(1)])).toMatch('misrouted');
  expect(withFaults([publish(1, { outcome: 'failed' })], [message(1)])).toMatch('refused');
});

it("finds a publisher's messages out of order, even across a gap, unless the late one was in doubt", () => {
  expect(withFaults(TWO, [message(2), gap(300), message(1)])).toMatch('out of order');
  expect(withFaults([publish(1, { outcome: 'unknown' }), publish(2)], [message(2), message(1)])).toBe('');
});

it('orders the messages of two publishers only in calm runs, and only if one was acknowledged first', () => {
  const swapped = [message(2), message(1)];
  expect(whenCalm([publish(1), publish(2, { publisher: 'q' })], swapped)).toMatch('before the answered');
  expect(whenCalm([publish(1, { endedMs: 250 }), publish(2, { publisher: 'q' })], swapped)).toBe('');
  expect(withFaults([publish(1), publish(2, { publisher: 'q' })], swapped)).toBe('');
});

it('accepts a loss only if a gap or a disconnect follows it', () => {
  expect(withFaults(TWO, [message(1)])).toMatch('lost without a gap: m2');
  expect(withFaults(TWO, [message(1), gap(199)])).toMatch('lost without a gap: m2');
  expect(withFaults(TWO, [gap(250), message(1)])).toMatch('lost without a gap: m2');
  expect(withFaults(TWO, [message(1), gap(250)])).toBe('');
  expect(withFaults(TWO, [message(2), gap(250)])).toBe('');
  expect(withFaults(TWO, [disconnect(false)])).toBe('');
});

it('owes nothing that began before the confirmation or was in doubt', () => {
  expect(whenCalm(TWO, [message(2)], { confirmedMs: 100.5 })).toBe('');
  expect(withFaults([publish(1, { outcome: 'unknown' })], [])).toBe('');
});

it('excuses a subscriber that left before a gap was due', () => {
  expect(withFaults(TWO, [message(1)], { leftMs: 5_000 })).toBe('');
  expect(withFaults(TWO, [message(1)], { leftMs: 20_000 })).toMatch('lost');
  expect(whenCalm(TWO, [message(1)], { leftMs: 200.5 })).toBe('');
  expect(whenCalm(TWO, [message(1)], { leftMs: 202 })).toMatch('lost');
});

it('allows no failure, gap or disconnect in calm runs, except at a node that stops', () => {
  expect(whenCalm([publish(1, { outcome: 'unknown' })], [])).toMatch('made a publish fail');
  expect(whenCalm([publish(1, { outcome: 'failed', isUnread: true })], [])).toBe('');
  expect(whenCalm([], [gap(5)])).toMatch('gave a gap');
  expect(whenCalm([], [disconnect(false)])).toMatch('gave a disconnect');
  expect(whenCalm(TWO, [disconnect(true)])).toBe('');
  expect(whenCalm(TWO, [message(2), { kind: 'disconnect', isPlanned: true, atMs: 210 }])).toMatch('lost');
});

it('bounds a count by the subscriptions that lasted, and those that came or went', () => {
  const subscriptions = [
    subscription([]),
    subscription([]),
    subscription([], { topic: { kind: 'prefix', name: '' } }),
    subscription([], { subscriber: 'coming', askedMs: 499, confirmedMs: 502 }),
    subscription([], { subscriber: 'gone', leftMs: 100, endedMs: 101 }),
  ];
  const accepted = (isOfPublish: boolean): number[] =>
    [0, 1, 2, 3, 4].filter((count) => {
      const counts: Count[] = [{ channel: 'a', isSharded: false, count, isOfPublish, beganMs: 500, endedMs: 501 }];
      return checkChannels({ publishes: [], counts, subscriptions }, true).length === 0;
    });
  expect(accepted(true)).toEqual([2, 3]);
  expect(accepted(false)).toEqual([1, 2]);
});

it('matches patterns against whole channels', () => {
  const fitting = (name: string): string[] =>
    ['a', 'a.1', 'b.1'].filter((channel) => matches({ kind: 'pattern', name }, { channel, isSharded: false }));
  expect(['a*', '*.1', '?', 'a.?'].map(fitting)).toEqual([['a', 'a.1'], ['a.1', 'b.1'], ['a'], ['a.1']]);
});
