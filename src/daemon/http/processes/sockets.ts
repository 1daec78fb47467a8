/**
 * Prepares a socket for its way to another process. No byte may have been read from it that the other process needs.
 *
 * Node can send sockets, but has no public way to stop reading one, or to ask whether a request has begun. A version
 * without these two methods moves no connection.
 */
import type { Socket } from 'node:net';
import type { Connection } from '../connections.js';

interface Inner {
  readonly _handle?: { readonly readStop?: () => number } | null;
  /** `finish` returns an error in the middle of a request, and changes nothing. */
  readonly parser?: { readonly finish?: () => Error | undefined } | null;
}

/** Whether a connection without TLS is between two requests. The state of TLS cannot leave its process. */
export function isBetweenRequests({ socket, asking }: Connection): boolean {
  const { parser } = socket as Inner;
  const isQuiet = asking === 0 && socket.writable && socket.writableLength === 0 && socket.readableLength === 0;
  return isQuiet && parser?.finish !== undefined && parser.finish() === undefined;
}

/** Leaves all further bytes in the kernel. False: the socket cannot move. */
export function stopReading(socket: Socket): boolean {
  return (socket as Inner)._handle?.readStop?.() === 0;
}
