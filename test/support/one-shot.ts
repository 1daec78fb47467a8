/**
 * A client that sends its requests and closes its side at once, as scripts do. Over TLS, all that follows the server's
 * last message of the handshake leaves in one write, so the server gets it together.
 */
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { Duplex } from 'node:stream';
import { connect as connectTls, type SecureVersion } from 'node:tls';

export interface OneShot {
  /** Undefined: no TLS. */
  readonly version?: SecureVersion;
  /** `alert` is TLS's close_notify with a FIN behind it. After a `reset` nothing is received. */
  readonly ending: 'alert' | 'fin' | 'reset';
}

/** Resolves to all bytes that the server sends before it closes. `address` ends with a port of this machine. */
export async function sendAndClose(address: string, bytes: Buffer | string, how: OneShot): Promise<Buffer> {
  const socket = connect({ host: '127.0.0.1', port: Number(address.split(':').at(-1)), allowHalfOpen: true });
  const received: Buffer[] = [];
  const receive = (part: Buffer): void => void received.push(part);
  // A reset shows as missing responses.
  const closed = new Promise((resolve) => socket.on('error', () => {}).on('close', resolve));
  await once(socket, 'connect');
  if (how.version === undefined) socket.on('data', receive);
  const last = how.version === undefined ? bytes : await encrypt(socket, bytes, { ...how, receive });
  if (how.ending === 'reset') socket.write(last, () => socket.resetAndDestroy());
  else socket.end(last);
  await closed;
  // TLS decrypts the last bytes an iteration later.
  await new Promise(setImmediate);
  return Buffer.concat(received);
}

/** Shakes hands up to the client's last message. Resolves to that message, with the encrypted bytes behind it. */
async function encrypt(
  socket: Socket,
  bytes: Buffer | string,
  { version, ending, receive }: OneShot & { readonly receive: (part: Buffer) => void },
): Promise<Buffer> {
  const unsent: Buffer[] = [];
  let isSecure = false;
  const wire = new Duplex({
    read() {},
    write(part: Buffer, _, done) {
      unsent.push(part);
      setImmediate(() => isSecure || socket.write(Buffer.concat(unsent.splice(0))));
      done();
    },
  });
  socket.on('data', (part) => wire.push(part));
  const tls = connectTls({ socket: wire, minVersion: version, maxVersion: version, rejectUnauthorized: false });
  await once(tls.on('data', receive), 'secureConnect');
  isSecure = true;
  await new Promise<unknown>((sent) => (ending === 'alert' ? tls.end(bytes, () => sent(0)) : tls.write(bytes, sent)));
  return Buffer.concat(unsent.splice(0));
}
