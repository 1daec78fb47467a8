/** The addon's interface checks its arguments, gives errors a code, and refuses to be used after it was closed. */
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync, readSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { afterEach, describe, expect, it } from 'vitest';
import { scratch } from '../../../rig/folders.js';
import { helloExtras, Opcode, Role, readResponse, requestFrame, SLOTS, Status } from '../../../src/protocol/index.js';
import { REPLICAS_MAX } from '../../../src/ring/index.js';
import {
  type ArenaOptions,
  type Installation,
  loadAddon,
  type NativeArena,
  type NativeWorker,
} from '../../../src/store/index.js';

const addon = loadAddon();
const OPTIONS: ArenaOptions = {
  bytes: 16 * 1024 * 1024,
  valueBytesMax: 64 * 1024,
  nodeName: 'a',
  nodeNumber: 1,
};

/** A worker and an accepted connection, whose bytes the test carries. */
class Desk {
  readonly connection: number;

  constructor(readonly worker: NativeWorker) {
    this.connection = worker.connect(false);
    this.ask(requestFrame({ opcode: Opcode.HELLO, id: 1, extras: helloExtras(Role.CLIENT) }));
    worker.takeNews();
    worker.greet(this.connection, Role.CLIENT, 0, Buffer.alloc(0));
  }

  ask(frame: Buffer): Buffer {
    this.worker.receive(this.connection, frame);
    return Buffer.concat(this.worker.deliver().map(({ bytes }) => bytes));
  }
}

const opened: (NativeArena | NativeWorker)[] = [];

/** An epoch in which node 1 is the only member. */
function leading(epoch: number): Installation {
  const [replicaSetOf, replicaSets, roles] = [
    new Uint16Array(SLOTS),
    new Uint16Array(REPLICAS_MAX),
    new Uint8Array(REPLICAS_MAX),
  ];
  replicaSets[0] = OPTIONS.nodeNumber;
  return { epoch, rf: 1, replicaSetOf, replicaSets, roles, isFounding: true };
}

function openArena(options: ArenaOptions = OPTIONS): NativeArena {
  const arena = addon.create(options);
  arena.install(leading(1));
  opened.push(arena);
  return arena;
}

function openWorker(arena: NativeArena): NativeWorker {
  const worker = arena.worker();
  opened.push(worker);
  return worker;
}

afterEach(() => {
  for (const thing of opened.splice(0).reverse()) {
    if ('takeNews' in thing) thing.close();
    else thing.close(false);
  }
});

const set = (key: string, value: string) =>
  requestFrame({
    opcode: Opcode.SET,
    id: 2,
    extras: Buffer.alloc(8),
    key: Buffer.from(key),
    value: Buffer.from(value),
  });
const get = (key: string) => requestFrame({ opcode: Opcode.GET, id: 3, key: Buffer.from(key) });

describe('the addon', () => {
  it.each<[string, unknown, RegExp]>([
    ['no options', undefined, /options must be an object/],
    ['a size that is no number', { ...OPTIONS, bytes: '1' }, /bytes must be a number/],
    ['half a byte', { ...OPTIONS, bytes: 8_388_608.5 }, /bytes must be a whole number .* not 8388608.5/],
    ['a node number beyond 16 bits', { ...OPTIONS, nodeNumber: 65_536 }, /nodeNumber .* 0 to 65535/],
    ['an unknown clock', { ...OPTIONS, isClockManual: 'sundial' }, /isClockManual must be a boolean/],
    ['a seed that is no bigint', { ...OPTIONS, seed: 1 }, /seed must be a bigint/],
  ])('refuses %s by name', (_, options, message) => {
    expect(() => addon.create(options as ArenaOptions)).toThrow(message);
  });

  it('gives operating errors a code', () => {
    const tooLarge = { ...OPTIONS, valueBytesMax: OPTIONS.bytes };
    expect(() => addon.create(tooLarge)).toThrow(expect.objectContaining({ code: 'VALUE_TOO_LARGE' }));
    expect(() => addon.attach('package.json')).toThrow(expect.objectContaining({ code: 'NOT_AN_ARENA' }));
  });

  it('serves a connection whose bytes are carried by hand', () => {
    const desk = new Desk(openWorker(openArena()));
    expect(readResponse(desk.ask(set('city:3', 'Lagos')), 0).status).toBe(Status.OK);
    expect(readResponse(desk.ask(get('city:3')), 0).value.toString()).toBe('Lagos');
  });

  it('shows the same memory to every process that attaches to it', () => {
    const arena = openArena();
    new Desk(openWorker(arena)).ask(set('city:3', 'Lagos'));
    const attached = addon.attach(arena.path);
    opened.push(attached);
    const response = new Desk(openWorker(attached)).ask(get('city:3'));
    expect(readResponse(response, 0).value.toString()).toBe('Lagos');
    expect(attached.incarnation).toBe(arena.incarnation);
    expect(attached.stats().items).toBe(1);
  });

  it('explains what is wrong with an argument, and ignores closed connections', () => {
    const worker = openWorker(openArena());
    expect(() => worker.receive(0.5, set('a', 'b'))).toThrow(/argument 1 must be a whole number/);
    expect(() => worker.receive(0, 'bytes' as unknown as Buffer)).toThrow(TypeError);
    expect(() => worker.listen(0)).toThrow(/call serve\(\) first/);
    const connection = worker.connect(false);
    worker.lost(connection);
    worker.receive(connection, set('a', 'b'));
    worker.respond(connection, set('a', 'b'));
    worker.hangUp(connection);
    expect(worker.deliver()).toEqual([]);
  });

  it('reports control frames and the end of a connection', () => {
    const desk = new Desk(openWorker(openArena()));
    desk.ask(requestFrame({ opcode: Opcode.STATS, id: 9 }));
    expect(desk.worker.takeNews()?.frames).toMatchObject([
      { connection: desk.connection, requestId: 9, opcode: Opcode.STATS },
    ]);
    desk.worker.receive(desk.connection, Buffer.from('GET / HTTP/1.1\r\n'));
    const [lastWords, end] = desk.worker.deliver();
    expect(readResponse(lastWords?.bytes ?? Buffer.alloc(0), 0).status).toBe(Status.PROTOCOL_ERROR);
    expect(end).toEqual({ connection: desk.connection, bytes: Buffer.alloc(0) });
    desk.worker.lost(desk.connection);
    expect(desk.worker.takeNews()?.ended).toMatchObject([{ connection: desk.connection, isLink: false }]);
  });

  it('refuses a wrong number of replica sets, and unknown roles', () => {
    const arena = openArena();
    expect(() => arena.install({ ...leading(2), replicaSets: new Uint16Array(3) })).toThrow(
      /replicaSets has 15 entries, not 3/,
    );
    expect(() => arena.install({ ...leading(2), roles: new Uint8Array(REPLICAS_MAX).fill(9) })).toThrow(
      /9 is not a role/,
    );
    expect(arena.epoch()).toBe(1);
  });

  it('cannot be used after close, and closes workers before their arena', () => {
    const arena = addon.create(OPTIONS);
    const worker = arena.worker();
    expect(() => arena.close(false)).toThrow(/workers before the arena/);
    worker.close();
    expect(() => worker.connect(false)).toThrow('The worker is closed');
    arena.close(false);
    expect(() => arena.stats()).toThrow('The arena is closed');
  });
});

describe('listenTcp', () => {
  async function serve({ descriptor: fd }: { readonly descriptor: number }) {
    const server = createServer((socket) => socket.end('hello')).listen({ fd });
    await once(server, 'listening');
    const address = server.address();
    if (address === null || typeof address === 'string') throw new Error('a TCP socket has a port');
    return { server, port: address.port };
  }

  it.each(['127.0.0.1', '::1'])('lets several listen on one port of %s', async (host) => {
    const first = await serve(addon.listenTcp(host, 0, 16));
    const second = await serve(addon.listenTcp(host, first.port, 16));
    expect(second.port).toBe(first.port);
    const client = connect(first.port, host);
    const [bytes] = await once(client, 'data');
    expect(String(bytes)).toBe('hello');
    client.destroy();
    first.server.close();
    second.server.close();
  });

  it('fails with a reason and a code', () => {
    expect(() => addon.listenTcp('192.0.2.1', 0, 16)).toThrow(expect.objectContaining({ code: 'EADDRNOTAVAIL' }));
    expect(() => addon.listenTcp('127.0.0.1', 65_536, 16)).toThrow(/port must be a whole number from 0 to 65535/);
  });
});

it('writes to a pipe that blocks as long as it has room, and does not wait', () => {
  using folder = scratch();
  execFileSync('sh', ['-c', 'mkfifo "$0"', `${folder.path}/pipe`]);
  const pipe = openSync(`${folder.path}/pipe`, 'r+');
  let written = 0;
  for (let now = -1; now !== 0; written += now) now = addon.writeNow(pipe, Buffer.alloc(10_000, 'x'));
  expect(readSync(pipe, Buffer.alloc(2 * written))).toBe(written);
  closeSync(pipe);
});
