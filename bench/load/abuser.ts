/**
 * A process that tries to get into a node, again and again. Each one has an address of its own, because the node stops
 * listening to an address after too many wrong passwords.
 */

import type { ChildProcess } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { type RequestOptions, request } from 'node:https';
import { connect, type Socket } from 'node:net';
import { setTimeout as pause } from 'node:timers/promises';
import { Opcode, Status } from '../../src/protocol/index.js';
import type { Context } from '../suite.js';
import { forkScript, responseOf, whenMain } from './child.js';
import { type Door, Wire } from './wire.js';

type Papers = Pick<Door, 'ca' | 'cert' | 'key'>;

/** A node with users, each of which has one role and is named after it. */
export interface Aim {
  readonly host: string;
  readonly port: number;
  readonly httpPort: number;
  readonly papers: Papers;
  /** No certificate, an expired one, and one of another authority. */
  readonly badPapers: readonly Papers[];
  /** Of every user. */
  readonly password: string;
}

export interface Abused {
  readonly attempts: number;
  /** Attempts that the node did not refuse. */
  readonly gotIn: number;
}

/** Resolves to whether it got in. */
type Attempt = () => Promise<boolean>;
/** Prepares attempts that come from the given address of this machine. */
type Abuse = (aim: Aim, localAddress: string) => Attempt | Promise<Attempt>;

const KINDS = { passwords, certificates, replays, roles, floods } satisfies Record<string, Abuse>;
export type Kind = keyof typeof KINDS;
export const KIND_NAMES = Object.keys(KINDS) as readonly Kind[];

/** Attempts at the same time. */
const AT_ONCE = 16;
/** A busy machine may take longer than a round for so many. */
const ATTEMPTS_MIN = 100;
/** Unfinished handshakes that each of them keeps open. */
const HALF_OPEN_MAX = 100;
const KEY = Buffer.from('key');

function passwords(aim: Aim, localAddress: string): Attempt {
  const door = { ...aim, ...aim.papers, localAddress };
  const prove = async (wire: Wire) => {
    await wire.hello({ nonce: randomBytes(32), user: 'read' });
    return wire.prove(randomBytes(32));
  };
  return inTurns(
    () => onWire(door, prove),
    () => isServed(aim, { ...aim.papers, localAddress, auth: `read:${randomBytes(8).toString('hex')}` }),
  );
}

function certificates(aim: Aim, localAddress: string): Attempt {
  const greet = async (wire: Wire) => (await wire.hello({ nonce: randomBytes(32), user: 'read' })) !== undefined;
  const attempts = aim.badPapers.flatMap((papers) => [
    () => onWire({ ...aim, ...papers, localAddress }, greet),
    () => isServed(aim, { ...papers, localAddress, auth: `read:${aim.password}` }),
  ]);
  return inTurns(...attempts);
}

/** Repeats the proof of an honest client on other connections. */
async function replays(aim: Aim, localAddress: string): Promise<Attempt> {
  const door = { ...aim, ...aim.papers, localAddress };
  const hello = { nonce: randomBytes(32), user: 'read' };
  const proof = await onWire(door, (wire) => wire.signIn(hello, aim.password));
  const replay = async (wire: Wire) => {
    await wire.hello(hello);
    return wire.prove(proof);
  };
  return () => onWire(door, replay);
}

/** Valid requests by the role that they need. Only nodes may send the last ones. */
const REQUESTS = {
  read: [
    { opcode: Opcode.GET, key: KEY },
    { opcode: Opcode.SCAN, extras: Buffer.from([0, 0, 0, 0, 0, 0, 0, 0, 1, 0]) },
    { opcode: Opcode.WATCH, value: Buffer.alloc(2) },
  ],
  write: [
    { opcode: Opcode.SET, extras: Buffer.alloc(8), key: KEY },
    { opcode: Opcode.DELETE, key: KEY },
    { opcode: Opcode.TOUCH, extras: Buffer.alloc(8), key: KEY },
    { opcode: Opcode.INCREMENT, extras: Buffer.alloc(24), key: KEY },
    { opcode: Opcode.APPEND, extras: Buffer.alloc(8), key: KEY },
    { opcode: Opcode.CLEAR, extras: Buffer.alloc(16), key: KEY },
  ],
  admin: [{ opcode: Opcode.OPERATE, value: Buffer.from('{"kind":"resume"}') }],
  node: Array.from({ length: Opcode.INHERITED - Opcode.REPLICATE + 1 }, (_, at) => ({ opcode: Opcode.REPLICATE + at })),
} as const;

/** HTTP requests by the role that they need. */
const ROUTES = {
  read: [{ path: '/v1/cache/key' }],
  write: [
    { path: '/v1/cache/key', method: 'PUT' },
    { path: '/v1/cache/key', method: 'DELETE' },
  ],
  admin: ['rebalance/resume', 'members/bench/keep'].map((path) => ({ path: `/v1/${path}`, method: 'POST' })),
} as const;

/** Each user sends every request that needs another role. */
async function roles(aim: Aim, localAddress: string): Promise<Attempt> {
  const attempts: Attempt[] = [];
  for (const user of ['read', 'write', 'admin'] as const) {
    const wire = new Wire({ ...aim, ...aim.papers, localAddress });
    await wire.signIn({ nonce: randomBytes(32), user }, aim.password);
    for (const [role, requests] of Object.entries(REQUESTS)) {
      const isAllowed = async (request: (typeof requests)[number]) => {
        const response = await wire.ask(request);
        if (response === undefined) throw new Error(`the node has closed the connection of ${user}`);
        return response.status !== Status.REFUSED;
      };
      if (role !== user) attempts.push(...requests.map((request) => () => isAllowed(request)));
      else if (!(await isAllowed(requests[0]))) throw new Error(`${user} may not do what it may`);
    }
    const asked = { ...aim.papers, localAddress, auth: `${user}:${aim.password}` };
    for (const [role, routes] of Object.entries(ROUTES)) {
      if (role !== user) attempts.push(...routes.map((route) => () => isServed(aim, { ...asked, ...route })));
    }
  }
  return inTurns(...attempts);
}

/** Unfinished TLS handshakes, requests before the sign-in, and bursts of pipelined HTTP requests. */
function floods(aim: Aim, localAddress: string): Attempt {
  const door = { ...aim, ...aim.papers, localAddress };
  const halfOpen: Socket[] = [];
  const reach = async (port: number, bytes: string | Buffer): Promise<Socket> => {
    const socket = connect({ host: aim.host, port, localAddress })
      .on('error', () => undefined)
      .resume();
    socket.write(bytes);
    await once(socket, 'connect').catch(() => undefined);
    return socket;
  };
  const shakeHalf = async (port: number) => {
    halfOpen.push(await reach(port, Buffer.from([0x16, 3, 1, 2, 0, 1])));
    if (halfOpen.length > HALF_OPEN_MAX) halfOpen.shift()?.destroy();
    return false;
  };
  const burst = async () => {
    const socket = await reach(aim.httpPort, 'GET /metrics HTTP/1.1\r\nhost: a\r\n\r\n'.repeat(1_000));
    if (!socket.closed) await once(socket, 'close').catch(() => undefined);
    return false;
  };
  const ask = async (wire: Wire) => {
    await wire.hello({ nonce: randomBytes(32), user: 'read' });
    const response = await wire.ask({ opcode: Opcode.GET, key: KEY });
    return response !== undefined && response.status !== Status.PROTOCOL_ERROR;
  };
  return inTurns(
    () => shakeHalf(aim.port),
    () => shakeHalf(aim.httpPort),
    burst,
    () => onWire(door, ask),
  );
}

function inTurns(...attempts: readonly Attempt[]): Attempt {
  let next = Math.floor(Math.random() * attempts.length);
  return () => (attempts[next++ % attempts.length] as Attempt)();
}

async function onWire<T>(door: Door, attempt: (wire: Wire) => Promise<T>): Promise<T> {
  const wire = new Wire(door);
  try {
    return await attempt(wire);
  } finally {
    wire.close();
  }
}

/** Whether an HTTP request gets any response but a refusal. */
async function isServed({ host, httpPort: port }: Aim, options: RequestOptions): Promise<boolean> {
  const headers = { 'x-henge-operator': '1' };
  const asked = request({ host, port, path: '/metrics', headers, agent: false, ...options }).end();
  const [response] = (await once(asked, 'response').catch(() => [])) as [IncomingMessage?];
  response?.resume();
  return response !== undefined && response.statusCode !== 401 && response.statusCode !== 403;
}

export class Abuser {
  private constructor(private readonly child: ChildProcess) {}

  /** The process ends with the suite at the latest. */
  static async start(context: Context, kind: Kind, aim: Aim): Promise<Abuser> {
    const child = forkScript(context, 'load/abuser', { kind, aim }, 'load');
    await responseOf(child);
    return new Abuser(child);
  }

  async stop(): Promise<Abused> {
    this.child.send('stop');
    const abused = await responseOf<Abused>(this.child);
    this.child.kill('SIGKILL');
    return abused;
  }
}

async function serve({ kind, aim }: { readonly kind: Kind; readonly aim: Aim }): Promise<void> {
  const localAddress = `127.${process.pid & 0xff}.${(process.pid >> 8) & 0xff}.2`;
  const lanes = await Promise.all(Array.from({ length: AT_ONCE }, () => KINDS[kind](aim, localAddress)));
  const abused = { attempts: 0, gotIn: 0 };
  process.on('message', async () => {
    while (abused.attempts < ATTEMPTS_MIN) await pause(10);
    process.send?.(abused);
  });
  process.send?.('begun');
  const abuse = async (attempt: Attempt) => {
    for (;;) {
      if (await attempt()) abused.gotIn++;
      abused.attempts++;
    }
  };
  await Promise.all(lanes.map(abuse));
}

await whenMain(import.meta.url, serve);
