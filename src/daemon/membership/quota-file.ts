/** Reads the file of `--quota-file`. It has the form of the Helm chart's value: `quotas: [{ prefix, min, max }]`. */
import type { Quota, QuotaLimit } from '../../cluster/index.js';
import { reasonOf } from '../../protocol/index.js';
import { parseLimit, prefixText, whyImpossible, whyNoPrefix } from '../../status/quotas.js';
import { ConfigError } from '../config/error.js';
import { readConfigFile } from '../config/file.js';

const FORM = 'write for instance quotas: [{ prefix: "shop:", min: 30%, max: 2gb }]';

/** @throws ConfigError */
export function readQuotaFile(path: string): readonly Quota[] {
  const entries = readConfigFile(path, `quotas; ${FORM}`);
  try {
    // An editor or a failed export may have left it so.
    if (entries.length === 0) throw new Error('it is empty; to declare no quota, write quotas: []');
    const quotas = entries.flatMap(({ key, typed, verbatim }) => {
      if (key.toLowerCase() !== 'quotas') throw new Error(`there is no key ${JSON.stringify(key)}; ${FORM}`);
      if (typed !== null && !Array.isArray(verbatim)) throw new Error(`quotas must be a list; ${FORM}`);
      return typed === null ? [] : (verbatim as unknown[]).map(quotaOf);
    });
    const twice = quotas.find(({ prefix }, at) => quotas.findIndex((other) => other.prefix === prefix) !== at);
    if (twice !== undefined) throw new Error(`'${prefixText(twice.prefix)}' is listed twice`);
    return quotas;
  } catch (error) {
    throw new ConfigError(`file ${path}: ${reasonOf(error)}`);
  }
}

function quotaOf(entry: unknown, at: number): Quota {
  const fields = Object.entries(entry ?? {}).map(([key, value]) => [key.toLowerCase(), value]);
  const { prefix, min, max, ...others } = Object.fromEntries(fields);
  if (typeof prefix !== 'string') throw new Error(`quota ${at + 1} has no prefix; ${FORM}`);
  const [other] = Object.keys(others);
  if (other !== undefined) throw new Error(`quota ${at + 1} has the unknown key ${JSON.stringify(other)}; ${FORM}`);
  const limitOf = (name: string, written: unknown): QuotaLimit | undefined => {
    if (written === undefined || written === '' || written === 'null') return undefined;
    try {
      return parseLimit(String(written)) ?? undefined;
    } catch (error) {
      throw new Error(`${name} of '${prefixText(prefix)}' is ${JSON.stringify(written)}: ${reasonOf(error)}`);
    }
  };
  const quota = { prefix, min: limitOf('min', min), max: limitOf('max', max), isDeclared: true };
  const why = whyNoPrefix(prefix) ?? whyImpossible(quota);
  if (why !== undefined) throw new Error(why);
  return quota;
}
