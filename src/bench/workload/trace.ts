/**
 * Reads a trace: the keys that were requested, in order. The keys are numbered by their first request and their names
 * are dropped, so a replay cannot touch them. Only the start of a long trace is read.
 *
 * A file whose name ends in `.u32be` has big-endian 32-bit ids, and any other is text (trace-text.ts). Both may be
 * compressed, with `.gz` added to the name.
 */
import { CsvError } from './csv.js';
import { type Head, linesOf, readHead } from './input.js';
import type { CsvOptions } from './trace-csv.js';
import { textRequests } from './trace-text.js';
import { WorkloadError } from './workload.js';

export interface RecordedTrace {
  /** The requested keys, as numbers from 0 to `valueBytes.length` - 1. */
  readonly items: Uint32Array;
  /** The largest size that each key was seen with, and at least 1. */
  readonly valueBytes: Uint32Array;
  readonly hasSizes: boolean;
  /** The file has more requests. */
  readonly isCut: boolean;
  /** Says which columns were used. Undefined for a binary trace. */
  readonly columns: string | undefined;
  /** Reasons to doubt that the file was read as it was meant. */
  readonly warnings: readonly string[];
}

type Numbered = Omit<RecordedTrace, 'columns' | 'warnings'> & { readonly unsized: number };

type Request = { readonly id: string | number; readonly size?: number | undefined };

/** Some two million rows. Reading them takes several times this much memory for a moment. */
const TEXT_BYTES_MAX = 64 * 2 ** 20;
/** A shorter trace may well have no key twice. */
const REPEATLESS_MIN = 100;

/** @throws WorkloadError */
export async function readTrace(file: string, requestsMax: number, options?: CsvOptions): Promise<RecordedTrace> {
  const isBinary = /\.u32be(\.gz)?$/i.test(file);
  const head = await readHead(file, isBinary ? requestsMax * 4 : TEXT_BYTES_MAX);
  try {
    const csv = isBinary ? undefined : textRequests(linesOf(file, head), options);
    const { unsized, ...trace } = numbered(csv ?? idsOf(file, head), requestsMax);
    if (trace.items.length === 0) throw new WorkloadError(file, undefined, 'it has no requests');
    const isUnique = trace.items.length >= REPEATLESS_MIN && trace.valueBytes.length === trace.items.length;
    const warnings = [
      ...(csv?.warnings ?? []),
      ...(isUnique ? ['no key is requested twice, so these may not be the keys'] : []),
      ...(trace.hasSizes && unsized > 0
        ? [`keys without any size get 1 byte: ${unsized.toLocaleString('en-US')}`]
        : []),
    ];
    return { ...trace, isCut: trace.isCut || head.isCut, columns: csv?.columns, warnings };
  } catch (error) {
    throw error instanceof CsvError ? new WorkloadError(file, error.line, error.cause) : error;
  }
}

function* idsOf(file: string, { bytes }: Head): Generator<Request> {
  if (bytes.length % 4 !== 0) throw new WorkloadError(file, undefined, 'it ends in the middle of a 32-bit id');
  for (let at = 0; at < bytes.length; at += 4) yield { id: bytes.readUInt32BE(at) };
}

function numbered(requests: Iterable<Request>, requestsMax: number): Numbered {
  const numbers = new Map<string | number, number>();
  const items: number[] = [];
  const largest: number[] = [];
  let isCut = false;
  for (const { id, size } of requests) {
    isCut = items.length === requestsMax;
    if (isCut) break;
    const item = numbers.get(id) ?? numbers.size;
    numbers.set(id, item);
    items.push(item);
    // 0 stands for a key that has had no size yet.
    largest[item] = Math.max(size === undefined ? 0 : size || 1, largest[item] ?? 0);
  }
  const unsized = largest.filter((size) => size === 0).length;
  const valueBytes = Uint32Array.from(largest, (size) => size || 1);
  return { items: Uint32Array.from(items), valueBytes, hasSizes: unsized < largest.length, unsized, isCut };
}
