/**
 * Decides when the HTTP port begins a TLS handshake, by the rules of the data port (native/server/io/handshakes.h).
 *
 * Node accepts one connection in an iteration of its event loop. With a handshake in each, a crowd waits in the
 * kernel until each client is about to give up. So once one has left, accepting goes first, and the crowd waits here.
 */
import type { Socket } from 'node:net';

/** As on the data port. */
const WAIT_MS_MAX = 30_000;
const EARLY_BYTES_MAX = 64 * 1_024;
/** Arrivals put handshakes off for so many iterations at most: twice the length of the kernel's queue. */
const PUT_OFF_MAX = 1_024;
/** More than an iteration accepts, and few enough for requests and begun handshakes to get on. */
const BATCH_MAX = 2;

type Begin = () => void;

export class HandshakeQueue {
  /** Oldest first. The port's limit of connections bounds them. */
  readonly #waiting: Begin[] = [];
  /** These came in the present iteration. Only the next one shows whether their clients have left. */
  readonly #arrived = new Set<Begin>();
  #isNewestFirst = false;
  #isDue = false;
  /** Iterations in a row that brought a connection. */
  #arrivalsInRow = 0;

  constructor(private readonly shake: (socket: Socket) => void) {}

  add(socket: Socket): void {
    const early: Buffer[] = [];
    const drop = (): void => void socket.destroy();
    const timer = setTimeout(drop, WAIT_MS_MAX).unref();
    // A socket reports its end only when all bytes before it were read.
    const read = (): void => {
      for (let bytes = socket.read(); bytes !== null; bytes = socket.read()) early.push(bytes);
      if (socket.bytesRead > EARLY_BYTES_MAX) drop();
    };
    const leave = (): void => {
      clearTimeout(timer);
      drop();
      this.#remove(begin);
    };
    const begin = (): void => {
      if (socket.destroyed) return;
      clearTimeout(timer);
      socket.off('readable', read).off('end', leave).off('close', leave);
      socket.unshift(Buffer.concat(early));
      this.shake(socket);
    };
    socket.on('readable', read).on('end', leave).on('close', leave);
    read();
    this.#arrived.add(begin);
    if (this.#isDue) return;
    this.#isDue = true;
    this.#isNewestFirst = false;
    setImmediate(this.#turn);
  }

  #remove(begin: Begin): void {
    const at = this.#waiting.indexOf(begin);
    if (at >= 0) this.#waiting.splice(at, 1);
    this.#arrived.delete(begin);
    this.#isNewestFirst = true;
  }

  readonly #turn = (): void => {
    this.#arrivalsInRow = this.#arrived.size === 0 ? 0 : this.#arrivalsInRow + 1;
    const isDraining = this.#isNewestFirst && this.#arrivalsInRow > 0 && this.#arrivalsInRow <= PUT_OFF_MAX;
    if (!isDraining) for (const begin of this.#waiting.splice(this.#isNewestFirst ? -BATCH_MAX : 0, BATCH_MAX)) begin();
    this.#waiting.push(...this.#arrived);
    this.#arrived.clear();
    this.#isDue = this.#waiting.length > 0;
    if (this.#isDue) setImmediate(this.#turn);
  };
}
