/**
 * The thread that reads and writes single keys for `/v1/cache`. A value may inflate to 64 MiB before it becomes JSON.
 * On a thread this neither blocks the primary process nor fills its memory.
 */
import { type MessagePort, parentPort, workerData } from 'node:worker_threads';
import { type Henge, HengeError, type HengeErrorCode, type Version } from '../../client/index.js';
import { toJson } from '../json.js';
import { Outbox } from './outbox.js';
import { OwnClient, type OwnSide } from './own-client.js';
import { etagOf, failedOf, type Preconditions } from './preconditions.js';

export interface CacheQuestion {
  readonly method: 'GET' | 'PUT' | 'DELETE';
  /** One character for each byte: a small Buffer would be copied to the thread with the whole pool behind it. */
  readonly key: string;
  readonly preconditions: Preconditions;
  readonly ttl: string | undefined;
  readonly body: Uint8Array | undefined;
}

/** Without `type` there is no body, or the body is the text of an error. */
export interface CacheAnswer {
  readonly status: number;
  readonly type?: string;
  readonly body?: string | Uint8Array;
  readonly code?: HengeErrorCode;
  readonly etag?: string;
}

/** A question, or the answer with the same `id`. */
export type Numbered<T> = readonly [id: number, content: T];

/** Long enough for several large values, which are inflated one after the other. */
const DEADLINE_MS = 10_000;

/** A chunked value may be as large as an inflated one. The node holds several responses in its memory at once. */
const LARGE_VALUES = { readBytesMax: 64 * 2 ** 20 };

/** All other errors are 503. */
const STATUSES: Partial<Record<HengeErrorCode, number>> = {
  INVALID_ARGUMENT: 400,
  INVALID_KEY: 400,
  WRONG_TYPE: 409,
  VALUE_TOO_LARGE: 413,
  CORRUPT_VALUE: 500,
  DEADLINE: 504,
  OUT_OF_MEMORY: 507,
};

const MISSING: CacheAnswer = { status: 404, body: 'there is no such key' };
const DONE: CacheAnswer = { status: 204 };
const NOT_MET: CacheAnswer = { status: 412, body: 'the key does not meet If-Match or If-None-Match' };
/** Tries of a conditional write. Each further one means that another write came in between, and may still match. */
const TRIES_MAX = 16;

const client = new OwnClient(workerData as OwnSide, { deadlineMs: DEADLINE_MS, largeValues: LARGE_VALUES });

const port = parentPort as MessagePort;
const outbox = new Outbox<Numbered<CacheAnswer>>(port);

port.on('message', (questions: readonly Numbered<CacheQuestion>[]) => {
  for (const question of questions) void serve(question);
});

async function serve([id, question]: Numbered<CacheQuestion>): Promise<void> {
  const answer = await answerTo(question).catch((error: unknown): CacheAnswer => {
    if (!(error instanceof HengeError)) throw error;
    return { status: STATUSES[error.code] ?? 503, body: error.message, code: error.code };
  });
  outbox.add([id, answer], answer.body?.length ?? 0);
}

async function answerTo(question: CacheQuestion): Promise<CacheAnswer> {
  const { method, preconditions, ttl, body } = question;
  const cache = await client.get();
  const key = Buffer.from(question.key, 'latin1');
  if (method === 'GET') return read(cache, key, preconditions);
  if (preconditions.ifMatch !== undefined || preconditions.ifNoneMatch !== undefined) {
    return writeIf(cache, key, question);
  }
  if (method === 'DELETE') return (await cache.delete(key)) ? DONE : MISSING;
  await cache.set(key, body, { ttl });
  return DONE;
}

async function read(cache: Henge, key: Buffer, preconditions: Preconditions): Promise<CacheAnswer> {
  const entry = await cache.getEntry(key);
  if (entry === undefined) return MISSING;
  const failed = failedOf(preconditions, entry.version);
  if (failed === 'ifMatch') return NOT_MET;
  const etag = etagOf(entry.version);
  return failed === undefined ? shown(entry.value, etag) : { status: 304, etag };
}

/** Judges the present version, and writes only if the key still has it. */
async function writeIf(cache: Henge, key: Buffer, question: CacheQuestion): Promise<CacheAnswer> {
  const { method, preconditions, ttl, body } = question;
  for (let tries = 0; tries < TRIES_MAX; tries++) {
    const version = (await cache.getEntry(key))?.version;
    if (version === undefined && method === 'DELETE') return MISSING;
    if (failedOf(preconditions, version) !== undefined) return NOT_MET;
    if (method === 'DELETE') {
      if (await cache.delete(key, { ifVersion: version as Version })) return DONE;
      continue;
    }
    const written = await (version === undefined
      ? create(cache, key, question)
      : cache.set(key, body, { ttl, ifVersion: version }));
    if (written !== undefined) return { ...DONE, etag: etagOf(written) };
  }
  return { status: 409, body: 'other writes keep changing the key; try again' };
}

/** Stores the body if the key is missing, or if its value was invalidated. */
async function create(cache: Henge, key: Buffer, { body, ttl }: CacheQuestion): Promise<Version | undefined> {
  const created = await cache.set(key, body, { ttl, ifAbsent: true });
  if (created !== undefined || (await cache.has(key))) return created;
  // Only a write with tags replaces an invalidated value. Released clients cannot read its stamp, which is removed.
  const stamped = await cache.set(key, body, { ttl, ifAbsent: true, tags: [] });
  return stamped && ((await cache.set(key, body, { ttl, ifVersion: stamped })) ?? stamped);
}

function shown(value: unknown, etag: string): CacheAnswer {
  if (value instanceof Uint8Array) return { status: 200, type: 'application/octet-stream', body: value, etag };
  if (['string', 'number', 'bigint'].includes(typeof value))
    return { status: 200, type: 'text/plain; charset=utf-8', body: String(value), etag };
  return { status: 200, type: 'application/json; charset=utf-8', body: toJson(value), etag };
}
