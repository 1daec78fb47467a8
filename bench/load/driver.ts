/** The measured clients behind an interface of two calls, on strings. The peers' clients are those of `compare`. */

import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { connect as openSocket, type Socket } from 'node:net';
import { type AckLevel, type ForwardMode, Henge } from '../../src/index.js';
import { openDriver as openPeer } from '../compare/contenders/drivers.js';

export interface Driver {
  get(key: string): Promise<string | undefined>;
  set(key: string, value: string): Promise<unknown>;
  close(): Promise<void>;
}

export type DriverName = 'henge' | 'ioredis' | 'ioredis-auto' | 'node-redis' | 'valkey-glide' | 'memjs' | 'echo';

export interface HengeSettings {
  readonly ack?: AckLevel | undefined;
  /** Path of the certificate authority, for nodes that speak TLS. */
  readonly ca?: string | undefined;
  readonly forward?: ForwardMode | undefined;
}

/** Opens a client of the servers at `seeds`, each HOST:PORT. */
export async function openDriver(
  name: DriverName,
  seeds: readonly string[],
  settings: HengeSettings = {},
): Promise<Driver> {
  if (name === 'henge') return openHenge(seeds, settings);
  if (name === 'echo') return openEcho(Number(seeds[0]?.split(':')[1]));
  const peer = await openPeer({ client: name === 'valkey-glide' ? 'glide' : name, seeds, isCluster: false }, 'text');
  return { get: peer.get as Driver['get'], set: (key, value) => peer.set(key, value, 0), close: peer.close };
}

const HOST = '127.0.0.1';

async function openHenge(seeds: readonly string[], { ack = 'one', ca, forward }: HengeSettings): Promise<Driver> {
  const tls = ca !== undefined && { ca: readFileSync(ca) };
  const henge = await Henge.connect({ seeds: [...seeds], ack, tls, forward });
  return {
    get: (key) => henge.get<string>(key),
    set: (key, value) => henge.set(key, value),
    close: () => henge.close(),
  };
}

/**
 * Bytes of a Henge request before its key, and of a response before its value. The echo's frames have the same size.
 */
const REQUEST_BYTES = 16;
const RESPONSE_BYTES = 12;
const SET_EXTRAS_BYTES = 8;
/** Length of the load's values. */
export const VALUE_BYTES = 100;

/**
 * A bare socket to bench/load/echo.ts with one request at a time. It exchanges as many bytes as Henge would and does
 * nothing with them: the best latency that any client could reach.
 */
async function openEcho(port: number): Promise<Driver> {
  const socket = openSocket({ port, host: HOST, noDelay: true });
  await once(socket, 'connect');
  const exchange = exchanger(socket);
  const value = 'v'.repeat(VALUE_BYTES);
  return {
    get: (key) => exchange(REQUEST_BYTES + key.length, RESPONSE_BYTES + VALUE_BYTES).then(() => value),
    set: (key) => exchange(REQUEST_BYTES + SET_EXTRAS_BYTES + key.length + VALUE_BYTES, RESPONSE_BYTES),
    close: async () => void socket.destroy(),
  };
}

/**
 * Sends a frame that contains its own length and the wanted length of the answer. Resolves when the answer is complete.
 */
function exchanger(socket: Socket): (sentBytes: number, wantedBytes: number) => Promise<void> {
  let missingBytes = 0;
  let done: () => void = () => undefined;
  socket.on('data', (chunk) => {
    missingBytes -= chunk.length;
    if (missingBytes === 0) done();
  });
  return (sentBytes, wantedBytes) => {
    const frame = Buffer.allocUnsafe(sentBytes);
    frame.writeUInt32LE(sentBytes, 0);
    frame.writeUInt32LE(wantedBytes, 4);
    missingBytes = wantedBytes;
    socket.write(frame);
    return new Promise((resolve) => {
      done = resolve;
    });
  };
}
