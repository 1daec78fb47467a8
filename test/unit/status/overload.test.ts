import { expect, it } from 'vitest';
import { withCulprits } from '../../../src/status/culprits.js';
import { OverloadDetector, overloadFindings, type Pressure, type Round } from '../../../src/status/overload.js';
import type { Traffic } from '../../../src/status/reports.js';

const IDLE: Pressure = { queues: [], requestRate: 0, servingRate: 0, replicationRate: 0, busyShare: 0 };
const queues = (serving: number, replication = 0, samples = 8) => Array(samples).fill({ serving, replication });
const READING: Pressure = { ...IDLE, servingRate: 1e6, queues: queues(120_000) };
const WRITING: Pressure = { ...READING, requestRate: 1e6, replicationRate: 1e6, queues: queues(0, 300_000) };
const BUSY: Pressure = { ...IDLE, busyShare: 0.97 };

function after(rounds: number, round: Partial<Round>, detector = new OverloadDetector()) {
  for (let i = 0; i < rounds; i++) detector.look({ workers: [], slowedWrites: 0, rf: 2, isMoving: false, ...round });
  return detector;
}

it.each([
  ['network', READING],
  ['replication', WRITING],
  ['processor', BUSY],
])('the %s is full when that lasts, also during a join, and until the load ends', (resource, worker) => {
  const workers = [IDLE, worker];
  const detector = after(3, { workers }, after(1, {}, after(3, { workers })));
  expect(detector.full).toEqual([]);
  expect(after(1, { workers }, detector).full).toEqual([resource]);
  expect(after(9, { workers, isMoving: true }, detector).full).toEqual([resource]);
  expect(after(3, {}, detector).full).toEqual([]);
});

it('workers share one link, so their queues add up', () => {
  const worker = { ...IDLE, servingRate: 125_000, queues: queues(15_000) };
  expect(after(4, { workers: [worker] }).full).toEqual([]);
  expect(after(4, { workers: Array(8).fill(worker) }).full).toEqual(['network']);
});

it('a queue that keeps emptying, or is short for its link, is no overload', () => {
  expect(after(9, { workers: [{ ...READING, queues: [...queues(1e6, 0, 6), ...queues(0, 0, 2)] }] }).full).toEqual([]);
  expect(after(9, { workers: [{ ...READING, servingRate: 1e8 }] }).full).toEqual([]);
});

it('a rebalance that takes the spare capacity is no overload', () => {
  const worker = { ...BUSY, requestRate: 1e5, servingRate: 5e5, replicationRate: 6e5, queues: queues(1e5, 1e5) };
  expect(after(9, { workers: [worker], isMoving: true }).full).toEqual([]);
});

it('replication is full while writes keep being slowed', () => {
  const detector = new OverloadDetector();
  for (const slowedWrites of [100, 200, 300, 400]) after(1, { slowedWrites }, detector);
  expect(detector.full).toEqual(['replication']);
  expect(after(3, { slowedWrites: 400 }, detector).full).toEqual([]);
});

it('a cluster has one finding for all that is full', () => {
  const findings = overloadFindings([
    { name: 'a', stats: { overload: { full: ['network', 'replication'], copy: 'c' } } },
    { name: 'b', stats: { overload: { full: ['network'] } } },
    { name: 'c', stats: {} },
  ]);
  expect(findings).toMatchObject([
    { nodes: ['a', 'b'], text: expect.stringMatching(/link of a, b .* from a \(to c\)$/) },
  ]);
});

const client = (name: string, rate: number) => ({ name, address: '10.0.0.9', rate, requestsPerSecond: rate });
const TRAFFIC: Traffic = {
  clients: [client('chatty', 900)],
  keys: [{ key: 'small', slot: 1, requestsPerSecond: 900 }],
  slots: [],
  byBytes: {
    clients: [client('reader', 1e6), client('idle', 2)],
    writers: [client('job', 1e5)],
    keys: [{ key: 'large', rate: 1e6 }],
  },
};

it.each([
  ['network', /reader at 10.0.0.9 \(1.9 MiB\/s\); hottest keys: large/],
  ['replication', /^busiest clients: job/],
  ['processor', /chatty at 10.0.0.9 \(1,800 requests\/s\); hottest keys: small/],
] as const)('those who fill the %s are named, but only to users who may see them', (resource, cause) => {
  const finding = { nodes: ['a', 'b'], resources: [resource] };
  const traffics = [...'abc'].map((name) => ({ name, response: TRAFFIC }));
  expect(withCulprits(finding, traffics)).toMatchObject({ cause: expect.stringMatching(cause) });
  expect(withCulprits(finding, traffics, { seesClients: false, seesKey: () => false })).toEqual(finding);
});

it('the client behind a forwarder is named, although the forwarder is not overloaded', () => {
  const writing = (name: string): Traffic => {
    const writers = [{ name, address: '10.0.0.9', rate: 1e6 }];
    return { clients: [], keys: [], slots: [], byBytes: { clients: writers, writers, keys: [] } };
  };
  const traffics = Object.entries({ a: 'forwarded by b', b: 'job', c: 'bystander' }).map(([name, client]) => ({
    name,
    response: writing(client),
  }));
  expect(withCulprits({ nodes: ['a'], resources: ['replication'] }, traffics)).toMatchObject({
    cause: 'busiest clients: job at 10.0.0.9 (977 KiB/s)',
  });
});
