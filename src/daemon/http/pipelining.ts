/**
 * Serves pipelined requests one at a time. Node would start all requests of a chunk at once: a read could overtake a
 * write, and a few connections with thousands of requests each could keep the server from responding to probes.
 *
 * Node's parser stops in the middle of a chunk only at an upgrade to another protocol. So a request that comes before
 * the previous response has ended is treated as one. It goes back into the socket, which gets a new parser after that
 * response. The rest of the pipeline waits in the kernel.
 */
import type { IncomingMessage, Server, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';

/** Node has no public way to stop its parser. */
interface HttpSocket extends Socket {
  readonly parser: { onIncoming(request: IncomingMessage & { upgrade: boolean }, keepsAlive: boolean): number };
  /** The response under way, also one that Node gives by itself. */
  readonly _httpMessage?: ServerResponse | null;
}

/** Tells llhttp that the bytes after these headers are not for it. */
const STOP_AFTER_HEADERS = 2;

/** Returns the function that lets the server read from a socket. The server no longer does so by itself. */
export function serveInOrder(server: Server): (socket: Socket) => void {
  const [attachParser] = server.listeners('connection') as [(socket: Socket) => void];
  server.removeListener('connection', attachParser);
  // A request that is put back must keep all its headers. Their bytes are still limited.
  server.maxHeadersCount = 0;

  function speakHttp(socket: Socket): void {
    attachParser.call(server, socket);
    stopAtEarlyRequest(socket as HttpSocket);
  }
  server.on('upgrade', (request: IncomingMessage, socket: HttpSocket, rest: Buffer) => {
    holdUntilResponded(socket, () => speakHttp(socket));
    socket.unshift(rest);
    socket.unshift(headOf(request));
  });
  return speakHttp;
}

function stopAtEarlyRequest(socket: HttpSocket): void {
  const { onIncoming } = socket.parser;
  socket.parser.onIncoming = (request, keepsAlive) => {
    // The header `Upgrade` is ignored: no other protocol is offered here.
    request.upgrade = Boolean(socket._httpMessage);
    if (!request.upgrade) return onIncoming(request, keepsAlive);
    socket.pause();
    return STOP_AFTER_HEADERS;
  };
}

function holdUntilResponded(socket: HttpSocket, next: () => void): void {
  // With a listener for `readable`, the previous request cannot resume the socket. An error closes it by itself.
  const ignore = (): void => {};
  socket.on('readable', ignore).on('error', ignore);
  const release = (): void => {
    if (!socket.writable) return;
    // The new parser would not stop the previous one's keep-alive timer.
    socket.off('readable', ignore).off('error', ignore).setTimeout(0);
    next();
  };
  if (socket._httpMessage) socket._httpMessage.once('finish', () => setImmediate(release));
  else setImmediate(release);
}

function headOf({ method, url, httpVersion, rawHeaders }: IncomingMessage): Buffer {
  const headers = rawHeaders.map((text, at) => (at % 2 === 0 ? `${text}:` : `${text}\r\n`));
  return Buffer.from(`${method} ${url} HTTP/${httpVersion}\r\n${headers.join('')}\r\n`, 'latin1');
}
