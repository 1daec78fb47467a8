/** Sends requests to the page's node, and puts their failures into words. */

/** The node may wait seconds for a slow member, and may be slow itself. */
const RESPONSE_MS_MAX = 10_000;

/** Its message is a clause, which follows a colon. */
export class RequestError extends Error {
  /** `status` is undefined if there was no response. */
  constructor(
    message: string,
    readonly status?: number,
  ) {
    super(message);
  }
}

/** Resolves to the response's JSON, or else its text. @throws RequestError */
export async function ask<Body>(path: string, options: RequestInit = {}): Promise<Body> {
  const silent = (): never => {
    throw new RequestError('the node does not answer');
  };
  // The page's own address may contain a password, which fetch() refuses.
  const url = new URL(path, location.origin);
  const response = await fetch(url, { signal: AbortSignal.timeout(RESPONSE_MS_MAX), ...options }).catch(silent);
  const { ok, status, headers } = response;
  // A proxy's error is no JSON. The browser aborts a request whose body is not read.
  const body = await (headers.get('content-type')?.includes('json') ? response.json() : response.text()).catch(silent);
  if (ok) return body;
  throw new RequestError(body?.error ?? `the response has the status ${status}`, status);
}
