/** A connection to a node's data port over TLS that sends any frame, valid or not, and waits for its response. */
import { once } from 'node:events';
import { connect, type TLSSocket } from 'node:tls';
import {
  clientProof,
  frameBytes,
  helloExtras,
  Opcode,
  type RequestFrame,
  type ResponseFrame,
  Role,
  readResponse,
  readUserChallenge,
  requestFrame,
  Status,
  saltedPassword,
  type UserHello,
  userHello,
} from '../../src/protocol/index.js';

/** How to reach a port, and the client's certificate. All files are PEM. */
export interface Door {
  readonly host: string;
  readonly port: number;
  readonly localAddress: string;
  readonly ca: string;
  readonly cert?: string;
  readonly key?: string;
}

export class Wire {
  readonly #socket: TLSSocket;
  readonly #chunks: AsyncIterator<Buffer>;
  #received = Buffer.alloc(0);
  #id = 0;

  constructor(door: Door) {
    this.#socket = connect(door);
    this.#chunks = this.#socket[Symbol.asyncIterator]();
  }

  /** Resolves to undefined when the node has closed or refused the connection. */
  async ask(
    frame: Omit<Partial<RequestFrame>, 'id'> & Pick<RequestFrame, 'opcode'>,
  ): Promise<ResponseFrame | undefined> {
    this.#socket.write(requestFrame({ ...frame, id: ++this.#id }));
    for (;;) {
      const length = frameBytes(this.#received, 0);
      if (length !== undefined && this.#received.length >= length) {
        const response = readResponse(this.#received.subarray(0, length), 0);
        this.#received = this.#received.subarray(length);
        return response;
      }
      const next = await this.#chunks.next().catch(() => undefined);
      if (next === undefined || next.done) return undefined;
      this.#received = Buffer.concat([this.#received, next.value]);
    }
  }

  hello(hello: UserHello): Promise<ResponseFrame | undefined> {
    return this.ask({ opcode: Opcode.HELLO, extras: helloExtras(Role.CLIENT), value: userHello(hello) });
  }

  /** Resolves to whether the node accepts the proof. */
  async prove(proof: Buffer): Promise<boolean> {
    return (await this.ask({ opcode: Opcode.AUTHENTICATE, value: proof }))?.status === Status.OK;
  }

  /** Signs in as an honest client does, and resolves to the proof. @throws Error when the node refuses it */
  async signIn(hello: UserHello, password: string): Promise<Buffer> {
    if (!this.#socket.authorized) await once(this.#socket, 'secureConnect');
    const challenge = readUserChallenge((await this.hello(hello))?.extras ?? Buffer.alloc(0));
    if (challenge === undefined) throw new Error(`${hello.user} was not asked for a password`);
    const salted = saltedPassword(password, challenge.salt, challenge.iterations);
    const binding = this.#socket.exportKeyingMaterial(32, 'EXPORTER-henge', Buffer.alloc(0));
    const proof = clientProof(salted, { hello, challenge, binding });
    if (!(await this.prove(proof))) throw new Error(`${hello.user} was not let in`);
    return proof;
  }

  close(): void {
    this.#socket.destroy();
  }
}
