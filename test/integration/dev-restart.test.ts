/** `henge dev` as the service manager of its nodes. */
// @module-tag slow
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { expect, test } from 'vitest';
import { withoutHenge } from '../../rig/daemon.js';
import { scratch } from '../../rig/folders.js';
import { MAIN } from '../../rig/paths.js';
import { freePorts } from '../../rig/ports.js';
import { descendants } from '../../rig/process.js';
import { tellCluster } from '../../src/cli/operator.js';
import { Henge } from '../../src/index.js';

test('henge dev starts a killed node again at its address, but no drained one', { timeout: 120_000 }, async () => {
  using folder = scratch();
  const port = await freePorts(4);
  const ports = [`--base-port=${port}`, `--base-http-port=${port + 2}`];
  const words = [MAIN, 'dev', '--nodes=2', '--memory=32mb', `--dir=${folder.path}`, ...ports];
  const dev = spawn(process.execPath, words, { env: withoutHenge(), stdio: ['ignore', 'pipe', 'inherit'] });
  const ended = once(dev, 'exit');
  const processes = () => descendants(dev.pid ?? 0);
  try {
    await once(dev.stdout, 'data');
    await using client = await Henge.connect({ seeds: `127.0.0.1:${port}`, deadlineMs: 20_000 });
    const processesOfNode = processes().length / 2;
    await tellCluster(client, { kind: 'drain', member: 'node-2' });
    await expect.poll(processes).toHaveLength(processesOfNode);

    const [killed = Number.NaN] = processes();
    process.kill(-killed, 'SIGKILL');
    await expect.poll(processes).not.toContain(killed);

    await expect.poll(() => client.stats('node-1')).toMatchObject({ name: 'node-1' });
    // The drained node ended first, so its restart would have come first too.
    expect(processes()).toHaveLength(processesOfNode);
  } finally {
    dev.kill();
    await ended;
  }
});
