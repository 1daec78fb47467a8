/** Keys as people read them. A key may have any bytes, and none of them may act on a terminal. */
import { isUtf8 } from 'node:buffer';
import { byteEscape, printableLine } from './printable.js';

/** Takes a character for each byte. Control characters, and bytes that are not UTF-8, are written like `\x1b`. */
export function keyText(byteText: string): string {
  const bytes = Buffer.from(byteText, 'latin1');
  if (isUtf8(bytes)) return printableLine(bytes.toString());
  return byteText.replace(/[^ -~]/g, (byte) => byteEscape(byte.charCodeAt(0)));
}
