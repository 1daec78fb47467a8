/** GET /v1/cache/KEY under autocannon, against a bare node:http server. */
import type { Contender } from '../../../src/bench/report/index.js';
import { BARE_SCRIPT, CONNECTIONS, PATH, shoot, store } from '../../http.js';
import { type Program, type Servers, startScript, startServers } from '../contenders/index.js';
import type { CompareContext, Part } from '../part.js';
import { warmUp } from '../warm-up.js';
import { contenderUnder, contest, type Entrant, shortRounds } from './contest.js';
import { MIB } from './footprint.js';

const SHAPE = { nodes: 1, copies: 1, memoryBytes: 256 * MIB };
const FULL = { warmUpRequests: 30_000, seconds: 0.3 };
const TINY = { warmUpRequests: 1, seconds: 0.05 };

const BARE: Contender = {
  id: 'bare-http/autocannon/1x1',
  name: 'bare node:http',
  isHenge: false,
  server: 'bare node:http',
  client: 'autocannon',
  nodes: 1,
  copies: 1,
  settings: {},
};

const NOTE =
  'The peers have no HTTP interface, so /v1/cache runs against a bare node:http server that sends the same 100 ' +
  'bytes and looks nothing up.';

interface Round {
  readonly perSecond: number;
  readonly cpuMicroseconds: number;
}

export const httpPart: Part = {
  name: 'http',
  seconds: ({ isQuick }) => (isQuick ? 12 : 25),
  async run(context) {
    const ours = context.programs.filter(({ product }) => product === 'henge');
    const entrants: Entrant<Round>[] = [];
    for (const program of ours) entrants.push(await startHenge(context, program));
    const isAgainstItself = ours.length > 1 && ours.length === context.programs.length;
    if (!isAgainstItself) {
      const bare = await startScript(context, BARE_SCRIPT);
      entrants.push(await warmed(context, BARE, { url: `http://${bare.seeds[0]}${PATH}`, servers: bare }));
    }
    const { cases, contenders } = await contest(context, {
      workload: 'http',
      copies: 1,
      label: 'GET /v1/cache',
      entrants,
      figures: [
        { metric: 'rate', words: 'calls per second', unit: 'calls/s', better: 'higher', of: (one) => one.perSecond },
        {
          metric: 'cpuPerCall',
          words: 'server CPU per call',
          unit: 'µs',
          better: 'lower',
          of: (one) => one.cpuMicroseconds,
        },
      ],
      rounds: shortRounds(context),
    });
    const settings = { HTTP: `autocannon with ${CONNECTIONS} connections` };
    return { cases, contenders, settings, notes: isAgainstItself ? [] : [NOTE] };
  },
};

async function startHenge(context: CompareContext, program: Program): Promise<Entrant<Round>> {
  const servers = await startServers(context, program, SHAPE);
  const url = `${servers.henge?.nodes[0]?.http}${PATH}`;
  await store(url);
  return warmed(context, contenderUnder('autocannon', servers), { url, servers });
}

async function warmed(
  context: CompareContext,
  contender: Contender,
  { url, servers }: { readonly url: string; readonly servers: Pick<Servers, 'cpuSeconds'> },
): Promise<Entrant<Round>> {
  const { warmUpRequests, seconds } = context.isTiny ? TINY : FULL;
  const side = { name: contender.name, url };
  // autocannon ends a run only when it takes a sample.
  const sampleInt = 25;
  await warmUp(warmUpRequests, async () => ({ calls: (await shoot(side, seconds, { sampleInt })).requests.total }));
  const play = async (): Promise<Round> => {
    const cpuBefore = servers.cpuSeconds();
    const { requests, start, finish } = await shoot(side, seconds, { sampleInt });
    return {
      perSecond: (requests.total * 1_000) / (Number(finish) - Number(start)),
      cpuMicroseconds: ((servers.cpuSeconds() - cpuBefore) * 1e6) / Math.max(1, requests.total),
    };
  };
  return { contender, play };
}
