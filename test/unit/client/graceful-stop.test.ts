/** Reads while a leader stops gracefully, and its successor is still collecting its last writes. */
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { Henge } from '../../../src/index.js';
import { Opcode, RequestFlag, type RequestFrame, Status } from '../../../src/protocol/index.js';
import { ReferenceCluster } from '../../support/client-cluster.js';
import { PORT } from '../../support/client-server.js';
import { until, useSteadyTime } from '../../support/steady-time.js';

useSteadyTime();

describe.each([2, 3])('with %i copies, the successor of a leader that stops gracefully', (rf) => {
  let cluster: ReferenceCluster;
  let client: Henge;
  let key: string;
  const isRead = (frame: RequestFrame): boolean => frame.opcode === Opcode.GET && frame.key.toString() === key;

  beforeEach(async () => {
    cluster = await ReferenceCluster.start(3, PORT, { rf });
    client = await Henge.connect({ seeds: cluster.seeds });
    await client.getMany(Array.from({ length: 100 }, (_, i) => `warm:${i}`));
    [key = ''] = cluster.keysOf(['a', 'b'], 1);
    await client.set(key, 'old');
    cluster.server('a').items = new Map(cluster.server('a').items);
    await client.set(key, 'new');
    const isForLeader = (frame: RequestFrame): boolean => isRead(frame) && (frame.flags & RequestFlag.LEVEL_MASK) === 0;
    cluster.disturb('b', (frame) => (isForLeader(frame) ? { status: Status.NOT_READY } : undefined));
    const adopted = new Promise((resolve) => client.on('topology', resolve));
    cluster.publish(['a'], ['a']);
    await adopted;
  });

  afterEach(async () => {
    await client.close();
    await cluster.stop();
  });

  it('is waited for, so that no replica serves the value before a write that only the leader has', async () => {
    const read = client.getEntry(key, { deadlineMs: 60_000 });
    const askedAgain = until(() => cluster.server('b').seen.filter(isRead).length >= 2);
    await Promise.race([read, askedAgain]);
    cluster.server('b').items = cluster.server('a').items;
    cluster.calm('b');
    expect(await read).toMatchObject({ value: 'new', isDegraded: false });
  });

  it('has a read served by replicas before its deadline would pass, and at most 200 ms before', async () => {
    const beganMs = performance.now();
    expect(await client.getEntry(key, { deadlineMs: 500 })).toMatchObject({ value: 'old', isDegraded: true });
    expect(performance.now() - beganMs).toBeGreaterThanOrEqual(295);
  });

  it('is not waited for if the leader dies', async () => {
    const read = client.getEntry(key, { deadlineMs: 600_000 });
    await cluster.server('a').stop();
    expect(await read).toMatchObject({ value: 'old', isDegraded: true });
  });
});
