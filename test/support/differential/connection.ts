/**
 * A connection that shows replies as they were sent. A client library would hide what a comparison must see: the kind
 * of a null, of a string or of a map. Strings here are latin1, one character for each byte.
 */
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';

export type Command = readonly string[];

export interface Reply {
  /** The first byte, such as `+` or `$`. */
  readonly type: string;
  /** The rest of the first line, or the bytes of a bulk string. */
  readonly text: string;
  /** The elements of an array, set, map or push; empty for other replies. */
  readonly items: readonly Reply[];
}

/** Stands for the replies that did not come because the server closed the connection or fell silent. */
export const CLOSED: Reply = { type: '', text: 'connection closed', items: [] };

/** Shorter than a test's timeout, so that a missing reply is reported with its command. */
const SILENCE_MS_MAX = 30_000;

export const encode = (command: Command): string =>
  `*${command.length}\r\n${command.map((word) => `$${word.length}\r\n${word}\r\n`).join('')}`;

export class RespConnection implements Disposable {
  readonly #socket: Socket;
  #unread = '';
  #isClosed = false;
  #wake: () => void = () => undefined;

  private constructor(socket: Socket) {
    this.#socket = socket.setEncoding('latin1');
    socket.on('data', (chunk: string) => {
      this.#unread += chunk;
      this.#wake();
    });
    // `close` follows every error.
    socket.on('error', () => undefined);
    socket.on('close', () => {
      this.#isClosed = true;
      this.#wake();
    });
  }

  static async open(port: number): Promise<RespConnection> {
    const socket = connect({ port, host: '127.0.0.1', noDelay: true });
    await once(socket, 'connect');
    return new RespConnection(socket);
  }

  async call(...command: Command): Promise<Reply> {
    const [reply = CLOSED] = await this.exchange(encode(command), 1);
    return reply;
  }

  /** Sends the bytes in one write, and reads `count` replies. */
  async exchange(bytes: string, count: number): Promise<Reply[]> {
    this.#socket.write(bytes, 'latin1');
    const replies: Reply[] = [];
    while (replies.length < count) replies.push(await this.#next());
    return replies;
  }

  [Symbol.dispose](): void {
    this.#socket.destroy();
  }

  async #next(): Promise<Reply> {
    for (;;) {
      const parsed = parse(this.#unread, 0);
      if (parsed !== undefined) {
        this.#unread = this.#unread.slice(parsed.end);
        return parsed.reply;
      }
      if (this.#isClosed) return CLOSED;
      const timer = setTimeout(() => this.#socket.destroy(), SILENCE_MS_MAX);
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
      clearTimeout(timer);
    }
  }
}

/** Returns undefined if the reply is not complete. */
function parse(bytes: string, start: number): { readonly reply: Reply; readonly end: number } | undefined {
  const lineEnd = bytes.indexOf('\r\n', start);
  if (lineEnd < 0) return undefined;
  const [type, text] = [bytes.charAt(start), bytes.slice(start + 1, lineEnd)];
  let end = lineEnd + 2;
  if ('$='.includes(type) && text !== '-1') {
    const textEnd = end + Number(text);
    if (bytes.length < textEnd + 2) return undefined;
    if (!bytes.startsWith('\r\n', textEnd)) throw new Error(`a bulk string is longer than its length of ${text}`);
    return { reply: { type, text: bytes.slice(end, textEnd), items: [] }, end: textEnd + 2 };
  }
  const count = '*~%>'.includes(type) ? Number(text) * (type === '%' ? 2 : 1) : 0;
  const items: Reply[] = [];
  while (items.length < count) {
    const item = parse(bytes, end);
    if (item === undefined) return undefined;
    items.push(item.reply);
    end = item.end;
  }
  // A null must not look like the string "-1".
  return { reply: { type: type === '$' ? '$null' : type, text, items }, end };
}

/** A text that is equal for equal replies only. */
export function show({ type, text, items }: Reply): string {
  return items.length > 0 ? `${type}[${items.map(show).join(', ')}]` : `${type}${JSON.stringify(text)}`;
}
