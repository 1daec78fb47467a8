/**
 * What TLS costs: the same server with TLS and without it, in alternating rounds. One load is a Node process with
 * Henge's client and 64 calls in flight. The other is the native load generator with 50 connections and 1 or 32
 * requests in flight on each, which also measures redis-server.
 */

import { makeCertificate, type TlsFiles } from '../rig/tls-files.js';
import { formatNumber } from '../src/bench/report/index.js';
import { placeOf, type Servers, startServers } from './compare/contenders/index.js';
import { fill } from './load/native.js';
import { nativeRounds } from './load/native-rounds.js';
import { runRound } from './measure/client.js';
import { installedPrograms } from './measure/programs.js';
import { type Context, type Measurement, roundsOf, type Suite, versus } from './suite.js';

const SHAPE = { nodes: 1, copies: 1, memoryBytes: 2 ** 30 };
const KEYS = 100_000;
const IN_FLIGHT = 64;
const PLAIN = 'without TLS';

interface Side {
  readonly name: string;
  readonly servers: Servers;
  /** Undefined for connections without TLS. */
  readonly tls: TlsFiles | undefined;
}

export const tlsSuite: Suite = {
  name: 'tls',
  summary: 'the same server with TLS and without it, and what that costs redis-server',
  async run(context) {
    const tls = await makeCertificate(context);
    const measurements: Measurement[] = [];
    for (const [name, program] of installedPrograms(context, ['redis'])) {
      const sides: Side[] = [];
      for (const files of [tls, undefined]) {
        const servers = await startServers(context, program, { ...SHAPE, ...(files && { tls: files }) });
        await fill(placeOf(servers), KEYS, wordsFor(files));
        sides.push({ name: files ? 'tls' : 'plain', servers, tls: files });
      }
      const tail = name === 'henge' ? '' : `.${name}`;
      for (const depth of [1, 32]) {
        const id = `tls.depth${depth}${tail}`;
        const loads = sides.map((side) => ({ ...side, options: { keys: KEYS, depth, ...wordsFor(side.tls) } }));
        const figure = versus(await nativeRounds(context, id, loads), PLAIN);
        measurements.push(figure(id, 'ops/s', ({ perSecond }) => perSecond));
      }
      // This case comes last, because it writes values that the native generator would reject.
      if (name === 'henge') measurements.push(await clientFigure(context, sides));
    }
    return measurements;
  },
};

async function clientFigure(context: Context, sides: readonly Side[]): Promise<Measurement> {
  const id = 'tls.inflight64';
  const [rounds, durationMs] = context.isQuick ? [3, 1_500] : [9, 4_000];
  const traffic = { kind: 'strings', keys: KEYS } as const;
  const load = { traffic, inFlight: IN_FLIGHT, warmupMs: durationMs / 4, durationMs, isFilling: true };
  const speeds = await roundsOf(sides, rounds, async ({ name, servers: { seeds }, tls }, round) => {
    const { perSecond } = await runRound({ client: 'henge', seeds, ca: tls?.ca }, load);
    context.note(`${id} round ${round + 1} ${name}: ${formatNumber(Math.round(perSecond))} ops/s`);
    return perSecond;
  });
  return versus(speeds, PLAIN)(id, 'ops/s', Number);
}

const wordsFor = (tls: TlsFiles | undefined): Record<string, string> =>
  tls === undefined ? {} : { 'tls-cert': tls.cert, 'tls-key': tls.key, 'tls-ca': tls.ca };
