/**
 * One Node process that caches pages of 35 KB in several languages, text of 900 KB, and objects with long strings, with
 * Henge's client against node-redis. The rounds are those of values.ts.
 *
 * Each text is measured three times: `read` is only gets, `write` only sets, and `send` is gets whose callers encode
 * the result as for an HTTP response. A string that is cheap to make but dear to use, such as a rope, shows there.
 */

import { chosen, type Suite } from './suite.js';
import { compareValues, type ValueCase } from './values.js';

/** Unreported cases at the start. V8's young generation grows for a second, and reads are slower meanwhile. */
const WARM_UPS = 3;
const PAGES = { keys: 512, inFlight: 64 };
const LARGE = { keys: 32, inFlight: 4 };
const TEXTS: readonly ValueCase[] = [
  { name: 'ascii', value: 'ascii', ...PAGES },
  { name: 'german', value: 'german', ...PAGES },
  { name: 'japanese', value: 'japanese', ...PAGES },
  { name: 'emoji', value: 'emoji', ...PAGES },
  { name: 'article', value: 'article', ...PAGES },
  { name: 'largeAscii', value: 'largeAscii', ...LARGE },
  { name: 'largeGerman', value: 'largeGerman', ...LARGE },
  { name: 'largeJapanese', value: 'largeJapanese', ...LARGE },
];

export const textSuite: Suite = {
  name: 'text',
  summary: 'one Node client process with pages in several languages and text of 900 KB, against node-redis',
  async run(context) {
    const texts = chosen(context, TEXTS);
    const cases = texts.flatMap((text) => [
      { ...text, name: `${text.name}.write`, setShare: 1 },
      { ...text, name: `${text.name}.send`, setShare: 0, isSent: true },
      { ...text, name: `${text.name}.read`, setShare: 0 },
    ]);
    const warmUps = new Array<ValueCase>(WARM_UPS).fill({ ...(texts[0] as ValueCase), name: 'warm-up', setShare: 0 });
    const figures = await compareValues(context, {
      suite: 'text',
      cases: [...warmUps, ...cases],
      peers: ['node-redis'],
    });
    return figures.slice(WARM_UPS);
  },
};
