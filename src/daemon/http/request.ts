/**
 * HTTP without pipelining. Node answers all requests of a chunk before it does anything else, and a chunk may hold
 * thousands: a few connections could keep the server from answering probes.
 *
 * Node's parser stops in the middle of a chunk only after a request to upgrade to another protocol. This class makes
 * the second request of a chunk look like one, and the server closes the connection after the first one's response.
 * Clients that wait for each answer never send two requests in a chunk.
 */
import { IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';

/** Bytes read from each connection when its last request was parsed. Requests of one chunk have the same number. */
const readBytes = new WeakMap<Socket, number>();

export class SingleRequest extends IncomingMessage {
  readonly #isBehindAnother: boolean;

  constructor(socket: Socket) {
    super(socket);
    this.#isBehindAnother = readBytes.get(socket) === socket.bytesRead;
    readBytes.set(socket, socket.bytesRead);
  }

  /** Node sets this from the headers, which are ignored: no other protocol is offered here. */
  get upgrade(): boolean {
    return this.#isBehindAnother;
  }

  set upgrade(_) {}
}
