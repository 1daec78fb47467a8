/** A new client's connections, in clusters whose sizes are a factor of ten apart. */
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { freePorts } from '../../../rig/ports.js';
import { Henge } from '../../../src/index.js';
import { Opcode } from '../../../src/protocol/index.js';
import { ReferenceCluster } from '../../support/client-cluster.js';
import { until, useSteadyTime } from '../../support/steady-time.js';

useSteadyTime();
const PORT = await freePorts(30);

describe.each([3, 30])('with %i nodes', (size) => {
  let cluster: ReferenceCluster;
  let seeds: string[];
  let key: string;
  const count = (opcode: number): number => cluster.servers.reduce((sum, server) => sum + server.count(opcode), 0);

  beforeEach(async () => {
    cluster = await ReferenceCluster.start(size, PORT, { rf: 2 });
    for (const server of cluster.servers) server.peers = cluster.servers;
    seeds = [cluster.server('a').address];
    [key = ''] = cluster.keysOf(['b', 'c'], 1);
  });
  afterEach(() => cluster.stop());

  describe.each(['auto', 'always'] as const)("and forward '%s'", (forward) => {
    it('a first get takes two connections and one slot table', async () => {
      await using client = new Henge({ seeds, forward });
      await client.get(key);
      expect([count(Opcode.HELLO), count(Opcode.TOPOLOGY)]).toEqual([2, 1]);
    });

    it('a client that lives on connects to every node without any call', async () => {
      await using client = new Henge({ seeds, forward });
      const up = new Set<string>();
      client.on('up', (address) => up.add(address));
      await until(() => up.size === size);
      expect(client.metrics().connections).toBe(size);
    });

    it('connect() waits for every node', async () => {
      await using client = await Henge.connect({ seeds, forward });
      expect(client.metrics().connections).toBe(size);
    });

    it.each(['dead', 'frozen'])('a replica serves the first get if the leader is %s', async (fault) => {
      await using writer = await Henge.connect({ seeds });
      await writer.set(key, 'value');
      await writer.close();
      if (fault === 'dead') await cluster.server('b').stop();
      else cluster.freeze('b');
      await using client = new Henge({ seeds, forward });
      expect(await client.get(key)).toBe('value');
    });
  });

  it('a client whose only seed dies at once reaches the other nodes', async () => {
    await using client = new Henge({ seeds });
    await client.topology();
    await cluster.server('a').stop();
    await client.set(key, 'value');
    expect(await client.get(key)).toBe('value');
  });
});
