/** Writes values of the cache as JSON, for `henge get` and `/v1/cache`. */

/**
 * A value as JSON. Bytes become `{ "base64": … }`, other types that JSON lacks their nearest equivalent.
 * @throws RangeError as soon as the text is known to be longer than `lengthMax`
 */
export function toJson(value: unknown, lengthMax = Number.POSITIVE_INFINITY): string {
  let length = 0;
  return JSON.stringify(value, function (this: Record<string, unknown>, key: string, plain: unknown) {
    length += (Array.isArray(this) ? 0 : key.length) + (typeof plain === 'string' ? plain.length : 0) + 1;
    if (length > lengthMax) throw new RangeError(`the JSON has more than ${lengthMax} characters`);
    const held = this[key];
    if (held instanceof Uint8Array) return { base64: Buffer.from(held).toString('base64') };
    if (typeof held === 'bigint') return held.toString();
    if (held instanceof Map) return Object.fromEntries(held);
    if (held instanceof Set) return [...held];
    return plain;
  });
}
