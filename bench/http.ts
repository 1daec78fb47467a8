/**
 * HTTP: GET /v1/cache/KEY at a fixed rate, against a bare node:http server that answers with the same bytes, and then
 * at full speed. At the fixed rate latency is measured from the time at which a request was due (autocannon's
 * `overallRate`).
 */
import autocannon, { type Options } from 'autocannon';
import { freePort } from '../rig/ports.js';
import { launch } from '../rig/process.js';
import { formatNumber } from '../src/bench/report/index.js';
import { compiledScript } from './paths.js';
import { alternate, type Context, type Measurement, type Suite } from './suite.js';
import { CORES, installed, startHenge } from './targets/targets.js';

export const CONNECTIONS = 20;
export const PATH = '/v1/cache/bench';
export const BARE_SCRIPT = compiledScript('load/bare-http');
/** Well below the capacity of a bare server on one core, so that latency does not measure a queue. */
const RATE = 2_000;

interface Side {
  readonly name: string;
  readonly url: string;
}

interface Samples {
  readonly p99Ms: number[];
  readonly requestsPerSecond: number[];
}

export const httpSuite: Suite = {
  name: 'http',
  summary: 'GET /v1/cache/KEY by autocannon, against a bare node:http server',
  async run(context) {
    if ((await installed(context, ['henge'])).length === 0) return [];
    const sides = [await startHengeSide(context), await startBare(context)];
    const samples = new Map(sides.map(({ name }): [string, Samples] => [name, { p99Ms: [], requestsPerSecond: [] }]));
    const [rounds, seconds] = context.isQuick ? [3, 2] : [5, 8];
    await alternate(sides, rounds, async (side, round) => {
      const paced = await shoot(side, seconds, { overallRate: RATE });
      const free = await shoot(side, seconds);
      samples.get(side.name)?.p99Ms.push(paced.latency.p99);
      samples.get(side.name)?.requestsPerSecond.push(free.requests.average);
      const speed = `${formatNumber(free.requests.average)} requests/s`;
      context.note(`round ${round + 1} ${side.name}: ${speed}, p99 ${paced.latency.p99} ms at ${RATE} requests/s`);
    });
    return figures(samples);
  },
};

function figures(samples: ReadonlyMap<string, Samples>): Measurement[] {
  const ours = samples.get('henge');
  const theirs = samples.get('node:http');
  if (ours === undefined || theirs === undefined) return [];
  return [
    {
      id: 'http.get',
      unit: 'requests/s',
      values: ours.requestsPerSecond,
      against: { name: 'node:http', values: theirs.requestsPerSecond },
    },
    // No comparison: autocannon reports whole milliseconds, so a ratio would mean nothing.
    { id: 'http.get.p99', unit: 'ms', values: ours.p99Ms },
  ];
}

async function startHengeSide(context: Context): Promise<Side> {
  const { host, httpPort } = await startHenge(context, { core: CORES.server });
  const url = `http://${host}:${httpPort}${PATH}`;
  await store(url);
  return { name: 'henge', url };
}

/** Stores the bytes that the bare server sends. */
export async function store(url: string): Promise<void> {
  const { ok, status } = await fetch(url, { method: 'PUT', body: 'v'.repeat(100) });
  if (!ok) throw new Error(`PUT ${url} was answered with ${status}`);
}

async function startBare(context: Context): Promise<Side> {
  const port = await freePort();
  const words = [BARE_SCRIPT, String(port)];
  const server = await launch({ name: 'node:http', command: process.execPath, words, port, core: CORES.server });
  context.defer(() => server.stop());
  return { name: 'node:http', url: `http://${server.host}:${port}${PATH}` };
}

export async function shoot(
  { name, url }: Side,
  seconds: number,
  pace: Pick<Options, 'overallRate' | 'sampleInt'> = {},
) {
  const result = await autocannon({ url, connections: CONNECTIONS, duration: seconds, ...pace });
  const failed = result.errors + result.non2xx;
  if (failed > 0) throw new Error(`${failed} requests to ${name} failed`);
  return result;
}
