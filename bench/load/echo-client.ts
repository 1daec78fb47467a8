/**
 * A bare socket to echo.ts with one request at a time. It exchanges as many bytes as Henge would and does nothing with
 * them: the best latency that any client could reach.
 */
import { once } from 'node:events';
import { connect as openSocket, type Socket } from 'node:net';
import type { Driver } from '../../src/bench/load/index.js';
import { VALUE_BYTES } from './items.js';

/**
 * Bytes of a Henge request before its key, and of a response before its value. The echo's frames have the same size.
 */
const REQUEST_BYTES = 16;
const RESPONSE_BYTES = 12;
const SET_EXTRAS_BYTES = 8;

export async function openEcho([seed = '']: readonly string[]): Promise<Driver> {
  const [host, port] = seed.split(':');
  const socket = openSocket({ port: Number(port), host, noDelay: true });
  await once(socket, 'connect');
  const exchange = exchanger(socket);
  const value = 'v'.repeat(VALUE_BYTES);
  const refuse = () => Promise.reject(new Error('the echo imitates only get and set'));
  return {
    get: (key) => exchange(REQUEST_BYTES + key.length, RESPONSE_BYTES + VALUE_BYTES).then(() => value),
    set: (key) => exchange(REQUEST_BYTES + SET_EXTRAS_BYTES + key.length + VALUE_BYTES, RESPONSE_BYTES),
    delete: refuse,
    increment: refuse,
    getMany: refuse,
    touch: refuse,
    close: async () => void socket.destroy(),
  };
}

/**
 * Sends a frame that contains its own length and the wanted length of the response. Resolves when the response is
 * complete.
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
