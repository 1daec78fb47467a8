/**
 * How much the import may ask of the source. Redis counts unsent replies against `maxmemory`, so the limits follow the
 * free memory of the fullest master.
 */
import { Budget, REPLY_BYTES_MAX } from './budget.js';

/** A source that is always full must be readable too. Any client's buffers take about this much. */
const REPLY_BYTES_MIN = 32 * 1_024;
/** Parts of the free memory. The rest is for the allocator's rounding, for requests, and for the apps. */
const USUAL_PART = 1 / 4;
const LONE_PART = 2 / 3;
/** From Redis 7 on, the first call of each command allocates a latency histogram of about 25 KB, which stays. */
const FREE_BYTES_MIN = 2 ** 20;

export const TIGHT =
  'The source has less than 1 MiB free below its maxmemory, so even reading can make it evict some keys or refuse ' +
  'writes. Raise its maxmemory by 2 MiB or more.';

export class Headroom {
  isTight = false;
  /** Replies that are on their way together. */
  readonly replies = new Budget(REPLY_BYTES_MAX);
  /** The largest reply that may go alone; undefined if the source does not tell its memory. */
  loneBytesMax: number | undefined;

  /** `infos`: INFO memory of each master. */
  update(infos: readonly (string | undefined)[]): void {
    const known = infos.map(freeBytesOf).filter((bytes) => !Number.isNaN(bytes));
    const partOf = (part: number) => Math.max(REPLY_BYTES_MIN, Math.floor(Math.min(...known) * part));
    this.isTight = Math.min(...known) < FREE_BYTES_MIN;
    this.replies.bytesMax = Math.min(REPLY_BYTES_MAX, partOf(USUAL_PART));
    this.loneBytesMax = known.length > 0 ? partOf(LONE_PART) : undefined;
  }

  /** Whether the source is known to have no room for such a reply. */
  lacks(bytes: number): boolean {
    return bytes > (this.loneBytesMax ?? bytes);
  }
}

function freeBytesOf(info = ''): number {
  const figureOf = (name: string) => Number(new RegExp(`^${name}:(\\d+)`, 'm').exec(info)?.[1]);
  if (figureOf('maxmemory') === 0) return Number.POSITIVE_INFINITY;
  return figureOf('maxmemory') - figureOf('used_memory') + (figureOf('mem_not_counted_for_evict') || 0);
}
