/**
 * Serves TLS and plain HTTP on one port. So probes and people on the machine need no certificate, and a client that
 * uses http:// by mistake gets an answer that says so (gate.ts).
 */
import type { Server } from 'node:http';
import type { Socket } from 'node:net';
import { createServer } from 'node:tls';

/** The first byte of a TLS connection; no HTTP request begins with it. */
const TLS_HANDSHAKE = 0x16;
const HANDSHAKE_MS_MAX = 10_000;

export type Pems = Readonly<Record<'cert' | 'key' | 'ca', string>>;

/** Makes an HTTP server also accept TLS. Returns a function that replaces the certificates. */
export function serveTls(server: Server, pems: Pems, mustClientsProve: boolean): (renewed: Pems) => void {
  const [serve] = server.listeners('connection') as [(socket: Socket) => void];
  const options = {
    ...pems,
    requestCert: mustClientsProve,
    rejectUnauthorized: false,
    handshakeTimeout: HANDSHAKE_MS_MAX,
  };
  const tls = createServer(options, (socket) => serve.call(server, socket));
  tls.on('tlsClientError', (_, socket) => socket.destroy());

  server.removeListener('connection', serve);
  server.on('connection', (socket) => {
    const silent = setTimeout(() => socket.destroy(), HANDSHAKE_MS_MAX).unref();
    const isOver = (): void => clearTimeout(silent);
    socket.once('close', isOver).once('error', isOver);
    socket.once('readable', () => {
      isOver();
      const first = socket.read(1) as Buffer | null;
      // Null: the client closed the connection without sending anything.
      if (first === null) return void socket.destroy();
      socket.unshift(first);
      if (first[0] === TLS_HANDSHAKE) tls.emit('connection', socket);
      else serve.call(server, socket);
    });
  });
  return (renewed) => tls.setSecureContext(renewed);
}
