/** Sends responses and errors over HTTP. */
import type { ServerResponse } from 'node:http';
import type { ProblemLog } from '../log/log.js';

export const TEXT_TYPE = 'text/plain; charset=utf-8';
export const JSON_TYPE = 'application/json; charset=utf-8';
/** How long a caller may go on sending what was refused. */
const LINGER_MS = 2_000;

/** A whole response. It can be passed to another thread. */
export interface Reply {
  readonly status: number;
  readonly type: string;
  readonly body: string | Uint8Array;
}

/** An error that the caller gets as a response. `code`: a HengeErrorCode, if there is one. */
export class HttpError extends Error {
  override readonly name = 'HttpError';
  constructor(
    readonly status: number,
    message: string,
    readonly code?: string | undefined,
  ) {
    super(message);
  }
}

export function respond(response: ServerResponse, { status, type, body }: Reply): void {
  writeHead(response, { status, type, length: Buffer.byteLength(body) });
  response.end(body);
}

/**
 * Responds before the request's body has arrived, and closes the connection. The rest of the body is discarded first: a
 * socket that is closed with unread bytes is reset, and the caller may lose the response.
 */
export function refuseBody(response: ServerResponse, { status, type, body }: Reply): void {
  writeHead(response, { status, type, length: Buffer.byteLength(body) }, ['connection', 'close']);
  response.write(body);
  const timer = setTimeout(() => response.end(), LINGER_MS);
  response.once('close', () => clearTimeout(timer));
  response.req.on('data', () => {}).once('end', () => response.end());
}

/** `first`: names and values of further headers. Node takes one list faster than single headers. */
export function writeHead(
  response: ServerResponse,
  { status, type, length }: Pick<Reply, 'status' | 'type'> & { readonly length: number },
  first: string[] = [],
): void {
  first.push('content-type', type, 'content-length', String(length));
  first.push('cache-control', 'no-store', 'x-content-type-options', 'nosniff');
  response.writeHead(status, first);
}

export function jsonReply(status: number, value: unknown): Reply {
  return { status, type: JSON_TYPE, body: `${JSON.stringify(value)}\n` };
}

/** Only an HttpError is shown to the caller. Any other error goes to the log. */
export function errorReply(error: unknown, method: string | undefined, log: ProblemLog): Reply {
  if (error instanceof HttpError) {
    return jsonReply(error.status, { error: error.message, ...(error.code && { code: error.code }) });
  }
  log.error({ event: 'http-failed', method, err: error }, 'HTTP request failed');
  return jsonReply(500, { error: 'internal error' });
}
