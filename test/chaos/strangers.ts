/**
 * Raw connections that behave as our client never would, using the protocol of docs/internals/protocol.md. Some occupy
 * a connection and do nothing; others ask for much data and disconnect.
 */
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { helloExtras, Opcode, Role, requestFrame } from '../../src/protocol/index.js';

/** A connection that still stands after this time was accepted: a full node closes new connections at once. */
const REFUSED_MS = 200;
/** Time until the node is busy sending responses, before the reader resets its connection. */
const READ_MS = 5;
/** How long a silent connection listens. It asked for nothing, so whatever it receives was meant for another client. */
const SILENT_MS = 100;
const READS = 200;

const hello = (): Buffer => requestFrame({ opcode: Opcode.HELLO, id: 1, extras: helloExtras(Role.CLIENT) });

async function open(address: string): Promise<Socket> {
  const [host = '', port = ''] = address.split(':');
  const socket = connect({ host, port: Number(port) });
  // A node may close such a connection at any time.
  socket.on('error', () => undefined);
  await Promise.race([once(socket, 'connect'), once(socket, 'close')]);
  return socket;
}

/** Opens connections until the node has no room for clients. They stay open until the caller closes them. */
export async function crowd(address: string, placesMax: number): Promise<readonly Socket[]> {
  const sockets: Socket[] = [];
  while (sockets.length < placesMax) {
    const socket = await open(address);
    socket.write(hello());
    const isRefused = await Promise.race([once(socket, 'data').then(() => false), sleep(REFUSED_MS, true)]);
    if (isRefused || socket.destroyed) break;
    socket.resume();
    sockets.push(socket);
  }
  return sockets;
}

/**
 * Asks for keys and resets the connection, again and again, and opens a silent connection after each reset.
 * @returns the bytes that silent connections received, which must be none
 */
export async function breakOff(
  addresses: readonly string[],
  keys: readonly string[],
  forMs: number,
): Promise<string[]> {
  const received: string[] = [];
  const untilMs = performance.now() + forMs;
  while (performance.now() < untilMs) {
    const readers = await Promise.all(addresses.map(open));
    for (const reader of readers) {
      reader.write(hello());
      for (let at = 0; at < READS; at++) {
        const key = Buffer.from(keys[at % keys.length] ?? 'key');
        reader.write(requestFrame({ opcode: Opcode.GET, id: at + 2, key }));
      }
    }
    await sleep(READ_MS);
    for (const reader of readers) reader.resetAndDestroy();
    const silent = await Promise.all(addresses.map(open));
    for (const socket of silent) socket.on('data', (bytes: Buffer) => received.push(bytes.toString('latin1', 0, 80)));
    await sleep(SILENT_MS);
    for (const socket of silent) socket.destroy();
  }
  return received;
}
