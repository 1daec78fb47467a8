/** Quotas as people write and read them, and the judgement of whether they are possible. Pure. */
import { bytesOfLimit, QUOTAS_MAX, type Quota, type QuotaLimit, QuotaPrefix, shareOfLimit } from '../cluster/index.js';
import { keyText } from '../formats/keys.js';
import { parseSize, sizeAdvice } from '../formats/units.js';
import { bytes } from '../formats/wording.js';
import { byteText } from '../protocol/index.js';

/** Shares that add up to 100 % may exceed 1 by rounding. */
const ROUNDING = 1e-9;
const PERCENT = /^(-?(?:\d+(?:[.,]\d+)?|\.\d+))\s*%$/;

/** Reads `30%` or `2gb`; null for `none`. @throws RangeError that says what to write */
export function parseLimit(written: string): QuotaLimit | null {
  const text = written.trim().toLowerCase();
  if (text === 'none') return null;
  const percent = PERCENT.exec(text)?.[1]?.replace(',', '.');
  if (percent !== undefined) {
    const share = Number(`${percent}e-2`);
    if (share > 0 && share <= 1) return { share };
    throw new RangeError('a share is above 0% and at most 100%; none takes a limit off');
  }
  if (/^\d+(\.\d+)?$/.test(text) && Number(text) > 0 && Number(text) <= 100) {
    throw new RangeError('the number lacks its unit: write a share such as 30%, or a size such as 2gb');
  }
  const size = parseSize(text);
  if (size !== undefined && size > 0 && Number.isSafeInteger(size)) return { bytes: size };
  throw new RangeError(sizeAdvice(text) ?? 'give a size above 0 such as 2gb, a share such as 30%, or none');
}

const shareText = (share: number): string => `${Number((share * 100).toPrecision(6))} %`;

export const limitText = (limit: QuotaLimit): string =>
  'bytes' in limit ? bytes(limit.bytes) : shareText(limit.share);

export const prefixText = (prefix: string): string => keyText(byteText(prefix));

/** `'shop:' has at least 30 % and at most 2.0 GiB` */
export function quotaText({ prefix, min, max }: Quota): string {
  const limits = [min && `at least ${limitText(min)}`, max && `at most ${limitText(max)}`];
  return `'${prefixText(prefix)}' has ${limits.filter(Boolean).join(' and ')}`;
}

export function whyNoPrefix(prefix: string): string | undefined {
  const [literal = '', ...rest] = prefix.split('*');
  if (rest.length === 0) return QuotaPrefix.safeParse(prefix).error?.issues[0]?.message;
  const advice = literal === '' ? 'the beginning of the keys' : `the part before it, '${prefixText(literal)}'`;
  return `prefixes are literal, and * stands for any text only in henge usage: give ${advice}`;
}

/** `capacity`: the bytes that the cluster holds in one copy. Without it, a size is not compared with a share. */
export function whyImpossible({ prefix, min, max }: Quota, capacity?: number): string | undefined {
  const name = `'${prefixText(prefix)}'`;
  if (min === undefined && max === undefined) return `the quota of ${name} would have no limit`;
  if (min === undefined || max === undefined) return undefined;
  const isMixed = 'bytes' in min !== 'bytes' in max;
  if (isMixed && capacity === undefined) return undefined;
  if (partOf(min, capacity ?? 1) <= partOf(max, capacity ?? 1)) return undefined;
  const scale = isMixed ? `: ${capacityText(capacity ?? 0)}` : '';
  return `the minimum of ${name}, ${limitText(min)}, would be above its maximum, ${limitText(max)}${scale}`;
}

/** Minimums that no longer fit, because a node has left, may still be lowered. */
export function whyTooMuch(before: readonly Quota[], after: readonly Quota[], capacity: number): string | undefined {
  if (after.length > QUOTAS_MAX)
    return `a cluster has at most ${QUOTAS_MAX} quotas, and these would be ${after.length}`;
  const sum = (quotas: readonly Quota[], of: (limit?: QuotaLimit) => number): number =>
    quotas.reduce((total, { min }) => total + of(min), 0);
  const reserved = (quotas: readonly Quota[]): number => sum(quotas, (limit) => partOf(limit, capacity));
  const [share, size] = [sum(after, shareOfLimit), sum(after, bytesOfLimit)];
  if (share > 1 + ROUNDING) return `the minimums would add up to ${shareText(share)}, which is more than 100 %`;
  if (reserved(after) <= Math.max(1, reserved(before)) + ROUNDING) return undefined;
  const total = share > 0 ? `${shareText(share)} and ${bytes(size)}` : bytes(size);
  return `the minimums would add up to ${total}, but ${capacityText(capacity)}`;
}

const partOf = (limit: QuotaLimit | undefined, capacity: number): number =>
  shareOfLimit(limit) + bytesOfLimit(limit) / capacity;

const capacityText = (capacity: number): string => `the cluster holds ${bytes(capacity)} in one copy`;

/** Every release begins the warning with these words. */
export const QUOTAS_IGNORED = 'nodes of an older release ignore the quotas';

export const ignoredText = (names: readonly string[]): string => `${QUOTAS_IGNORED}: ${names.join(', ')}`;
