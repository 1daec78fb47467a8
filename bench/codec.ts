/**
 * Henge's own MessagePack codec against msgpackr, in one process. Each stored value must carry its own record
 * structures, so msgpackr shares none. It runs without its native addon, as it would in a client without dependencies.
 */
import { Packr } from 'msgpackr/pack';
import { decodeValue } from '../src/client/codec/codec.js';
import { pack } from '../src/client/codec/msgpack/pack.js';
import { Encoding } from '../src/protocol/index.js';
import { VALUES } from './load/values.js';
import { type Context, type Measurement, measureCases, roundsOf, type Suite } from './suite.js';

interface Codec {
  write(value: unknown): Buffer;
  read(bytes: Buffer): unknown;
}

const SAMPLES = 50;
const OURS: Codec = {
  write: (value) => pack(value, 'compact', undefined, Number.POSITIVE_INFINITY).bytes,
  read: (bytes) => decodeValue(Encoding.MSGPACK, bytes, 0, bytes.length),
};
const THEIRS = Object.entries({ records: { bundleStrings: true }, maps: { useRecords: false } }).map(
  ([form, options]) => {
    const packr = new Packr(options);
    return {
      form,
      write: (value: unknown) => packr.pack(value),
      read: (bytes: Buffer): unknown => packr.unpack(bytes),
    };
  },
);
const NAMES = ['row', 'rows20', 'rows500', 'response'] as const;

export const codecSuite: Suite = {
  name: 'codec',
  summary: 'reading and writing objects, against msgpackr with records and with plain maps',
  run: (context) =>
    measureCases(
      context,
      NAMES.map((name) => ({ name, measure: () => measure(context, name) })),
    ),
};

async function measure({ isQuick }: Context, name: (typeof NAMES)[number]): Promise<Measurement[]> {
  const values = Array.from({ length: SAMPLES }, (_, seed) => VALUES[name](seed));
  const [rounds, ms] = isQuick ? [2, 30] : [5, 200];
  const [ours = [], ...others] = await roundsOf([OURS, ...THEIRS], rounds, async ({ write, read }) => {
    const stored = values.map((value) => Buffer.from(write(value)));
    return { read: perSecond(stored, read, ms), write: perSecond(values, write, ms) };
  });
  return (['read', 'write'] as const).flatMap((work) =>
    THEIRS.map(({ form }, at) => ({
      id: `codec.${name}.${work}.${form}`,
      unit: 'ops/s',
      values: ours.map((round) => round[work]),
      against: { name: 'msgpackr', values: (others[at] ?? []).map((round) => round[work]) },
    })),
  );
}

function perSecond<T>(inputs: readonly T[], work: (input: T) => unknown, ms: number): number {
  const beganMs = performance.now();
  let count = 0;
  for (; performance.now() - beganMs < ms; count += inputs.length) for (const input of inputs) work(input);
  return (1_000 * count) / (performance.now() - beganMs);
}
