/**
 * Reads a trace: the keys that were requested, in order. The keys are numbered by their first request and their names
 * are dropped, so a replay cannot touch them. Only the start of a long trace is read.
 *
 * A file whose name ends in `.u32be` has big-endian 32-bit ids, and any other is CSV (trace-csv.ts). Both may be
 * compressed, with `.gz` added to the name.
 */
import { type Head, linesOf, readHead } from './input.js';
import { CsvError, csvRequests } from './trace-csv.js';
import { WorkloadError } from './workload.js';

export interface RecordedTrace {
  /** The requested keys, as numbers from 0 to `valueBytes.length` - 1. */
  readonly items: Uint32Array;
  /** The largest size that each key was seen with, and at least 1. */
  readonly valueBytes: Uint32Array;
  readonly hasSizes: boolean;
  /** The file has more requests. */
  readonly isCut: boolean;
}

type Request = { readonly id: string | number; readonly size?: number | undefined };

/** Some two million rows. Reading them takes several times this much memory for a moment. */
const TEXT_BYTES_MAX = 64 * 2 ** 20;

/** @throws WorkloadError */
export async function readTrace(file: string, requestsMax: number, sizeMax?: number): Promise<RecordedTrace> {
  const isBinary = /\.u32be(\.gz)?$/i.test(file);
  const head = await readHead(file, isBinary ? requestsMax * 4 : TEXT_BYTES_MAX);
  try {
    const trace = numbered(isBinary ? idsOf(file, head) : csvRequests(linesOf(file, head), sizeMax), requestsMax);
    if (trace.items.length === 0) throw new WorkloadError(file, undefined, 'it has no requests');
    return { ...trace, isCut: trace.isCut || head.isCut };
  } catch (error) {
    throw error instanceof CsvError ? new WorkloadError(file, error.line, error.cause) : error;
  }
}

function* idsOf(file: string, { bytes }: Head): Generator<Request> {
  if (bytes.length % 4 !== 0) throw new WorkloadError(file, undefined, 'it ends in the middle of a 32-bit id');
  for (let at = 0; at < bytes.length; at += 4) yield { id: bytes.readUInt32BE(at) };
}

function numbered(requests: Iterable<Request>, requestsMax: number): RecordedTrace {
  const numbers = new Map<string | number, number>();
  const items: number[] = [];
  const largest: number[] = [];
  let hasSizes = false;
  let isCut = false;
  for (const { id, size } of requests) {
    isCut = items.length === requestsMax;
    if (isCut) break;
    const item = numbers.get(id) ?? numbers.size;
    numbers.set(id, item);
    items.push(item);
    largest[item] = Math.max(size ?? 1, largest[item] ?? 1);
    hasSizes ||= size !== undefined;
  }
  return { items: Uint32Array.from(items), valueBytes: Uint32Array.from(largest), hasSizes, isCut };
}
