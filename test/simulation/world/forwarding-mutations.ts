/** The planted bugs of a forwarder (mutations.ts), where the simulated worker passes bytes to and from native code. */
import { META_BYTES, Role, readResponse, responseFrame, Status, VERSION_BYTES } from '../../../src/protocol/index.js';
import { dial } from './dial.js';
import { replaceStatus } from './mutations.js';
import type { Machine, Socket } from './parts.js';

const WATCH = /\*2\r\n\$5\r\nWATCH\r\n\$\d+\r\n\S+\r\n/g;
/** Two commands APPEND for one key. A token ends with a comma. */
const APPENDS =
  /(\*3\r\n\$6\r\nAPPEND\r\n(\$\d+\r\n\S+\r\n)\$\d+\r\n\S+,\r\n)(\*3\r\n\$6\r\nAPPEND\r\n\2\$\d+\r\n\S+,\r\n)/g;
const POP = /\*2\r\n\$7\r\nZPOPMIN\r\n(\$\d+\r\n\S+\r\n)/g;
/** The limiter's reply to its seventh hit. */
const SEVENTH_HIT = /\*2\r\n:7\r\n:\d{7}\r\n/g;
const IN_DOUBT = /-[^\r]*may have been applied[^\r]*/g;
/** The guard of a repeat, with the length and the bytes of its version. */
const GUARD = /(\.unless-newer.{4}).{12}/gs;
/** The extras of the response to a compared GET: version, time to live and epoch. */
const COMPARED_BYTES = META_BYTES + 4;
const WATCH_ENDED = responseFrame({ status: Status.OK, id: 0, extras: Buffer.alloc(8, 0xff) });

export class ForwarderBugs {
  /** The blocks that went out on each forwarding connection since its last response. */
  readonly #outstanding = new Map<Socket, Buffer[]>();

  constructor(private readonly node: Machine) {}

  received(socket: Socket, bytes: Buffer): Buffer {
    const { mutations } = this.node.world;
    this.#outstanding.delete(socket);
    if (socket.kind !== 'redis') return bytes;
    if (mutations.has('watchIgnored')) return replaced(bytes, WATCH, '*1\r\n$$4\r\nPING\r\n');
    if (mutations.has('popKeeps')) return replaced(bytes, POP, '*4\r\n$$6\r\nZRANGE\r\n$1$$1\r\n0\r\n$$1\r\n0\r\n');
    if (mutations.has('scriptHalved')) return replaced(bytes, /#KEYS/g, '1    ');
    return mutations.has('commandsSwapped') ? replaced(bytes, APPENDS, '$3$1') : bytes;
  }

  sent(socket: Socket, bytes: Buffer): Buffer {
    const { mutations } = this.node.world;
    if (socket.kind === 'forwarding' && mutations.has('forwarderRepeats')) {
      this.#outstanding.set(socket, [...(this.#outstanding.get(socket) ?? []), bytes]);
    }
    if (socket.kind === 'forwarding' && mutations.has('repeatUnguarded'))
      return replaced(bytes, GUARD, `$1${'\x7f'.repeat(12)}`);
    if (socket.kind === 'forwarding' && mutations.has('repeatRefused')) return replaced(bytes, /\.unless/g, '.absent');
    if (socket.kind === 'henge' && mutations.has('copiesUncompared')) blankCompared(bytes, 0, VERSION_BYTES);
    if (socket.kind === 'henge' && mutations.has('copiesUnread')) blankCompared(bytes, META_BYTES, COMPARED_BYTES);
    if (socket.kind === 'redis' && mutations.has('redisDoubtDenied'))
      return replaced(bytes, IN_DOUBT, '-ERR No node ran it');
    if (socket.kind === 'redis' && mutations.has('scriptDenied')) return replaced(bytes, SEVENTH_HIT, '-NOSCRIPT\r\n');
    if (socket.guest.isGreeted && mutations.has('watchEndUntold')) return without(bytes, WATCH_ENDED);
    const isDenied = socket.guest.isGreeted && mutations.has('doubtDenied');
    return isDenied ? replaceStatus(bytes, Status.IN_DOUBT, Status.NOT_READY) : bytes;
  }

  /** Repeats the lost requests on a connection of their own, so that their responses confuse nobody. */
  lost(socket: Socket): void {
    const chunks = this.#outstanding.get(socket);
    if (chunks === undefined) return;
    dial(this.node, `${socket.end.remoteHost}:7411`, Role.FORWARDER, {
      isDead: () => false,
      soon: () => {},
      failed: () => {},
      welcomed: (end) => {
        end.write(Buffer.concat(chunks));
        return { received: () => end.close(), lost: () => {} };
      },
    });
  }
}

function blankCompared(bytes: Buffer, from: number, to: number): void {
  for (let at = 0; at < bytes.length; at += 4 + bytes.readUInt32LE(at)) {
    const { status, extras } = readResponse(bytes, at);
    if (status === Status.OK && extras.length === COMPARED_BYTES) extras.fill(0, from, to);
  }
}

const without = (bytes: Buffer, part: Buffer): Buffer =>
  Buffer.from(bytes.toString('latin1').replaceAll(part.toString('latin1'), ''), 'latin1');

const replaced = (bytes: Buffer, pattern: RegExp, replacement: string): Buffer =>
  Buffer.from(bytes.toString('latin1').replace(pattern, replacement), 'latin1');
