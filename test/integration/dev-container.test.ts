/**
 * The cluster for macOS and Windows. No container runs here: the arguments of the compose file run in one network
 * namespace, and a proxy publishes the file's ports in another, which stands for the developer's machine.
 */
// @module-tag slow
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, onTestFinished, test, vi } from 'vitest';
import { parse } from 'yaml';
import { henge } from '../../rig/command.js';
import { withoutHenge } from '../../rig/daemon.js';
import { scratch } from '../../rig/folders.js';
import { type Host, Network } from '../../rig/network/index.js';
import { MAIN } from '../../rig/paths.js';
import { mayPartition } from '../support/network.js';

const FILE = 'deploy/container/dev.yaml';
const COMMAND = `docker compose --file ${FILE} up --build`;

const run = promisify(execFile);
const read = (path: string): string => readFileSync(path, 'utf8');
const service = parse(read(FILE)).services.dev as { command: string[]; ports: string[] };

test.each(['darwin', 'win32'])('on %s, henge serve fails, and advises the container', async (platform) => {
  const preload = encodeURIComponent(`Object.defineProperty(process, 'platform', { value: '${platform}' })`);
  using folder = scratch();
  const words = ['serve', `--registry=dir:${folder.path}`, '--listen=127.0.0.1:0', '--http=127.0.0.1:0'];
  const { status, stdout, stderr } = await henge(words, { NODE_OPTIONS: `--import=data:text/javascript,${preload}` });
  expect(status).toBe(1);
  for (const text of [stdout + stderr, read('docs/start/install.md')]) expect(text).toContain(COMMAND);
});

test("the README's code runs behind the published ports", { timeout: 300_000 }, async ({ skip }) => {
  skip(!mayPartition, 'this process may not make network namespaces');
  await run(process.execPath, ['scripts/client.mjs']);
  const network = await Network.open();
  onTestFinished(() => network[Symbol.asyncDispose]());
  const [laptop, container] = [await network.addHost(), await network.addHost()];
  await startContainer(container);
  // A busy machine may miss the default deadline.
  const example = /```ts\n(.*?)```/s.exec(read('README.md'))?.[1]?.replace('seeds:', 'deadlineMs: 20_000, seeds:');
  const app = `
    import net from 'node:net';
    import { once } from 'node:events';
    import { pipeline } from 'node:stream';
    for (const port of ${JSON.stringify(service.ports.flatMap(portsOf))}) {
      const forward = (socket) => pipeline(socket, net.connect(port, '${container.ip}'), socket, () => {});
      await once(net.createServer(forward).listen(port, '127.0.0.1'), 'listening');
    }
    const direct = new Henge({ seeds: '127.0.0.1:7411', forward: 'never', deadlineMs: 20_000 });
    while (!(await direct.health()).ok) await new Promise((resolve) => setTimeout(resolve, 100));

    const database = { user: (id) => ({ id }) };
    ${example}

    const redis = net.connect(7379, '127.0.0.1');
    redis.write('GET visits\\r\\n');
    const reply = String(await once(redis, 'data'));
    const pages = await Promise.all(['', 'v1/topology'].map((path) => fetch('http://127.0.0.1:7480/' + path)));
    const seen = { user: await direct.get('user:42'), nodes: direct.metrics().connections, reply };
    console.log(JSON.stringify({ ...seen, pages: pages.map(({ status }) => status) }));
    process.exit();`;

  const words = [...laptop.launcher, process.execPath, '--input-type=module', '--eval', app];
  const { stdout } = await run('env', words, { timeout: 60_000 });

  expect(JSON.parse(stdout)).toEqual({ user: { id: 42 }, nodes: 3, reply: '$1\r\n1\r\n', pages: [200, 200] });
});

/** A range must be published on loopback only, and under its own numbers. */
function portsOf(mapping: string): number[] {
  expect(mapping).toMatch(/^127\.0\.0\.1:(\d+-\d+):\1$/);
  const [first = 0, last = 0] = mapping.replace(/.*:/, '').split('-').map(Number);
  return Array.from({ length: last - first + 1 }, (_, index) => first + index);
}

async function startContainer({ launcher }: Host): Promise<void> {
  const env = { ...withoutHenge(), TMPDIR: mkdtempSync(join(tmpdir(), 'henge-container-')) };
  const dev = spawn('env', [...launcher, process.execPath, MAIN, ...service.command], { env });
  const ended = once(dev, 'exit');
  onTestFinished(async () => {
    dev.kill('SIGTERM');
    const [status] = await ended;
    rmSync(env.TMPDIR, { recursive: true });
    expect(status).toBe(0);
  }, 60_000);
  const output: Buffer[] = [];
  for (const stream of [dev.stdout, dev.stderr]) stream.on('data', (chunk) => output.push(chunk));
  await vi.waitFor(() => expect(output.join('')).toContain('Ctrl-C'), 60_000);
}
