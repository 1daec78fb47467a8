/** Splits blocks of bytes between nodes into frames. */

const LENGTH_BYTES = 4;

/** The whole frames in a block that begins with a frame. Requests and responses both begin with their length. */
export function framesOf(bytes: Buffer): Buffer[] {
  const frames: Buffer[] = [];
  for (let at = 0; at + LENGTH_BYTES <= bytes.length; at += frames.at(-1)?.length ?? 0) {
    const end = at + LENGTH_BYTES + bytes.readUInt32LE(at);
    if (end > bytes.length) break;
    frames.push(bytes.subarray(at, end));
  }
  return frames;
}

/** The byte that is a request's opcode, or a response's status. */
export const opcodeOf = (frame: Buffer): number => frame.readUInt8(LENGTH_BYTES);
