/**
 * Serves `/v1/cache/KEY`: a single key over HTTP. The key in the path is percent-decoded to bytes, so every key can be
 * written. The body is stored as it is.
 *
 *   GET, HEAD   200 with the value, or 404      PUT ?ttl=90s   204      DELETE   204, or 404
 *
 * A value's ETag is its version, and If-Match and If-None-Match make a request conditional (preconditions.ts).
 * Bytes are returned as application/octet-stream, strings and numbers as text, all other values as JSON. A thread does
 * this work (cache-thread.ts), and ends when it has been idle for a while.
 */
import type { ServerResponse } from 'node:http';
import { Worker } from 'node:worker_threads';
import { readBody } from '../system/body.js';
import type { CacheAnswer, CacheQuestion, Numbered } from './cache-thread.js';
import { checkRight, type HttpCall } from './gate.js';
import { Outbox } from './outbox.js';
import type { OwnSide } from './own-client.js';
import { preconditionsOf } from './preconditions.js';
import { HttpError, respond } from './respond.js';
import { Turns } from './turns.js';
import { Unread } from './unread.js';

export const CACHE_PATH = '/v1/cache/';
const METHODS = 'GET, HEAD, PUT, DELETE';
/**
 * Requests at work at the same time; more wait. A body may arrive slowly, and take memory. A value may inflate to
 * 64 MiB.
 */
const LIMITS = { body: 64, question: 8 };
const IDLE_MS_MAX = 30_000;
const HEAP_MB_MAX = 512;
/** The size of eight of the largest values. */
const UNREAD_BYTES_MAX = 128 * 2 ** 20;

/** A thread with its questions. An earlier thread that is about to end has its own. */
interface Thread {
  readonly worker: Worker;
  readonly outbox: Outbox<Numbered<CacheQuestion>>;
  readonly waiting: Map<number, (answer: CacheAnswer) => void>;
  readonly idle: NodeJS.Timeout;
}

export class CacheDoor {
  #thread: Thread | undefined;
  readonly #bodies = new Turns(LIMITS.body);
  readonly #questions = new Turns(LIMITS.question);
  readonly #unread = new Unread(UNREAD_BYTES_MAX);
  #lastId = 0;

  constructor(
    private readonly data: OwnSide,
    private readonly valueBytesMax: number,
  ) {}

  async serve({ request, response, caller, path, query }: HttpCall): Promise<void> {
    const key = decodeKey(path.slice(CACHE_PATH.length));
    const method = request.method === 'HEAD' ? 'GET' : request.method;
    if (method !== 'GET' && method !== 'PUT' && method !== 'DELETE') {
      response.setHeader('allow', METHODS);
      throw new HttpError(405, `${request.method} is not offered here; use ${METHODS}`);
    }
    checkRight(caller, method === 'GET' ? 'read' : 'write', key);
    if ([...query.keys()].some((name) => name !== 'ttl')) {
      response.setHeader('warning', '299 henge "parameters other than ttl are ignored, and deprecated"');
    }
    if (method === 'PUT' && request.headers['content-range'] !== undefined) {
      throw new HttpError(400, 'a PUT replaces the whole value; Content-Range is not offered here');
    }
    const preconditions = preconditionsOf(request.headers);
    const ttl = query.get('ttl') ?? undefined;
    const bytesMax = this.valueBytesMax;
    const tooLarge = () => new HttpError(413, `a value has at most ${bytesMax} bytes`, 'VALUE_TOO_LARGE');
    const ask = (body?: Buffer) =>
      this.#questions.run(() => this.#ask({ method, key: key.toString('latin1'), preconditions, ttl, body }));
    // A body keeps its turn until it is stored, or the waiting bodies could fill the memory.
    const put = async () => ask(await readBody(request, bytesMax, tooLarge));
    const answer = await (method === 'PUT' ? this.#bodies.run(put) : ask());
    show(response, answer);
    this.#unread.add(response, Buffer.byteLength(answer.body ?? ''));
  }

  async close(): Promise<void> {
    const thread = this.#thread;
    // The next request must not be sent to a thread that ends.
    this.#thread = undefined;
    await thread?.worker.terminate();
  }

  #ask(question: CacheQuestion): Promise<CacheAnswer> {
    this.#thread ??= this.#begin();
    const { outbox, waiting, idle } = this.#thread;
    idle.refresh();
    const id = ++this.#lastId;
    const answered = new Promise<CacheAnswer>((resolve) => waiting.set(id, resolve));
    outbox.add([id, question], question.body?.length ?? 0);
    return answered;
  }

  #begin(): Thread {
    const resourceLimits = { maxOldGenerationSizeMb: HEAP_MB_MAX };
    const worker = new Worker(new URL('./cache-thread.js', import.meta.url), {
      workerData: this.data,
      resourceLimits,
    });
    worker.unref();
    const waiting: Thread['waiting'] = new Map();
    const idle = setTimeout(() => this.#thread === thread && void this.close(), IDLE_MS_MAX).unref();
    const thread: Thread = { worker, outbox: new Outbox(worker), waiting, idle };
    worker.on('message', (answers: readonly Numbered<CacheAnswer>[]) => {
      for (const [id, answer] of answers) {
        waiting.get(id)?.(answer);
        waiting.delete(id);
      }
    });
    // `error` comes first and has the reason, for instance that a value needed too much memory.
    let why = 'the request was given up';
    worker.on('error', (error) => {
      why = error.message;
    });
    worker.on('exit', () => {
      clearTimeout(idle);
      if (this.#thread === thread) this.#thread = undefined;
      for (const answer of waiting.values()) answer({ status: 503, body: why });
    });
    return thread;
  }
}

function show(response: ServerResponse, { status, type, body = '', code, etag }: CacheAnswer): void {
  if (status >= 400) throw new HttpError(status, String(body), code);
  if (etag !== undefined) response.setHeader('etag', etag);
  if (type === undefined) response.writeHead(status).end();
  else respond(response, status, type, body);
}

/** Percent-decodes to bytes: `%FF` is the byte 255, which decodeURIComponent would refuse. */
export function decodeKey(raw: string): Buffer {
  if (/%(?![0-9a-f]{2})/i.test(raw)) throw new HttpError(400, 'the key has a % that two hex digits do not follow');
  const latin1 = Buffer.from(raw, 'utf8').toString('latin1');
  const bytes = latin1.replace(/%([0-9a-f]{2})/gi, (_, hex: string) => String.fromCharCode(Number.parseInt(hex, 16)));
  if (bytes.length === 0) throw new HttpError(400, 'the key is empty', 'INVALID_KEY');
  return Buffer.from(bytes, 'latin1');
}
