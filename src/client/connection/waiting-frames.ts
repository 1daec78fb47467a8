/** Memory for the frames of requests that wait. Small frames share a buffer, which is freed with the last of them. */

import { type Call, FrameBuffer } from '../calls/call.js';
import type { Draft } from '../calls/request.js';
import { roomFor, writeFrame } from './frame-writer.js';

const BUFFER_BYTES = 64 * 1_024;

export class WaitingFrames {
  #buffer: FrameBuffer | undefined;

  /** Gives the call the frame of this draft. @throws HengeError INVALID_KEY, VALUE_TOO_LARGE */
  write(call: Call, draft: Draft, valueBytesMax: number): void {
    const buffer = this.#withRoomFor(roomFor(draft));
    call.bytes = writeFrame(buffer, draft, 0, valueBytesMax);
    take(call, buffer);
  }

  /** Copies the call's frame, so that its buffer may be reused. */
  keep(call: Call): void {
    const { bytes, start } = call;
    const buffer = this.#withRoomFor(bytes);
    call.buffer.bytes.copy(buffer.bytes, buffer.end, start, start + bytes);
    take(call, buffer);
  }

  #withRoomFor(bytes: number): FrameBuffer {
    if (2 * bytes > BUFFER_BYTES) return new FrameBuffer(bytes);
    if (this.#buffer === undefined || this.#buffer.end + bytes > BUFFER_BYTES)
      this.#buffer = new FrameBuffer(BUFFER_BYTES);
    return this.#buffer;
  }
}

function take(call: Call, buffer: FrameBuffer): void {
  call.buffer = buffer;
  call.start = buffer.end;
  buffer.end += call.bytes;
}
