/**
 * The demonstration's cluster: `henge dev` in a process of its own, with functions to kill, add and drain nodes.
 *
 * Nodes are found in /proc. A node is a child of `henge dev`, and leads a process group of its own, to which its
 * workers belong. `henge dev` starts a node again a few seconds after its end. The node that is added is an ordinary
 * `henge serve` with the same registry.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Daemon } from '../rig/daemon.js';
import { MAIN } from '../rig/paths.js';
import { descendants } from '../rig/process.js';
import { tellCluster } from '../src/cli/operator.js';
import { Henge } from '../src/index.js';

const NODES = 3;
/** The first nodes, and the one that is added. */
const NODES_EVER = NODES + 1;
const MEMORY = '64mb';
const DATA_PORT = 7411;
const HTTP_PORT = 7480;
/** If ports are taken, later ones are tried in steps of this size, at most this many times. */
const PORT_STEP = 1_000;
const PORT_TRIES_MAX = 20;
const READY_MS_MAX = 30_000;
const POLL_MS = 10;
/** A node that is still stopping may write to the folder while it is being removed. */
const REMOVE_TRIES_MAX = 10;

export interface DemoCluster {
  readonly client: Henge;
  readonly seeds: readonly string[];
  readonly dashboard: string;
  /** True when the usual ports were taken and others are used. */
  readonly hasOtherPorts: boolean;
  /** Kills all processes of the node with SIGKILL. */
  killNode(node: string): Promise<void>;
  /** Starts another node, which joins by itself. Resolves to its name when it answers. */
  addNode(): Promise<string>;
  /** Limits the bytes per second that each node sends while members come and go. */
  limitRate(bytesPerSecond: number): Promise<void>;
  /** Asks a node to leave. */
  drainNode(node: string): Promise<void>;
  /** Resolves when the cluster has ended, by itself or by stop(). */
  readonly ended: Promise<void>;
  stop(): Promise<void>;
}

/**
 * Starts the cluster and resolves when every node answers. Throws an Error with an explanation if the cluster does not
 * start. `portShift` is added to the usual ports.
 */
export async function startCluster({ memory = MEMORY, portShift = 0 } = {}): Promise<DemoCluster> {
  const dataPort = await freePorts(DATA_PORT + portShift);
  const httpPort = await freePorts(HTTP_PORT + portShift);
  const folder = await mkdtemp(join(tmpdir(), 'henge-demo-'));
  const seeds = Array.from({ length: NODES }, (_, node) => `127.0.0.1:${dataPort + node}`);
  const dev = spawn(
    process.execPath,
    [
      MAIN,
      'dev',
      `--dir=${folder}`,
      `--nodes=${NODES}`,
      `--memory=${memory}`,
      `--base-port=${dataPort}`,
      `--base-http-port=${httpPort}`,
    ],
    { stdio: ['ignore', 'ignore', 'pipe'] },
  );
  const complaint = collect(dev);
  const ended = new Promise<void>((resolve) => dev.once('close', () => resolve()));
  const added: Daemon[] = [];
  const stop = async () => {
    for (const node of added) node.signal('SIGTERM');
    dev.kill('SIGTERM');
    await Promise.all([ended, ...added.map((node) => node.ended)]);
    await rm(folder, { recursive: true, force: true, maxRetries: REMOVE_TRIES_MAX });
  };
  try {
    const client = await Promise.race([
      connect(seeds),
      ended.then(() => Promise.reject(new Error(`The cluster did not start. ${complaint().trim()}`))),
    ]);
    return {
      client,
      seeds,
      dashboard: `http://127.0.0.1:${httpPort}/`,
      hasOtherPorts: dataPort !== DATA_PORT || httpPort !== HTTP_PORT,
      killNode: async (node) => void process.kill(-(await childNamed(dev.pid ?? 0, node)), 'SIGKILL'),
      addNode: async () => {
        const name = `node-${NODES_EVER}`;
        const [listen, http] = [dataPort + NODES, httpPort + NODES].map((port) => `127.0.0.1:${port}`);
        const node = new Daemon([
          `--name=${name}`,
          `--listen=${listen}`,
          `--http=${http}`,
          `--registry=dir:${join(folder, 'registry')}`,
          `--memory=${memory}`,
          '--workers=1',
        ]);
        added.push(node);
        await node.ready();
        return name;
      },
      limitRate: async (bytesPerSecond) => void (await tellCluster(client, { kind: 'rate', bytesPerSecond })),
      drainNode: async (node) => void (await tellCluster(client, { kind: 'drain', member: node })),
      ended,
      stop: async () => {
        await client.close();
        await stop();
      },
    };
  } catch (error) {
    await stop();
    throw error;
  }
}

/** Connects as soon as all nodes answer. */
async function connect(seeds: readonly string[]): Promise<Henge> {
  const client = await Henge.connect({ seeds, name: 'demonstration', connectDeadlineMs: READY_MS_MAX });
  const end = performance.now() + READY_MS_MAX;
  // On a busy machine, a node that has just started may miss the deadline of one request.
  const topology = (): ReturnType<Henge['topology']> =>
    client.topology().catch((error: unknown) => {
      if (performance.now() > end) throw error;
      return sleep(POLL_MS).then(topology);
    });
  const { members } = await topology();
  for (const { name } of members) {
    while (!(await answers(client, name))) {
      if (performance.now() > end) throw new Error(`${name} did not answer within ${READY_MS_MAX} ms.`);
      await sleep(POLL_MS);
    }
  }
  return client;
}

function answers(client: Henge, node: string): Promise<boolean> {
  return client.stats(node).then(
    () => true,
    () => false,
  );
}

async function childNamed(parent: number, node: string): Promise<number> {
  for (const pid of descendants(parent)) {
    if ((await readFile(`/proc/${pid}/cmdline`, 'utf8')).split('\0').includes(`--name=${node}`)) return pid;
  }
  throw new Error(`There is no process of ${node}`);
}

/** Finds as many free ports in a row as there will be nodes, and returns the first. */
export async function freePorts(wanted: number): Promise<number> {
  for (let attempt = 0; attempt < PORT_TRIES_MAX; attempt++) {
    const first = wanted + attempt * PORT_STEP;
    const ports = Array.from({ length: NODES_EVER }, (_, node) => first + node);
    if ((await Promise.all(ports.map(isFree))).every(Boolean)) return first;
  }
  throw new Error(`No free ports were found from ${wanted} on.`);
}

function isFree(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once('error', () => resolve(false));
    server.listen(port, '127.0.0.1', () => server.close(() => resolve(true)));
  });
}

/** Collects the last 4,000 characters that a process writes to standard error. */
function collect(child: ChildProcess): () => string {
  let text = '';
  child.stderr?.on('data', (bytes: Buffer) => {
    text = (text + bytes.toString()).slice(-4_000);
  });
  return () => text;
}
