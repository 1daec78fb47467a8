/** The load on /v1/cache: autocannon reads one value of 100 bytes, which a bare node:http server also sends. */

import autocannon, { type Options } from 'autocannon';
import { compiledScript } from './paths.js';

export const CONNECTIONS = 20;
export const PATH = '/v1/cache/bench';
export const BARE_SCRIPT = compiledScript('load/bare-http');

interface Side {
  readonly name: string;
  readonly url: string;
}

/** Stores the bytes that the bare server sends. */
export async function store(url: string): Promise<void> {
  const { ok, status } = await fetch(url, { method: 'PUT', body: 'v'.repeat(100) });
  if (!ok) throw new Error(`PUT ${url} was answered with ${status}`);
}

export async function shoot(
  { name, url }: Side,
  seconds: number,
  pace: Pick<Options, 'overallRate' | 'sampleInt' | 'setupClient'> = {},
) {
  const result = await autocannon({ url, connections: CONNECTIONS, duration: seconds, ...pace });
  const failed = result.errors + result.non2xx;
  if (failed > 0) throw new Error(`${failed} requests to ${name} failed`);
  return result;
}
