/** Reads what others have sent or written: bodies of HTTP messages, and JSON. */
import type { IncomingMessage } from 'node:http';

/** @throws what `tooLarge` gives, as soon as the body is known to have more than `bytesMax` bytes */
export async function readBody(message: IncomingMessage, bytesMax: number, tooLarge: () => Error): Promise<Buffer> {
  if (Number(message.headers['content-length'] ?? 0) > bytesMax) throw tooLarge();
  const chunks: Buffer[] = [];
  let bytes = 0;
  // Leaving the loop by an exception would destroy the socket, and with it the response to a request.
  const body = message.iterator({ destroyOnReturn: false });
  for await (const chunk of body as AsyncIterable<Buffer>) {
    bytes += chunk.length;
    if (bytes > bytesMax) throw tooLarge();
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}

/** The content of some JSON. Text that is not JSON comes back as it is, and no schema accepts it. */
export function contentOf(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return text;
  }
}
