/**
 * One round of publishers and subscribers of one channel, in Redis' protocol, as a process of its own. Its argument is
 * a `FanOut` in JSON, and it prints a `FanOutResult`.
 *
 * All messages have one length, so subscribers count bytes and parse nothing. Publishers pause while subscribers lag.
 */
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';

export interface FanOut {
  /** HOST:PORT of each server. Connections go to them in turn. */
  readonly addresses: readonly string[];
  readonly subscribers: number;
  readonly publishers: number;
  /** Messages that a publisher sends before it waits for their replies. */
  readonly depth: number;
  readonly payloadBytes: number;
  readonly durationMs: number;
}

export interface FanOutResult {
  readonly delivered: number;
  readonly seconds: number;
  /** The part of a core that this process used. Near 1, it limits the rate. */
  readonly busyShare: number;
}

/** Unread messages of the average subscriber above which publishers pause. It is far below the servers' limits. */
const LAG_MESSAGES_MAX = 4_096;
const LATE_MS_MAX = 30_000;
const NEWLINE = 10;

const load = JSON.parse(process.argv[2] ?? '') as FanOut;
const encode = (...words: string[]) =>
  `*${words.length}\r\n${words.map((word) => `$${word.length}\r\n${word}\r\n`).join('')}`;
const channel = `bench:${process.pid}`;
const payload = 'm'.repeat(load.payloadBytes);
const messageBytes = encode('message', channel, payload).length;
const batch = Buffer.from(encode('PUBLISH', channel, payload).repeat(load.depth));
const buffer = Buffer.alloc(1024 * 1024);
let receivedBytes = 0;
let published = 0;
let isPublishing = true;
const paused: Socket[] = [];

const lag = () => published - receivedBytes / messageBytes / load.subscribers;

async function open(index: number, hear: (bytes: number, socket: Socket) => void): Promise<Socket> {
  const [host = '', port] = load.addresses[index % load.addresses.length]?.split(':') ?? [];
  const callback = (bytes: number) => {
    hear(bytes, socket);
    return true;
  };
  const socket = connect({ host, port: Number(port), noDelay: true, onread: { buffer, callback } });
  socket.on('end', () => {
    throw new Error(`${host}:${port} closed a connection`);
  });
  await once(socket, 'connect');
  return socket;
}

function publish(socket: Socket): void {
  if (!isPublishing) return;
  if (lag() > LAG_MESSAGES_MAX) return void paused.push(socket);
  published += load.depth;
  socket.write(batch);
}

function hearMessages(bytes: number): void {
  receivedBytes += bytes;
  if (paused.length > 0 && lag() <= LAG_MESSAGES_MAX) for (const socket of paused.splice(0)) publish(socket);
}

function openPublisher(index: number): Promise<Socket> {
  let replies = 0;
  return open(index, (bytes, socket) => {
    if (buffer.subarray(0, bytes).includes('-')) throw new Error(buffer.toString('latin1', 0, bytes));
    for (let at = 0; at < bytes; at++) if (buffer[at] === NEWLINE) replies++;
    if (replies % load.depth === 0 && buffer[bytes - 1] === NEWLINE) publish(socket);
  });
}

for (let index = 0; index < load.subscribers; index++)
  (await open(index, hearMessages)).write(encode('SUBSCRIBE', channel));
const confirmationBytes = `${encode('subscribe', channel)}:1\r\n`.length;
while (receivedBytes < load.subscribers * confirmationBytes) await sleep(5);
receivedBytes = 0;
const publishers = await Promise.all(Array.from({ length: load.publishers }, (_, index) => openPublisher(index)));

const [beganMs, cpuBefore] = [performance.now(), process.cpuUsage()];
for (const socket of publishers) publish(socket);
await sleep(load.durationMs);
isPublishing = false;
while (lag() > 0) {
  if (performance.now() > beganMs + load.durationMs + LATE_MS_MAX) throw new Error('some messages did not arrive');
  await sleep(1);
}
const seconds = (performance.now() - beganMs) / 1000;
const { user, system } = process.cpuUsage(cpuBefore);
const result: FanOutResult = {
  delivered: receivedBytes / messageBytes,
  seconds,
  busyShare: (user + system) / 1e6 / seconds,
};
console.log(JSON.stringify(result));
process.exit();
