/** Real sockets on the hosts of a network. A process there opens them, and hands them to the test. */
import { spawn } from 'node:child_process';
import type { Socket as UdpSocket } from 'node:dgram';
import { once } from 'node:events';
import { isIPv6, type Server } from 'node:net';
import { onTestFinished } from 'vitest';
import type { Host } from '../../rig/network/index.js';

export const PORT = 7000;
/** The IPv4 and UDP headers. */
export const HEADER_BYTES = 28;

export interface Station extends Host {
  /** The datagrams that have arrived. */
  readonly received: { readonly text: string; readonly atMs: number }[];
  send(to: Host, text: string): Promise<unknown>;
}

/** UDP shows single packets, which TCP would repeat. */
export async function stationOn(host: Host): Promise<Station> {
  const type = isIPv6(host.ip) ? 'udp6' : 'udp4';
  const socket = await openOn<UdpSocket>(host, `dgram.createSocket('${type}').bind(${PORT}, '${host.ip}')`);
  const received: Station['received'] = [];
  socket.on('message', (bytes) => received.push({ text: String(bytes), atMs: performance.now() }));
  return { ...host, received, send: (to, text) => new Promise((sent) => socket.send(text, PORT, to.ip, sent)) };
}

/** A TCP server that sends back what it gets. */
export async function echoOn(host: Host, port = PORT): Promise<void> {
  const server = await openOn<Server>(host, `net.createServer().listen(${port}, '${host.ip}')`);
  server.on('connection', (socket) => socket.on('error', () => {}).pipe(socket));
}

async function openOn<T extends Server | UdpSocket>({ launcher }: Host, expression: string): Promise<T> {
  const script = `const socket = ${expression}.on('listening', () => process.send('', socket, () => process.exit()))`;
  const child = spawn('env', [...launcher, process.execPath, '--eval', script], { stdio: ['ignore', 1, 2, 'ipc'] });
  const [[, socket]] = await Promise.all([once(child, 'message'), once(child, 'exit')]);
  onTestFinished(() => void socket.close());
  return socket;
}
