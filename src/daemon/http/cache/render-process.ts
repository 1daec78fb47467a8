/** The entry point of the process that renders large objects (renderer.ts). It ends with its IPC channel. */
import { writeFileSync } from 'node:fs';
import { HengeError, type HengeErrorCode } from '../../../client/base/errors.js';
import { type ObjectFormat, render } from './render.js';

/** Values travel in parts both ways, so that no message keeps the HTTP thread busy. */
type Part = { readonly kind: 'part'; readonly bytes: Uint8Array };
export type ToRenderer = Part | { readonly kind: 'end'; readonly encoding: number; readonly format: ObjectFormat };
export type FromRenderer =
  | Part
  | { readonly kind: 'end'; readonly type: string }
  | { readonly kind: 'error'; readonly code: HengeErrorCode; readonly message: string };

const PART_BYTES = 256 * 1_024;

// toJson() has its own form for bytes, but JSON.stringify would first make an array with a number for each byte.
Reflect.deleteProperty(Buffer.prototype, 'toJSON');
// A signal for the node's whole group must not fail the requests that the node still serves.
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => undefined);
try {
  writeFileSync('/proc/self/oom_score_adj', '1000');
} catch {
  // With a read-only /proc, the kernel chooses by size which process to kill when memory runs out.
}

const parts: Uint8Array[] = [];
process.on('message', (message: ToRenderer) => {
  if (message.kind === 'part') parts.push(message.bytes);
  else void reply(message.encoding, message.format);
});

async function reply(encoding: number, format: ObjectFormat): Promise<void> {
  try {
    const { type, body } = render(encoding, Buffer.concat(parts.splice(0)), { format });
    for (let at = 0; at < body.length; at += PART_BYTES) {
      await send({ kind: 'part', bytes: body.subarray(at, at + PART_BYTES) });
    }
    await send({ kind: 'end', type });
  } catch (error) {
    const other = error instanceof RangeError ? 'VALUE_TOO_LARGE' : 'CORRUPT_VALUE';
    const code = error instanceof HengeError ? error.code : other;
    await send({ kind: 'error', code, message: (error as Error).message });
  }
}

const send = (message: FromRenderer): Promise<unknown> =>
  new Promise((resolve) => process.send?.(message, undefined, undefined, resolve));
