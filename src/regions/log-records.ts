/**
 * The formats of notes and of the log's batches. Both are lists of log records:
 *
 *   record: u8 NoteKind | u16 length | key, prefix, reason of a gap, or u64 ms of staleness and a tag marker's key
 *   batch: f64 number | 8 bytes id | 8 bytes id of the batch before | records
 *
 * The ids chain the batches. A log that was lost, or went back and continued differently, does not fit a follower's id.
 */
import type { LogPosition } from '../cluster/index.js';
import { NoteKind } from '../protocol/index.js';

export interface LogRecord {
  readonly kind: number;
  readonly bytes: Buffer;
}

export interface Batch {
  readonly number: number;
  readonly id: string;
  readonly previous: string;
  readonly records: Buffer;
}

const RECORD_HEAD_BYTES = 3;
const BATCH_HEAD_BYTES = 24;
/** About what a batch takes in memory besides its records. */
const BATCH_COST_BYTES = 128;

export function recordOf(kind: number, bytes: Buffer): Buffer {
  const head = Buffer.from([kind, 0, 0]);
  head.writeUInt16LE(bytes.length, 1);
  return Buffer.concat([head, bytes]);
}

/** Changes are missing here. `reason` is shown to the followers' operators. */
export const gapRecord = (reason: string): Buffer => recordOf(NoteKind.GAP, Buffer.from(reason));

/** Bytes that cannot be read count as a gap. */
export function recordsIn(list: Buffer): LogRecord[] {
  const records: LogRecord[] = [];
  for (let at = 0, end = 0; at < list.length; at = end) {
    const kind = list[at] as number;
    end = at + RECORD_HEAD_BYTES + (at + RECORD_HEAD_BYTES <= list.length ? list.readUInt16LE(at + 1) : 0);
    if (end > list.length || kind > NoteKind.GAP) {
      return [...records, { kind: NoteKind.GAP, bytes: Buffer.from('its log has an entry that cannot be read') }];
    }
    records.push({ kind, bytes: list.subarray(at + RECORD_HEAD_BYTES, end) });
  }
  return records;
}

export function encodeBatch({ number, id, previous, records }: Batch): Buffer {
  const head = Buffer.alloc(BATCH_HEAD_BYTES);
  head.writeDoubleLE(number);
  head.write(id + previous, 8, 'hex');
  return Buffer.concat([head, records]);
}

export function batchIn(value: unknown): Batch | undefined {
  if (!(value instanceof Uint8Array) || value.length < BATCH_HEAD_BYTES) return undefined;
  const bytes = Buffer.from(value.buffer, value.byteOffset, value.length);
  const [id, previous] = [bytes.toString('hex', 8, 16), bytes.toString('hex', 16, BATCH_HEAD_BYTES)];
  return { number: bytes.readDoubleLE(), id, previous, records: bytes.subarray(BATCH_HEAD_BYTES) };
}

export const isAt = (batch: Batch | undefined, { number, id }: LogPosition): batch is Batch =>
  batch?.number === number && batch.previous === id;

export const positionAfter = ({ offset }: LogPosition, { number, id, records }: Batch): LogPosition => ({
  number: number + 1,
  id,
  offset: offset + records.length + BATCH_COST_BYTES,
});
