/**
 * Reads text files as editors and shells save them: UTF-8 with or without a byte order mark, UTF-16 in both byte orders
 * (Windows PowerShell's `>`), or Windows-1252, with any kind of line end.
 */
import { isUtf8 } from 'node:buffer';
import { readFileSync } from 'node:fs';

/** The characters of Windows-1252's bytes 0x80 to 0x9f. Node 20's TextDecoder reads them as Latin-1. */
const WINDOWS_1252 = '€\u0081‚ƒ„…†‡ˆ‰Š‹Œ\u008dŽ\u008f\u0090‘’“”•–—˜™š›œ\u009džŸ';

/** @throws Error if the file cannot be read, or is not text */
export const readText = (path: string): string => decodeText(readFileSync(path));

/** The text with `\n` as its line end. Byte order marks are dropped, also those of files that were concatenated. */
export function decodeText(bytes: Buffer): string {
  const text = decode(bytes);
  if (text.includes('\0')) throw new Error('it is not text in UTF-8, UTF-16 or Windows-1252; save it as UTF-8');
  return text.replace(/^\uFEFF+/gm, '').replace(/\r+\n|\r/g, '\n');
}

/** Without a byte order mark, UTF-16 shows in the zero byte of its first character. */
export function utf16Of([first, second]: Buffer): 'utf-16le' | 'utf-16be' | undefined {
  if ((first === 0xff && second === 0xfe) || (first !== 0 && second === 0)) return 'utf-16le';
  return (first === 0xfe && second === 0xff) || (first === 0 && second !== 0) ? 'utf-16be' : undefined;
}

function decode(bytes: Buffer): string {
  const order = utf16Of(bytes);
  if (order !== undefined) {
    if (bytes.length % 2 !== 0) throw new Error('it begins as UTF-16, but is cut off or mixed; save it as UTF-8');
    return (order === 'utf-16le' ? bytes : Buffer.from(bytes).swap16()).toString('utf16le');
  }
  if (isUtf8(bytes)) return bytes.toString('utf8');
  const latin1 = bytes.toString('latin1');
  if (latin1.startsWith('\xef\xbb\xbf')) throw new Error('it begins as UTF-8, but has other bytes; save it as UTF-8');
  return latin1.replace(/[\x80-\x9f]/g, (byte) => WINDOWS_1252.charAt(byte.charCodeAt(0) - 0x80));
}
